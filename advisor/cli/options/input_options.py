"""Options that select an input and describe the operator; together they are a `SourceSpec`."""

import shlex
from collections.abc import Callable
from typing import Any, Final

import click

from advisor.analysis.inputs.loading import Progress
from advisor.cli.entry import KUBECTL_PLUGIN
from advisor.cli.options.option_types import (
    EXISTING_FILE,
    INPUT_PATH,
    Command,
    Duration,
    NumberRange,
    has_input,
    option_group,
    reject_stray_options,
    select_input,
    take_given,
)
from advisor.model.inputs.source_data import Setup
from advisor.sources.files.profiles import AUTO
from advisor.sources.forms import FileSpec
from advisor.sources.specs import KubernetesSpec, LiveSpec, PrometheusSpec, ScrapeSpec, SidecarSpec, SourceSpec
from advisor.sources.text.log_time import SECONDS_BELOW

_SHARED: Final = ("headers", "bearer_token_file", "ca_file", "insecure", "use_proxy")
"""Options of --scrape that --prometheus and --sidecar use as well."""


class StderrReporter:
    """Reports the progress of scraping on standard error."""

    def __init__(self, progress: Progress) -> None:
        self.update = progress

    def say(self, text: str) -> None:
        """Print one line."""
        click.echo(text, err=True)


_SCRAPE: Final = ("seconds", "interval", *_SHARED)


def _take_scrape(values: dict[str, Any]) -> ScrapeSpec | None:
    given = take_given(values, "urls", _SCRAPE, "--scrape URL")
    if given is None:
        return None
    from advisor.cli.options.scrape_request import make_request

    return make_request(**given)


scrape_options = option_group(
    "scrape",
    (
        click.option(
            "--scrape",
            "urls",
            multiple=True,
            metavar="URL",
            callback=select_input,
            help="The operator's /metrics; one option for each replica.",
        ),
        click.option(
            "--for", "seconds", type=Duration(), metavar="DURATION", help="How long to scrape.  [default: 5m]"
        ),
        click.option(
            "--interval",
            type=Duration(),
            metavar="DURATION",
            help="Fixed time between scrapes.  [default: 2s, or longer while scrapes are costly]",
        ),
        click.option("--header", "headers", multiple=True, metavar="'NAME: VALUE'", help="An additional HTTP header."),
        click.option("--bearer-token-file", type=EXISTING_FILE, metavar="FILE", help="File with a bearer token."),
        click.option("--ca-file", type=EXISTING_FILE, metavar="FILE", help="CA certificates to trust, as PEM."),
        click.option("--insecure", is_flag=True, help="Do not check the certificate."),
        click.option("--use-proxy", is_flag=True, help="Obey HTTP_PROXY, HTTPS_PROXY and NO_PROXY; stores always do."),
    ),
    _take_scrape,
)
"""Adds the argument ``scrape``, None without ``--scrape``."""


