"""The one thing to do about a report. `advisor.advice.action` decides it, and `advisor.report` words it."""

import enum

import msgspec

from advisor.model.advice import HardLoad, Slowdown
from advisor.model.finding import Question
from advisor.model.reason import KnownBug


class ActionKind(enum.StrEnum):
    """What the reader is asked to do."""

    CHANGE_SETTINGS = "change settings"
    GO_BACK = "go back"
    WAIT = "wait"
    FIX = "fix something else"
    FIND_OUT = "find out"
    NOTHING = "nothing"


class Situation(enum.Enum):
    """The rows of the table that decides the action."""

    BEGAN_WITH_CHANGE = enum.auto()
    RECOVERING = enum.auto()
    JUST_ROLLED_OUT = enum.auto()
    OVERLOADS_SERVER = enum.auto()
    SETTINGS_HELP = enum.auto()
    HARMFUL_CHANGE_RUNS = enum.auto()
    KNOWN_BUG = enum.auto()
    ALREADY_APPLIED = enum.auto()
    STATED_FAILURE = enum.auto()
    JOBS_HAVE_FAILED = enum.auto()
    CAUSE_IS_OPEN = enum.auto()
    NO_PROBLEM = enum.auto()
    FINDING_HAS_INSTRUCTION = enum.auto()
    NO_LONGER_LATE = enum.auto()
    SETTINGS_ON_TRIAL = enum.auto()
    SETTINGS_FORBIDDEN = enum.auto()
    SERVER_IS_FULL = enum.auto()
    BACKLOG_DRAINS = enum.auto()
    NO_KNOWN_FIX = enum.auto()
    SETTINGS_STAY = enum.auto()
    TOO_LITTLE_DATA = enum.auto()


class Holding(enum.Enum):
    """What occupies the reconcile workers, so that the reader should look at it before changing a setting."""

    SLOW_RECONCILES = enum.auto()
    LARGE_SCALE_UP = enum.auto()
    REPEATED_SCALE_UPS = enum.auto()  # as when a script scales a RayCluster up and down
    FAULT = enum.auto()  # something has broken, and the first finding's instruction says where to look


class OtherSettings(enum.Enum):
    """What the recommended settings are for, during an incident whose action is something else."""

    PRESENT_BACKLOG = enum.auto()
    EARLIER_TIME = enum.auto()


class Action(msgspec.Struct, frozen=True, kw_only=True):
    """What to do, and why. The values to set are those of the report's advice."""

    kind: ActionKind
    situation: Situation
    instruction: str = ""  # what the first finding or its stated reason says to do
    command: str = ""  # belongs to that instruction
    question: Question | None = None  # the figure that would decide an open cause
    setting: str = ""  # the one that can fix the first finding, or that a finding forbids
    applied: dict[str, float] = {}  # the values that were raised since the problem
    load: HardLoad | None = None  # the earlier load that the settings are for, if nothing is wrong now
    bug: KnownBug | None = None
    upgrade_to: str = ""  # a release that fixes a known bug; the settings are for the time until then
    explains_setting: bool = False  # whether to add why ``setting`` gets no other value
    is_beyond_settings: bool = False  # whether no setting of the operator helps
    holding: Holding | None = None  # unless it is a fault, the objects are the holders of the leading incident
    slowdown: Slowdown | None = None  # if the fault is an API server that has become slower
    other_settings: OtherSettings | None = None

    @property
    def changes_settings(self) -> bool:
        """Whether it includes applying the advised settings."""
        is_about_settings = self.kind in (ActionKind.CHANGE_SETTINGS, ActionKind.GO_BACK)
        return is_about_settings or self.other_settings is OtherSettings.PRESENT_BACKLOG
