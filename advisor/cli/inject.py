"""The command ``inject``: adds the sidecar to the manifest of an operator."""

import functools
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from advisor import __version__
from advisor.cli.options.option_types import PATH
from advisor.errors import InputError, InputFormatError

if TYPE_CHECKING:
    from advisor.manifests.inject.injection import InjectionResult

_MAX_MANIFEST_BYTES = 64 * 1024**2
"""KubeRay's chart with all its CRDs has two megabytes."""
_RESTART = (
    "Applying this restarts the operator. From KubeRay 1.5 on, RayJobs that end meanwhile can be marked Failed "
    "(kuberay-advisor docs deadlines)."
)
_LATE_WATCHER = "The watcher misses those jobs if it starts later than the operator, so look for them afterwards."
_LONGER_RESTART = "With --native, the restart takes longer: the operator waits until the watcher's image is pulled."
_option = functools.partial(click.option, show_default=True)


@click.command(context_settings={"auto_envvar_prefix": "KUBERAY_ADVISOR_INJECT"})
@click.argument("file", required=False, type=PATH)
@click.option(
    "--out",
    type=PATH,
    metavar="FILE",
    help="Write to a file atomically, instead of standard output.",
)
@click.option("--remove", is_flag=True, help="Remove what an earlier run added.")
@click.option("--check", is_flag=True, help="Write nothing; exit code 1 if something would change.")
@click.option("--quiet", "-q", is_flag=True, help="Do not explain the changes on standard error; warnings stay.")
@_option("--image", default=f"kuberay-advisor:{__version__}", metavar="IMAGE", help="With registry, and tag or digest.")
@click.option(
    "--native",
    is_flag=True,
    help="An init container that is restarted (Kubernetes 1.29 on): started first and ended last. The operator's "
    "start waits for its image, so each restart can take longer, and a failed pull keeps the operator from starting.",
)
@click.option("--name", metavar="NAME", help="The operator's Deployment, where it is not recognised.")
@click.option("--namespace", metavar="NAME", help="Its namespace.")
@click.option("--container", metavar="NAME", help="The operator's container in it.")
@_option("--port", type=click.IntRange(1, 65_535), default=8090, help="Where the watcher serves.")
@_option("--cpu", default="100m", metavar="QUANTITY", help="CPU request and limit of the watcher.")
@_option("--memory", default="192Mi", metavar="QUANTITY", help="Memory request and limit.")
@click.option(
    "--log-dir",
    "log_folder",
    metavar="DIR",
    help="Where the operator is to log, if it writes no log file yet.  [default: /var/log/kuberay]",
)
@click.option("--log-file-name", "log_name", metavar="NAME", help="Name of the log file.  [default: operator.log]")
@click.option(
    "--login-secret",
    metavar="NAME[/KEY]",
    help="Give the watcher a login, with the token in this existing Secret; KEY is token by default. Without this "
    "option, a login that the manifest has is kept.",
)
@click.option(
    "--sidecar-arg",
    "arguments",
    multiple=True,
    metavar="ARG",
    help="One more argument of the watcher; may be repeated.",
)
@click.pass_context
def inject(
    ctx: click.Context,
    /,
    file: Path | None,
    out: Path | None,
    *,
    remove: bool,
    check: bool,
    quiet: bool,
    **values: Any,
) -> int:
    """Add the watcher to the manifest of a KubeRay operator, as a sidecar.

    FILE, or standard input, is a stream of YAML or JSON such as `helm template` prints. It comes out as it was, apart
    from the operator's Deployment, to which the watcher is added, and its configuration file, if it has one. Doing so
    twice changes nothing more, and --remove gives the input back, byte by byte. No cluster is contacted.

    Applying the result restarts the operator, which can fail RayJobs that end meanwhile.
    """
    from advisor.cli.entry import FOUND
    from advisor.manifests.inject.injection import inject as put_in
    from advisor.manifests.inject.injection import remove as take_out
    from advisor.manifests.inject.options import Options
    from advisor.report.atomic_write import write_whole

    if file is None and sys.stdin.isatty():
        click.echo(ctx.get_help())
        return 0
    if check and out is not None:
        raise click.UsageError("--check writes nothing: leave out --out.")
    if out is not None and out.is_dir():
        raise click.UsageError(f"--out: {out} is a folder; name a file in it.")
    text, where = read_manifest(file)
    options = Options(**values)
    try:
        outcome = take_out(text, options) if remove else put_in(text, options)
    except InputError as error:
        error.where = f"{where}, {error.where}" if error.where else where
        raise
    _explain(outcome, quiet=quiet, remove=remove, native=options.native)
    if check:
        return FOUND if outcome.changed else 0
    if out is not None:
        write_whole(out, outcome.text)
    else:
        sys.stdout.buffer.write(outcome.text.encode())
    return 0


def read_manifest(file: Path | None) -> tuple[str, str]:
    """Read the input; return its text and name."""
    from advisor.sources.text.text_stream import make_read_error

    where = "standard input" if file is None or str(file) == "-" else str(file)
    try:
        if file is None or str(file) == "-":
            data = sys.stdin.buffer.read(_MAX_MANIFEST_BYTES + 1)
        else:
            with file.open("rb") as stream:
                data = stream.read(_MAX_MANIFEST_BYTES + 1)
    except OSError as error:
        raise make_read_error(Path(where), error) from error
    if len(data) > _MAX_MANIFEST_BYTES:
        raise InputFormatError(f"is longer than {_MAX_MANIFEST_BYTES >> 20} MiB, too long for a manifest", where=where)
    try:
        return data.decode(), where
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise InputFormatError(f"is not UTF-8, line {line}", where=where, hint="convert it first") from error


def _explain(outcome: "InjectionResult", *, quiet: bool, remove: bool, native: bool) -> None:
    if not quiet:
        state = (
            "" if outcome.changed else ": nothing to remove" if remove else ": unchanged, it already has the following"
        )
        click.echo(f"Deployment {outcome.title}{state}", err=True)
        sign = "-" if remove else "+"
        for change in outcome.changes:
            click.echo(f"{sign} {change.where}: {change.what}\n    {change.why}", err=True)
        if outcome.changed:
            click.echo(_RESTART, err=True)
        if outcome.changed and not remove:
            click.echo(_LONGER_RESTART if native else _LATE_WATCHER, err=True)
    for warning in outcome.warnings:
        click.echo(f"warning: {warning}", err=True)
