"""Pseudonyms for the names in a recording.

Equal names get equal pseudonyms. Only listed words remain; all others are replaced or removed. A log line is written
anew from its parsed record, so that no free text remains. The random key of the pseudonyms is never stored.
"""

import hashlib
import hmac
import json
import re
import secrets
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime

import msgspec

from advisor.knowledge.logs import (
    CONFLICT_TEXT,
    ERROR_MESSAGE,
    EXPECTATION_FIELD,
    GROUP_EXPECTATION_TEXT,
    HEAD_EXPECTATION_TEXT,
    LAST_MESSAGES,
    LEASE_ACQUIRED_MESSAGE,
    LEASE_RENEW_FAILED_TEXT,
    LOGGERS,
    POD_CREATED_MESSAGES,
    RECONCILE_ID_FIELD,
    REQUEUE_MESSAGE,
    REQUEUE_SECONDS_FIELD,
    SOURCE_STARTED_MESSAGE,
    VERBOSE_END_PREFIXES,
    VERBOSE_LEVEL,
    VERBOSE_REQUEUE_AFTER_PREFIX,
    VERBOSE_REQUEUE_MESSAGE,
    VERBOSE_START_MESSAGE,
    WORKERS_STARTED_COUNT_FIELD,
    WORKERS_STARTED_MESSAGE,
    control_flow_error,
)
from advisor.knowledge.metrics.series_aliases import find_alias
from advisor.model.inputs.ray_state import NodeGroup, Scaling
from advisor.model.inputs.source_data import LogRecord, ObjectChange, RayDetails, Series, Subject
from advisor.model.reason import Statement
from advisor.reasons.matching import list_patterns, name_reporter
from advisor.signals.samples.series_names import (
    FOREIGN_SCHEMAS,
    LAST_EXIT,
    OOM_KILLED,
    OPERATOR_INFO,
    OPERATOR_SETTING,
    SERVICE_ACCOUNT_LEVEL,
    WEBHOOK_TYPES,
)
from advisor.sources.logs.operator_log import BACKOFF, DELETION_MESSAGES
from advisor.sources.metrics.exposition_parser import Exposition, Sample

_SECRET_BYTES = 32
_DIGITS = 12
_OPEN_LABELS = frozenset(
    {
        "code",
        "condition",
        "controller",
        "failure_policy",
        "le",
        "method",
        "operation",
        "owner_kind",
        "priority",
        "quantile",
        "resource",
        "result",
        "sees_events",
        "unit",
        "verb",
    }
)
"""Labels whose values are terms of Kubernetes and controller-runtime."""
_OPEN_CONTAINERS = ("", "POD", "kuberay-operator", "manager", "operator")
_QUEUE_SERIES = ("workqueue_", "controller_runtime_active_workers")
"""Series whose label "name" is the controller; many operators have it only there."""
_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_WORD = re.compile(r"[^\W_][\w.-]*")
_NO_WORDS = re.compile(r"\\[a-zA-Z]|P<\w+>|\.[*+]")
"""Parts of a regular expression that would look like words."""
_SHORT_NUMBER = re.compile(r"\d{1,5}")
_CAPITALISED = re.compile(r"[A-Z][A-Za-z]{0,31}")
"""A state or kind, since names in Kubernetes have no capital letters."""
_OPEN_WORDS = ("", "ready", "suspended", "failed", "unhealthy", "head", "worker", "wait-gcs-ready")
_OPEN_RESOURCES = ("CPU", "GPU", "TPU", "memory")
_SUBMISSION_MODES = ("K8sJobMode", "HTTPMode", "InteractiveMode", "SidecarMode")
_REASON = re.compile(r"[A-Z][A-Za-z_]{0,63}")
_UNKNOWN = "\N{HORIZONTAL ELLIPSIS}"
_THROTTLED = re.compile(r"(?P<verb>[A-Z]{1,10}) .*?/(?:api/v1|apis/[^/]+/[^/]+)/(?:namespaces/[^/]+/)?(?P<kind>[a-z]+)")
_VERBOSE = f"Level({-VERBOSE_LEVEL})"
_MESSAGES = {
    Subject.LINE: "line",
    Subject.START: VERBOSE_START_MESSAGE,
    Subject.END: VERBOSE_END_PREFIXES[1],
    Subject.POD_CREATED: POD_CREATED_MESSAGES[1],
    Subject.POD_DELETED: "Randomly deleting Pod",
    Subject.SOURCE_STARTED: SOURCE_STARTED_MESSAGE,
    Subject.LEADER_ACQUIRED: LEASE_ACQUIRED_MESSAGE,
    Subject.LEADER_LOST: LEASE_RENEW_FAILED_TEXT,
}
"""Message for each subject that needs no further fields."""
_SCOPE_FLAGS = ("--watch-namespace", "-watch-namespace")
_NAMESPACES = re.compile(r"[a-z0-9][a-z0-9,-]*")
_ARGUMENT = re.compile(r"--?[a-z][a-z0-9-]*")
_VERSION = re.compile(r"v?\d+(\.\d+){0,2}(-(alpha|beta|rc)\.?\d+)?")
_PLAIN_VALUE = re.compile(r"true|false|-?\d+(\.\d+)?")

