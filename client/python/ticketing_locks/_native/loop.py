"""Runs a broker in an event loop, which polls in the place of the keeper.

Its claims may outlive the loop, or be released by a blocking call. Then it works as any other engine.
"""

from __future__ import annotations

import _socket
import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Sequence

from .._runtime import RECHECK, clock
from .connection import NEVER
from .engine import SHORT_POLL, Action, Engine
from .settings import Settings
from .waiters import Waiter


class LoopEngine(Engine):
    def __init__(self, settings: Settings, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(settings)
        self.loop: asyncio.AbstractEventLoop | None = loop  # None once it has ended

        # Guarded by the mutex. Only the loop's thread tells the loop of them.
        self._readers: set[int] = set()
        self._writers: set[int] = set()
        self._sockets_to_close: list[_socket.socket] = []
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = NEVER
        self._service_is_due = False

        # A loop closes the generators that were started in it before it ends. It has no other hook for that.
        self._lifetime = self._until_shutdown()
        with contextlib.suppress(StopIteration):
            self._lifetime.__anext__().__await__().send(None)

    def submit(self, action: Action) -> None:
        """Is run() for a task of the loop. Beside other requests, the write waits for the end of the loop's round."""
        with self._mutex:
            if self._stepping:
                self.defer(action)
                return
            alone = not self.broker.open_requests()
            self._step(action, (), owns_sockets=alone, flushes=alone)
            if alone:
                self._watch()
                super()._alert()
            elif self.loop and not self._service_is_due:
                self._service_is_due = True
                self.loop.call_soon(self._service)

    def detach(self) -> None:
        """Takes the end of the loop. What is still held or unanswered needs a keeper."""
        with self._mutex:
            if not self.loop:
                return
            self._unwatch()
            self.loop = None
        if self.is_idle():
            self.close()
        else:
            self.need_keeper(even_before_fork=True)

    def defer(self, action: Action) -> None:
        super().defer(action)
        self._schedule_service()

    def need_keeper(self, even_before_fork: bool) -> None:
        if not self.loop:
            super().need_keeper(even_before_fork)

    async def _until_shutdown(self) -> AsyncIterator[None]:
        try:
            yield
        finally:
            if self.pid == os.getpid():
                self.detach()

    def _service(self, *ready: int) -> None:
        with self._mutex:
            self._service_is_due = False
            if self.loop:
                try:
                    self._step(None, ready, owns_sockets=True, flushes=True)
                except BaseException:
                    self._schedule_service()
                    raise
                self._watch()
                super()._alert()

    def _ring(self) -> None:
        self._timer_at = NEVER
        self._service(*self._readers)  # After a long callback, replies may be waiting that would meet a time limit.

    def _watch(self) -> None:
        """Tells the loop which sockets to poll, and when to wake the broker."""
        loop = self.loop
        if not loop:
            return
        if self._stopped:
            self._unwatch()
            return
        if self._network.changed or self._sockets_to_close:
            self._network.changed = False
            links = self._network.links
            self._register(loop, list(links), [descriptor for descriptor, link in links.items() if link.unsent])
        if self.broker.wake_at < self._timer_at:
            if self._timer:
                self._timer.cancel()
            now = clock()
            delay = min(self.broker.wake_at - now, RECHECK if self.broker.tickers or self._stop_at else 1.0)
            self._timer_at = now + delay
            self._timer = loop.call_later(delay, self._ring)

    def _unwatch(self) -> None:
        if self.loop:
            self._register(self.loop, [], [])
        if self._timer:
            self._timer.cancel()

    def _register(self, loop: asyncio.AbstractEventLoop, readers: Sequence[int], writers: Sequence[int]) -> None:
        for descriptor in self._writers.difference(writers):
            loop.remove_writer(descriptor)
        for descriptor in self._readers.difference(readers):
            loop.remove_reader(descriptor)
        while self._sockets_to_close:
            self._sockets_to_close.pop().close()
        for descriptor in set(readers) - self._readers:
            loop.add_reader(descriptor, self._service, descriptor)
        for descriptor in set(writers) - self._writers:
            loop.add_writer(descriptor, self._service, descriptor)
        self._readers, self._writers = set(readers), set(writers)

    def _close_socket(self, closed: _socket.socket) -> None:
        loop, descriptor = self.loop, closed.fileno()
        if loop and descriptor in self._readers:
            if loop.is_running() and loop is not asyncio._get_running_loop():
                self._sockets_to_close.append(closed)
                self._schedule_service()
                return
            self._register(loop, list(self._readers - {descriptor}), list(self._writers - {descriptor}))
        closed.close()

    def _prepare_poll(self, waiter: Waiter) -> None:
        changed = self._network.changed
        super()._prepare_poll(waiter)
        self._network.changed = changed and self.loop is not None  # The loop has yet to hear of it.

    def _note_calm(self, now: float) -> None:
        """Leaves the short way closed, because it would not tell the loop of its steps."""

    def _longest_poll(self, waiter: Waiter) -> float:
        return SHORT_POLL if self.loop else super()._longest_poll(waiter)

    def _alert(self) -> None:
        super()._alert()
        self._schedule_service()

    def _leave(self, waiter: Waiter) -> None:
        super()._leave(waiter)
        self._schedule_service()

    def _schedule_service(self) -> None:
        if loop := self.loop:
            with contextlib.suppress(RuntimeError):  # It is closed.
                loop.call_soon_threadsafe(self._service)
