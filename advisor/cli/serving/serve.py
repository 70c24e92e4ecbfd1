"""The command ``serve``: runs the service."""

import logging
import os
import signal
from contextlib import contextmanager
from pathlib import Path
from queue import SimpleQueue
from typing import TYPE_CHECKING, Any

import click

from advisor.cli.entry import log_to_stderr
from advisor.cli.imports import fast_imports
from advisor.cli.options.option_types import PATH
from advisor.sources.net.interruption import first_signal

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from advisor.service.configuration.settings import Config
    from advisor.service.server import Advisor

_NAME = "kuberay"
_END, _RELOAD = "end", "again"


@click.command()
@click.option(
    "--config",
    type=PATH,
    envvar="KUBERAY_ADVISOR_CONFIG",
    metavar="FILE",
    help="Settings and operators as TOML; see `kuberay-advisor docs service configuration`.",
)
@click.option("--prometheus", metavar="URL", help="Watch every KubeRay operator that this store has.")
@click.option(
    "--scrape", multiple=True, metavar="URL", help="Watch an operator by its /metrics, once for each replica."
)
@click.option("--sidecar", metavar="URL", help="Watch the operator that this watcher follows.")
@click.option("--listen-host", metavar="HOST", help="Address to serve at; from this machine only by default.")
@click.option(
    "--listen-port", type=click.IntRange(0, 65535), help="Port to serve at; 8095 by default, 0 for a free one."
)
@click.option("--store-path", type=PATH, metavar="FILE", help="The history database.")
@click.option("--schedule-interval", metavar="DURATION", help="Time between analyses; 5m by default.")
@click.option("--print-config", is_flag=True, help="Print each setting with its value and origin, and exit.")
def serve(**requested: Any) -> int:
    """Watch operators on a schedule, and show reports and history on pages, an API and /metrics.

    It reads from stores and operators and changes nothing there. SIGTERM or Ctrl-C ends it, SIGHUP reads the settings
    again.
    """
    with fast_imports():
        from advisor.service.configuration.settings import load_config, print_config

    given = _flags(requested)
    config = load_config(requested["config"], os.environ, given)
    if requested["print_config"]:
        click.echo(print_config(config), nl=False)
        return 0
    log_to_stderr()
    return _run(config, requested["config"], given)


def _flags(requested: dict[str, Any]) -> dict[str, object]:
    """Return the flags as settings by name."""
    operators: list[dict[str, object]] = []
    if requested["prometheus"]:
        operators.append({"name": "store", "fleet": {"url": requested["prometheus"]}})
    if requested["scrape"]:
        operators.append({"name": _NAME, "scrape": {"urls": list(requested["scrape"])}})
    if requested["sidecar"]:
        operators.append({"name": "sidecar", "sidecar": {"url": requested["sidecar"]}})
    return {
        "listen.host": requested["listen_host"],
        "listen.port": requested["listen_port"],
        "store.path": None if requested["store_path"] is None else str(requested["store_path"]),
        "schedule.interval": requested["schedule_interval"],
        "operators": operators or None,
    }


def _run(config: "Config", file: Path | None, flags: dict[str, object]) -> int:
    with fast_imports():
        from advisor.service.server import Advisor

    requested: SimpleQueue[str] = SimpleQueue()
    with first_signal(lambda: requested.put(_END)), _on_hangup(lambda: requested.put(_RELOAD)):
        advisor = Advisor(config)
        advisor.start()
        for warning in config.warnings:
            click.echo(f"warning: {warning}", err=True)
        click.echo(f"serving {advisor.address}; Ctrl-C ends it", err=True)
        try:
            while requested.get() == _RELOAD:
                config = _reload(advisor, config, file, flags)
        finally:
            advisor.stop()
    return 0


def _reload(advisor: "Advisor", before: "Config", file: Path | None, flags: dict[str, object]) -> "Config":
    """Read and apply the settings again; return those in force afterwards."""
    from advisor.errors import AdvisorError
    from advisor.service.configuration.settings import reload_config

    log = logging.getLogger(__name__)
    try:
        reloaded = reload_config(before, file, os.environ, flags)
        advisor.apply(reloaded.config)
    except AdvisorError as error:
        log.error("cannot reload the settings, so the previous ones stay in effect: %s", error)
        return before
    log.info("settings read again; changed: %s", ", ".join(reloaded.changed) or "none")
    if reloaded.after_restart:
        log.warning("these take effect after a restart of the service: %s", ", ".join(reloaded.after_restart))
    return reloaded.config


@contextmanager
def _on_hangup(act: "Callable[[], None]") -> "Iterator[None]":
    """Call ``act`` on SIGHUP within the block, if the system has that signal."""
    number = getattr(signal, "SIGHUP", None)
    if number is None:
        yield
        return
    before = signal.signal(number, lambda *_: act())
    try:
        yield
    finally:
        signal.signal(number, before)
