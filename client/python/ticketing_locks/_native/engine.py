"""Runs a broker in steps, for callers who block.

One waiting caller at a time polls the sockets, so a single caller reads its own reply. The others sleep until the
poller has read theirs. Callers who were woken together leave the writing to the last of them, and so share one write.
A caller who is alone takes a short way through the same steps.
While no caller waits, a thread of the engine polls: the keeper. It answers for pings, recalls and leads.
"""

from __future__ import annotations

import _socket
import collections
import functools
import os
import threading
from collections.abc import Callable, Sequence

from .._runtime import RECHECK, clock, in_uwsgi_master
from .broker import STALL, Broker
from .connection import Peer
from .network import Link, Network, look_up
from .randomness import Randomness
from .releases import RELEASE_TIME
from .settings import Settings
from .threads import Doorbell, Threads, let_go
from .waiters import Waiter, Woken

KEEPER_PAUSE = 0.02  # after it has left the polling to a caller
STALE_AFTER = 0.5  # Sockets that were not read for so long may have been closed by the server.
SHORT_POLL = 0.01  # of a caller whose reply somebody else may read without telling it
SHORT_POLL_MILLIS = int(SHORT_POLL * 1000)

Action = Callable[[float], None]  # It gets the time.


class Engine:
    def __init__(self, settings: Settings) -> None:
        self.broker = Broker(settings.addresses, Randomness())
        self.pid = os.getpid()
        self.closing = False  # It takes no new claims.
        self.has_keeper = False
        self._threads = Threads()
        self._doorbell = Doorbell()
        self._deferred: collections.deque[Action] = collections.deque()  # Any thread may append.
        self._mutex = threading.RLock()

        # Guarded by the mutex.
        self._network = Network(self.broker, settings, self._start_lookup, self._close_socket)
        self._stepping = False  # A signal handler or a finalizer that finds it set has interrupted a step.
        self._damaged = False  # An exception has ended a step halfway.
        self._stop_at = 0.0  # when closing is given up
        self._stopped = False
        self._read_at = 0.0  # when the sockets were last looked at
        self._poller: Waiter | None = None
        self._polling_until = 0.0  # 0 while the poller is not in its poll
        self._asleep: dict[Waiter, None] = {}
        self._woken = Woken()
        self._waiting_threads: set[int] = set()
        self._calm_until = 0.0  # Before it, a single caller may take the short way.
        self._leader: tuple[int, Link, Callable[[int], object]]  # its descriptor, link and poll, while it is calm
        self._single_waiter = Waiter(0, nested=False)
        self._keeper_bell = self._new_bell()
        self._keeper_asleep = False

    def wait(self, action: Action | None, wakers: list[Callable[[], None]], done: Callable[[], bool]) -> bool:
        """Runs the action, and waits for `done`. Whatever makes that true calls the wakers.

        Returns False at once if it has interrupted a step of its own thread. Then the action runs after that step.
        """
        thread = self._threads.identify()
        if action and not self._waiting_threads and self._wait_alone(action, thread):
            if done():
                return True
            action = None
        waiter = Waiter(thread, thread in self._waiting_threads)
        try:
            with self._mutex:
                if self._stepping:
                    self.defer(action or _do_nothing)
                    return False
                self._waiting_threads.add(thread)
                wakers.append(functools.partial(self._wake, waiter))
                waits = self._take_turn(waiter, done, action, ())
            while waits:
                ready: Sequence[int] = ()
                if waiter.bell:
                    waiter.bell.acquire()
                else:
                    ready = self._threads.poll(waiter.readers, waiter.writers, waiter.timeout)
                if self.pid != os.getpid():  # A greenlet outlives a fork. The replies are the parent's.
                    return False
                with self._mutex:
                    waits = self._take_turn(waiter, done, None, ready)
        except BaseException:
            with self._mutex:
                self._leave(waiter)
                self._alert()
            raise
        return True

    def run(self, action: Action) -> None:
        """Runs an action, and writes what follows from it."""
        with self._mutex:
            if self._stepping:
                self.defer(action)
                return
            self._step(action, (), owns_sockets=False, flushes=True)
            self._alert()

    def defer(self, action: Action) -> None:
        """Has an action run soon. It takes no lock."""
        self._deferred.append(action)
        self._doorbell.ring()

    def need_keeper(self, even_before_fork: bool) -> None:
        if even_before_fork or not in_uwsgi_master():
            with self._mutex:
                if not self.has_keeper:
                    self.has_keeper = self._threads.start(self._keep)

    def is_idle(self) -> bool:
        with self._mutex:
            return self._stopped or self.broker.is_idle(clock())

    def close(self) -> None:
        """Gives everything back, and waits for at most 5 s for the answers."""
        self.closing = True
        self.wait(self._begin_close, [], lambda: self._stopped)

    def close_soon(self) -> None:
        self.closing = True
        self.defer(self._begin_close)

    def disown(self) -> None:
        self._stopped = True
        for link in self._network.links.values():
            let_go(link.socket)
        for end in self._doorbell.sockets:
            let_go(end)

    def _wait_alone(self, action: Action, thread: int) -> bool:
        """Is the short way of a single caller: one write, and one brief poll of the socket to the leader.

        Returns False, without running the action, if anything else needs attention.
        """
        broker, network, waiter = self.broker, self._network, None
        try:
            with self._mutex:
                now = clock()
                if not now < self._calm_until or self._waiting_threads or self._stepping or self._deferred:
                    return False
                descriptor, link, poll = self._leader
                self._poller = waiter = self._single_waiter
                waiter.thread = thread
                self._waiting_threads.add(thread)
                try:
                    self._stepping = True
                    action(now)
                    sent = bool(link.connection.output)
                    network.write(link, now)
                except BaseException:
                    self._damaged = True
                    raise
                finally:
                    self._stepping = False
                wake_at = broker.wake_at
            ready = sent and poll(SHORT_POLL_MILLIS)
            with self._mutex:
                try:
                    self._stepping = True
                    now = clock()
                    if ready and not self._stopped:
                        network.read(descriptor, now)
                    if usual := now < wake_at == broker.wake_at:
                        broker.advance(now)
                except BaseException:
                    self._damaged = True
                    raise
                finally:
                    self._stepping = False
                if not usual or link.connection.output or link.unsent:
                    self._step(None, (), owns_sockets=True, flushes=True)
                self._poller = None
                self._waiting_threads.discard(thread)
                if self._waiting_threads or self._keeper_asleep:
                    self._leave(waiter)
        except BaseException:
            if waiter:
                with self._mutex:
                    self._calm_until = 0.0
                    self._leave(waiter)
            raise
        return True

    def _note_calm(self, now: float) -> None:
        """Opens the short way for a while. All sockets have just been polled."""
        broker, links = self.broker, self._network.links
        if len(broker.router.routes) != 1 or broker.tickers or self._stop_at or broker.router.commands:
            return
        for descriptor, link in links.items():
            if link.connection is broker.router.routes[0] and (poll := self._threads.poll_of(descriptor)):
                self._leader = (descriptor, link, poll)
                self._calm_until = min(now + KEEPER_PAUSE, broker.wake_at)

    def _take_turn(self, waiter: Waiter, done: Callable[[], bool], action: Action | None, ready: Sequence[int]) -> bool:
        """Makes a step for a waiter, and prepares its next wait. Returns False if it is done."""
        if waiter.bell:
            self._woken.discard(waiter)
            if self._woken.rung and done():  # The last of them writes, and sees to it that somebody polls.
                self._leave(waiter)
                return False
        last = not self._woken.rung
        if self._poller is None and last and not waiter.nested:
            self._poller = waiter
        polls = self._poller is waiter
        if polls:
            self._polling_until = 0.0
        if action or polls or waiter.nested or last:
            self._step(action, ready, owns_sockets=polls or waiter.nested, flushes=waiter.nested or last)
        if not polls:
            self._alert()
        if done() or self._stopped:
            if polls and ready and len(self._waiting_threads) == 1:
                self._note_calm(self._read_at)
            self._leave(waiter)
            return False
        if polls or waiter.nested:
            self._prepare_poll(waiter)
        else:
            waiter.bell = self._new_bell()
            self._asleep[waiter] = None
        return True

    def _step(self, action: Action | None, ready: Sequence[int], owns_sockets: bool, flushes: bool) -> None:
        """Gives the broker its inputs, and does what it asks for. Only the owner opens and closes sockets."""
        broker, network = self.broker, self._network
        now = clock()
        if self._stopped:
            ready, owns_sockets, flushes = (), False, False
        try:
            self._stepping = True
            self._calm_until = 0.0
            if self._damaged:
                broker.reset(now)
                network.close_all()
                self._damaged = False
            if ready or now > (self._polling_until or self._read_at) + STALE_AFTER:
                self._read(ready or list(network.links), now)
            while self._deferred:
                self._deferred.popleft()(now)
            if action:
                action(now)
            while not self._stopped:
                broker.advance(now)
                if owns_sockets and broker.router.commands:
                    network.run_commands(now)
                if flushes:
                    network.flush(now)
                if now < broker.wake_at:
                    break
            if self._stop_at and owns_sockets:
                self._maybe_stop(now)
        except BaseException:  # as a rule from a signal handler: KeyboardInterrupt, or the time limit of a task
            self._damaged = True
            raise
        finally:
            self._stepping = False

    def _read(self, ready: Sequence[int], now: float) -> None:
        self._read_at = now
        for descriptor in ready:
            if descriptor == self._doorbell.descriptor:
                self._doorbell.clear()
            else:
                self._network.read(descriptor, now)

    def _prepare_poll(self, waiter: Waiter) -> None:
        links, now = self._network.links, clock()
        waiter.bell = None
        waiter.readers = [self._doorbell.descriptor, *links]
        waiter.writers = [descriptor for descriptor, link in links.items() if link.unsent]
        waiter.timeout = max(0.0, min(self.broker.wake_at - now, self._longest_poll(waiter)))
        if not waiter.nested:
            self._polling_until = now + waiter.timeout
            self._network.changed = False

    def _longest_poll(self, waiter: Waiter) -> float:
        if waiter.nested:
            return SHORT_POLL
        return RECHECK if self._stop_at or self.broker.tickers else STALL

    def _alert(self) -> None:
        """Ends the current poll if a step by somebody else has made it wrong."""
        if self._polling_until and (
            self.broker.wake_at < self._polling_until
            or self.broker.router.commands
            or self._network.changed
            or self._damaged
            or self._stop_at
        ):
            self._doorbell.ring()

    def _wake(self, waiter: Waiter) -> None:
        if waiter in self._asleep and waiter.bell:
            self._woken.add(waiter)
            del self._asleep[waiter]
        elif waiter is self._poller and self._polling_until:
            self._doorbell.ring()

    def _leave(self, waiter: Waiter) -> None:
        """Ends a wait, and sees to it that somebody polls."""
        self._asleep.pop(waiter, None)
        self._woken.discard(waiter)
        if not waiter.nested:
            self._waiting_threads.discard(waiter.thread)
        if self._poller is waiter:
            self._poller, self._polling_until = None, 0.0
        self._find_poller()

    def _find_poller(self) -> None:
        """Wakes somebody to poll, unless a waiter polls or is about to run."""
        if self._poller or self._woken.rung:
            return
        if self._asleep:
            self._wake(next(reversed(self._asleep)))
        elif self._keeper_asleep:
            self._keeper_asleep = False
            if self._keeper_bell.locked():
                self._keeper_bell.release()

    def _keep(self) -> None:
        """Is the keeper."""
        while not self._stopped:
            rung = self._keeper_bell.acquire(timeout=STALL if self._keeper_asleep else KEEPER_PAUSE)
            if self.pid != os.getpid():
                return
            if not self._keeper_asleep and clock() < self._read_at + 2 * KEEPER_PAUSE:
                continue  # Callers do the polling.
            with self._mutex:
                if self._keeper_asleep and not rung:  # A signal handler may keep the poller from its turn.
                    self._step(None, list(self._network.links), owns_sockets=not self._poller, flushes=True)
                    self._alert()
                    self._woken.skip_slow()
                    self._find_poller()
                self._keeper_asleep = bool(self._waiting_threads)
            if not self._keeper_asleep:
                self.wait(None, [], lambda: len(self._waiting_threads) > 1)

    def _new_bell(self) -> threading.Lock:
        bell = self._threads.new_lock()
        bell.acquire()
        return bell

    def _begin_close(self, now: float) -> None:
        if not self._stop_at:
            self._stop_at = now + RELEASE_TIME
        self.broker.close(now)

    def _maybe_stop(self, now: float) -> None:
        if now >= self._stop_at or not self.broker.has_requests():
            self._stopped = True
            self._network.close_all()
            for end in self._doorbell.sockets:
                end.close()

    def _start_lookup(self, peer: Peer) -> None:
        def run() -> None:
            result = look_up(peer.address)

            def take(now: float) -> None:
                self.broker.router.looked_up(peer, result)
                self.broker.wake_by(now)

            self.defer(take)

        if in_uwsgi_master() or not self._threads.start(run):
            run()

    def _close_socket(self, closed: _socket.socket) -> None:
        closed.close()


def _do_nothing(now: float) -> None:
    pass
