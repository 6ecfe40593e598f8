"""The threads that wait in an engine, and the order in which they are woken."""

from __future__ import annotations

import threading
from collections.abc import Sequence

from .._runtime import clock

RING_PATIENCE = 0.002  # for a waiter to run after its bell; less than Python's switch interval


class Waiter:
    """A thread in Engine.wait()."""

    bell: threading.Lock | None = None  # It sleeps on this lock, unless it polls.
    readers: Sequence[int] = ()
    writers: Sequence[int] = ()
    timeout = 0.0

    def __init__(self, thread: int, nested: bool) -> None:
        self.thread = thread
        self.nested = nested  # It is a signal handler, and its thread was waiting already.

    def ring(self) -> None:
        try:
            if self.bell:
                self.bell.release()
        except RuntimeError:  # An interrupted call has rung it.
            pass


class Woken:
    """The waiters that have a reason to run, and have not run yet. The engine's mutex guards it.

    Their bells are rung one after the other: each waiter rings the next. Threads that are rung together would only
    fall asleep again, on the GIL. But if one is slow to run, as beside a thread that computes, all others are rung.
    A signal handler may interrupt or reenter any method.
    """

    def __init__(self) -> None:
        self.rung: set[Waiter] = set()  # While it is empty, so is `_unrung`.
        self._unrung: dict[Waiter, None] = {}  # in the order in which they were added
        self._rung_at = 0.0  # since when `rung` has not been empty

    def add(self, waiter: Waiter) -> None:
        self._unrung[waiter] = None
        self._maybe_ring()

    def discard(self, waiter: Waiter) -> None:
        self._unrung.pop(waiter, None)
        self.rung.discard(waiter)
        self._maybe_ring()

    def skip_slow(self) -> None:
        """Stops counting on waiters that were rung and do not run. A signal handler may keep one for any time."""
        if clock() > self._rung_at + RING_PATIENCE:
            self.rung.clear()
        self._maybe_ring()

    def _maybe_ring(self) -> None:
        if not self._unrung:
            return
        now = clock()
        slow = now > self._rung_at + RING_PATIENCE
        if not self.rung:
            self._rung_at = now
        elif not slow:
            return
        for waiter in list(self._unrung)[: None if slow else 1]:
            waiter.ring()
            self.rung.add(waiter)
            self._unrung.pop(waiter, None)
