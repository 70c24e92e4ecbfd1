"""The command ``demo``: runs the service with simulated operators that have faults."""

import socket
import threading
import time
from typing import TYPE_CHECKING

import click

from advisor.cli.entry import FOUND, log_to_stderr
from advisor.cli.options.option_types import Duration
from advisor.cli.output import show_result
from advisor.report.document_model import Document, Headline, Section, Table

if TYPE_CHECKING:
    from collections.abc import Sequence

    from advisor.cli.serving.live_demo import LiveDemo
    from advisor.service.demo.story import Judgement, Story

_HOST = "127.0.0.1"
_PORT = 8095
_TICK_SECONDS = 0.1


@click.command()
@click.option(
    "--listen-port",
    "port",
    type=click.IntRange(0, 65535),
    help=f"Port to serve at; {_PORT} by default, or a free one where that is taken.",
)
@click.option("--open", "opens", is_flag=True, help="Show it in a browser.")
@click.option("--for", "seconds", type=Duration(), metavar="DURATION", help="How long to run; by default until Ctrl-C.")
@click.option("--check", is_flag=True, help="Run all faults in virtual time, check the findings, and exit.")
def demo(*, port: int | None, opens: bool, seconds: float | None, check: bool) -> int:
    """Watch a simulated operator with a hundred RayClusters go through a series of faults in a browser.

    Nothing else is needed, nothing leaves this machine, and nothing stays behind: the history is kept in memory. With
    --check, exit code 1 says that a finding was not the expected one.
    """
    if check:
        options = {"--listen-port": port is not None, "--open": opens, "--for": seconds is not None}
        for option, is_given in options.items():
            if is_given:
                raise click.UsageError(f"{option} does not belong to --check.")
        return _check()
    return _run(port, opens=opens, seconds=seconds)


def _check() -> int:
    from advisor.cli.serving.demo_history import STORED_START
    from advisor.cli.serving.past_service import PastService, make_main_operator
    from advisor.service.demo.demo_operator import WatchIntervals, replay_history
    from advisor.service.demo.story import SeenFinding, Story, judge
    from advisor.service.scheduling.standing_store import StandingStore
    from advisor.service.state.history import StoreSink
    from advisor.service.state.notices import Notifier, NotifyRules
    from advisor.service.store.store import Store

    story, intervals, seen = Story(), WatchIntervals(), list[SeenFinding]()
    start = float(STORED_START)
    end = start + story.seconds
    with Store.open(None, now=start) as store:
        service = PastService(
            store,
            StoreSink(store, Notifier(NotifyRules()), lambda _: None),
            intervals,
            lambda _, at, report: seen.append(SeenFinding.from_report(at - start, report)),
            is_simulated=lambda operator: story.precedes_advice(operator.seconds),
            standings=StandingStore(store),
        )
        operator = make_main_operator(story, start, store, intervals)
        operator.serve()
        try:
            replay_history(operator, service, intervals, start, end)
        finally:
            operator.end()
    judged = judge(story, seen)
    show_result(judged, "text", _make_document)
    return 0 if all(result.is_right for result in judged) else FOUND


def _make_document(judged: "Sequence[Judgement]") -> Document:
    rows = []
    for result in judged:
        found = "no analysis" if result.found is None else result.found.value
        after = "" if result.after_seconds is None else f"{result.after_seconds:.0f} s"
        verdict = "right" if result.is_right else "WRONG"
        rows.append((result.chapter.name, result.chapter.expected.value, found, after, verdict))
    table = Table("Chapters", ("chapter", "expected", "found", "after", ""), rows)
    return Document(Headline(), [Section("", [table])])


def _run(port: int | None, *, opens: bool, seconds: float | None) -> int:
    from advisor.cli.serving.live_demo import STORY, LiveDemo
    from advisor.sources.net.interruption import first_signal

    log_to_stderr()
    stop = threading.Event()
    end = None if seconds is None else time.monotonic() + seconds
    with first_signal(stop.set):
        live = LiveDemo(_free_port() if port is None else port)
        try:
            click.echo("loading the last minutes; the address follows", err=True)
            live.open()
            if not stop.is_set():
                _introduce(live, opens=opens)
            _follow(live, STORY, stop, end)
        finally:
            live.end()
    return 0


def _free_port() -> int:
    """Return the usual port, or 0 for any free one if it is taken."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((_HOST, _PORT))
        except OSError:
            return 0
    return _PORT


def _introduce(live: "LiveDemo", *, opens: bool) -> None:
    from advisor.cli.serving.live_demo import NEW, QUIET
    from advisor.service.demo.story import MAIN

    overview = f"{live.address}operators/{MAIN}"
    click.echo(
        f"serving {live.address}; Ctrl-C ends it\n"
        f"three simulated operators are live, with a history of {live.seconds / 60:.0f} minutes\n"
        f"  {overview}  start here: an outage that failed jobs, changes that helped or did harm, and a hot object\n"
        f"  {live.address}advisory/{QUIET}  a recommendation that is still to be applied\n"
        f"  {live.address}advisory/{NEW}  a first day: what a quiet operator can take, and how to prepare it\n"
        f"  {live.address}mcp  the tools for an agent: `kuberay-advisor docs agents`",
        err=True,
    )
    if opens:
        import webbrowser

        if not webbrowser.open(overview):
            click.echo("no browser was found: open the address in one", err=True)


def _follow(live: "LiveDemo", story: "Story", stop: threading.Event, end: float | None) -> None:
    """Advance the demo with the clock and print each chapter, until stopped."""
    shown = -1
    while not stop.wait(_TICK_SECONDS) and (end is None or time.monotonic() < end):
        live.tick()
        number, chapter = story.at(live.seconds)
        if number != shown:
            shown = number
            clock = time.strftime("%H:%M:%S")
            click.echo(f"{clock} {chapter.name}: {chapter.title} Expect {chapter.expected.value}.", err=True)
