"""Parser of the operator's command line, with the rules of Go's flag package.

A switch takes no argument after it; any other flag takes the next one, whatever that is.
"""

import posixpath
import re
from collections.abc import Iterator, Mapping

_SWITCHES = frozenset(
    {
        "enable-batch-scheduler",
        "enable-leader-election",
        "enable-metrics",
        "enable-node-event-forwarder",
        "forced-cluster-upgrade",
        "use-kubernetes-proxy",
        "version",
        "zap-devel",
    }
)
"""Flags without a value (ray-project/kuberay, ray-operator/main.go; controller-runtime, pkg/log/zap)."""
_WITH_VALUE = frozenset(
    {
        "allowed-node-labels",
        "batch-scheduler",
        "burst",
        "collector-image",
        "config",
        "feature-gates",
        "health-probe-bind-address",
        "kubeconfig",
        "leader-election-namespace",
        "log-file-encoder",
        "log-file-path",
        "log-stdout-encoder",
        "metrics-addr",
        "node-event-forwarder-reasons",
        "node-event-forwarder-sources",
        "node-event-forwarder-types",
        "qps",
        "reconcile-concurrency",
        "watch-namespace",
        "zap-encoder",
        "zap-log-level",
        "zap-stacktrace-level",
        "zap-time-encoding",
    }
)
"""Flags that take the next argument as value if they have no ``=``."""
_FLAG = re.compile(r"--?[a-zA-Z]")
_SHELLS = frozenset({"sh", "ash", "bash", "dash", "busybox"})


def without_program(args: tuple[str, ...]) -> tuple[str, ...]:
    """Return a command line without the program's name."""
    return args[1:] if args and not args[0].startswith("-") else args


def is_started_indirectly(command: tuple[str, ...]) -> bool:
    """Whether a command line names a shell or another program that starts the operator."""
    if not command or command[0].startswith("-"):
        return False
    through = bool(command[1:]) and (command[1][:1] not in ("-", "") or command[1] == "--")
    return through or posixpath.basename(command[0]) in _SHELLS


def effective_flags(args: tuple[str, ...]) -> Iterator[tuple[int, str, bool]]:
    """Yield index, name and whether the argument contains the value, for each flag.

    Like Go's flag package it stops at the first argument that is no flag. An unknown flag of a newer release counts as
    a switch if another flag follows it.
    """
    index = 0
    while index < len(args):
        text = args[index]
        if not text.startswith("-") or text in ("-", "--"):
            return
        name, equals, _ = text.removeprefix("-").removeprefix("-").partition("=")
        is_complete = bool(equals) or _is_switch(name, args[index + 1 : index + 2])
        if not is_complete and index + 1 >= len(args):
            return
        yield index, name, bool(equals)
        index += 1 if is_complete else 2


def find_flag(args: tuple[str, ...], name: str) -> tuple[int, bool] | None:
    """Return the last place of a flag in the command line of any program, and whether that word has the value."""
    for index in reversed(range(len(args))):
        flag, equals, _ = args[index].partition("=")
        if flag in (f"--{name}", f"-{name}") and (equals or index + 1 < len(args)):
            return index, bool(equals)
    return None


def flag_values(args: tuple[str, ...]) -> dict[str, str]:
    """Return the last value of each flag; ``true`` for a switch."""
    values = {}
    for index, name, has_value in effective_flags(args):
        if has_value:
            values[name] = args[index].partition("=")[2]
        else:
            values[name] = "true" if _is_switch(name, args[index + 1 : index + 2]) else args[index + 1]
    return values


def get_verbosity(flags: Mapping[str, str]) -> int:
    """Return the number that --zap-log-level sets; 0 for a named level, or none."""
    level = re.fullmatch(r"\+?([0-9]{1,3})", flags.get("zap-log-level", ""))
    return int(level[1]) if level else 0


def _is_switch(name: str, following: tuple[str, ...]) -> bool:
    """Whether a flag without ``=`` takes no value, judged by the next argument if it is unknown."""
    if name in _SWITCHES or name in _WITH_VALUE:
        return name in _SWITCHES
    return not following or _FLAG.match(following[0]) is not None
