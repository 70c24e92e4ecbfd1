"""Gives the Pods of the fake API server a log."""

from fakes.kubernetes.objects import ago, waiting

HEAD = "demo-head-x7k2p"
BACKOFF = waiting("CrashLoopBackOff", "back-off 40s")


def write_log(namespace, name, *entries, is_previous=False):
    """Set a Pod's log to texts, each with its age in seconds."""
    lines = [(ago(age), line) for age, text in entries for line in text.splitlines()]
    (namespace.api.previous_logs if is_previous else namespace.api.logs)[f"team-a/{name}"] = lines
