"""The form of a component's file: its patterns, and the kinds of reason that it introduces."""

import enum
import math
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import Final, NamedTuple

from advisor.model.chain import LinkKind
from advisor.model.finding import FindingCode
from advisor.model.reason import Owner, ReasonKind

ONLY_IF_PASTED: Final = math.inf
"""Usual time of a statement that is no fault, but answers whoever pastes it."""

# Keys of wordings that depend on the evidence; the others are roles, containers and kinds.
HEAD_ITSELF: Final = "the head's own Ray container"
OTHER_CONTAINER: Final = "a container with a name of the user's"
EMPTY_LOG: Final = "its log was read, and is empty"
LOG_WITHOUT_ERROR: Final = "its log was read, and has no error"
OTHER_SENDER: Final = "nothing shows that the operator has sent the request"
WITH_ADDRESS: Final = "the message names an address"


class Circumstance(enum.StrEnum):
    """What the rest of the input shows about the premise of a fix; each is a key of wordings, too.

    "Add workers" presumes that resources are short. So the usual wording of that reason only says what the fix depends
    on. If `ray status` shows that they are short, the wording for `SHORT` gives the order; if it shows that they are
    free, the wording for `FREE` says where else to look.
    """

    ADMITTED = "Kueue has admitted all Workloads of the object"
    SHORT = "Ray has less free than the work asks for"
    FREE = "Ray has free all that the work asks for"
    PINNED = "the work asks for one node by its address"
    PINNED_AND_FREE = "the work asks for one node by its address, and Ray has free all else that it asks for"
    PINNED_TO_HEAD = "the work asks for the head"
    INTERMITTENT = "Pods are created between the failed calls of a webhook"


class Stage(enum.IntEnum):
    """Where a fault is, the closest to the cause first.

    A Pod's stages go from the latest step of its start to the first: a later one shows that the earlier ones succeeded.
    """

    REQUEST = enum.auto()
    REMOVAL = enum.auto()
    IMAGE = enum.auto()
    CONFIG = enum.auto()
    MEMORY = enum.auto()
    PROGRAM = enum.auto()  # an error that the program itself states
    PROBE_KILL = enum.auto()
    EXIT = enum.auto()
    LIVENESS = enum.auto()
    SIGNAL = enum.auto()  # an exit that somebody else may have caused
    READINESS = enum.auto()
    HEAD = enum.auto()
    SANDBOX = enum.auto()
    VOLUME = enum.auto()
    QUEUE = enum.auto()
    SCHEDULING = enum.auto()
    GANG = enum.auto()
    DELETION = enum.auto()
    CALL = enum.auto()  # of the operator to Ray
    PROCESS = enum.auto()  # the operator's own
    FAILURE = enum.auto()  # the object has failed for good
    CHANGE = enum.auto()  # intended, and holds nothing up
    UNKNOWN = enum.auto()
    WAIT = enum.auto()


class Wording(NamedTuple):
    """What a fault means, what fixes it, and commands that show more; an empty part is taken from the kind.

    Each may name values in braces: a pattern's groups, and ``kind``, ``name``, ``namespace``, ``pod``, ``container``;
    ``address`` is the host and port in the message. ``reporter`` is the program that states it, and ``request`` is
    "a request", with that program if it is known. The next step is the first command whose values are all known.
    """

    meaning: str = ""
    fix: str = ""
    commands: tuple[str, ...] = ()
    owner: Owner | None = None


@dataclass(frozen=True, slots=True)
class KindPage:
    """One kind of reason, and the defaults of its patterns."""

    meaning: str
    fix: str
    stage: Stage
    owner: Owner
    _: KW_ONLY
    commands: tuple[str, ...] = ()
    finding: FindingCode = FindingCode.BOTTLENECK_ELSEWHERE  # reported if the reason blocks Ray objects
    places: Mapping[str, Wording] = field(default_factory=dict)  # by the keys of `explanation.list_places`
    ended_by: frozenset[str] = frozenset()  # reasons of Normal Events that show that the step has succeeded
    needs_new_pod: bool = False  # the fix changes a Pod template
    stops_operator: bool = False  # if the operator logs it outside of a reconcile
    is_consequence: bool = False  # often follows from another kind
    is_logged_as_info: bool = False  # a line below error level can state it without a field `error`


@dataclass(frozen=True, slots=True, eq=False)
class Pattern:
    """One statement of a component; without a kind it is harmless, and ``meaning`` says why.

    ``on`` must match the whole of "SOURCE REASON", where a condition's source is its type. ``text`` is searched in the
    statement's text; the first of its named groups says which statements are the same reason. `matching` describes
    which pattern wins.

    ``explains`` has the kinds of reason beside which the statement is not harmless, but their likely cause. It is then
    quoted with that reason, whose fix it replaces.
    """

    kind: ReasonKind | None
    text: str = ""
    _: KW_ONLY
    on: str = ""
    is_quotable: bool = True  # the text alone is enough in a log line or a sentence
    is_fallback: bool = False  # the statement wraps another component's error, whose pattern wins
    stage: Stage | None = None
    detail: int = 1  # from 0 to 9: of two statements at one stage, the one with more detail is quoted
    usual_seconds: float = 0.0  # for how long healthy starts show it
    is_symptom: bool = False  # left out where its object has another reason
    is_generic: bool = False  # says how a call failed but not why, so a cause that the figures prove comes first
    is_routine: bool = False  # means nothing before it has lasted longer than usual, even if it was pasted
    is_last_word: bool = False  # supersedes its object's other statements of the same kind
    is_independent_of_load: bool | None = None  # if it differs from what `kinds.INDEPENDENT_OF_LOAD` says
    is_node_loss: bool = False  # the Pod went with its node, which is no loop however often it happens
    is_unexplained: bool = False  # only our model of KubeRay says that the object waits
    ended_by: frozenset[str] | None = None
    meaning: str = ""
    fix: str = ""
    commands: tuple[str, ...] = ()
    places: Mapping[str, Wording] = field(default_factory=dict)  # as in `KindPage`
    explains: Mapping[ReasonKind, str] = field(default_factory=dict)
    owner: Owner | None = None
    stops_operator: bool | None = None
    slows_operator: bool = False  # counts outside of a reconcile too, although the operator goes on working
    link: LinkKind | None = None  # the step at which a failed RayJob has failed
    is_result_unread: bool = False  # KubeRay has failed a RayJob at a deadline, without a result from Ray
    is_operator_late: bool = False  # that was probably because the operator looked too late


class Component(NamedTuple):
    """A program that makes statements.

    ``patterns`` are keyed by the upstream repository and path that has their wording. With ``reporters``, a regular
    expression, they do not apply to an Event of any other reporter.
    """

    name: str
    patterns: Mapping[str, Sequence[Pattern]]
    kinds: Mapping[ReasonKind, KindPage] = {}
    reporters: str = ""
