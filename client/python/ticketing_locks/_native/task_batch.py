"""Lets the tasks of a loop share the writes of an engine and its wake-ups, each of which costs a switch of threads."""

from __future__ import annotations

import asyncio
import collections
from collections.abc import Callable

from .._runtime import call_soon_threadsafe, resolve


class TaskBatch:
    """The engine's mutex is held for each call. The callbacks run without it, so each clears its flag first."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._futures: collections.deque[asyncio.Future[None]] = collections.deque()  # of the tasks to wake
        self._wake_is_due = False
        self._write_is_due = False

    def write_soon(self, write: Callable[[], None]) -> None:
        """Calls `write` once, at the end of the loop's round. Only the loop's thread calls it."""
        if not self._write_is_due:
            self.loop.call_soon(self._write, write)
            self._write_is_due = True

    def new_waker(self, future: asyncio.Future[None]) -> Callable[[], None]:
        """Returns a function with which any thread wakes the task that awaits the future."""
        self._wake_is_due = False  # An interrupt may have ended the last callback early.

        def wake() -> None:
            self._futures.append(future)
            if not self._wake_is_due:
                self._wake_is_due = True
                call_soon_threadsafe(self.loop, self._wake_tasks)

        return wake

    def _write(self, write: Callable[[], None]) -> None:
        self._write_is_due = False
        write()

    def _wake_tasks(self) -> None:
        self._wake_is_due = False
        while self._futures:
            resolve(self.loop, self._futures.popleft())
