"""Writes the patches that set flags and resource limits in an operator's Deployment, for kubectl and for kustomize.

Flags are set by a JSON patch. Suppose that the container has `command: [/manager]` and `args: [--qps=5]`, and that
`--qps=20` and `--burst=40` are to be set. The patch does this:

>>> flag_places = {"--qps": (0, True)}  # the first argument, with its value in the same word
>>> deployment = Deployment(Placement(), "kuberay", "kuberay-operator", ("/manager", "--qps=5"), flag_places)
>>> for operation in list_flag_operations(deployment, [("--qps", "20"), ("--burst", "40")]):
...     print(*operation.values())
test /spec/template/spec/containers/0/name kuberay-operator
test /spec/template/spec/containers/0/args/0 --qps=5
replace /spec/template/spec/containers/0/args/0 --qps=20
add /spec/template/spec/containers/0/args/0 --burst=40

- The tests make the patch fail if the Deployment has changed since it was read, so that no other argument is replaced.
- A flag that is present is replaced in its place. A second copy in front would have no effect, as the last one wins.
- A new flag is inserted in front, and never appended. KubeRay's chart can end the arguments with an empty one, and Go's
  flag parser ignores everything after that.

Resource limits are set by a strategic merge patch, which works whether or not the container has limits already.
"""

import json
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from advisor.knowledge.command_line import is_started_indirectly, without_program
from advisor.model.advice import Patch
from advisor.model.inputs.placement import Placement

_PLAIN_YAML_NAME: Final = re.compile(r"(?!(?:y|n|yes|no|on|off|true|false|null)$)[a-z][a-z0-9.-]*")
"""Matches the names that YAML reads as text without quotes, such as `kuberay-operator`, but not `no` or `123`."""


@dataclass(frozen=True, slots=True)
class Deployment:
    """What is known of the Deployment that is to be patched."""

    placement: Placement
    name: str
    container: str
    command_line: tuple[str, ...]  # the container's `command` followed by its `args`; empty if unknown
    # For flags that the command line has already: the flag's index among the words after the program, and whether that
    # word also has the value. In `/manager --qps=5 --burst 10`, "--qps" has (0, True) and "--burst" has (1, False). For
    # KubeRay, a flag after the first argument that is no flag is left out, since Go ignores it. For other operators,
    # only the flags that are to be set are listed.
    flag_places: Mapping[str, tuple[int, bool]]

    def can_patch(self, flags: Sequence[tuple[str, str]]) -> bool:
        """Whether a JSON patch can set these flags, which are given as pairs of flag and value.

        If the operator is started through a shell or another program, a patch can only replace flags that are there
        already: a shell would take a new first argument for its script. Otherwise a patch is possible if the command
        line has at least one argument besides the program, or if the container is known to have a `command`.
        """
        if is_started_indirectly(self.command_line):
            return all(flag in self.flag_places for flag, _ in flags)
        return bool(without_program(self.command_line) or self.placement.command_length)


def make_deployment_patches(
    deployment: Deployment, flags: Sequence[tuple[str, str]], limits: Sequence[tuple[str, str]]
) -> list[Patch]:
    """Return a kubectl patch for the flags, one for the limits, and last a kustomization that contains both.

    `flags` are pairs such as ("--qps", "20"), and `limits` are pairs such as ("cpu", "500m"). If one of the two is
    empty, its patch is left out. If both are empty, the result is empty.
    """
    patches = []
    if flags:
        patches.append(_make_arguments_patch(deployment, flags))
    if limits:
        patches.append(_make_resources_patch(deployment, limits))
    if not patches:
        return []
    return [*patches, _make_kustomization(deployment, patches)]


def _format_patch_command(deployment: Deployment) -> str:
    """Return the start of the kubectl command that patches the Deployment, without the patch and its type.

    An example is `kubectl --context prod --namespace ray patch deployment kuberay-operator`. The options before
    `--namespace` are those with which the user has selected the cluster, if there are any. An unknown namespace is
    written as the placeholder NAMESPACE.
    """
    namespace = deployment.placement.namespace or "NAMESPACE"
    words = ("--namespace", namespace, "patch", "deployment", deployment.name)
    return f"{deployment.placement.kubectl} {shlex.join(words)}"


def _make_arguments_patch(deployment: Deployment, flags: Sequence[tuple[str, str]]) -> Patch:
    """Return the JSON patch that sets the flags: as the text of a file, and as one kubectl command that contains it."""
    command = _format_patch_command(deployment)
    operations = list(list_flag_operations(deployment, flags))
    lines = ",\n".join(f"  {json.dumps(operation)}" for operation in operations)
    inline_patch = shlex.quote(json.dumps(operations, separators=(",", ":")))
    return Patch(
        kind="deployment-args",
        title=f"{command} --type=json --patch-file FILE",
        text=f"[\n{lines}\n]\n",
        command=f"{command} --type=json --patch {inline_patch}",
    )


