"""The one decision on settings: `decision.advise`."""
