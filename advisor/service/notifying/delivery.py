"""Delivers the outbox of one receiver: in order, at least once, and for up to a day."""

import logging
import threading
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Final

import msgspec

from advisor.service.notifying.webhook import RequestFailedError, WebhookSettings, post_notices
from advisor.service.record.values import DeliveryState
from advisor.service.state.notices import Notice, NoticeKind
from advisor.service.state.service_state import DeliveryFigures
from advisor.service.store.errors import StoreReadError, StoreWriteError
from advisor.service.store.recorded.outbox import OutboxRow
from advisor.service.store.store import Store
from advisor.sources.net.backoff import double_pause
from advisor.sources.text.json_text import decode_json

_LOG: Final = logging.getLogger("advisor.web.webhook")
RETRY_SECONDS: Final = 86_400.0
_MAX_READ: Final = 2000
"""Notices among which superseded ones are looked for."""


class Sender:
    """Sends one receiver's notices; ``settings`` may be replaced by others of the same name.

    ``clock`` returns Unix seconds, and ``random`` numbers from 0 to 1, which spread the pauses.
    """

    def __init__(
        self, settings: WebhookSettings, store: Store, clock: Callable[[], float], random: Callable[[], float]
    ) -> None:
        self.settings = settings
        self._store = store
        self._clock = clock
        self._random = random
        self._failures = 0
        self._suspects: frozenset[int] = frozenset()  # the notices of a refused batch, which are sent one by one
        self._has_lost_suspect = False  # the others' success must not hide why
        self._figures = DeliveryFigures(receiver=settings.name)
        self._stop = threading.Event()
        self._wake = threading.Event()
        self._thread = threading.Thread(target=self._run, name=f"webhook {settings.name}", daemon=True)

    @property
    def figures(self) -> DeliveryFigures:
        """What has become of its notices; raises a StoreReadError."""
        waiting, since = self._store.outbox.count_pending(self.settings.name)
        return replace(self._figures, waiting=waiting, oldest_seconds=max(0.0, self._clock() - since) if since else 0.0)

    def start(self) -> None:
        """Start the thread that sends notices."""
        self._thread.start()

    def stop(self, seconds: float = 2.0) -> bool:
        """Stop, waiting at most `seconds`; return whether the thread has ended."""
        self._stop.set()
        self._wake.set()
        if self._thread.is_alive():
            self._thread.join(seconds)
        return not self._thread.is_alive()

    def send(self, notices: Iterable[Notice]) -> None:
        """Put notices into the outbox, in the caller's transaction if it has one."""
        with self._store.transaction():
            for notice in notices:
                document = msgspec.json.encode(notice)
                self._store.outbox.add(self.settings.name, self._clock(), notice.kind, notice.incident_id, document)
        self._wake.set()

    def deliver(self) -> float | None:
        """Send the oldest notices in one request; return the pause before the next in seconds, None if none wait."""
        outbox = self._store.outbox
        with self._store.transaction():
            batch = self._drop_superseded(self._read_pending())
            is_suspect = bool(batch) and batch[0][0].id in self._suspects
            del batch[1 if is_suspect else self.settings.max_notices :]
            # Before the request: after a crash nobody knows whether it has arrived.
            unsent = [row.id for row, _ in batch if not row.may_have_arrived]
            outbox.mark(unsent, may_have_arrived=True)
        if not batch:
            return None
        ids, figures = [row.id for row, _ in batch], self._figures
        try:
            post_notices(self.settings, [notice for _, notice in batch])
        except RequestFailedError as error:
            is_divided = error.is_about_content and len(ids) > 1
            if is_divided:
                self._suspects = frozenset(ids)
            refused = len(ids) if error.is_final and not is_divided else 0
            self._has_lost_suspect = bool(refused)
            if refused or str(error) != figures.last_error:
                _LOG.warning(
                    "%s: %s%s", figures.receiver, error, f"; {refused} notices are given up" if refused else ""
                )
            outbox.mark(() if error.may_have_arrived else unsent, may_have_arrived=False)
            outbox.finish(ids[:refused], self._clock(), DeliveryState.DROPPED)
            errors, refused = figures.errors + 1, figures.refused + refused
            self._figures = replace(figures, last_error=str(error), errors=errors, refused=refused)
            if error.is_about_content:  # the receiver is up, so the next notice need not wait longer
                self._failures = 0
            return self._count_pause_seconds(error.pause_seconds)
        outbox.finish(ids, self._clock(), DeliveryState.DELIVERED)
        last_error = figures.last_error if is_suspect and self._has_lost_suspect else ""
        self._failures, self._figures = 0, replace(figures, sent=figures.sent + len(ids), last_error=last_error)
        return 0.0

    def _run(self) -> None:
        """Send notices until stopped; body of the thread."""
        while True:
            self._wake.clear()
            if self._stop.is_set():
                return
            try:
                pause_seconds = self.deliver()
            except (StoreReadError, StoreWriteError) as error:
                self._figures = replace(self._figures, last_error=str(error))
                pause_seconds = self._count_pause_seconds(0.0)
            (self._wake if pause_seconds is None else self._stop).wait(pause_seconds)

    def _count_pause_seconds(self, asked_seconds: float) -> float:
        self._failures += 1
        longest_seconds = self.settings.longest_pause_seconds
        seconds = double_pause(self.settings.first_pause_seconds, longest_seconds, self._failures)
        return max(seconds * (0.5 + self._random()), min(longest_seconds, asked_seconds))

    def _read_pending(self) -> list[tuple[OutboxRow, Notice]]:
        """Return the notices that wait, after giving up those that are too old or cannot be read."""
        now, pending, expired = self._clock(), [], []
        for row in self._store.outbox.list_pending(self.settings.name, _MAX_READ):
            if now - row.time < RETRY_SECONDS and (notice := decode_json(row.document, Notice)) is not None:
                pending.append((row, notice))
            else:
                expired.append(row.id)
        if expired:
            _LOG.warning(
                "%s: %d notices were not delivered in a day, and are given up", self.settings.name, len(expired)
            )
            self._store.outbox.finish(expired, now, DeliveryState.DROPPED)
            self._figures = replace(self._figures, expired=self._figures.expired + len(expired))
            self._wake.set()  # more may follow those that were read
        return pending

    def _drop_superseded(self, pending: Sequence[tuple[OutboxRow, Notice]]) -> list[tuple[OutboxRow, Notice]]:
        """Keep only an operator's last recommendation, and make one notice of an incident that ended unannounced."""
        kept: dict[OutboxRow, Notice] = {}
        replaceable: dict[object, list[OutboxRow]] = {}
        for row, notice in pending:
            is_advice = notice.kind is NoticeKind.RECOMMENDATION
            topic = notice.operator if is_advice else notice.incident_id
            kept[row] = notice
            if notice.kind is NoticeKind.WORSE:
                replaceable.get(topic, []).append(row)
                continue
            for earlier in replaceable.pop(topic, ()):
                del kept[earlier]
                kept[row] = notice if is_advice else msgspec.structs.replace(notice, kind=NoticeKind.PAST)
                self._store.outbox.supersede(earlier.id, row.id, kept[row].kind, msgspec.json.encode(kept[row]))
            if is_advice or (topic is not None and notice.kind is NoticeKind.NEW and not row.may_have_arrived):
                replaceable[topic] = [row]
        return list(kept.items())
