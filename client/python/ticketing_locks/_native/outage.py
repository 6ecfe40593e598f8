"""Warns once in each outage in which calls wait, because a standby would otherwise wait for ever in silence."""

from __future__ import annotations

import logging
from collections.abc import Callable

from .connection import NEVER
from .router import Router
from .warned import Warned

QUIET_OUTAGE = 15.0  # Calls wait so long for a serving node before that is logged. No failover takes so long.


class OutageWatch:
    def __init__(self, router: Router, warned: Warned, has_waiting_calls: Callable[[], bool]) -> None:
        self._router = router
        self._warned = warned
        self._has_waiting_calls = has_waiting_calls
        self._is_served = False
        self._warn_at = NEVER

    def advance(self, now: float) -> float:
        """Warns if that is due, and returns when to call it again."""
        router, warned = self._router, self._warned
        was_served = self._is_served
        self._is_served = bool(router.routes) and not router.two_domains
        if self._is_served and not was_served:
            warned.of_outage = False
        if self._is_served or not self._has_waiting_calls() or warned.of_refusal or warned.of_outage:
            self._warn_at = NEVER
        elif self._warn_at == NEVER:
            self._warn_at = now + QUIET_OUTAGE
        elif now >= self._warn_at:
            warned.of_outage = True
            self._warn_at = NEVER
            message = f"still waiting, but no server that grants locks is reachable: {router.obstacles()}"
            router.events.append((logging.WARNING, message))
        return self._warn_at
