"""Decoding of objects, lists and watch events."""

import contextlib
import json
from collections.abc import Mapping
from functools import partial

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.simulator.queueing.object_store import EventType, OwnerReference, WatchEvent
from advisor.sources.kubernetes.api.reader import KubeError, decode_page
from advisor.sources.kubernetes.kinds import KINDS, PODS, ObservedObject, Writer
from advisor.sources.kubernetes.objects.decoding import Bookmark, ObjectDecoder
from fakes.kubernetes.api_server import owned_by, raw

CREATED = 1_767_225_600.0
RAYCLUSTER = raw(
    "RayCluster",
    "one",
    resourceVersion="12",
    generation=3,
    creationTimestamp="2026-01-01T00:00:00Z",
    labels={"team": "x"},
    annotations={"a": "1", "long": "y" * 100_000},
    managedFields=[
        {"manager": "kubectl", "time": "2026-01-01T00:00:01Z", "fieldsV1": {"f:spec": {"f:x": {}}}},
        {"manager": "operator", "time": "2026-01-01T00:00:02Z", "operation": "Update"},
        {"manager": "operator", "time": "2026-01-01T00:00:09Z", "subresource": "status"},
        {"manager": "timeless"},
    ],
) | {
    "status": {
        "state": "ready",
        "desiredWorkerReplicas": 4,
        "readyWorkerReplicas": 3,
        "observedGeneration": 2,
        "conditions": [{"type": "Ready", "status": "True"}],
    }
}


def decode_object(kind: str, body: Mapping[str, object]) -> ObservedObject:
    one = ObjectDecoder(KINDS[kind]).object(json.dumps(body).encode())
    assert one is not None
    return one


def test_ray_object_keeps_metadata_and_status() -> None:
    one = decode_object("RayCluster", RAYCLUSTER)
    assert one.key == "team-a/one"
    assert (one.uid, one.resource_version, one.generation, one.created) == ("uid-one", 12, 3, CREATED)
    assert one.labels == {"team": "x"}
    assert {name: len(value) for name, value in one.annotations.items()} == {"a": 16, "long": 16}
    assert one.writers == (Writer("kubectl", CREATED + 1), Writer("operator", CREATED + 9))
    assert one.details.written_by == "operator"
    assert (one.state, one.desired_workers, one.ready_workers, one.observed_generation) == ("ready", 4, 3, 2)
    assert one.phase is None
    assert one.ready is None
    assert "SPEC" not in repr(one)


def test_another_annotation_value_has_another_digest() -> None:
    first, same, other = (
        decode_object("RayCluster", raw("RayCluster", "one", resourceVersion="1", annotations={"a": value})).annotations
        for value in ("x", "x", "y")
    )
    assert first == same != other


@pytest.mark.parametrize(
    ("kind", "status", "state"),
    [
        ("RayJob", {"jobDeploymentStatus": "Running", "jobStatus": "PENDING"}, "Running"),
        ("RayService", {"serviceStatus": "Running", "conditions": []}, "Running"),
        ("RayCluster", {}, None),
    ],
)
def test_state_is_read_from_the_status_field_of_each_kind(
    kind: str, status: dict[str, object], state: str | None
) -> None:
    assert decode_object(kind, raw(kind, "one", resourceVersion="1") | {"status": status}).state == state


def test_pod_keeps_phase_readiness_and_ray_labels() -> None:
    labels = {"ray.io/cluster": "one", "ray.io/group": "gpu", "ray.io/node-type": "worker", "app": "x"}
    pod = raw("Pod", "p", resourceVersion="5", labels=labels, annotations={"a": "b"}) | {
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}, {"type": "X"}]}
    }
    pod["metadata"]["ownerReferences"] = owned_by("RayCluster", "one")
    one = decode_object("Pod", pod)
    assert (one.phase, one.ready) == ("Running", True)
    assert one.labels == {"ray.io/cluster": "one", "ray.io/group": "gpu", "ray.io/node-type": "worker"}
    assert one.owners == (OwnerReference("RayCluster", "one", "uid-one", controller=True),)
    assert one.annotations == {}
    waiting = decode_object("Pod", pod | {"status": {"phase": "Pending"}})
    assert (waiting.phase, waiting.ready) == ("Pending", False)


def test_deleting_since_subtracts_the_grace_period() -> None:
    """The server's deletionTimestamp is the end of that period."""
    pod = raw("Pod", "p", resourceVersion="5", deletionTimestamp="2026-01-01T00:00:30Z", deletionGracePeriodSeconds=30)
    assert decode_object("Pod", pod).deleting_since == CREATED


