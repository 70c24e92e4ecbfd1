"""Rows of the API server's table with round figures."""

import math

from msgspec.structs import replace

from advisor.advice.server.capacity import find_capacity
from advisor.advice.server.rows import Pressure, Row
from advisor.advice.server.table import ServerTable, add_rows
from advisor.model.advice import Writes

ROW_SECONDS = 120.0


def make_pods(parallel, per_second, failed_count=0, **fields):
    """Return the counted Pods of two minutes."""
    count = round(ROW_SECONDS * per_second)
    seconds = ROW_SECONDS * parallel / (count + failed_count)
    fields = {"pod_share": 1.0} | fields
    return Writes(parallel=parallel, seconds=seconds, count=count, failed_count=failed_count, **fields)


def make_row(pods, workers=None, pressure=Pressure.BACKLOG, between=None):
    """Return a row without a time. Unless the workers are given, all of them sent Pods."""
    return Row(since=0.0, until=0.0, workers=workers or pods.parallel, pressure=pressure, pods=pods, between=between)


def make_table(*observations, pause_seconds=0.0):
    """Return the table after one analysis for each row. Mere Pods are those of a backlog."""
    table = ServerTable()
    for number, observation in enumerate(observations):
        row = observation if isinstance(observation, Row) else make_row(observation)
        since = number * (ROW_SECONDS + pause_seconds)
        table = add_rows(table, [replace(row, since=since, until=since + ROW_SECONDS)], since + ROW_SECONDS)
    return table


def learn(*observations, max_write_seconds=math.inf, **options):
    """Return the capacity that some observations leave."""
    return find_capacity(make_table(*observations, **options).rows, max_write_seconds)


def tabulate_bursts(*occurrences):
    """Return the table of some bursts, each of which filled the workers.

    An outage gives no row, as in `list_pod_spans`.
    """
    rows = [
        replace(make_row(seen.writes, seen.settings["concurrency"]), since=seen.since, until=seen.until)
        for seen in occurrences
        if seen.writes is not None and not seen.writes.has_outage and "concurrency" in seen.settings
    ]
    return add_rows(ServerTable(), rows, now=0.0)
