"""Hypothesis strategies for manifests in many YAML styles."""

import json
from typing import Any, Final

import yaml
from hypothesis import strategies as st

LONG_LOG: Final = ["--log-file-path", "/logs/op/kuberay.log"]
OTHER_DOCUMENTS: Final = (
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: other}\ndata:\n  x: |\n    a\tb \n\n    c\n",
    "# nothing\n",
    "",
    "kind: Service\nmetadata:\n  name: &n 'x'\n  labels: {app: *n}\n",
    "a: 1\n...\n",
    "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: unrelated\nspec: {}\n",
    'kind: ConfigMap\ndata: {"k": "líne\\n\U0001f600"}\n',
)


def deployment(**changes: Any) -> dict[str, Any]:
    """Build an operator's Deployment.

    ``container``, ``pod`` and ``template`` override fields; ``before`` and ``after`` add containers.
    """
    container = {
        "name": "kuberay-operator",
        "image": "mirror/kuberay/operator:v1.7.0",
        "command": ["/manager"],
        **changes.get("container", {}),
    }
    pod = {"containers": [*changes.get("before", []), container, *changes.get("after", [])], **changes.get("pod", {})}
    template = {"metadata": {"labels": {"app.kubernetes.io/component": "kuberay-operator"}}, "spec": pod}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "kuberay-operator"},
        "spec": {"replicas": 1, "template": template | changes.get("template", {})},
    }


_ABSENT: Final = object()


def _optional(*values: Any) -> st.SearchStrategy[Any]:
    return st.sampled_from([_ABSENT, *values])


def _omit_absent(**values: Any) -> dict[str, Any]:
    return {key: value for key, value in values.items() if value is not _ABSENT}


@st.composite
def deployments(draw: st.DrawFn) -> dict[str, Any]:
    """Draw a Deployment whose relevant fields are set, missing, empty or null."""
    args = draw(
        _optional(
            [],
            None,
            [""],
            ["--qps=100", ""],
            LONG_LOG,
            ["--log-file-path=/logs/op/kuberay.log"],
            ["--qps", "1", *LONG_LOG],
        )
    )
    mount = {"name": "logs", "mountPath": "/logs"}
    mounts = draw(_optional([], None, [mount], [{"name": "tmp", "mountPath": "/tmp"}, mount]))
    volumes = draw(_optional([], None, [{"name": "logs", "emptyDir": {}}], [{"name": "tmp", "emptyDir": None}]))
    sidecar = {"name": "proxy", "image": "proxy:1", "args": ["x"], "resources": {}}
    resources = draw(_optional({}, {"limits": {"cpu": "500m"}}, {"limits": {"cpu": 2, "memory": "1Gi"}}))
    inits = draw(_optional([], None, [{"name": "init", "image": "init"}]))
    annotations = draw(_optional({}, None, {"a/b": "c"}))
    labels = draw(_optional({"app": "x"}))
    metadata = draw(_optional(None, {}, _omit_absent(labels=labels, annotations=annotations)))
    template = {} if metadata is _ABSENT else {"metadata": metadata}
    manifest = deployment(
        container=_omit_absent(args=args, volumeMounts=mounts, resources=resources),
        pod=_omit_absent(volumes=volumes, initContainers=inits),
        template=template,
        before=[sidecar] if draw(st.booleans()) else [],
        after=[sidecar | {"name": "last"}] if draw(st.booleans()) else [],
    )
    if draw(st.booleans()):
        del manifest["spec"]["template"]["metadata"]
    return manifest


@st.composite
def _renderings(draw: st.DrawFn, value: dict[str, Any]) -> str:
    """Draw one YAML or JSON rendering of a value."""
    sort = draw(st.booleans())
    if draw(st.booleans()):
        indent = draw(st.sampled_from([None, 1, 2, 4]))
        separators = draw(st.sampled_from([(",", ":"), (", ", ": "), (",", ": ")]))
        return json.dumps(value, indent=indent, separators=separators, sort_keys=sort) + "\n"
    flow = draw(st.sampled_from([False, None, True]))
    dumper = _IndentingDumper if draw(st.booleans()) else yaml.SafeDumper
    text = yaml.dump(
        value, Dumper=dumper, sort_keys=sort, indent=draw(st.sampled_from([2, 4])), default_flow_style=flow, width=10**6
    )
    if flow is False and draw(st.booleans()):
        # People write null as a key without a value.
        text = text.replace(": null\n", ":\n")
    lines = text.splitlines(keepends=True)
    if flow is False:
        marks = draw(st.lists(st.sampled_from(["", "", "", "# c\n", "   # - x: y\n", "\n"]), min_size=len(lines) + 1))
        tails = draw(st.lists(st.sampled_from(["", "", " # why"]), min_size=len(lines)))
        lines = [f"{line[:-1]}{tail}\n{mark}" for line, tail, mark in zip(lines, tails, marks, strict=False)]
    return "".join(lines)


class _IndentingDumper(yaml.SafeDumper):
    """Indents list items below their key."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        super().increase_indent(flow, indentless=False)


@st.composite
def streams(draw: st.DrawFn) -> str:
    """Draw a YAML stream with exactly one operator."""
    value = draw(deployments())
    if draw(st.booleans()):
        items: list[Any] = [{"kind": "Service", "metadata": {"name": "s"}}, value]
        value = {"apiVersion": "v1", "kind": "List", "items": items}
    before = draw(st.lists(st.sampled_from(OTHER_DOCUMENTS), max_size=2))
    after = draw(st.lists(st.sampled_from(OTHER_DOCUMENTS), max_size=2))
    text = "---\n".join([*before, draw(_renderings(value)), *after])
    if draw(st.booleans()):
        text = "---\n" + text
    if draw(st.booleans()):
        text = text.replace("\n", "\r\n")
    if draw(st.booleans()):
        text = text.rstrip("\r\n")
    return ("\ufeff" if draw(st.booleans()) else "") + text
