"""A small report, and an example of each of its parts."""

from typing import Final

import msgspec

from advisor.model.advice import Advice, Contribution, Direction, KnobAdvice, Patch, Prediction, Risk, Upgrade
from advisor.model.finding import Check, Confidence, Evidence, Finding, FindingCode, PossibleCause, Question, Severity
from advisor.model.inputs.change import CausingChange, ChangedSetting
from advisor.model.inputs.settings import Setting, Settings, SettingSource
from advisor.model.inputs.source_data import ReadNote
from advisor.model.report import EpisodeReport, Figure, MissingFigure, ProfileUsed, Report, SourceInfo
from advisor.model.signal import Quality, Window
from advisor.model.signals import Episode, EpisodeKind, KeyLoad, NamespaceLoad

WINDOW: Final = Window(0.0, 20.0)
KNOB: Final = KnobAdvice(direction=Direction.RAISE, current=1.0, value=4.0, reason="busy")
SETTING: Final = Setting(4.0, SettingSource.METRIC, "a series")
SETTINGS: Final = Settings(
    version="1.7.0",
    concurrency=SETTING,
    qps=Setting(-1.0, SettingSource.ARGUMENT, "--qps"),
    burst=Setting(None, SettingSource.UNKNOWN),
    cpu_limit_cores=SETTING,
    memory_limit_bytes=SETTING,
)
EPISODE: Final = Episode(EpisodeKind.LOAD, WINDOW, "keys waited")
FINDING: Final = Finding(
    code=FindingCode.HOT_KEY,
    severity=Severity.WARNING,
    confidence=Confidence.LOW,
    title="t",
    summary="s",
    evidence=(Evidence(text="e", value=1.0, unit="ratio", origin="o", quality=Quality.ESTIMATED), Evidence(text="e")),
    checks=(Check(question="q", answer="a", refuted=None), Check(question="q", answer="a", refuted=False)),
    next_steps=("look",),
    subject="team/a",
    lost_seconds=2.0,
    lost_ratio=0.5,
)
ADVICE: Final = Advice(
    concurrency=KNOB,
    qps=msgspec.structs.replace(KNOB, direction=Direction.KEEP, value=1.0),
    burst=msgspec.structs.replace(KNOB, direction=Direction.NO_NUMBER, current=None, value=None),
    cpu_cores=msgspec.structs.replace(KNOB, direction=Direction.LOWER),
    memory_bytes=KNOB,
    actions=("wait",),
    patches=(Patch(kind="helm-values", title="values", text="a: 1\n"),),
    contributions=(Contribution(setting="qps", with_seconds=1.0, without_seconds=3.0),),
    risk=Risk(summary="may get worse", watch="the wait", rollback={"qps": 1.0}),
    upgrade=Upgrade(release="1.5", reason="its QPS is fixed", qps=100.0),
)
PREDICTION: Final = Prediction(quantity="wait", unit="seconds", now=4.0, then=1.0, low=0.5, high=2.0, method="m")
KEY: Final = KeyLoad(
    controller="raycluster",
    namespace="team",
    name="a",
    reconciles=3,
    busy_seconds=1.5,
    busy_share=0.5,
    errors=1,
    conflicts=0,
    pods_created=7,
)
NAMESPACE: Final = NamespaceLoad(namespace="team", reconciles=3, busy_share=0.5, errors=1, pods_created=7)
NOTE: Final = ReadNote(where="metrics.om", message="cut off")
SOURCE: Final = SourceInfo(kind="recording", samples=1, log_lines=2, object_changes=3, window=WINDOW, notes=(NOTE,))
REPORT: Final = Report(
    operator="kuberay",
    verdict="v",
    source=SOURCE,
    findings=(FINDING,),
    advice=ADVICE,
    predictions=(PREDICTION,),
    figures={"a.b": Figure(value=1.0, unit="seconds", quality="exact", origin="o", low=0.5, high=None)},
    missing=(MissingFigure(name="c.d", reason="r"),),
    episodes=(EpisodeReport(episode=EPISODE, findings=(FINDING,), lost_seconds=4.0, is_verdict=True),),
    settings=SETTINGS,
    keys=(KEY,),
    namespaces=(NAMESPACE,),
    profile=ProfileUsed(name="kuberay", title="KubeRay", why="w"),
    candidates=(PossibleCause(code=FindingCode.HOT_KEY, reason="r"),),
    ask=(Question(figure="client.qps", tells_apart=(FindingCode.HOT_KEY,), how="h"),),
    change=CausingChange(time=1.0, settings=(ChangedSetting("qps", 9.0, 5.0),), severity_before=Severity.INFO),
)
