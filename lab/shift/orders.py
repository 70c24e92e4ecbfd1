"""Which values each channel orders, and whether that contradicts the running operator or the channel itself."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

import httpx

from lab.shift.channels import Said

ORDER_SECONDS: Final = 60.0
"""How often the channels are read for this; rendering the pages costs more than the API's answers."""
_ROLLOUT_SECONDS: Final = 120.0
"""The time that the service has to see a rollout."""
_SETTINGS: Final = ("concurrency", "qps", "burst")
_NAME: Final = rf"({'|'.join(_SETTINGS)})"
_SET: Final = re.compile(r"(?<!to go back, )(?<!somebody has )\bset (?:[^.;\n]|\.(?=\d))+", re.IGNORECASE)
"""An order. How to undo a recommendation is none, and neither is what somebody has set."""
_VALUE: Final = re.compile(rf"{_NAME}(?: from)?(?: [\d.,]+)? (?:to|->|→) (\d[\d,]*)", re.IGNORECASE)
_KEEP_ALL: Final = re.compile(r"\bKeep (?:the|all) settings|\bChange nothing|\bothers do better")
_KEEP_ONE: Final = re.compile(rf"\b(?:Keep the |Do not change (?:--reconcile-|--)){_NAME}")
_PAST_SECTION: Final = re.compile(r"^#+ (?:Timeline|Notices sent)\b.*?(?=^## |\Z)", re.MULTILINE | re.DOTALL)
"""These parts of an incident's page quote what was said earlier."""
Rollouts = Sequence[tuple[float, Any]]
"""The operator's settings, each with the Unix time from which they ran."""


class Contradiction(NamedTuple):
    """What a channel said at a time, and should not have."""

    time: float
    channel: str
    text: str


def parse_orders(text: str) -> dict[str, Any]:
    """Return the settings that a text says to keep, and the values that it says to set."""
    text = re.sub(r"[\\`«»]", "", text)
    values = {(name.lower(), value) for order in _SET.findall(text) for name, value in _VALUE.findall(order)}
    return {
        "set": sorted((name, int(value.replace(",", ""))) for name, value in values),
        "keep": sorted(_SETTINGS if _KEEP_ALL.search(text) else set(_KEEP_ONE.findall(text))),
    }


def read_pages(client: httpx.Client, operator: str) -> dict[str, str]:
    """Return what each channel of the service says now, as text; notices are sent, not read."""
    status = client.get(f"/api/v1/operators/{operator}")
    if not status.is_success or status.json()["report"] is None:
        return {}
    paths = {
        "overview": f"/operators/{operator}",
        "advisory": f"/advisory/{operator}",
        "report": f"/reports/latest/{operator}",
    }
    if (incident := status.json()["incident"]) is not None:
        paths["incident"] = f"/incidents/{incident['id']}"
    elif past := client.get(f"/api/v1/operators/{operator}/incidents").json()["incidents"]:
        paths["past incident"] = f"/incidents/{past[0]['id']}"
    texts = {
        name: _PAST_SECTION.sub("", client.get(path, params={"export": "markdown"}).raise_for_status().text)
        for name, path in paths.items()
    }
    texts["mcp"] = _call_diagnose(client, operator)
    texts["api"] = "\n".join(_list_api_steps(client, operator, incident or {}))
    return texts


def parse_pages(pages: Mapping[str, str]) -> dict[str, dict[str, Any]]:
    """Return what each channel orders. Pages that quote the changes or the advice of the past are left out."""
    return {name: parse_orders(text) for name, text in pages.items() if name not in ("advisory", "past incident")}


def read_orders(client: httpx.Client, operator: str) -> dict[str, dict[str, Any]]:
    """Return what each channel of the service orders now."""
    return parse_pages(read_pages(client, operator))


def _call_diagnose(client: httpx.Client, operator: str) -> str:
    call = {"name": "diagnose", "arguments": {"operator": operator}}
    body = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": call}
    answer = client.post("/mcp", json=body, headers={"Accept": "application/json"}).raise_for_status()
    return str(answer.json()["result"]["content"][0]["text"])


def _list_api_steps(client: httpx.Client, operator: str, incident: Mapping[str, Any]) -> Iterator[str]:
    yield from (phase.get("next_step", "") for phase in incident.get("phases", ())[-1:])
    if (answer := client.get(f"/api/v1/operators/{operator}/recommendation")).is_success:
        knobs = ((name, answer.json()["advice"][name]) for name in _SETTINGS)
        moved = ((name, knob["value"]) for name, knob in knobs if knob["direction"] in ("raise", "lower"))
        yield from (f"set {name} to {value:.0f}" for name, value in moved if value is not None)


def list_orders(statements: Iterable[Said]) -> Iterator[tuple[float, str, dict[str, Any]]]:
    """Yield the time, the channel and the orders of each reading and each notice."""
    for said in statements:
        if said.channel == "orders":
            yield from ((said.time, channel, orders) for channel, orders in said.body.items())
        elif said.channel == "notice":
            yield said.time, "notice", parse_orders(said.body.get("next_step", ""))


def is_applied(name: str, value: int, rollouts: Rollouts, start: float, end: float) -> bool:
    """Whether a setting had a value during all of a time."""
    before = [settings for since, settings in rollouts if since <= start]
    running = [*before[-1:], *(settings for since, settings in rollouts if start < since <= end)]
    return bool(running) and all(getattr(settings, name) == value for settings in running)


def list_contradictions(statements: Iterable[Said], rollouts: Rollouts) -> Iterator[Contradiction]:
    """Yield each order of a value that runs already, or of a setting that the same page says to keep."""
    for time, channel, orders in list_orders(statements):
        for name, value in orders["set"]:
            if is_applied(name, value, rollouts, time - _ROLLOUT_SECONDS, time):
                yield Contradiction(time, channel, f"orders {name} {value}, which runs already")
            if name in orders["keep"]:
                yield Contradiction(time, channel, f"says both to keep and to set {name}")
