"""Options that select an input and describe the operator, and how each input is read."""

import shlex
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, fields
from pathlib import Path
from shutil import copyfileobj
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, Final

import click

from advisor.analysis import LoadedInput, load_facts, load_source
from advisor.analysis.loading import Progress
from advisor.cli.entry import KUBECTL_PLUGIN
from advisor.cli.option_types import Duration, option_group, reject_stray_options, take_given
from advisor.model.source_data import Setup
from advisor.sources.profiles import AUTO

if TYPE_CHECKING:
    from advisor.cli.kubernetes_request import KubernetesRequest
    from advisor.cli.prometheus_request import PrometheusRequest
    from advisor.cli.scrape_request import ScrapeRequest
    from advisor.model.report import Report
    from advisor.sources.endpoint import Access, Endpoint
    from advisor.sources.recording import RecordingSource

_PATH: Final = click.Path(path_type=Path)
_FILE: Final = click.Path(exists=True, dir_okay=False, readable=True, path_type=Path)
_NO_OVERRIDES: Final = Setup()
_SHARED: Final = ("headers", "bearer_token_file", "ca_file", "insecure")
"""Options of --scrape that --prometheus and --sidecar use as well."""


class StderrReporter:
    """Reports the progress of scraping on standard error."""

    def __init__(self, progress: Progress) -> None:
        self.update = progress

    def say(self, text: str) -> None:
        """Print one line."""
        click.echo(text, err=True)


_SCRAPE: Final = ("seconds", "interval", *_SHARED)


def _take_scrape(values: dict[str, Any]) -> "ScrapeRequest | None":
    """Build the scrape request."""
    given = take_given(values, "urls", _SCRAPE, "--scrape URL")
    if given is None:
        return None
    from advisor.cli.scrape_request import make_request

    return make_request(**given)


scrape_options = option_group(
    "scrape",
    (
        click.option(
            "--scrape",
            "urls",
            multiple=True,
            metavar="URL",
            help="The operator's /metrics; one option for each replica.",
        ),
        click.option(
            "--for", "seconds", type=Duration(), metavar="DURATION", help="How long to scrape.  [default: 5m]"
        ),
        click.option("--interval", type=Duration(), metavar="DURATION", help="Time between scrapes.  [default: 2s]"),
        click.option("--header", "headers", multiple=True, metavar="'NAME: VALUE'", help="An additional HTTP header."),
        click.option("--bearer-token-file", type=_FILE, metavar="FILE", help="File with a bearer token."),
        click.option("--ca-file", type=_FILE, metavar="FILE", help="CA certificates to trust, as PEM."),
        click.option("--insecure", is_flag=True, help="Do not check the certificate."),
    ),
    _take_scrape,
)
"""Adds the argument ``scrape``, None without ``--scrape``."""


