"""Sends releases and recalls until a leader answers them."""

from __future__ import annotations

from collections.abc import Callable

from .. import _errors
from .._errors import Error
from . import wire
from .attempts import Attempts
from .connection import NEVER, Connection
from .requests import Acquire, Release
from .router import Router

RELEASE_TIME = 5.0  # until a holder's release is given up
RESEND_AFTER = 1.0  # without an answer
REFUSAL_PAUSE = 0.1
# How long "not held" waits for an R on another connection. A server that stood still reads all its connections at
# once, and may carry out a later attempt before the first.
OVERTAKE_PATIENCE = 0.25
MAX_UNATTENDED = 65536  # Beyond them, the lease ends a grant that nobody wants.


class Releases:
    def __init__(self, router: Router, on_settled: Callable[[Release], None]) -> None:
        self.by_owner: dict[int, Release] = {}
        self._router = router
        self._on_settled = on_settled

    def start(self, release: Release, now: float) -> None:
        self.by_owner[release.owner] = release
        self._send(release, now)

    def take_back(self, acquire: Acquire, token: int, now: float) -> Release:
        """Releases the current attempt of an acquire, until it is answered or the grant has ended by itself."""
        release = self.by_owner.get(acquire.owner)
        if release is None:
            release = Release(None, acquire, token, now + max(RELEASE_TIME, acquire.may_stand(now)))
            if len(self.by_owner) < MAX_UNATTENDED:
                self.start(release, now)
        elif token != wire.RECALL_TOKEN:  # The recall may have overtaken the acquire.
            release.token = token
            self._send(release, now)
        return release

    def answered(self, connection: Connection, released: bool, owner: int, token: int, now: float) -> bool:
        """Takes an R or N, whichever attempt it answers. Returns True if the release waits for further answers."""
        release = self.by_owner.get(owner)
        if release is None or release.token != token:
            return False
        if released:
            self._settle(release, None)
            return False
        grant, attempts = release.acquire, release.earlier
        if not attempts or not release.listener:
            self._settle(release, _not_held(grant, now))
            return False
        _leave_attempt(release)
        attempts.not_held(connection, lease_runs=now < grant.deadline and grant.domain == self._router.domain)
        if not attempts.excusable:
            release.give_up_at = min(release.give_up_at, now + OVERTAKE_PATIENCE)
        self._maybe_conclude(release, attempts, now)
        return not release.settled

    def refused(self, connection: Connection, had_no_effect: bool, owner: int, millis: int, now: float) -> None:
        """Takes a B or E. It answers the oldest open attempt on its connection."""
        release = self.by_owner.get(owner)
        if release is None:
            return
        if release.earlier and release.earlier.refused(connection, had_no_effect):
            if release.earlier.gone:
                self._maybe_conclude(release, release.earlier, now)
        elif release.connection is connection:
            release.connection = None
            release.retry_at = now + max(REFUSAL_PAUSE, millis / 1000)
            if not had_no_effect:
                release.earlier = release.earlier or Attempts()
                release.earlier.add(None)

    def advance(self, now: float) -> float:
        """Sends again and gives up what is due, and returns when to call it again."""
        due = NEVER
        routes = self._router.routes
        for release in list(self.by_owner.values()):
            if release.earlier and release.earlier.gone:
                self._maybe_conclude(release, release.earlier, now)
                if not release.settled:
                    due = min(due, release.give_up_at)
                continue
            if now >= release.give_up_at:
                _leave_attempt(release)
                self._settle(release, self._router.explain(_errors.unconfirmed(release.acquire.key)))
                continue
            if now >= release.retry_at or routes and release.connection and release.connection not in routes:
                self._send(release, now)
            due = min(due, release.give_up_at, release.retry_at if release.retry_at > now else NEVER)
        return due

    def _maybe_conclude(self, release: Release, attempts: Attempts, now: float) -> None:
        """Settles a release that was answered N, unless it is worth waiting for the answers to its other attempts."""
        if now >= release.give_up_at:
            attempts.lose_all()
        attempts.lose_ended()
        if attempts.any_open():
            return
        if attempts.any_lost() and attempts.excusable:
            self._settle(release, None)
        else:
            self._settle(release, _not_held(release.acquire, now))

    def _send(self, release: Release, now: float) -> None:
        last, chosen = release.connection, None
        for route in self._router.routes:
            # While an acquire is in flight, its owner names nothing else on that connection.
            if release.owner not in route.acquires:
                chosen = route
                if route is not last:
                    break
        if last:
            _leave_attempt(release)
        release.connection = chosen
        release.retry_at = now + RESEND_AFTER if chosen else now
        if chosen:
            chosen.output += wire.encode_release(release.acquire.key_bytes, release.owner, release.token)
            chosen.wrote_at = now

    def _settle(self, release: Release, error: Error | None) -> None:
        release.error, release.settled = error, True
        self._on_settled(release)
        del self.by_owner[release.owner]


def _not_held(grant: Acquire, now: float) -> Error:
    if now >= grant.deadline:
        return _errors.not_held(grant.key)
    reason = "the lock was gone before the end of its lease: it was released by force, or the server has lost it"
    return _errors.not_held(grant.key, reason)


def _leave_attempt(release: Release) -> None:
    """Counts the current attempt among the earlier ones, whose answers may still come."""
    if release.connection:
        release.earlier = release.earlier or Attempts()
        release.earlier.add(release.connection)
        release.connection = None
