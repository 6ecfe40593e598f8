"""A lead: two keys, held hand over hand. docs/internals/protocol-lead.md has the rule."""

from __future__ import annotations

import enum
import logging

from .. import _errors
from .._claim import MIN_LEAD_LEASE, Claim
from .._errors import Busy, Error, Invalid, Misconfigured, NotHeld, Timeout, Unconfirmed
from .broker import Broker
from .connection import NEVER
from .hold import Hold
from .requests import Acquire, Release

CANDIDATE_LEASE = 1.0  # of the key that a candidate waits for
CANDIDATE_PAUSE = 0.01  # before a candidate asks again, unless it has met a leader
MAX_CANDIDATE_WAIT = 120.0  # in one acquire; the margin of a deadline grows with the wait
MAX_UNCHECKED_WAIT = 1.0  # Before a longer wait, a candidate compares its full lease with the servers' limit.


class Phase(enum.IntEnum):
    """Only moves forward."""

    CAMPAIGNING = enum.auto()
    LEADING = enum.auto()
    LOST = enum.auto()  # The work may still run, so the key is kept, but no other is asked for.
    ENDING = enum.auto()


class Lead(Hold):
    """A candidate, and then a leader. At most one acquire is under way."""

    def __init__(self, broker: Broker, claim: Claim) -> None:
        super().__init__(broker, claim)
        self._phase = Phase.CAMPAIGNING
        self._index = 0  # of the key that is held, or else of the one to wait for
        self._held: Acquire | None = None
        self._ask_at = NEVER  # when the next acquire is due
        self._wait_until = NEVER
        self._checks: list[Release] = []  # under way; "not held" shows a gap in the tenure
        self._repeats: list[Release] = []  # of unconfirmed releases; "not held" shows a gap until the key's deadline
        self._loss: Error | None = None
        self._unconfirmed: Error | None = None
        self._is_exiting = False  # The key that it holds is released at close, and the next one would not be.

    def start(self, now: float) -> None:
        if not self.answered:
            self._wait_until = now + self.claim.wait
            self.broker.tickers[self] = None
            self._ask_at = now
            self.tick(now)

    def cancel(self, now: float) -> None:
        if self._phase is Phase.CAMPAIGNING:
            self._give_up(_errors.cancelled(self.claim.key), now)

    def release(self, now: float) -> None:
        if self.releasing:
            return
        self._check_deadline(now)
        self.releasing = True
        self._end(now)
        self._maybe_finish()

    def leave_to_lease(self, now: float) -> None:
        super().leave_to_lease(now)
        self._withdraw(now)

    def prepare_exit(self, now: float) -> None:
        super().prepare_exit(now)
        self._is_exiting = True
        self._withdraw(now)

    def tick(self, now: float) -> float:
        self._check_deadline(now)
        if self._phase is Phase.LOST:
            return self._release_at()
        if now >= self._ask_at:
            if self._phase is Phase.LEADING:
                self._ask(1 - self._index, self.claim.deadline - now, self.claim.lease, now)
            else:
                wait = min(max(self._wait_until - now, 0.001), MAX_CANDIDATE_WAIT) if self.claim.wait else 0
                self._ask(self._index, wait, CANDIDATE_LEASE, now)
        return min(self._ask_at, self.claim.deadline if self._phase is Phase.LEADING else NEVER)

    def acquire_settled(self, acquire: Acquire, now: float) -> None:
        if acquire is not self._acquire:
            return
        self._acquire = None
        self._check_deadline(now)
        if acquire.error:
            self._refused(acquire.error, now)
        else:
            self._granted(acquire, now)
        self.broker.wake_by(self.tick(now))

    def release_settled(self, release: Release, now: float) -> None:
        self._check_deadline(now)
        error, grant = release.error, release.acquire
        shows_gap = False
        if release in self._checks:
            self._checks.remove(release)
            shows_gap = True
        elif release in self._repeats:
            self._repeats.remove(release)
            shows_gap = now < grant.deadline and not self.finished
        if shows_gap and isinstance(error, NotHeld):
            self._lose("its key was released by force, or the server has lost it", now)
        if isinstance(error, Unconfirmed):
            if self._phase is Phase.LEADING and now < grant.deadline:  # The next change of keys needs this key.
                repeat = self.broker.release(grant, self, now)
                repeat.earlier = release.earlier
                self._repeats.append(repeat)
            elif grant is self._held:
                self._unconfirmed = self.broker.router.explain(_errors.unconfirmed(self.claim.key))
        self._maybe_finish()

    def _granted(self, grant: Acquire, now: float) -> None:
        last = self._held
        if self._phase >= Phase.LOST or self.claim.left_to_lease:
            self.broker.release(grant, None, now)
        elif not last:
            self._held = grant
            self._ask(1 - self._index, 0, self.claim.lease, now)
        elif now < last.deadline and grant.domain == last.domain:
            self._change_keys(last, grant, now)
        else:
            self.broker.release(grant, None, now)
            if self._phase is Phase.LEADING:
                self._lose("the server has restarted, or another one has taken its place", now)
            else:
                self._retry(Busy(f"{self.claim.key}: not granted: the second key came too late"), now)

    def _change_keys(self, last: Acquire, grant: Acquire, now: float) -> None:
        release = self.broker.release(last, self, now)
        self._held, self._index = grant, 1 - self._index
        self._ask_at = grant.deadline - grant.lease_millis / 1000 * 2 / 3
        if self._phase is Phase.CAMPAIGNING and self.claim.limit:
            self.claim.limit_at = now + self.claim.limit
        # Keys are also changed just before the limit: one with under a second left would look like a candidate's.
        self.claim.deadline = min(grant.deadline, self.claim.limit_at)
        if self._phase is Phase.LEADING:
            self._checks.append(release)
        else:
            self._phase = Phase.LEADING
            self.claim.token = grant.token
            self._answer(None)

    def _refused(self, error: Error, now: float) -> None:
        if self._phase is Phase.LEADING:
            if isinstance(error, Invalid):
                self._lose(str(error), now)
            elif not self.claim.left_to_lease and not self._is_exiting:
                self._ask_at = now + CANDIDATE_PAUSE
        elif self._phase is Phase.CAMPAIGNING:
            # If only some nodes refuse this client, another node may still come back and serve it.
            is_locked_out = isinstance(error, Misconfigured) and self.broker.router.refused_everywhere()
            if isinstance(error, Invalid) or is_locked_out:
                self._give_up(error, now)
            else:
                self._retry(error, now)

    def _retry(self, error: Error, now: float) -> None:
        """Chooses where a candidate waits next, or gives up at the end of its wait."""
        refused_index = self._index
        if self._held:
            refused_index = 1 - self._index
            self.broker.release(self._held, None, now)
            self._held = None
        timed_out = isinstance(error, Timeout)
        if now >= self._wait_until:
            self._give_up(_errors.timeout(self.claim.key, error.left) if timed_out else error, now)
        elif timed_out and error.left > CANDIDATE_LEASE:  # Only a leader has so long a lease.
            self._index, self._ask_at = refused_index, now
        else:  # Candidates in both queues would keep both keys held for ever.
            self._index, self._ask_at = 0, now + CANDIDATE_PAUSE

    def _ask(self, index: int, wait: float, lease: float, now: float) -> None:
        self._ask_at = NEVER
        self._acquire = acquire = Acquire(self, f"{self.claim.key}#lead.{index}", wait, lease, now)
        acquire.tells_age = self._phase is Phase.LEADING
        if self.claim.default_lease:
            acquire.shortest_lease_millis = MIN_LEAD_LEASE * 1000
        elif self._phase is Phase.CAMPAIGNING and wait > MAX_UNCHECKED_WAIT:
            acquire.lead_lease_millis = int(self.claim.lease * 1000)
        self.broker.acquire(acquire, now)

    def _check_deadline(self, now: float) -> None:
        if self._phase is Phase.LEADING and not self.claim.left(now):
            self._lose(self._reason_for_deadline(now), now)
        if self._held and now >= self._release_at():
            self.broker.release(self._held, None, now)
            self._held = None
        if self._phase is Phase.LOST and self._release_at() == NEVER:
            self.broker.tickers.pop(self, None)

    def _reason_for_deadline(self, now: float) -> str:
        if self.claim.has_reached_limit(now):
            return self.claim.limit_reason()
        if self.claim.left_to_lease:
            return "it was left to its lease, and the lease has ended"
        obstacles = "" if self.broker.router.routes else self.broker.router.obstacles()
        cause = obstacles or "this process was paused, or the server did not answer"
        return f"the lease ended before the next one was granted: {cause}"

    def _release_at(self) -> float:
        """Returns when the key of a lost lead is released although its work may still run. That is at the limit."""
        keeps_key = self._phase is Phase.LOST and not self.claim.left_to_lease
        if keeps_key and self._held and self.claim.limit_at < self._held.deadline:
            return self.claim.limit_at
        return NEVER

    def _lose(self, reason: str, now: float) -> None:
        """Ends the tenure for good."""
        if not self._loss:
            router = self.broker.router
            self._loss = router.explain(_errors.not_held(self.claim.key, f"the lead was lost: {reason}"))
            if not self.claim.ends_as_planned(now):
                router.events.append((logging.WARNING, str(self._loss), False))
        self._stop_asking(Phase.LOST, now)

    def _give_up(self, refusal: Error, now: float) -> None:
        self._end(now)
        self._answer(refusal)

    def _end(self, now: float) -> None:
        self._stop_asking(Phase.ENDING, now)
        if self._held:
            release = self.broker.release(self._held, self, now)
            if self.claim.token:
                self._checks.append(release)

    def _stop_asking(self, phase: Phase, now: float) -> None:
        self._phase = max(self._phase, phase)
        self.claim.end()
        if self._release_at() == NEVER:
            self.broker.tickers.pop(self, None)
        self._withdraw(now)

    def _withdraw(self, now: float) -> None:
        self._ask_at = NEVER
        if self._acquire:
            self.broker.cancel(self._acquire, now)

    def _maybe_finish(self) -> None:
        if self.releasing and not self.finished and (self._loss or not self._checks):
            self.failure, self.finished = self._loss or self._unconfirmed, True
            self._wake()