CONTROL_FLOW_TEXTS = {
    "unhealthy-workers-deleted": "delete 1 unhealthy worker Pods",
    "head-pod-ended": f"The head Pod {_UNKNOWN} status is {_UNKNOWN} which is a terminal state",
    "head-container-ended": f"The Pod status of the head Pod {_UNKNOWN} so KubeRay will delete it",
    "scale-strategy": "deleted 1 worker Pods based on ScaleStrategy, requeueing",
    "incomplete-replica-group": f"cleaned up incomplete replica group {_UNKNOWN}, requeueing",
    "mtls-not-ready": f"mTLS secrets not ready: {_UNKNOWN}",
    "no-head-yet": f"found 0 head. cluster name {_UNKNOWN}",
}
"""Replacement for each error that a healthy operator returns on purpose."""

_KNOWN_WORDS = frozenset(
    """
    a access account admission after again all allowed already an and annotation annotations api apiserver apiVersion
    apply as at attempt attempts authorized available backoff bad be because been before body bound but by bytes call
    calls canceled cannot certificate change changes client closed cluster clusters code condition conditions conflict
    connect connection container containers context could CPU create created creating creation dashboard deadline
    delete deleted deleting denied deployment dial did do does due EOF error errors etcd event events exceed exceeded
    exceeds exist existing exists expected external fail failed FailedCreateHeadPod FailedCreateWorkerPod failing
    failure field fields finalizer finalizers find for forbidden found from fulfilled generic get gone GPU group groups
    handshake has have head header host http https i/o id image in ingress injected internal invalid io is it its job
    jobs key kind kubelet kubernetes label labels latest lease leader limit limited limits list listen lookup
    many match maximum memory message metadata method minimum missing mode modified must my name named names namespace
    network no node nodes none not object objects of off on open operation or out over overload owner patch path peer
    pending permission please pod pods policy port priority quota quotas rate ray raycluster rayclusters rayjob rayjobs
    rayservice rayservices read ready reason reconcile refused release request requested requests required requires
    reset resource resources response retries retry returned role roles running secret secrets server service
    serviceaccount serviceaccounts services set should size spec start started state status stop stopped stream such
    system tcp that the this time timed timeout timeouts TLS to token too try type unable unauthorized unavailable
    unexpected unhealthy unknown update updated updating url used used: user using valid validation value values
    version volume volumes waiting was watch webhook while with within without worker workers write
    rayclusters.ray.io rayjobs.ray.io rayservices.ray.io ray.io
    """.lower().split()
) | {word.lower() for pattern in list_patterns() for word in _WORD.findall(_NO_WORDS.sub(" ", pattern.text))}
"""Words that may remain in error texts; with those of the patterns, a reason keeps its kind."""


