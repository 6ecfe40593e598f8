"""The means of waiting, as they are when an engine is made. gevent or eventlet may replace them later."""

from __future__ import annotations

import _socket
import _thread
import contextlib
import math
import os
import select
import sys
import threading
from collections.abc import Callable, Sequence

from .._threads import is_exiting, until_exit


class Threads:
    def __init__(self) -> None:
        self._new_lock = threading.Lock
        self.identify = threading.get_ident
        self._start = _thread.start_new_thread  # Under gevent, a Thread fails if it ends after a fork.
        self._new_poll = getattr(select, "poll", None)  # eventlet removes it.
        self._select = select.select
        monkey = sys.modules.get("gevent.monkey")
        if monkey and not monkey.is_module_patched("threading"):
            # A greenlet that gave way here would never run again while another one blocks on a real lock.
            self._new_poll = monkey.get_original("select", "poll")

    def start(self, function: Callable[[], None], stop: Callable[[], None] | None = None) -> bool:
        """Runs a function in a new thread. Returns False if there is none to be had, as while Python exits.

        With `stop`, an exit calls that and waits for the thread.
        """
        if is_exiting():  # Older versions start a thread then, and stop it at once.
            return False
        try:
            self._start(until_exit(function, stop) if stop else function, ())
        except RuntimeError:
            return False
        return True

    def new_held_lock(self) -> threading.Lock:
        """Returns a lock to sleep on: acquiring it blocks until another thread releases it."""
        lock = self._new_lock()
        lock.acquire()
        return lock

    def poll_of(self, descriptor: int) -> Callable[[int], object] | None:
        """Returns a function that waits for so many ms to read one descriptor. Its result says whether it can."""
        if not self._new_poll:
            return None
        poll: select.poll = self._new_poll()
        poll.register(descriptor, 1)  # POLLIN
        return poll.poll

    def poll(self, readers: Sequence[int], writers: Sequence[int], timeout: float) -> list[int]:
        """Waits for descriptors, and returns those that are ready."""
        if not self._new_poll:
            try:
                readable, writable, _ = self._select(readers, writers, [], timeout)
            except OSError:  # One of them has been closed meanwhile.
                return list(readers)
            return [*readable, *writable]
        poll = self._new_poll()  # A signal handler may wait too, and an object serves one wait at a time.
        for descriptor in readers:
            poll.register(descriptor, 1)  # POLLIN
        for descriptor in writers:
            poll.register(descriptor, 1 | 4)  # and POLLOUT
        return [descriptor for descriptor, _ in poll.poll(math.ceil(timeout * 1000))]


class Socket(_socket.socket):
    """A socket that stays open while Python exits, because the program's destructors may still use the client."""

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        if not is_finalizing():
            self.close()


class WakeupSocket:
    """A descriptor that any thread can make readable, to end a poll."""

    def __init__(self) -> None:
        self.sockets = [Socket(fileno=end.detach()) for end in _socket.socketpair()]
        self._inside, self._outside = self.sockets
        for end in self.sockets:
            end.setblocking(False)
        self.descriptor = self._inside.fileno()

    def wake(self) -> None:
        with contextlib.suppress(OSError):  # It is full, or closed.
            self._outside.send(b"\0")

    def clear(self) -> None:
        with contextlib.suppress(OSError):
            self._inside.recv(4096)


def let_go(inherited: _socket.socket) -> None:
    """Gives up a socket of the parent process. Its descriptor stays valid, for a greenlet that still polls it."""
    with contextlib.suppress(OSError), open(os.devnull, "rb", buffering=0) as null:
        os.dup2(null.fileno(), inherited.fileno(), inheritable=False)
