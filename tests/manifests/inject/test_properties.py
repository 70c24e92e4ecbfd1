from dataclasses import replace
from typing import Any, Final

import hypothesis
import pytest
import yaml
from hypothesis import given

from advisor.manifests.inject.injection import inject, remove
from advisor.manifests.inject.options import ANNOTATION, SIDECAR_NAME, Options
from tests.manifests.inject.manifests import streams

pytestmark = pytest.mark.long

OPTIONS: Final = Options(image="advisor:1")
NATIVE: Final = Options(image="mirror/advisor:2", native=True, port=9000, login_secret="s/k", arguments=("--keys=5",))


def load_documents(text: str) -> list[Any]:
    """Parse with PyYAML, independently of the injector's parser."""
    return list(yaml.safe_load_all(text))


def find_operator(documents: list[Any]) -> Any:
    whole = [item for document in documents if document for item in document.get("items", [document])]
    (found,) = (
        document
        for document in whole
        if document.get("kind") == "Deployment" and document["metadata"]["name"] == "kuberay-operator"
    )
    return found


def prune(value: Any) -> Any:
    """Remove nulls, empty mappings and empty lists from mappings, recursively."""
    if isinstance(value, dict):
        return {key: inner for key, item in value.items() if (inner := prune(item)) not in (None, {}, [])}
    return [prune(item) for item in value] if isinstance(value, list) else value


@given(streams())
@hypothesis.settings(max_examples=20)
def test_inject_is_idempotent_and_remove_restores_input(text: str) -> None:
    once, native = inject(text, OPTIONS), inject(text, NATIVE)
    assert once.changed
    again = inject(once.text, OPTIONS)
    assert not again.changed
    assert again.text is once.text
    assert inject(once.text, NATIVE).text == native.text
    assert inject(native.text, OPTIONS).text == inject(text, replace(OPTIONS, login_secret=NATIVE.login_secret)).text
    assert remove(once.text, OPTIONS).text == text
    assert remove(native.text, OPTIONS).text == text
    assert remove(text, OPTIONS).text is text


@given(streams())
@hypothesis.settings(max_examples=15)
def test_result_differs_only_by_sidecar_and_its_log(text: str) -> None:
    documents = load_documents(inject(text, OPTIONS).text)
    template = find_operator(documents)["spec"]["template"]
    pod, metadata = template["spec"], template["metadata"]
    sidecar = pod["containers"].pop()
    (container,) = (candidate for candidate in pod["containers"] if candidate["name"] == "kuberay-operator")
    (mount,) = sidecar["volumeMounts"]
    assert sidecar["name"] == SIDECAR_NAME
    assert mount["readOnly"] is True
    assert mount["name"] in {volume_mount["name"] for volume_mount in container["volumeMounts"]}
    assert metadata["annotations"].pop(ANNOTATION).startswith('{"version":1,')
    if mount["name"] == "kuberay-logs":
        assert container["volumeMounts"].pop() == {"name": "kuberay-logs", "mountPath": mount["mountPath"]}
        assert pod["volumes"].pop() == {"name": "kuberay-logs", "emptyDir": {}}
    if container["args"][0].startswith("--log-file-path=/var/log"):
        container["args"].pop(0)
    assert prune(documents) == prune(load_documents(text))


@given(streams())
@hypothesis.settings(max_examples=15)
def test_reformatted_live_object_is_unchanged_and_removable(text: str) -> None:
    live = yaml.safe_dump(find_operator(load_documents(inject(text, NATIVE).text)))
    assert not inject(live, NATIVE).changed
    assert prune(load_documents(remove(live, NATIVE).text)) == prune([find_operator(load_documents(text))])
