"""Source that reads one operator's samples from a Prometheus-compatible store.

Counters are read as raw values, so that the same code as for recordings computes increases and resets.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Final

from advisor.errors import NothingToAnalyseError, StoreError
from advisor.model.formatting import format_instant, format_names
from advisor.model.inputs.source_data import LogRecord, ObjectChange, ReadNote, Selection, Series, SeriesStore, Setup
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind
from advisor.signals.episodes import CutRules, cut_episodes
from advisor.signals.metrics.container import OPERATOR_CONTAINERS
from advisor.signals.metrics.controllers import ControllerSeries, controller_series
from advisor.signals.samples.curves import get_usual_pause
from advisor.signals.samples.instances import Instances, get_instance, is_foreign
from advisor.signals.samples.series_names import CONTAINER_INFO
from advisor.signals.samples.server_targets import SERVER_SERIES
from advisor.sources.prometheus.absences import read_absences
from advisor.sources.prometheus.api_servers import is_shared, split_by_process
from advisor.sources.prometheus.client import PrometheusClient, Result
from advisor.sources.prometheus.copies import Copies, check_leaders, choose_copies
from advisor.sources.prometheus.http.query_result import make_series_key, merge_native_histograms
from advisor.sources.prometheus.operators import MARK, Operator
from advisor.sources.prometheus.promql import label_in_path
from advisor.sources.prometheus.query_plan import (
    CLOCK,
    MAX_SPANS,
    OBJECTS,
    PROBE_SECONDS,
    Pass,
    Plan,
    make_container_pass,
    make_copies_pass,
    make_plan,
    make_query,
    make_server_starts_query,
    probe_query,
    remove_part_label,
    select_spans,
)
from advisor.sources.prometheus.surroundings import select_nearest


def align_to_scrapes(series: Iterable[Series], computed: frozenset[str], step: float) -> list[Series]:
    """Move the samples of ``computed`` series from query steps to scrape times."""
    all_series = list(series)
    scrapes = {series.labels.get("instance", ""): series.times for series in all_series if series.name == CLOCK}
    return [
        _move_to_scrapes(series, scrapes.get(series.labels.get("instance", ""), ()), step)
        if series.name in computed
        else series
        for series in all_series
    ]


def _move_to_scrapes(series: Series, scrapes: Sequence[float], step: float) -> Series:
    """Give each scrape the value of the next query step.

    Scrapes without a value within ``step`` seconds are left out.
    """
    moved = Series(series.name, series.labels, array("d"), array("d"))
    for scraped in scrapes:
        index = bisect_left(series.times, scraped)
        if index < len(series) and series.times[index] - scraped < step:
            moved.times.append(scraped)
            moved.values.append(series.values[index])
    return moved


def splice(coarse: Iterable[Series], fine: Iterable[Series], span: Window) -> list[Series]:
    """Replace the coarse samples of a span with the fine ones."""
    fine_by_key = {make_series_key(series.name, series.labels): series for series in fine}
    joined = [
        _join(series, fine_by_key.pop(make_series_key(series.name, series.labels), None), span) for series in coarse
    ]
    return [*joined, *fine_by_key.values()]


def _join(coarse: Series, fine: Series | None, span: Window) -> Series:
    if fine is None:
        return coarse
    low, high = bisect_left(coarse.times, span.start), bisect_right(coarse.times, span.end)
    times = coarse.times[:low] + fine.times + coarse.times[high:]
    values = coarse.values[:low] + fine.values + coarse.values[high:]
    return Series(coarse.name, coarse.labels, times, values)


def find_busiest_spans(store: SeriesStore) -> tuple[Window, ...]:
    """Return load and start-up episodes, those with most work and waiting first."""
    instances = Instances(store)
    controllers, _ = controller_series(store, instances)
    episodes = cut_episodes(controllers, instances.scrape_times(), instances.starts(), CutRules())
    spent = {
        episode.window: sum(_key_seconds(controller, episode.window) for controller in controllers)
        for episode in episodes
        if episode.kind is not EpisodeKind.QUIET
    }
    ranked = sorted(spent, key=lambda window: (-spent[window], window.start))
    return tuple(Window(window.start, window.end) for window in ranked)


def _key_seconds(controller: ControllerSeries, window: Window) -> float:
    """Return the total time that keys were processed or queued."""
    waiting = controller.backlog.mean(window) or 0.0
    return (controller.busy_seconds(window) or 0.0) + waiting * window.seconds


USUAL_INTERVAL: Final = 30.0
"""Interval of KubeRay's ServiceMonitor, assumed where there are too few samples."""
_DOWNSAMPLED_SECONDS: Final = 240.0
"""A longer interval means down-sampling: Thanos keeps one sample in five minutes or an hour."""
_STALE_INTERVALS: Final = 5
_REPLACED_SECONDS: Final = 300.0
"""Longest time for which a replaced Pod is still scraped beside its successor."""
LOOK_BACK_SECONDS: Final = 300.0
"""Prometheus's default for the maximum age of a sample in a range query."""
_MIN_SAMPLES: Final = 6
"""Samples of a process that are needed to derive its scrape interval."""
_INTERVAL_CHANGE: Final = 1.5


