"""Makes the steps of an engine. engine.py has the theory of operation.

Nothing in here blocks. The caller holds the engine's mutex, except where a method says otherwise.
"""

from __future__ import annotations

import _socket
import collections
from collections.abc import Callable, Sequence

from .._runtime import clock
from .broker import Broker
from .connection import Peer
from .network import Link, Network
from .randomness import Randomness
from .releases import RELEASE_TIME
from .settings import Settings
from .threads import WakeupSocket, let_go
from .warned import Warned

STALE_AFTER = 0.5  # Sockets that were not read for so long may have been closed by the server.

Action = Callable[[float], None]  # A request to the broker, such as Hold.start. It gets the time.


class Stepper:
    """A broker with its sockets."""

    def __init__(
        self,
        settings: Settings,
        warned: Warned,
        start_lookup: Callable[[Peer], None],
        close_socket: Callable[[_socket.socket], None],
    ) -> None:
        self.broker = Broker(settings.addresses, Randomness(), is_default=settings.has_default_address, warned=warned)
        self.network = Network(self.broker, settings, start_lookup, close_socket)
        self.wakeup = WakeupSocket()
        self.deferred: collections.deque[Action] = collections.deque()  # Any thread may append, without the mutex.

        self.in_step = False  # A signal handler or a finalizer that finds this set has interrupted a step.
        self.damaged = False  # An exception has ended a step halfway, so the next step must reset the broker.
        self.stop_at = 0.0  # When closing gives up waiting for answers. It is 0 until closing begins.
        self.stopped = False

        self.read_at = 0.0  # When a full step last read the sockets.
        self.polling_until = 0.0  # When the poller's current poll times out. It is 0 between polls.
        self.fast_path_until = 0.0  # When the fast path expires. Every full step sets this to 0.

    def step(self, action: Action | None, ready: Sequence[int], owns_sockets: bool, flushes: bool) -> None:
        """Reads the descriptors that are ready, runs the actions, and does what the broker asks for.

        Only a caller who `owns_sockets` opens and closes them, because no socket may be closed while another thread
        polls it. Without `flushes`, requests stay in their buffers for a later step to write.
        """
        broker = self.broker
        network = self.network
        now = clock()
        if self.stopped:
            ready, owns_sockets, flushes = (), False, False
        try:
            self.in_step = True
            self.fast_path_until = 0.0
            if self.damaged:
                broker.reset(now)
                network.close_all()
                self.damaged = False
            if ready:
                self._read(ready, now)
            elif now > (self.polling_until or self.read_at) + STALE_AFTER:
                self._read(list(network.links), now)
            while self.deferred:
                deferred_action = self.deferred.popleft()
                deferred_action(now)
            if action:
                action(now)
            while not self.stopped:
                broker.advance(now)
                if owns_sockets and broker.router.commands:
                    network.run_commands(now)
                if flushes:
                    network.flush(now)
                if now < broker.wake_at:
                    break
            if self.stop_at and owns_sockets:
                self._maybe_stop(now)
        except BaseException:  # It usually comes from a signal handler: KeyboardInterrupt, or a task's time limit.
            self.damaged = True
            raise
        finally:
            self.in_step = False

    def send_fast(self, action: Action, link: Link, now: float) -> bool:
        """Is the first half of a step on the fast path. Returns whether the action has sent a request."""
        try:
            self.in_step = True
            action(now)
            sent = bool(link.connection.output)
            self.network.write(link, now)
        except BaseException:
            self.damaged = True
            raise
        finally:
            self.in_step = False
        return sent

    def receive_fast(self, link: Link, readable: object, wake_at: float) -> bool:
        """Is the second half of a step on the fast path. Returns False if a full step must follow.

        `wake_at` is the broker's after the first half. If it has changed or passed, the broker has more to do than
        to pass a reply on.
        """
        broker = self.broker
        try:
            self.in_step = True
            now = clock()
            if readable and not self.stopped:
                self.network.read(link.descriptor, now)
            if broker.wake_at != wake_at or now >= wake_at:
                return False
            broker.advance(now)
        except BaseException:
            self.damaged = True
            raise
        finally:
            self.in_step = False
        return not link.connection.output and not link.unsent

    def link_for_fast_path(self) -> Link | None:
        """Returns the link to the cluster leader, if the broker has nothing to do but to send requests there."""
        router = self.broker.router
        if len(router.routes) != 1 or router.commands or self.stop_at:
            return None
        for link in self.network.links.values():
            if link.connection is router.routes[0]:
                return link
        return None

    def maybe_interrupt_poll(self) -> None:
        """Ends the poller's poll if another thread's step has left work for the poller."""
        if not self.polling_until:
            return
        too_long = self.broker.wake_at < self.polling_until
        other_sockets = self.network.changed or self.broker.router.commands
        if too_long or other_sockets or self.damaged or self.stop_at:
            self.wakeup.wake()

    def begin_close(self, now: float) -> None:
        """Is the action that releases all locks and cancels all waits."""
        if not self.stop_at:
            self.stop_at = now + RELEASE_TIME
        self.broker.close(now)

    def disown(self) -> None:
        """Leaves the sockets to the parent. A forked process calls it, without the mutex."""
        self.stopped = True
        for link in self.network.links.values():
            let_go(link.socket)
        for end in self.wakeup.sockets:
            let_go(end)

    def _read(self, ready: Sequence[int], now: float) -> None:
        self.read_at = now
        for descriptor in ready:
            if descriptor == self.wakeup.descriptor:
                self.wakeup.clear()
            else:
                self.network.read(descriptor, now)

    def _maybe_stop(self, now: float) -> None:
        if now >= self.stop_at or not self.broker.has_requests():
            self.stopped = True
            self.network.close_all()
            for end in self.wakeup.sockets:
                end.close()