def _make_resources_patch(deployment: Deployment, limits: Sequence[tuple[str, str]]) -> Patch:
    """Return the strategic merge patch that sets the limits: as a YAML file, and as one kubectl command with JSON."""
    command = _format_patch_command(deployment)
    lines = [
        "apiVersion: apps/v1",
        "kind: Deployment",
        "metadata:",
        f"  name: {_quote_for_yaml(deployment.name)}",
        "spec:",
        "  template:",
        "    spec:",
        "      containers:",
        f"        - name: {_quote_for_yaml(deployment.container)}",
        "          resources:",
        "            limits:",
        *(f"              {resource}: {quantity}" for resource, quantity in limits),
    ]
    container = {"name": deployment.container, "resources": {"limits": dict(limits)}}
    inline_patch = json.dumps({"spec": {"template": {"spec": {"containers": [container]}}}}, separators=(",", ":"))
    return Patch(
        kind="deployment-resources",
        title=f"{command} --type=strategic --patch-file FILE",
        text="".join(f"{line}\n" for line in lines),
        command=f"{command} --type=strategic --patch {shlex.quote(inline_patch)}",
    )


def _make_kustomization(deployment: Deployment, patches: Sequence[Patch]) -> Patch:
    """Return the `patches:` section of a kustomization.yaml that applies the given patches to the Deployment."""
    target = f"  - target:\n      kind: Deployment\n      name: {_quote_for_yaml(deployment.name)}\n"
    text = "patches:\n"
    for patch in patches:
        body = "".join(f"      {line}\n" for line in patch.text.splitlines())
        text += f"{target}    patch: |-\n{body}"
    return Patch(kind="kustomize", title="kustomization.yaml", text=text)


def _quote_for_yaml(name: str) -> str:
    """Return a name in quotes if YAML might read it as a number or a boolean (`123`, `no`), and otherwise as it is.

    To be safe, every name gets double quotes unless it matches `_PLAIN_YAML_NAME`:

    >>> [_quote_for_yaml(name) for name in ("kuberay-operator", "no", "1st-operator")]
    ['kuberay-operator', '"no"', '"1st-operator"']
    """
    return name if _PLAIN_YAML_NAME.fullmatch(name) else json.dumps(name)


def list_flag_operations(deployment: Deployment, flags: Sequence[tuple[str, str]]) -> Iterator[dict[str, str]]:
    """Yield the operations of the JSON patch that sets the flags, which are given as pairs of flag and value.

    The first operation tests the container's name. Each flag that is present already then gets a test of its old value
    and a replacement. The new flags are inserted last, because an insertion shifts the index of every later argument.
    They end up directly after the program, in the order of `flags`.
    """
    words = deployment.command_line
    placement = deployment.placement
    container_path = f"/spec/template/spec/containers/{placement.container_index}"
    first_argument_index = len(words) - len(without_program(words))
    # If it is not known how the words are divided, `command` is taken to have the program, and `args` the rest.
    command_length = first_argument_index if placement.command_length is None else placement.command_length

    def locate_word(index: int) -> str:
        """Return the path of the word with this index in the command line, which lies in `command` or in `args`."""
        if index < command_length:
            return f"{container_path}/command/{index}"
        return f"{container_path}/args/{index - command_length}"

    yield {"op": "test", "path": f"{container_path}/name", "value": deployment.container}
    new_arguments = []
    for flag, value in flags:
        if flag not in deployment.flag_places:
            new_arguments.append(f"{flag}={value}")
            continue
        index_after_program, has_value_in_same_word = deployment.flag_places[flag]
        flag_index = first_argument_index + index_after_program
        if has_value_in_same_word:
            flag_as_written = words[flag_index].partition("=")[0]  # Go accepts both -qps and --qps
            value_index = flag_index
            new_word = f"{flag_as_written}={value}"
        else:
            value_index = flag_index + 1
            new_word = value
        yield {"op": "test", "path": locate_word(value_index), "value": words[value_index]}
        yield {"op": "replace", "path": locate_word(value_index), "value": new_word}

    # If all words are in `command`, the container has no `args`: the API server does not store an empty list. A JSON
    # patch cannot add to a missing list, so the new flags then go into `command`.
    has_only_command = command_length > 0 and command_length == len(words)
    if has_only_command:
        front_path = f"{container_path}/command/{first_argument_index}"
    else:
        front_path = locate_word(first_argument_index)
    for argument in reversed(new_arguments):
        yield {"op": "add", "path": front_path, "value": argument}
