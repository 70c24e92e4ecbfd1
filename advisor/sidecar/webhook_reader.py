"""Lists the webhook configurations, whose timeouts bound the recommended reconcile workers."""

import logging
import threading
from collections.abc import Callable
from contextlib import closing
from typing import Final

from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.permissions import is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.webhooks import WebhookConfigurations, read_webhook_configurations
from advisor.sources.metrics.scraping import Clock

_LOG: Final = logging.getLogger(__name__)
_PAUSE_SECONDS: Final = 60.0
_FORBIDDEN_PAUSE_SECONDS: Final = 600.0


class WebhookReader:
    """A component that reads the webhook configurations. After a failure, those of the last read stay in use.

    Attributes:
        error: why the last read failed; None after a success.
    """

    name = "webhooks"

    def __init__(
        self, connect: Callable[[], KubeClient], on_read: Callable[[WebhookConfigurations], None], clock: Clock
    ) -> None:
        self._connect = connect
        self._on_read = on_read
        self._clock = clock
        self.error: KubeError | None = KubeError("no response yet")

    def run(self, stop: threading.Event) -> None:
        """Read until ``stop`` is set."""
        pause_seconds = 0.0
        with closing(self._connect()) as client:
            while not self._clock.pause(stop, pause_seconds):
                pause_seconds = self._read(client)

    def _read(self, client: KubeClient) -> float:
        """Read once, and return the pause before the next read."""
        try:
            self._on_read(read_webhook_configurations(client))
        except KubeError as error:
            if str(error) != str(self.error):
                _LOG.warning("the webhook configurations cannot be read: %s", error.message)
            self.error = error
            return _FORBIDDEN_PAUSE_SECONDS if is_forbidden(error) else _PAUSE_SECONDS
        self.error = None
        return _PAUSE_SECONDS
