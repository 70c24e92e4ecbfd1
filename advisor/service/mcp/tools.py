"""The tools: each class has the arguments of one, and its docstring is what an agent reads.

No argument is a path, an address or a query. An agent selects among the operators that the user configured.
"""

import datetime as dt
from collections.abc import Iterable, Mapping
from typing import Annotated, Final, Literal

import msgspec
from msgspec import UNSET, Meta, UnsetType

from advisor.analysis.whatif.candidate_settings import FIELDS, InvalidCandidateError
from advisor.errors import AdvisorError, nearest
from advisor.knowledge import find_metric
from advisor.service.mcp import answers, chain_answers
from advisor.service.mcp.answer_text import MESSAGE_BYTES, Paragraph, join_answer, quote
from advisor.service.mcp.operators import Operators, ToolCallError
from advisor.service.mcp.resources import PAGES
from advisor.sources.kubernetes.chain_reader import ChainQuery
from advisor.sources.text.log_time import to_unix_seconds

_Text = Annotated[str, Meta(max_length=500)]
_Limit = float | Literal["off"]
_MAX_SUGGESTED: Final = 3


class Tool(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One call with its arguments."""

    def answer(self, operators: Operators) -> Iterable[Paragraph]:
        """Return the answer, the most important paragraph first."""
        raise NotImplementedError


class _OperatorTool(Tool, frozen=True, kw_only=True):
    operator: Annotated[_Text, Meta(description="A name from list_operators; not needed if there is only one.")] = ""

    def select(self, operators: Operators) -> str:
        """Return the name of the selected operator; the argument may be quoted as in answers."""
        names = operators.list_names()
        if self.operator in names:
            return self.operator
        matches = [name for name in names if not self.operator or quote(name)[1:-1] == self.operator.strip("«»")]
        if len(matches) == 1:
            return matches[0]
        if not names:
            raise ToolCallError("no operator has been analysed yet", hint="call again in a minute")
        raise ToolCallError(
            f"operator must be one of the {len(names)} configured, "
            f"such as {', '.join(map(quote, names[:_MAX_SUGGESTED]))}",
            hint="call list_operators",
        )


class ListOperators(Tool, frozen=True, kw_only=True):
    """List the configured KubeRay operators with finding, queue wait and advice, the worst first."""

    name_contains: _Text = ""

    def answer(self, operators: Operators) -> Iterable[Paragraph]:
        """List the matching operators."""
        names = [name for name in operators.list_names() if self.name_contains.casefold() in name.casefold()]
        return answers.describe_operators(operators.list_states(names), len(names))


class Diagnose(_OperatorTool, frozen=True, kw_only=True):
    """Why is the KubeRay operator slow? Start here, also when RayClusters, RayJobs or RayServices start slowly.

    Returns the cause with evidence, what to set (concurrency, QPS, burst, limits), the expected effect and a patch.
    With partial evidence it returns `candidates`, and under `ask` the figures to get from the user.
    """

    patch: Annotated[_Text, Meta(description="Form of the patch, such as helm-values or kustomize.")] = ""
    refresh: Annotated[bool, Meta(description="Read the source again. A service keeps to its schedule.")] = False

    def answer(self, operators: Operators) -> Iterable[Paragraph]:
        """Describe the last report."""
        return answers.describe_diagnosis(
            operators.get_report(self.select(operators), refresh=self.refresh), self.patch
        )


class Why(_OperatorTool, frozen=True, kw_only=True):
    """Why is a RayJob, RayService or RayCluster not ready? The link that blocks, its reason and the next step."""

    name: Annotated[_Text, Meta(description="Such as rayjob/train; omit it for all that are not ready.")] = ""
    namespace: Annotated[_Text, Meta(description="The namespace of the Ray objects.")] = ""

    def answer(self, operators: Operators) -> Iterable[Paragraph]:
        """Describe chains from the cluster, or else from the last report."""
        query = ChainQuery.parse(self.name, self.namespace)
        if operators.read_chains is not None:
            return chain_answers.describe_live_chains(operators.read_chains(query), query)
        return chain_answers.describe_reported_chains(operators.get_report(self.select(operators)), query)


class WhatIf(_OperatorTool, frozen=True, kw_only=True):
    """What would other settings do? Simulates the observed load; omitted settings stay. Nothing is applied."""

    concurrency: Annotated[int, Meta(description="Workers: --reconcile-concurrency.")] | UnsetType = UNSET
    qps: Annotated[_Limit, Meta(description="Requests per second to the API server: --qps.")] | UnsetType = UNSET
    burst: Annotated[int, Meta(description="--burst; usually twice the QPS.")] | UnsetType = UNSET
    cpu: Annotated[_Limit, Meta(description="CPU limit in cores.")] | UnsetType = UNSET

    def answer(self, operators: Operators) -> Iterable[Paragraph]:
        """Describe a forecast."""
        settings = {name: str(value) for name in FIELDS if (value := getattr(self, name)) is not UNSET}
        if not settings:
            raise ToolCallError(f"give at least one of {', '.join(FIELDS)}", hint="diagnose recommends values")
        name = self.select(operators)
        latest = operators.get_report(name)
        return answers.describe_forecast(operators.forecast(name, settings), latest)


class TopLoad(_OperatorTool, frozen=True, kw_only=True):
    """Who causes the operator's load? The objects, namespaces and controllers that keep its workers busy."""

    def answer(self, operators: Operators) -> Iterable[Paragraph]:
        """Describe the top keys."""
        return answers.describe_load(operators.get_report(self.select(operators)))


class StartPhases(_OperatorTool, frozen=True, kw_only=True):
    """Where does a RayCluster's start time go? Operator's queue, Pod creation, scheduling, image pull and others."""

    def answer(self, operators: Operators) -> Iterable[Paragraph]:
        """Describe the starts."""
        return answers.describe_starts(operators.get_report(self.select(operators)))


class CheckChange(_OperatorTool, frozen=True, kw_only=True):
    """Did the last change of the operator's settings help? Compares before and after at equal load."""

    changed_at: (
        Annotated[
            dt.datetime, Meta(description="When it was made, such as 2026-11-30T03:00:00Z; a Prometheus needs it.")
        ]
        | UnsetType
    ) = UNSET

    def answer(self, operators: Operators) -> Iterable[Paragraph]:
        """Describe a comparison."""
        changed_at = None if self.changed_at is UNSET else to_unix_seconds(self.changed_at)
        return answers.describe_change(operators.get_last_change(self.select(operators), changed_at))


class Explain(Tool, frozen=True, kw_only=True):
    """Explain a finding (what to do and what not) or a metric (what it means and what it does not)."""

    name: Annotated[_Text, Meta(description="Such as client-throttled or workqueue_depth.")]

    def answer(self, operators: Operators) -> Iterable[Paragraph]:
        """Return a reference page."""
        metric = find_metric(self.name)
        page = PAGES.get(self.name if metric is None else metric.name)
        if page is None:
            hint = nearest(self.name, PAGES, "use a name from an answer of diagnose")
            raise ToolCallError(f"{quote(self.name)} is no finding or metric", hint=hint)
        return (paragraph.splitlines() for paragraph in page.split("\n\n"))


TOOLS: Final[Mapping[str, type[Tool]]] = {
    "diagnose": Diagnose,
    "why": Why,
    "list_operators": ListOperators,
    "what_if": WhatIf,
    "top_load": TopLoad,
    "start_phases": StartPhases,
    "check_change": CheckChange,
    "explain": Explain,
}


def call_tool(operators: Operators, name: str, arguments: Mapping[str, object]) -> str:
    """Return the answer of a tool; a ToolCallError if there is none."""
    tool = _parse_call(name, arguments)
    try:
        return join_answer(tool.answer(operators))
    except ToolCallError:
        raise
    except InvalidCandidateError as error:
        raise ToolCallError(f"a setting is out of range; allowed for {error}") from error
    except AdvisorError as error:
        # Error messages may contain untrusted text from stores and files.
        raise ToolCallError(
            f"no answer: {quote(str(error), 2 * MESSAGE_BYTES)}", hint="report this to the user"
        ) from error


def _parse_call(name: str, arguments: Mapping[str, object]) -> Tool:
    if name not in TOOLS:
        raise ToolCallError(f"there is no tool {quote(name)}", hint=f"tools are {', '.join(TOOLS)}")
    # Models send null or "" for what they omit, and numbers as text. HolmesGPT writes null as None.
    given = {key: value for key, value in arguments.items() if value not in (None, "", "None")}
    given |= {key: _parse_number(given[key]) for key in FIELDS if key in given}
    try:
        return msgspec.convert(given, TOOLS[name], strict=False)
    except msgspec.ValidationError as error:
        hint = f"{name} takes {', '.join(TOOLS[name].__struct_fields__)}"
        raise ToolCallError(f"invalid arguments: {quote(str(error))}", hint=hint) from error


def _parse_number(value: object) -> object:
    try:
        return float(value) if isinstance(value, str) else value
    except ValueError:
        return value
