"""Requests of users with given waits, for tests of the operator delay."""

from advisor.model.incident import Request, RequestKind


def job(time, seconds=0.5, kind=RequestKind.RAYJOB):
    """A request that waits for some seconds, or for ever."""
    turn = {"waiting_since": time} if seconds is None else {"turns": ((time, time + seconds),)}
    return Request(kind=kind, subject=f"RayJob team/job-{time:g}", **turn)


def ordinary(start=0, end=3600, pause=15):
    """Return a RayJob every `pause` seconds, each of which waits half a second."""
    return [job(time) for time in range(start, end, pause)]