class _Time(click.ParamType[float]):
    """Unix seconds of a time."""

    name = "time"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return Unix seconds; a time without a zone is UTC."""
        from advisor.cli.prometheus_request import parse_time

        try:
            return parse_time(str(value))
        except ValueError:
            self.fail(f"{value!r} is no time such as 2026-11-30T03:00:00Z, nor Unix seconds", param, ctx)


_PROMETHEUS: Final = (
    *("last", "until", "cluster", "cluster_label", "namespace", "job", "matchers", "user", "password_file"),
    *("token_command", "tenant", "client_cert", "client_key", "sigv4_region"),
)


def take_shared(values: dict[str, Any]) -> dict[str, Any]:
    """Move the shared options out of ``values``, so that they do not ask for scraping."""
    shared = {name: values[name] for name in _SHARED}
    values.update(dict.fromkeys(_SHARED), headers=())
    return shared


def _take_prometheus(values: dict[str, Any]) -> "PrometheusRequest | None":
    """Build the request to a Prometheus."""
    given = take_given(values, "url", _PROMETHEUS, "--prometheus URL")
    if given is None:
        return None
    from advisor.cli.prometheus_request import make_request

    return make_request(given | take_shared(values))


prometheus_options = option_group(
    "prometheus",
    (
        click.option("--prometheus", "url", metavar="URL", help="A Prometheus, Thanos, Mimir or VictoriaMetrics."),
        click.option("--last", type=Duration(), metavar="DURATION", help="Time range to analyse.  [default: 6h]"),
        click.option(
            "--until", type=_Time(), metavar="TIME", help="Its end, such as 2026-11-30T03:00:00Z.  [default: now]"
        ),
        click.option("--cluster", metavar="NAME", help="The cluster, if the store has several."),
        click.option(
            "--cluster-label", metavar="LABEL", help="The label that identifies clusters, if it is not detected."
        ),
        click.option("--namespace", "-n", metavar="NAME", help="The namespace of the operator."),
        click.option("--job", metavar="NAME", help="The scrape job of the operator."),
        click.option(
            "--match", "matchers", multiple=True, metavar="MATCHER", help='An additional matcher, such as env="prod".'
        ),
        click.option("--user", metavar="NAME", help="Basic authentication."),
        click.option("--password-file", type=_FILE, metavar="FILE", help="File with the password of --user."),
        click.option(
            "--token-command", metavar="'COMMAND'", help="Prints a bearer token; runs again if it is refused."
        ),
        click.option("--tenant", metavar="ID", help="The tenant of a Mimir or Cortex (X-Scope-OrgID)."),
        click.option("--client-cert", type=_FILE, metavar="FILE", help="A client certificate, as PEM."),
        click.option("--client-key", type=_FILE, metavar="FILE", help="Its key, if it is in a separate file."),
        click.option("--sigv4-region", metavar="REGION", help="Sign requests for AWS; needs the extra aws."),
    ),
    _take_prometheus,
)
"""Adds the argument ``prometheus``, None without ``--prometheus``; outside of ``scrape_options``."""


@dataclass(frozen=True, slots=True)
class SidecarRequest:
    """The address of a sidecar, and credentials for it."""

    sidecar: "Endpoint"
    access: "Access"


def _take_sidecar(values: dict[str, Any]) -> SidecarRequest | None:
    """Build the request to a sidecar."""
    url = values.pop("sidecar_url")
    if url is None:
        return None
    from advisor.cli.scrape_request import make_access
    from advisor.sources.sidecar import parse_sidecar_url

    try:
        sidecar = parse_sidecar_url(url)
    except ValueError as error:
        raise click.UsageError(f"--sidecar: {url}: {error}.") from None
    return SidecarRequest(sidecar, make_access(**take_shared(values)))


sidecar_options = option_group(
    "sidecar",
    (
        click.option(
            "--sidecar",
            "sidecar_url",
            metavar="URL",
            help="A kuberay-advisor sidecar: the last minutes, with log and objects.",
        ),
    ),
    _take_sidecar,
)
"""Adds the argument ``sidecar``, None without ``--sidecar``; outside of ``scrape_options``."""


_OTHER_INPUTS: Final = ("recording", "logs", "facts", "sidecar_url", "url", "urls", "fleet", "service")


def _take_kubernetes(values: dict[str, Any]) -> "KubernetesRequest | None":
    """Build the request to observe an operator through the API server."""
    given = {name: values.pop(name) for name in ("use_kubernetes", "kubeconfig", "context", "operator")}
    is_plugin = click.get_current_context().find_root().info_name == KUBECTL_PLUGIN
    if not given.pop("use_kubernetes") and not (is_plugin and not any(map(values.get, _OTHER_INPUTS))):
        reject_stray_options(given, "--kubernetes")
        return None
    from advisor.cli.kubernetes_request import make_request

    # These three also belong to --prometheus and --scrape, which must not ask for their address then.
    shared = {name: values[name] for name in ("namespace", "seconds", "interval")}
    values.update(dict.fromkeys(shared))
    return make_request(**given, **shared)


kubernetes_options = option_group(
    "kubernetes",
    (
        click.option(
            "--kubernetes",
            "use_kubernetes",
            is_flag=True,
            help="The operator in the cluster of your kubeconfig: its metrics, log, settings and objects are read "
            "through the API server for 3 minutes, or --for. Without --for, analyze stops once the cause is certain.",
        ),
        click.option("--kubeconfig", type=_FILE, metavar="FILE", help="Instead of $KUBECONFIG and ~/.kube/config."),
        click.option("--context", metavar="NAME", help="A context of the kubeconfig.  [default: the current one]"),
        click.option("--operator", metavar="NAME", help="The operator's Deployment, if it is not found automatically."),
    ),
    _take_kubernetes,
)
"""Adds the argument ``kubernetes``; outside of ``prometheus_options`` and ``scrape_options``."""


@dataclass(frozen=True, slots=True, kw_only=True)
class InputOptions:
    """The selected inputs: one, or several that complement each other."""

    recording: tuple[Path, ...] = ()
    facts: Path | None = None
    logs: tuple[Path, ...] = ()
    scrape: "ScrapeRequest | None" = None
    prometheus: "PrometheusRequest | None" = None
    sidecar: SidecarRequest | None = None
    kubernetes: "KubernetesRequest | None" = None

    def check(self) -> None:
        """Reject a missing input, or several that cannot be combined."""
        sampled = sum(map(bool, (self.kubernetes, self.scrape, self.prometheus, self.sidecar, self.recording)))
        if sampled > 1 or not (sampled or self.facts or self.logs):
            raise click.UsageError(
                "Give one input: --kubernetes, --prometheus URL, --scrape URL, --sidecar URL, --recording PATH or "
                "--facts FILE. --facts and --log also go with another."
            )

    @property
    def is_live(self) -> bool:
        """Whether the input is read over the network."""
        return any((self.kubernetes, self.scrape, self.prometheus, self.sidecar))


_FILE_OPTIONS: Final = (
    click.option(
        "--recording",
        type=_PATH,
        multiple=True,
        metavar="PATH",
        help="A recording's folder, an OpenMetrics file (.om, .om.gz) alone, or what curl printed of /metrics; "
        "repeat it for a second scrape.",
    ),
    click.option(
        "--log",
        "logs",
        type=_PATH,
        multiple=True,
        metavar="FILE",
        help="The operator's log, or a few lines of it; alone or with another input.",
    ),
    click.option(
        "--facts",
        type=_PATH,
        metavar="FILE",
        help="A facts file: figures that you know, as YAML; alone or with another input.",
    ),
)


def _take_inputs(*names: str) -> Callable[[dict[str, Any]], InputOptions]:
    return lambda values: InputOptions(**{name: values.pop(name) for name in names})


input_options = option_group(
    "given",
    (kubernetes_options, *_FILE_OPTIONS, sidecar_options, prometheus_options, scrape_options),
    _take_inputs(*(field.name for field in fields(InputOptions))),
)
"""Adds all inputs as the argument ``given``."""

live_options = option_group(
    "given",
    (kubernetes_options, prometheus_options, scrape_options),
    _take_inputs("scrape", "prometheus", "kubernetes"),
)
"""Adds the inputs that ``record`` reads as the argument ``given``."""

profile_option = click.option(
    "--profile",
    default=AUTO,
    show_default=True,
    metavar="NAME|FILE",
    help="What kind of operator it is: see the command profiles; auto recognises it.",
)


def _take_overrides(values: dict[str, Any]) -> Setup:
    """Build the overrides: what the user states about the operator."""
    version, args, profile = (values.pop(name) for name in ("version", "args", "profile"))
    try:
        words = tuple(shlex.split(args))
    except ValueError as error:
        raise click.UsageError(f"--args: {error}.") from None
    return Setup(version=version, args=words, profile=None if profile == AUTO else profile)


override_options = option_group(
    "overrides",
    (
        click.option("--version", metavar="VERSION", help="The operator's version, for example 1.7.0."),
        click.option(
            "--args", default="", metavar="'ARGS'", help="The operator's command line, quoted as for a shell."
        ),
        profile_option,
    ),
    _take_overrides,
)
"""Adds the argument ``overrides``."""


def load_input(
    given: InputOptions,
    progress: Progress,
    overrides: Setup = _NO_OVERRIDES,
    analyse: "Callable[[LoadedInput], Report] | None" = None,
) -> LoadedInput:
    """Read the selected inputs; with ``analyse``, an observation of a cluster gives a first answer."""
    given.check()
    with ExitStack() as copies:
        recordings = [_regular_file(path, copies) for path in given.recording]
        recording = _open_recording(recordings, given)
        if recording is None and not given.is_live:
            return _load_evidence(given.facts, recordings, given.logs, overrides, progress)
        stated = None
        logs = given.logs if recording is None or len(given.logs) > 1 else ()
        if given.facts is not None or logs:
            # Read first: a mistake in it shows before minutes of scraping.
            stated = _load_evidence(given.facts, (), logs, Setup(profile=overrides.profile), progress)
        if recording is not None:
            loaded = load_source(recording, progress, overrides)
        elif given.kubernetes is not None:
            loaded = given.kubernetes.load(overrides, StderrReporter(progress), analyse)
        else:
            loaded = _load_live(given, progress, overrides)
    if stated is None:
        return loaded
    from advisor.analysis.evidence_loading import fill_with_stated

    return fill_with_stated(loaded, stated)


def _load_live(given: InputOptions, progress: Progress, overrides: Setup) -> LoadedInput:
    if given.prometheus is not None:
        prometheus = given.prometheus.with_profile(overrides.profile)
        with prometheus.client() as client:
            return load_source(prometheus.source(client, progress), progress, overrides)
    if given.scrape is not None:
        from advisor.sources.scraping import ScrapeSource

        scrape = given.scrape
        source = ScrapeSource(scrape.endpoints, scrape.access, scrape.plan, reporter=StderrReporter(progress))
        return load_source(source, progress, overrides)
    from advisor.sources.sidecar import SidecarSource

    assert given.sidecar is not None
    with SidecarSource(given.sidecar.sidecar, given.sidecar.access) as sidecar:
        return load_source(sidecar, progress, overrides)


def _open_recording(paths: Sequence[Path], given: InputOptions) -> "RecordingSource | None":
    """Open the recording among the paths; None if all are scrapes without times."""
    if not paths:
        return None
    from advisor.sources.pasted_metrics import has_sample_times
    from advisor.sources.recording import RecordingSource

    for path in paths:
        has_times = has_sample_times(path) if path.is_file() else True
        if has_times or (has_times is None and len(paths) == 1):
            source = RecordingSource(path, given.logs[0] if len(given.logs) == 1 else None)
            if len(paths) > 1:
                raise click.UsageError(
                    f"{path} is a recording, which is analysed alone; only scrapes that curl printed go together."
                )
            return source
    return None


def _load_evidence(
    facts: Path | None, scrapes: Sequence[Path], logs: Sequence[Path], overrides: Setup, progress: Progress
) -> LoadedInput:
    """Read facts, log lines and scrapes without times."""
    named = None
    if facts is not None:
        from advisor.sources.facts import read_facts

        progress("reading facts")
        named = (facts.name, read_facts(facts))
        if not scrapes and not logs and not overrides.is_stated:
            return load_facts(named[1], overrides.profile)
    from advisor.analysis.evidence_loading import load_evidence

    return load_evidence(named, scrapes, logs, overrides, progress)


def _regular_file(path: Path, copies: ExitStack) -> Path:
    """Return the path, or that of a copy if it is a pipe."""
    if str(path) != "-" and (path.is_file() or path.is_dir() or not path.exists()):
        return path
    copy = Path(copies.enter_context(TemporaryDirectory())) / "standard input"
    with click.open_file(str(path), "rb") as pipe, copy.open("wb") as file:
        copyfileobj(pipe, file)
    return copy