class Pseudonyms:
    """Replaces names consistently in samples, objects and logs."""

    def __init__(self, secret: bytes | None = None) -> None:
        self._secret = secret or secrets.token_bytes(_SECRET_BYTES)
        self._known: dict[str, str] = {}

    def get(self, name: str) -> str:
        """Return the pseudonym of a name; "" stays empty."""
        if not name:
            return ""
        pseudonym = self._known.get(name)
        if pseudonym is None:
            digest = hmac.new(self._secret, name.encode("utf-8", "surrogatepass"), hashlib.sha256).hexdigest()
            pseudonym = self._known[name] = f"n-{digest[:_DIGITS]}"
        return pseudonym

    def exposition(self, exposition: Exposition) -> Exposition:
        """Return a scrape with pseudonyms."""
        samples = [
            Sample(sample.name, self._labels(sample.name, sample.labels), sample.value) for sample in exposition.samples
        ]
        return exposition._replace(samples=samples)

    def series(self, series: Series) -> Series:
        """Return a series with pseudonyms."""
        labels = dict(self._labels(series.name, series.labels.items()))
        return Series(series.name, labels, series.times, series.values)

    def _labels(self, name: str, labels: Iterable[tuple[str, str]]) -> tuple[tuple[str, str], ...]:
        return tuple((label, self._value(name, label, value)) for label, value in labels)

    def _value(self, name: str, label: str, value: str) -> str:
        if alias := find_alias(name):
            name, label = alias.name, alias.labels.get(label, label)
        queue = label == "name" and name.startswith(_QUEUE_SERIES)
        container = label == "container" and value in _OPEN_CONTAINERS
        level = label == "priority_level" and value == SERVICE_ACCOUNT_LEVEL
        schema = label == "flow_schema" and value in FOREIGN_SCHEMAS
        setting = (name, label) == (OPERATOR_SETTING, "setting")
        release = (name, label) == (OPERATOR_INFO, "version") and _VERSION.fullmatch(value) is not None
        webhook = label == "type" and value in WEBHOOK_TYPES
        kill = (name, label, value) == (LAST_EXIT, "reason", OOM_KILLED)
        is_open = label in _OPEN_LABELS or any((queue, container, level, schema, setting, release, webhook, kill))
        return value if is_open else self.get(value)

    def learn(self, record: LogRecord) -> None:
        """Register the names in a log record, for replacement in error texts."""
        self.get(record.namespace)
        self.get(record.name)

    def change(self, change: ObjectChange) -> str:
        """Format an object change as JSON with pseudonyms."""
        submitter = change.submitter_end
        clean = msgspec.structs.replace(
            change,
            event=self._word(change.event),
            kind=self._word(change.kind),
            namespace=self.get(change.namespace),
            name=self.get(change.name),
            cluster=None if change.cluster is None else self.get(change.cluster),
            state=None if change.state is None else self._word(change.state),
            phase=None if change.phase is None else self._word(change.phase),
            node_type=None if change.node_type is None else self._word(change.node_type),
            owner=None if change.owner is None else self._owner(change.owner),
            group=change.group and self.get(change.group),
            submitter_end=submitter and msgspec.structs.replace(submitter, pod=self.get(submitter.pod)),
        )
        if change.unready_containers:
            clean = msgspec.structs.replace(clean, unready_containers=tuple(map(self._word, change.unready_containers)))
        # After the names above, which are then replaced in messages too.
        statements = tuple(map(self._statement, change.statements))
        details = self._details(change.details) if change.details else msgspec.UNSET
        return msgspec.json.encode(msgspec.structs.replace(clean, statements=statements, details=details)).decode()

    def _details(self, details: RayDetails) -> RayDetails:
        return msgspec.structs.replace(
            details,
            cluster=details.cluster and self.get(details.cluster),
            queue=details.queue and self.get(details.queue),
            other_manager=details.other_manager and self.get(details.other_manager),
            written_by=details.written_by and self.get(details.written_by),
            spec_written_by=details.spec_written_by and self.get(details.spec_written_by),
            submission_mode=details.submission_mode if details.submission_mode in _SUBMISSION_MODES else "",
            work_state=details.work_state if _REASON.fullmatch(details.work_state) else "",
            scaling=details.scaling and msgspec.structs.replace(details.scaling, groups=self._groups(details.scaling)),
            work_message=self.text(details.work_message),
            template_digests=tuple(map(self.get, details.template_digests)),
            unknown=tuple(map(self.get, details.unknown)),
        )

    def _groups(self, scaling: Scaling) -> tuple[NodeGroup, ...]:
        return tuple(
            msgspec.structs.replace(
                group,
                name=self.get(group.name),
                resources=tuple(
                    (name if name in _OPEN_RESOURCES else self.get(name), n) for name, n in group.resources
                ),
                to_delete=tuple(map(self.get, group.to_delete)),
            )
            for group in scaling.groups
        )

    def _owner(self, owner: str) -> str:
        kind, _, name = owner.partition("/")
        return f"{self._word(kind)}/{self.get(name)}"

    def _statement(self, statement: Statement) -> Statement:
        return msgspec.structs.replace(
            statement,
            reason=statement.reason if _REASON.fullmatch(statement.reason) else self.text(statement.reason),
            message=self.text(statement.message),
            about=self._word(statement.about),
            exit_reason=self._word(statement.exit_reason),
            reporter=name_reporter(statement.reporter),
            subject=statement.subject and self._owner(statement.subject),
        )

    def _word(self, text: str) -> str:
        return text if text in _OPEN_WORDS or _CAPITALISED.fullmatch(text) else self.get(text)

    def line(self, record: LogRecord) -> str:
        """Format a log line that parses to the same record, with pseudonyms."""
        fields: dict[str, object] = {"level": "info", "ts": _stamp(record.time)}
        spec = next((logger for logger in LOGGERS if logger.controller == record.controller), None)
        if spec is not None:
            fields["logger"] = spec.logger
        details = self._replace_detail(record)
        fields["msg"] = details.pop("msg")
        if spec is not None and record.name:
            fields[spec.key_field] = {"name": self.get(record.name), "namespace": self.get(record.namespace)}
            identity = record.reconcile_id
            fields[RECONCILE_ID_FIELD] = identity if _UUID.fullmatch(identity) else self.get(identity)
        if record.exact:
            fields["level"] = _VERBOSE
        return json.dumps(fields | details, separators=(",", ":"))

    def _replace_detail(self, record: LogRecord) -> dict[str, object]:
        """Return the message and fields that parse to the record's subject."""
        match record.subject:
            case Subject.END | Subject.LAST_LINE:
                return _make_end_fields(record)
            case Subject.WORKERS_STARTED:
                count = {WORKERS_STARTED_COUNT_FIELD: int(record.detail)} if record.detail.isdecimal() else {}
                return {"msg": WORKERS_STARTED_MESSAGE, **count}
            case Subject.ERROR | Subject.CONFLICT:
                return {"msg": ERROR_MESSAGE, "error": self.text(record.detail)}
            case Subject.FAILURE:
                return {"level": "error", "msg": self.text(record.detail)}
            case Subject.THROTTLED:
                return self._make_throttle_fields(record)
            case Subject.EXPECTATION:
                is_head = record.detail == "head"
                group = {} if is_head else {"worker group": self.get(record.detail)}
                return {
                    "msg": "wait",
                    **group,
                    EXPECTATION_FIELD: HEAD_EXPECTATION_TEXT if is_head else GROUP_EXPECTATION_TEXT,
                }
        return self._make_deletion_fields(record) or {"msg": _MESSAGES[record.subject]}

    def _make_deletion_fields(self, record: LogRecord) -> dict[str, object]:
        """Return the fields of a deletion that names its object; none for other records."""
        deleted_kind, _, name = record.detail.partition("/")
        for message, (kind, field) in DELETION_MESSAGES.items():
            if kind == deleted_kind:
                return {"msg": message, field: self.get(name)}
        return {}

    @staticmethod
    def _make_throttle_fields(record: LogRecord) -> dict[str, object]:
        """Return a throttling line's fields, without names in the URL."""
        match = _THROTTLED.match(record.detail)
        verb, url = (match["verb"], f"/api/v1/{match['kind']}") if match else ("", "")
        return {
            "msg": "Waited before sending request",
            "delay": f"{record.delay_seconds or 0.0:.9f}s",
            "reason": "client-side throttling",
            "verb": verb,
            "URL": url,
        }

    def text(self, text: str) -> str:
        """Replace names in an error text, and remove unlisted words."""
        on_purpose = control_flow_error(text)
        if on_purpose is not None:
            return CONTROL_FLOW_TEXTS[on_purpose.name]
        return CONFLICT_TEXT.join(_WORD.sub(self._replace_word, part) for part in text.split(CONFLICT_TEXT))

    def _replace_word(self, match: re.Match[str]) -> str:
        word = match.group()
        bare = word.rstrip(".-_")
        if bare in self._known:
            return self._known[bare] + word[len(bare) :]
        if bare.lower() in _KNOWN_WORDS or _SHORT_NUMBER.fullmatch(bare):
            return word
        return _UNKNOWN


