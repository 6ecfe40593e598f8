"""Runs a broker in an event loop, which polls in the place of the background thread.

It gets only locks, because a blocked loop would extend no lead.
Its locks may outlive the loop, or be released by a blocking call. Then it works as any other engine.
"""

from __future__ import annotations

import _socket
import asyncio
import contextlib
import os
import time
from collections.abc import AsyncIterator, Sequence

from .._runtime import RECHECK, call_later, call_soon_threadsafe, clock
from .._threads import Timer
from .broker import STALL
from .connection import NEVER
from .engine import SHORT_POLL, Engine
from .settings import Settings
from .stepper import Action
from .waiters import Waiter
from .warned import Warned


class LoopEngine(Engine):
    def __init__(self, settings: Settings, warned: Warned, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(settings, warned)
        self.loop: asyncio.AbstractEventLoop | None = loop  # None once it has ended

        # Guarded by the mutex. Only the loop's thread tells the loop of them.
        self._readers: set[int] = set()
        self._writers: set[int] = set()
        self._sockets_to_close: list[_socket.socket] = []
        self._timer: asyncio.TimerHandle | Timer | None = None
        self._timer_at = NEVER
        self._timer_clock = time.monotonic  # If a test library replaces it, the timer may never fire.
        self._service_is_due = False

        # A loop closes the generators that were started in it before it ends. It has no other hook for that.
        self._lifetime = self._until_shutdown()
        with contextlib.suppress(StopIteration):
            self._lifetime.__anext__().__await__().send(None)

    def submit(self, action: Action) -> None:
        """Is run() for a task of the loop. Beside other requests, the write waits for the end of the loop's round."""
        with self._mutex:
            if self._stepper.in_step:
                self.defer(action)
                return
            alone = not self.broker.open_requests()
            self._stepper.step(action, (), owns_sockets=alone, flushes=alone)
            if alone:
                self._watch()
                self._stepper.maybe_interrupt_poll()
            elif self.loop and not self._service_is_due:
                self._service_is_due = True
                self.loop.call_soon(self._service)
        if self._events:
            self._log_events()

    def detach(self) -> None:
        """Takes the end of the loop. What is still held or unanswered needs the background thread."""
        with self._mutex:
            if not self.loop:
                return
            self._unwatch()
            self.loop = None
        if self.is_idle():
            self.close()
        else:
            self.start_background_thread(even_before_fork=True)

    def defer(self, action: Action) -> None:
        super().defer(action)
        self._schedule_service()

    def start_background_thread(self, even_before_fork: bool) -> None:
        if not self.loop:
            super().start_background_thread(even_before_fork)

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
                    self._stepper.step(None, ready, owns_sockets=True, flushes=True)
                except BaseException:
                    self._schedule_service()
                    raise
                self._watch()
                self._stepper.maybe_interrupt_poll()
        if self._events:
            self._log_events()

    def _on_timer(self) -> None:
        self._timer_at = NEVER
        self._service(*self._readers)  # After a long callback, replies may be waiting that would meet a time limit.

    def _watch(self) -> None:
        """Tells the loop which sockets to poll, and when to wake the broker."""
        loop = self.loop
        if not loop:
            return
        if self._stepper.stopped:
            self._unwatch()
            return
        network = self._stepper.network
        if network.changed or self._sockets_to_close:
            network.changed = False
            self._register(loop, list(network.links), network.blocked_descriptors())
        if self.broker.wake_at < self._timer_at or time.monotonic is not self._timer_clock:
            self._set_timer(loop)

    def _set_timer(self, loop: asyncio.AbstractEventLoop) -> None:
        if self._timer:
            self._timer.cancel()
        now = clock()
        longest = RECHECK if self._stepper.stop_at else STALL
        delay = min(self.broker.wake_at - now, longest)
        self._timer_at = now + delay
        self._timer_clock = time.monotonic
        self._timer = call_later(loop, delay, self._on_timer)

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
        changed = self._stepper.network.changed
        super()._prepare_poll(waiter)
        self._stepper.network.changed = changed and self.loop is not None  # The loop has yet to hear of it.

    def _maybe_open_fast_path(self) -> None:
        """Leaves the fast path shut, because it would not tell the loop of its steps."""

    def _longest_poll(self, waiter: Waiter) -> float:
        return SHORT_POLL if self.loop else super()._longest_poll(waiter)

    def _notify_poller(self) -> None:
        super()._notify_poller()
        self._schedule_service()

    def _leave(self, waiter: Waiter) -> None:
        super()._leave(waiter)
        self._schedule_service()

    def _schedule_service(self) -> None:
        if loop := self.loop:
            call_soon_threadsafe(loop, self._service)