def test_services_without_a_ray_owner_are_dropped_and_not_counted() -> None:
    decoder = ObjectDecoder(KINDS["Service"])
    strange = raw("Service", "s", resourceVersion="1", ownerReferences=owned_by("Deployment", "d"))
    own = raw("Service", "t", resourceVersion="1", ownerReferences=owned_by("RayService", "r"))
    body = {"metadata": {"resourceVersion": "9"}, "items": [strange, own]}
    page = decode_page(json.dumps(body).encode(), "services", decoder.object)
    assert [obj.name for obj in page.objects] == ["t"]
    line = json.dumps({"type": "MODIFIED", "object": strange}).encode()
    assert decoder.event(line) == Bookmark("1")
    assert decoder.skipped == 0


@pytest.mark.parametrize(
    "broken",
    [
        {"metadata": {"name": "x"}},
        {"metadata": {"name": "x", "resourceVersion": "not a number"}},
        {"metadata": {"name": 3, "resourceVersion": "1"}},
        {"metadata": {"name": "x", "resourceVersion": "1", "creationTimestamp": "yesterday"}},
        {},
        7,
    ],
)
def test_undecodable_object_is_skipped_without_losing_its_page(broken: object) -> None:
    decoder = ObjectDecoder(PODS)
    body = {
        "metadata": {"resourceVersion": "9", "continue": "more"},
        "items": [raw("Pod", "a", resourceVersion="1"), broken, raw("Pod", "b", resourceVersion="2")],
    }
    page = decode_page(json.dumps(body).encode(), "pods", decoder.object)
    assert [obj.name for obj in page.objects] == ["a", "b"]
    assert (page.version, page.continue_token) == ("9", "more")
    assert decoder.skipped == 1


@pytest.mark.parametrize("body", [b"", b"{}", b"[]", b'{"metadata": {}, "items": 3}', b"\xff\xfe", b"<html>"])
def test_non_list_body_is_an_error(body: bytes) -> None:
    with pytest.raises(KubeError, match="no list of pods"):
        decode_page(body, "pods", ObjectDecoder(PODS).object)


def test_watch_lines_decode_to_events_and_bookmarks() -> None:
    decoder = ObjectDecoder(PODS)
    pod = raw("Pod", "p", resourceVersion="5")
    events = [decoder.event(json.dumps({"type": kind, "object": pod}).encode()) for kind in ("ADDED", "DELETED")]
    one = decode_object("Pod", pod)
    assert events == [WatchEvent(EventType.ADDED, None, one), WatchEvent(EventType.DELETED, one, None)]
    bookmark = {"type": "BOOKMARK", "object": {"kind": "Pod", "metadata": {"resourceVersion": "77"}}}
    assert decoder.event(json.dumps(bookmark).encode()) == Bookmark("77")


def test_an_error_event_is_raised_with_its_status() -> None:
    decoder = ObjectDecoder(PODS)
    with pytest.raises(KubeError, match="too old") as gone:
        decoder.event(b'{"type": "ERROR", "object": {"code": 410, "message": "too old"}}')
    assert gone.value.status == 410
    with pytest.raises(KubeError, match="invalid error"):
        decoder.event(b'{"type": "ERROR", "object": 3}')


def test_undecodable_event_still_advances_the_version() -> None:
    decoder = ObjectDecoder(PODS)
    assert decoder.event(b'{"type": "ADDED", "object": {"metadata": {"name": 3, "resourceVersion": "8"}}}') == Bookmark(
        "8"
    )
    assert decoder.event(b"not json") is None
    assert decoder.event(b'{"type": "ADDED", "object": {}}') is None
    assert decoder.skipped == 4


@given(st.binary(max_size=200))
def test_no_bytes_break_the_decoder(line: bytes) -> None:
    decoder = ObjectDecoder(KINDS["RayCluster"])
    for decode in (decoder.event, partial(decode_page, plural="any", decode=decoder.object), decoder.object):
        with contextlib.suppress(KubeError):
            decode(line)


JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=5),
    lambda inner: (
        st.lists(inner, max_size=3)
        | st.dictionaries(
            st.sampled_from(
                [
                    "metadata",
                    "name",
                    "resourceVersion",
                    "labels",
                    "status",
                    "object",
                    "type",
                    "items",
                    "ownerReferences",
                ]
            ),
            inner,
            max_size=4,
        )
    ),
    max_leaves=12,
)


@given(st.dictionaries(st.sampled_from(["type", "object", "metadata", "items"]), JSON, max_size=4))
def test_no_json_breaks_the_decoder(body: dict[str, object]) -> None:
    decoder = ObjectDecoder(PODS)
    for decode in (decoder.event, partial(decode_page, plural="any", decode=decoder.object), decoder.object):
        with contextlib.suppress(KubeError):
            decode(json.dumps(body).encode())