def _stamp(time: float) -> str:
    moment = datetime.fromtimestamp(time, UTC)
    spec = "microseconds" if moment.microsecond % 1000 else "milliseconds"
    return moment.isoformat(timespec=spec).replace("+00:00", "Z")


def anonymise_args(args: Iterable[str], pseudonyms: Pseudonyms | None = None) -> Iterator[str]:
    """Yield command-line arguments with only numeric and boolean values, and pseudonyms of the watched namespaces."""

    def hide(flag: str, value: str) -> str:
        if pseudonyms is not None and flag in _SCOPE_FLAGS and _NAMESPACES.fullmatch(value):
            return ",".join(map(pseudonyms.get, value.split(",")))
        return value if _PLAIN_VALUE.fullmatch(value) else _UNKNOWN

    previous = ""
    for word in args:
        flag, equals, value = word.partition("=")
        if _ARGUMENT.fullmatch(flag):
            yield f"{flag}={hide(flag, value)}" if equals else flag
        else:
            yield hide(previous, word)
        previous = word


def anonymise_version(version: str | None) -> str | None:
    """Return a plain version number; None for other texts, which may name an image."""
    return version if version is not None and _VERSION.fullmatch(version) else None


def _make_end_fields(record: LogRecord) -> dict[str, object]:
    """Return the message and fields of a reconcile's end."""
    delay = record.delay_seconds
    if record.subject is Subject.LAST_LINE:
        return {"msg": next(text for text, seconds in LAST_MESSAGES.items() if seconds == delay)}
    if not record.exact:
        return {"msg": REQUEUE_MESSAGE, REQUEUE_SECONDS_FIELD: delay}
    if delay is not None:
        return {"msg": f"{VERBOSE_REQUEUE_AFTER_PREFIX}{delay:.9f}s"}
    return {"msg": VERBOSE_REQUEUE_MESSAGE if record.detail == BACKOFF else VERBOSE_END_PREFIXES[1]}