class PrometheusSource:
    """Reads the samples of one operator in a time range; ``progress`` receives a text on each step."""

    kind = "prometheus"
    log_lines = 0

    def __init__(
        self,
        client: PrometheusClient,
        operator: Operator,
        span: Window,
        progress: Callable[[str], None] = lambda _: None,
    ) -> None:
        self._client = client
        self._operator = operator
        self._span = span
        self._progress = progress
        self._version: str | None = None
        self._copies = Copies()
        self._labels: frozenset[str] = frozenset()
        self.notes: list[ReadNote] = []
        self.is_coarse = False
        """Whether most of the range was read at fewer samples than the store has."""

    def narrow(self, client: PrometheusClient, span: Window) -> "PrometheusSource":
        """Return the source of a part of the range, for the operator and the Pods that this one has found."""
        return PrometheusSource(client, self._operator, span)

    @property
    def _where(self) -> str:
        return f"{self._client.name}, {self._operator.name}"

    def series(self, selection: Selection) -> SeriesStore:
        """Read the selected samples.

        A short range has raw samples, a long one coarse samples with raw ones in the busiest spans.

        Raises:
            InputError: a request failed.
            NothingToAnalyseError: the operator has no samples in the range, and was not down either.
        """
        probed = self._find_samples()
        if not probed:
            return self._store(self._read_outage(selection))
        interval = get_usual_pause(max((series.times for series in probed), key=len)) or USUAL_INTERVAL
        self._note_age(max(series.times[-1] for series in probed), interval)
        if self._operator.copy_labels:
            self._choose_copies(interval)
        self._check_leaders(probed, interval)
        plan = make_plan(self._operator, selection, self._span, interval, self._labels)
        samples = self._read(plan.first, self._span)
        self._note_retention(samples, interval)
        absences = self._read_absences(samples, plan.coarse_step or plan.interval) if "up" in selection.names else []
        self._add_pods(series for series in samples if series.name in (CLOCK, "up"))
        plan = make_plan(self._operator, selection, self._span, interval, self._labels)
        samples += self._read(plan.further, self._span)
        samples = align_to_scrapes(samples, _objects(selection), plan.coarse_step or plan.interval)
        server_starts = self._read_server_starts(samples, plan)
        if plan.fine is None:
            self._note_interval_change(samples, plan.interval)
        else:
            samples, server_starts = self._refine(samples, server_starts, plan, selection)
            self.is_coarse = True
        samples = self._separate_api_servers(select_nearest(samples, self._operator.shared), server_starts)
        self._version = _version(samples)
        self.notes.extend(ReadNote(where=self._client.name, message=text) for text in self._client.warnings)
        return self._store((*samples, *absences))

    def log(self) -> Iterable[LogRecord]:
        """Return nothing: a store has no log."""
        return ()

    def changes(self) -> Iterable[ObjectChange]:
        """Return nothing: a store has no objects."""
        return ()

    def setup(self) -> Setup:
        """Return the version by the tag of the container's image, where known."""
        return Setup(version=self._version)

    def _add_note(self, message: str) -> None:
        self.notes.append(ReadNote(where=self._where, message=message))

    def _store(self, samples: Iterable[Series]) -> SeriesStore:
        return SeriesStore(map(_with_classic_labels, samples), origin=self._where)

    def _read_outage(self, selection: Selection) -> list[Series]:
        """Return the failed scrapes of an operator that answered none, and the container's series, which may say why.

        Raises a NothingToAnalyseError if no scrape failed.
        """
        self._client.source_resolution = ""
        samples = self._read((Pass(make_query(["up"], self._operator.matchers(), "failed scrapes"), None),), self._span)
        interval = max((get_usual_pause(series.times) for series in samples), default=0.0) or USUAL_INTERVAL
        samples += self._read_absences(samples, interval)
        if all(all(series.values) for series in samples):
            raise NothingToAnalyseError(
                "no samples of this operator in this time",
                where=self._where,
                hint="name another time with --last and --until",
            )
        self._add_pods(samples)
        container = self._read((make_container_pass(self._operator, selection, self._span, interval),), self._span)
        return samples + select_nearest(container, self._operator.shared)

    def _add_pods(self, own: Iterable[Series]) -> None:
        """Note the Pods of some of the operator's series, since the index of a store may not cover the whole range."""
        pods = {series.labels["pod"] for series in own if "pod" in series.labels}
        self._operator = replace(self._operator, pods=tuple(sorted(pods.union(self._operator.pods))))

    def _read_absences(self, samples: Sequence[Series], step_seconds: float) -> list[Series]:
        if self._labels:
            return []  # down-sampled data has no scrape times
        try:
            return read_absences(self._client, self._operator, self._span, samples, step_seconds)
        except StoreError as error:
            self._add_note(f"not known whether the operator was down where it has no samples: {error}")
            return []

    def _read_server_starts(self, samples: Sequence[Series], plan: Plan) -> list[Series]:
        """Return when the process started that has answered each read of an API server, as far as that is known."""
        counters = [series for series in select_nearest(samples, self._operator.shared) if series.name in SERVER_SERIES]
        if not counters or self._labels:  # a down-sampled value is of many scrapes
            return []
        query = make_server_starts_query(self._operator, _list_instances(counters))
        try:
            return self._read((Pass(query, plan.coarse_step or plan.interval),), self._span)
        except StoreError as error:
            self._add_note(f"not known whether several API servers answer at one address: {error}")
            return []

    def _separate_api_servers(self, samples: Sequence[Series], start_times: Sequence[Series]) -> list[Series]:
        """Give each API server its own series, where a target has reached several."""
        if shared := sorted(get_instance(series.labels) for series in start_times if is_shared(series)):
            self._add_note(
                f"several API servers answer at {format_names(shared, most=3)}, and each scrape reads only one, "
                "so skipped webhook calls and rejections can be missing"
            )
        return list(split_by_process(samples, start_times))

    def _find_samples(self) -> tuple[Series, ...]:
        """Return scrape times near the end of the range; none if the range has no samples."""
        start, end = self._span.start, self._span.end
        for begin, resolution in dict.fromkeys(
            ((max(start, end - PROBE_SECONDS), ""), (start, ""), (start, "5m"), (start, "1h"))
        ):
            probed = self._probe(begin, end, resolution)
            if probed:
                if resolution:
                    self._labels = frozenset(label for series in probed for label in series.labels)
                return probed
        return ()

    def _probe(self, start: float, end: float, resolution: str) -> tuple[Series, ...]:
        """Read scrape times.

        Thanos keeps down-sampled data longer than raw data, and reads it only up to the requested ``resolution``.
        """
        self._client.source_resolution = resolution
        try:
            return self._client.samples(probe_query(self._operator), start, end).series
        except StoreError:
            if resolution:
                return ()
            raise

    def _check_leaders(self, probed: Iterable[Series], interval: float) -> None:
        leading = [series for series in self._copies.select(probed) if series.name == MARK]
        longest = max(_REPLACED_SECONDS, _STALE_INTERVALS * interval)
        shared = check_leaders(leading, longest, self._where, may_share=not self._operator.is_kuberay)
        if shared:
            self._add_note(shared)

    def _choose_copies(self, interval: float) -> None:
        """Choose the copy to read where several scrapers or tenants wrote the same series."""
        query_pass = make_copies_pass(self._operator, self._span, interval)
        slack = 2 * interval if query_pass.step is None else LOOK_BACK_SECONDS + query_pass.step
        labels = self._operator.copy_labels
        self._copies = choose_copies(self._read((query_pass,), self._span), labels, slack, self._where)
        if self._copies.others:
            self._operator = replace(self._operator, further=(*self._operator.further, *self._copies.matchers()))
            self._add_note(self._copies.describe())

    def _note_age(self, last: float, interval: float) -> None:
        if interval >= _DOWNSAMPLED_SECONDS:
            self._add_note(f"one sample in {interval:.0f} s: down-sampled, so short bursts are not in it")
        age = self._span.end - last
        if age > _STALE_INTERVALS * interval:
            self._add_note(f"the last sample is {age:.0f} s older than the end of the range")

    def _note_retention(self, samples: Iterable[Series], interval: float) -> None:
        """Add a note if Thanos has only down-sampled data for the start of the range."""
        clocks = [series for series in samples if series.name == CLOCK]
        first = min(clocks, key=lambda clock: clock.times[0], default=None)
        late = PROBE_SECONDS / 2
        if first is None or self._labels or first.times[0] - max(self._span.start, first.values[0]) < late:
            return
        # The process ran before: was it not scraped, or are its raw samples gone?
        before = first.times[0] - max(_STALE_INTERVALS * interval, LOOK_BACK_SECONDS)
        older = self._probe(before - PROBE_SECONDS, before, "1h")
        self._client.source_resolution = ""
        if older:
            self._add_note(f"older samples are down-sampled, and not read: --until {format_instant(before)} reads them")

    def _note_interval_change(self, samples: Iterable[Series], interval: float) -> None:
        """Add a note if the scrape interval changed within the range."""
        for series in samples:
            if series.name != CLOCK or len(series) < _MIN_SAMPLES:
                continue
            early = get_usual_pause(series.times[: len(series) // 2])
            if early and not 1 / _INTERVAL_CHANGE < early / interval < _INTERVAL_CHANGE:
                self._add_note(
                    f"one sample in {early:.0f} s around {series.times[0]:.0f}, and in {interval:.0f} s at the end"
                )

    def _read(self, passes: Sequence[Pass], span: Window) -> list[Series]:
        passes = [query_pass for query_pass in passes if query_pass.query.text]  # a selection may leave one empty
        with ThreadPoolExecutor(self._client.in_flight) as pool:
            try:
                results = list(pool.map(lambda query_pass: self._ask(query_pass, span), passes))
            except KeyboardInterrupt:
                # Requests in other threads would keep the program alive.
                self._client.close()
                raise
        merged = merge_native_histograms(
            (remove_part_label(series) for result in results for series in result.series),
            (histogram for result in results for histogram in result.histograms),
            # As with classic histograms, buckets are read only from raw samples.
            buckets=any(query_pass.step is None for query_pass in passes),
        )
        return self._copies.select(merged)

    def _ask(self, query_pass: Pass, span: Window) -> Result:
        self._progress(f"reading {query_pass.query.purpose}")
        if query_pass.step is None:
            return self._client.samples(query_pass.query, span.start, span.end)
        return self._client.range(query_pass.query, span.start, span.end, query_pass.step)

    def _is_of_other_job(self, series: Series) -> bool:
        """Whether a series is of another process in the operator's Pod, such as the watcher."""
        job = self._operator.job
        return bool(job) and not is_foreign(series.name) and series.labels.get("job", job) != job

    def _choose_fine_spans(self, samples: Sequence[Series], plan: Plan, selection: Selection) -> Sequence[Window]:
        """Return the busiest spans, or else the end of the range."""
        margin = 2 * max(plan.interval, plan.coarse_step or 0.0)
        computed = _objects(selection)
        ranked = find_busiest_spans(self._store(series for series in samples if series.name not in computed)) or (
            Window(plan.span.end - margin, plan.span.end),
        )
        return select_spans(ranked[:MAX_SPANS], plan.fine_points, plan.interval, margin)

    def _refine(
        self, samples: list[Series], server_starts: list[Series], plan: Plan, selection: Selection
    ) -> tuple[list[Series], list[Series]]:
        """Replace the coarse samples and start times of the busiest spans with those that a short range would have."""
        spans = self._choose_fine_spans(samples, plan, selection)
        sums_pass = plan.make_sums_pass()
        if server_starts:
            # Each read of the counters needs its start time. Servers that answer in turn can hide between coarse steps.
            sums_pass = plan.make_sums_pass(make_server_starts_query(self._operator, _list_instances(server_starts)))
        for span in spans:
            raw = self._read(plan.fine_passes, span)
            computed = self._read((sums_pass,), span)
            server_starts = splice(server_starts, (series for series in computed if series.name == CLOCK), span)
            sums = [series for series in computed if series.name != CLOCK]
            fine = [series for series in (*raw, *sums) if not self._is_of_other_job(series)]
            self._note_interval_change(fine, plan.interval)
            samples = splice(samples, align_to_scrapes(fine, _objects(selection), plan.interval), span)
        seconds = sum(span.seconds for span in spans)
        self._add_note(
            f"read at one sample in {plan.coarse_step:.0f} s, and {seconds / 3600:.1f} h in {len(spans)} "
            "stretches where most happened as scraped; distributions are of those alone"
        )
        return samples, server_starts


def _list_instances(samples: Iterable[Series]) -> set[str]:
    return {get_instance(series.labels) for series in samples}


def _objects(selection: Selection) -> frozenset[str]:
    """Return the names of series on Ray objects, which the store sums."""
    return frozenset(name for name in selection.aggregated if name.startswith(OBJECTS))


def _with_classic_labels(series: Series) -> Series:
    """Escape label names such as ``k8s.cluster.name``, which recordings and the text format cannot hold."""
    if all(label.isidentifier() and label.isascii() for label in series.labels):
        return series
    labels = {label_in_path(label): value for label, value in series.labels.items()}
    return Series(series.name, labels, series.times, series.values)


def _get_image(info: Series) -> str:
    """Return the image as the Pod's spec names it. With a digest, containerd reports only a hash as ``image``."""
    return info.labels.get("image_spec") or info.labels.get("image", "")


def _version(samples: Iterable[Series]) -> str | None:
    """Return the tag of the newest image of the operator's container; of any, if none has a known name."""
    images = [
        (series.labels.get("container") in OPERATOR_CONTAINERS, series.times[-1], _get_image(series))
        for series in samples
        if series.name == CONTAINER_INFO and series.times
    ]
    has_operator = any(is_operator for is_operator, _, _ in images)
    for _, _, image in sorted((row for row in images if row[0] == has_operator), reverse=True):
        tag = image.partition("@")[0].rpartition(":")[2]
        if tag and "/" not in tag and tag != image and not image.startswith("sha256:"):
            return tag.removeprefix("v")
    return None