class _Time(click.ParamType[float]):
    """Unix seconds of a time."""

    name = "time"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return Unix seconds; a time without a zone is UTC."""
        from advisor.cli.options.prometheus_request import parse_time

        try:
            return NumberRange(0.0, SECONDS_BELOW).convert(parse_time(str(value)), param, ctx)
        except ValueError:
            self.fail(f"{value!r} is no time such as 2026-11-30T03:00:00Z, nor Unix seconds", param, ctx)


_PROMETHEUS: Final = (
    *("last", "until", "cluster", "cluster_label", "namespace", "job", "matchers", "user", "password_file"),
    *("token_command", "tenant", "client_cert", "client_key", "sigv4_region"),
)


def take_shared(values: dict[str, Any]) -> dict[str, Any]:
    """Move the shared options out of ``values``, so that they are not rejected for lack of --scrape."""
    shared = {name: values[name] for name in _SHARED}
    values.update(dict.fromkeys(_SHARED), headers=())
    return shared


def _take_prometheus(values: dict[str, Any]) -> PrometheusSpec | None:
    given = take_given(values, "url", _PROMETHEUS, "--prometheus URL")
    if given is None:
        return None
    from advisor.cli.options.prometheus_request import make_request

    shared = take_shared(values)
    del shared["use_proxy"]  # a store always does
    return make_request(given | shared)


prometheus_options = option_group(
    "prometheus",
    (
        click.option(
            "--prometheus",
            "url",
            metavar="URL",
            callback=select_input,
            help="A Prometheus, Thanos, Mimir or VictoriaMetrics.",
        ),
        click.option("--last", type=Duration(), metavar="DURATION", help="Time range to analyse.  [default: 6h]"),
        click.option(
            "--until", type=_Time(), metavar="TIME", help="Its end, such as 2026-11-30T03:00:00Z.  [default: now]"
        ),
        click.option("--cluster", metavar="NAME", help="The cluster, if the store has several."),
        click.option(
            "--cluster-label", metavar="LABEL", help="The label that identifies clusters, if it is not detected."
        ),
        click.option("--namespace", "-n", metavar="NAME", help="The operator's namespace, in a cluster or store."),
        click.option("--job", metavar="NAME", help="The scrape job of the operator."),
        click.option(
            "--match", "matchers", multiple=True, metavar="MATCHER", help='An additional matcher, such as env="prod".'
        ),
        click.option("--user", metavar="NAME", help="Basic authentication."),
        click.option("--password-file", type=EXISTING_FILE, metavar="FILE", help="File with the password of --user."),
        click.option(
            "--token-command", metavar="'COMMAND'", help="Prints a bearer token; runs again if it is refused."
        ),
        click.option("--tenant", metavar="ID", help="The tenant of a Mimir or Cortex (X-Scope-OrgID)."),
        click.option("--client-cert", type=EXISTING_FILE, metavar="FILE", help="A client certificate, as PEM."),
        click.option("--client-key", type=EXISTING_FILE, metavar="FILE", help="Its key, if it is in a separate file."),
        click.option("--sigv4-region", metavar="REGION", help="Sign requests for AWS; needs the extra aws."),
    ),
    _take_prometheus,
)
"""Adds the argument ``prometheus``, None without ``--prometheus``; must come before ``scrape_options``."""


def _take_sidecar(values: dict[str, Any]) -> SidecarSpec | None:
    url = values.pop("sidecar_url")
    if url is None:
        return None
    from advisor.cli.options.scrape_request import check_access
    from advisor.sources.recordings.sidecar import parse_sidecar_url

    try:
        parse_sidecar_url(url)
    except ValueError as error:
        raise click.UsageError(f"--sidecar: {url}: {error}.") from None
    return SidecarSpec(url=url, **check_access(**take_shared(values)))


sidecar_options = option_group(
    "sidecar",
    (
        click.option(
            "--sidecar",
            "sidecar_url",
            metavar="URL",
            callback=select_input,
            help="A running watcher: the last minutes, with log and objects.",
        ),
    ),
    _take_sidecar,
)
"""Adds the argument ``sidecar``, None without ``--sidecar``; must come before ``scrape_options``."""


def _take_kubernetes(values: dict[str, Any]) -> KubernetesSpec | None:
    given = {
        name: values.pop(name)
        for name in ("use_kubernetes", "kubeconfig", "context", "operator", "operator_server_name")
    }
    is_plugin = click.get_current_context().find_root().info_name == KUBECTL_PLUGIN
    if not given.pop("use_kubernetes") and not (is_plugin and not has_input()):
        reject_stray_options(given, "--kubernetes")
        return None
    from advisor.analysis.inputs.cluster_source import make_plan

    # These also belong to --prometheus and --scrape, whose groups would reject them without a URL.
    shared = {name: values[name] for name in ("namespace", "seconds", "interval", "bearer_token_file", "ca_file")}
    values.update(dict.fromkeys(shared))
    fields = given | shared
    fields |= {name: str(fields[name]) for name in ("kubeconfig", "bearer_token_file", "ca_file") if fields[name]}
    spec = KubernetesSpec(**fields)
    try:
        make_plan(spec)
    except ValueError as error:
        raise click.UsageError(f"--for and --interval: {error}.") from None
    return spec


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
        click.option(
            "--kubeconfig", type=EXISTING_FILE, metavar="FILE", help="Instead of $KUBECONFIG and ~/.kube/config."
        ),
        click.option("--context", metavar="NAME", help="A context of the kubeconfig.  [default: the current one]"),
        click.option("--operator", metavar="NAME", help="The operator's Deployment, if it is not found automatically."),
        click.option(
            "--operator-server-name",
            metavar="NAME",
            help="The name in the operator's certificate. With this, --ca-file or --bearer-token-file, its metrics are "
            "read over HTTPS.  [default: DEPLOYMENT.NAMESPACE.svc]",
        ),
    ),
    _take_kubernetes,
)
"""Adds the argument ``kubernetes``; must come before ``prometheus_options`` and ``scrape_options``."""


def _file_option(form: str, metavar: str, help: str) -> Callable[[Command], Command]:
    return click.option(f"--{form}", type=INPUT_PATH, multiple=True, metavar=metavar, callback=select_input, help=help)


def _take_files(values: dict[str, Any]) -> tuple[FileSpec, ...]:
    """Build the list of files; the name of an option is the expected kind of content."""
    for path in map(str, values["paths"]):
        if path.startswith(("http:/", "https:/")):
            url = path.replace(":/", "://", 1)
            raise click.UsageError(f"{url} is no file; name it by its kind: --prometheus, --scrape or --sidecar {url}")
    named = [FileSpec(path, form) for form in ("recording", "log", "facts") for path in values.pop(form)]
    return (*map(FileSpec, values.pop("paths")), *named)


_file_options = option_group(
    "files",
    (
        click.argument("paths", nargs=-1, type=INPUT_PATH, metavar="[FILE]...", callback=select_input),
        _file_option(
            "recording",
            "PATH",
            "A recording's folder, an OpenMetrics file (.om, .om.gz) alone, or what curl printed of /metrics; "
            "repeat it for a second scrape.",
        ),
        _file_option("log", "FILE", "The operator's log, or a few lines of it; alone or with another input."),
        _file_option("facts", "FILE", "A facts file: figures that you know, as YAML; alone or with another input."),
    ),
    _take_files,
)


profile_option = click.option(
    "--profile",
    default=AUTO,
    show_default=True,
    metavar="NAME|FILE",
    help="What kind of operator it is: see the command profiles; auto recognises it.",
)


def _take_overrides(values: dict[str, Any]) -> Setup:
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
"""Adds the argument ``overrides``: what the user states about the operator."""

GIVE_ONE_INPUT: Final = (
    "Give one input: --kubernetes, --prometheus URL, --scrape URL, --sidecar URL, or files (- for standard input). "
    "Facts and logs also go with another input."
)


def _source_options(conflict: str, *inputs: Callable[[Command], Command]) -> Callable[[Command], Command]:
    """Return a decorator that adds inputs and overrides as the argument ``given``, which may name no input."""

    def take(values: dict[str, Any]) -> SourceSpec:
        kinds = [spec.kind for spec in LiveSpec.__subclasses__()]
        live = [spec for kind in kinds if (spec := values.pop(kind, None)) is not None]
        files = values.pop("files", ())
        if len(live) + any(file.form == "recording" for file in files) > 1:
            raise click.UsageError(conflict)
        return SourceSpec(next(iter(live), None), files, values.pop("overrides"))

    return option_group("given", (*inputs, override_options), take)


input_options = _source_options(
    GIVE_ONE_INPUT, kubernetes_options, _file_options, sidecar_options, prometheus_options, scrape_options
)
GIVE_LIVE_INPUT: Final = "Give --kubernetes, --scrape URL or --prometheus URL."
live_options = _source_options(GIVE_LIVE_INPUT, kubernetes_options, prometheus_options, scrape_options)
"""The inputs that ``record`` reads."""


def require_input(given: SourceSpec) -> None:
    """Reject options that name no input."""
    if given.live is None and not given.files:
        raise click.UsageError(GIVE_ONE_INPUT)
