"""The raw inputs of a shift."""

import json
from contextlib import closing

from advisor.signals.samples.series_names import WEBHOOK_TIMEOUT
from lab.shift import inputs
from lab.shift.replayed_sidecar import ReplayedSidecar


def test_rotated_log_is_kept_whole_and_in_order(tmp_path):
    folder, log = tmp_path / "inputs", tmp_path / "operator.file.log"
    folder.mkdir()
    for name in (inputs.WATCHES, inputs.SCRAPES, inputs.SERVER_SCRAPES):
        (folder / name).touch()
    log.write_text("first\n")
    (folder / inputs.LOG).hardlink_to(log)
    for minute, line in ((10, "second\n"), (30, "third\n")):
        log.rename(tmp_path / f"operator.file-2026-12-29T03-{minute}-00.000.log")
        log.write_text(line)
    inputs.compress(folder, log)
    assert [line.text for line in inputs.read_log(folder)] == [b"first", b"second", b"third"]


def test_replayed_watcher_knows_the_recorded_webhooks(tmp_path):
    for name in (inputs.WATCHES, inputs.SCRAPES, inputs.LOG):
        (tmp_path / name).touch()
    rule = {"operations": ["CREATE"], "apiGroups": ["*"], "resources": ["*"]}
    webhook = {"name": "policy", "rules": [rule], "timeoutSeconds": 3, "namespaceSelector": {"matchLabels": {"a": "b"}}}
    lists = {
        "MutatingWebhookConfiguration": [],
        "ValidatingWebhookConfiguration": [{"webhooks": [webhook]}],
        "Namespace": [],
    }
    (tmp_path / inputs.WEBHOOKS).write_text(json.dumps(lists))
    with closing(ReplayedSidecar(tmp_path, start=1.0)) as watcher:
        assert [sample.value for sample in watcher.list_samples() if sample.name == WEBHOOK_TIMEOUT] == [3.0]
