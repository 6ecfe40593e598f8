"""The lead of a round of once(), which can end as a mark. docs/internals/protocol-once.md has the rule."""

from __future__ import annotations

import logging

from .. import _errors
from .._errors import Cancelled, Timeout
from .connection import NEVER
from .lead import TAKEN_AWAY, Lead
from .requests import Acquire, Extension

MARK_TIME = 5.0  # until the request for a mark is given up


class RoundLead(Lead):
    """A mark takes the place of the release: it sets `releasing`, and then `finished`. A close does not stop it."""

    _is_kept_at_close = False
    _is_kept_at_exit = False
    _mark: Extension | None = None  # the request that is under way

    def keep_at_close(self, also_at_exit: bool, now: float) -> None:
        self._is_kept_at_close = True
        self._is_kept_at_exit = also_at_exit

    def mark(self, seconds: float, now: float) -> None:
        if self._mark or self.finished:
            return
        self._check_deadline(now)
        self.leave_to_lease(now)
        self.releasing = True
        self.claim.end()
        if self.claim.closed:
            self._forget(_errors.CLIENT_CLOSED)
        elif self._loss:
            self._forget(str(self._loss))
        else:
            request = Extension(self, self.claim.key, 0, seconds, now)
            request.extends = self._acquire
            request.give_up_at = now + MARK_TIME
            self._mark = request
            self.broker.wake_by(request.give_up_at)
            self.broker.acquire(request, now)

    def close(self, now: float) -> None:
        if self._is_kept_at_close:
            self.leave_to_lease(now)
        super().close(now)

    def prepare_exit(self, now: float) -> None:
        if self._is_kept_at_exit:
            self.leave_to_lease(now)
        super().prepare_exit(now)

    def tick(self, now: float) -> float:
        if not self._mark:
            return super().tick(now)
        if now < self._mark.give_up_at:
            return self._mark.give_up_at
        self.broker.cancel(self._mark, now)
        return NEVER

    def acquire_settled(self, acquire: Acquire, now: float) -> None:
        if acquire is self._mark:
            self._forget(_why_not_marked(acquire))
        else:
            super().acquire_settled(acquire, now)

    def _forget(self, reason: str | None) -> None:
        """Leaves the key to the servers. `reason` says why the mark is missing, and is None if it was made."""
        if reason:
            self.broker.router.events.append((logging.WARNING, _errors.not_marked(self.claim.key, reason)))
        if self._acquire:
            self.broker.forget(self._acquire)
        self.broker.tickers.pop(self, None)
        self._finish(None)
        self._mark = None


def _why_not_marked(mark: Acquire) -> str | None:
    if not mark.error:
        return None
    if isinstance(mark.error, Timeout):
        return f"the lead was lost: {TAKEN_AWAY}"
    if isinstance(mark.error, Cancelled):
        return f"no server confirmed the mark within {MARK_TIME:g} s"
    return str(mark.error)
