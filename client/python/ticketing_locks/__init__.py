"""Locks that one program at a time can hold, on any machine, from Ticketing servers.

    from ticketing_locks import Locks

    locks = Locks()  # one for the process, for all of its threads and tasks

    with locks.lock("order-1234", wait=5, lease=30) as lock:
        sell(seat, lock.token)

In asyncio, write `async with`. The program `ticketing` does the work, as one child process.
"""

from __future__ import annotations

import _thread
import asyncio
import contextlib
import io
import itertools
import os
import selectors
import subprocess
import sys
import threading
import time
import weakref
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future

__all__ = ["Busy", "Cancelled", "Error", "Invalid", "Lock", "Locks", "NotHeld", "Timeout", "Unconfirmed", "Unknown"]


class Error(Exception):
    """The lock was not taken, or it was not held until its release."""

    left = 0.0  # for so many seconds the key may still be held by somebody; 0: unknown


class Timeout(Error):
    """Somebody else held the lock for all of the wait."""


class Busy(Error):
    """Not granted: no server, no leader, or a limit. The text says why."""


class Unknown(Error):
    """Perhaps granted, and the answer was lost. Stay out, and ask again after `left` seconds."""


class Invalid(Error, ValueError):
    """The key, the wait or the lease is not allowed."""


class Cancelled(Error):
    """cancel() was called while the lock was waited for."""


class NotHeld(Error):
    """The lease ended before the release. Somebody else may have been at work at the same time."""


class Unconfirmed(Error):
    """No server has confirmed the release. The lock ends with its lease at the latest."""


class Locks:
    """Takes locks. Make one and share it. `settings` go before the environment variables of the same names, as in
    Locks({"TICKETING_ADDRS": "10.0.0.1,10.0.0.2,10.0.0.3", "TICKETING_TOKEN": secret})."""

    def __init__(self, settings: Mapping[str, str] | None = None) -> None:
        self._children: list[_Child] = []  # of this process, as long as they run
        self._child: _Child | None = None  # the one that takes new locks
        self._settings = dict(settings or {})
        self._runtime: object = None  # the key of the mutex that guards both
        self._mutexes: dict[object, threading.RLock] = {}
        self._ids = itertools.count(1)
        _everyone.add(self)

    def lock(self, key: str, *, wait: float = 10, lease: float | None = None) -> Lock:
        """Returns a lock for one `with` or acquire(): it waits for its turn, at most `wait` seconds (0 to 3600), and
        holds `key` for at most `lease` seconds (1 to 250). The default lease is 60 s, or the cluster's longest if that
        is shorter."""
        return Lock(self, key, wait, lease)

    def close(self) -> None:
        """Releases every lock. The end of the process does that too."""
        with self._mutex():
            children, self._children, self._child = self._children, [], None
        for child in children:
            with child.mutex:
                child.stdin.close()
            child.attend(child.finished.is_set)
            child.finished.wait()

    def __del__(self) -> None:  # Nobody has a lock of it either: a Lock refers to its Locks.
        for child in self._children:
            child.stdin.close()

    def _mutex(self) -> threading.RLock:
        """Returns the mutex, after a check that the process and its kind of threads are still the same.

        uWSGI forks without Python's hooks, and gevent may replace `threading` after the import. Either needs a new
        mutex, and a new child with a new reader.
        """
        runtime = (os.getpid(), threading.Lock)
        mutex = self._mutexes.get(runtime) or self._mutexes.setdefault(runtime, threading.RLock())
        if self._runtime != runtime:
            with mutex:
                if self._runtime != runtime:
                    for child in self._children:
                        if child.inherited():
                            child.disown()
                    self._children = [child for child in self._children if not child.ended]
                    self._child = None
                    self._mutexes = {runtime: mutex}
                    self._runtime = runtime
        return mutex

    def _ask(self, lock: Lock) -> None:
        mutex = self._mutex()
        with mutex:
            while True:
                if not self._child or self._child.ended:
                    self._child = _Child(self._settings, mutex)
                    self._children = [self._child, *(child for child in self._children if not child.ended)]
                if self._child.ask(lock):
                    return
                self._child = None


class Lock:
    """A lock on `key`. While it is held, `token` is its fencing token: larger than that of any lock before. `over` is a
    threading.Event that is set when the lease ends, or at the release: work must stop then."""

    def __init__(self, locks: Locks, key: str, wait: float, lease: float | None) -> None:
        if not isinstance(key, str):
            raise TypeError(f"a key is a str, not {key!r}")
        self.key, self.token, self._over = key, 0, threading.Event()
        self._wait, self._end = float(wait), 0.0
        self._lease = "+60" if lease is None else str(float(lease))  # The plus lets the child shorten it.
        self._locks, self._id = locks, str(next(locks._ids))
        self._child: _Child | None = None
        self._acquired: Future[Lock] = Future()
        self._released: Future[None] = Future()
        for answer in self._acquired, self._released:
            answer.set_running_or_notify_cancel()  # so that asyncio does not cancel it: it still comes

    @property
    def over(self) -> threading.Event:
        """Is set when the lease ends, or at the release."""
        self._need_reader()
        return self._over

    @property
    def left(self) -> float:
        """For how many seconds the lock is still held."""
        return 0.0 if self._over.is_set() else max(0.0, self._end - _now())

    def acquire(self) -> Lock:
        """Waits for the lock. Raises Timeout, Busy, Unknown, Invalid or Cancelled if it is not granted."""
        with self._asked():
            assert self._child
            self._child.attend(self._acquired.done)
            return self._acquired.result()

    def release(self) -> None:
        """Gives the lock back. Raises NotHeld if it had ended before, and Unconfirmed if no server answers for 5 s."""
        self._release().result()

    def cancel(self) -> None:
        """Ends the wait of an acquire(), from another thread. It has no effect on a lock that has been granted."""
        with self._mutex():
            if self._child and not self._acquired.done():
                self._child.say(f"cancel {self._id}")

    def __enter__(self) -> Lock:
        return self.acquire()

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        _leave(error, self._release().exception())

    async def __aenter__(self) -> Lock:
        with self._asked():
            self._need_reader()
            return await asyncio.wrap_future(self._acquired)

    async def __aexit__(self, error: type[BaseException] | None, *_: object) -> None:
        self._need_reader()
        released = asyncio.wrap_future(self._give_back())
        _leave(error, *await asyncio.gather(released, return_exceptions=True))

    def _mutex(self) -> threading.RLock:
        """Returns the mutex that guards the state of the lock: the one that the reader of its answers takes."""
        current = self._locks._mutex()
        return self._child.mutex if self._child and not self._child.inherited() else current

    def _need_reader(self) -> None:
        if self._child and not self._child.inherited():
            self._child.start_reader()

    @contextlib.contextmanager
    def _asked(self) -> Iterator[None]:
        """Asks for the lock. If its block ends without one, by KeyboardInterrupt or the end of a task, a grant that
        still comes is given back."""
        with self._mutex():
            if self._end:
                raise RuntimeError("a Lock is taken once: call Locks.lock for the next one")
            self._end = _now()  # The lease counts from the moment before the line is written.
        if "\n" in self.key or "\r" in self.key:
            raise Invalid(f"the key {self.key!r} has a line break")
        try:
            self._locks._ask(self)
            yield
        except BaseException:
            self.cancel()
            self._acquired.add_done_callback(lambda answer: answer.exception() or self._give_back())
            raise

    def _release(self) -> Future[None]:
        """Gives the lock back, for a caller who will block on the answer."""
        released = self._give_back()
        if self._child:
            self._child.attend(released.done)
        return released

    def _give_back(self) -> Future[None]:
        with self._mutex():
            if not self._child or not self.token:
                raise RuntimeError("the lock was not acquired")
            if not self._over.is_set():
                self._over.set()
                self._child.say(f"release {self._id}")
            if self._child.ended and not self._released.done():
                self._unanswered()
        return self._released

    def _hear(self, outcome: str, detail: str) -> bool:
        """Takes an answer, with the mutex held, and returns whether others may follow."""
        if outcome == "granted":
            token, seconds = detail.split()
            self.token, self._end = int(token), self._end + float(seconds)
            self._acquired.set_result(self)
            return True
        self._over.set()
        if outcome == "released":
            self._released.set_result(None)
        elif outcome == "unconfirmed":
            self._released.set_exception(Unconfirmed(f"{self.key}: release not confirmed; the lease ends the lock"))
        elif self.token:  # not-held or ended
            self._released.set_exception(NotHeld(f"{self.key}: the lease ended before the release"))
        else:
            self._acquired.set_exception(_refusal(self.key, outcome, detail))
        return False

    def _unanswered(self) -> None:
        """Takes the end of the child for the answer to a release that begins now."""
        self._hear("unconfirmed" if _now() < self._end else "not-held", "")

    def _lost(self) -> None:
        """Takes the end of the child, with the mutex held."""
        if not self.token:
            self._hear("unknown", self._lease)
        elif self._over.is_set():
            self._unanswered()
        else:  # The release will tell how long the work went on.
            self._over.set()


class _Child:
    """`ticketing pipe`, and the locks that wait for its answers. docs/languages.md describes its lines."""

    def __init__(self, settings: Mapping[str, str], mutex: threading.RLock) -> None:
        environ = {**os.environ, **settings}
        program = environ.get("TICKETING_BINARY") or "ticketing"
        # Pipes of our own, because gevent changes how those of Popen behave.
        (their_input, requests), (self.answers, their_output) = os.pipe(), os.pipe()
        self.stdin = io.FileIO(requests, "w")  # Without a buffer, which a fork would copy with a line in it, or locked.
        try:
            self.process = subprocess.Popen([program, "pipe"], env=environ, stdin=their_input, stdout=their_output)
        except BaseException as error:
            self.stdin.close()
            os.close(self.answers)
            if not isinstance(error, OSError):
                raise
            reason = f"cannot run {program!r}: {error.strerror}"
            raise Busy(f"{reason}: install ticketing, or set TICKETING_BINARY") from None
        finally:
            for descriptor in their_input, their_output:
                io.FileIO(descriptor).close()  # at once: gevent's os.close may put it off
        self.parent = os.getpid()
        self.lock_type: object = None  # threading.Lock as it was when the reader began; gevent replaces it
        self.mutex = mutex
        self.locks: dict[str, Lock] = {}  # by the ID of their acquire
        self.started = self.ended = False
        self.finished = threading.Event()  # The reader has told each lock of the end.
        self.unread = b""  # the beginning of the next answer
        self.threaded = False  # A thread reads the answers. Until then, callers do.
        if not _in_uwsgi_master():
            self.start_reader()

    def ask(self, lock: Lock) -> bool:
        """Writes an acquire. False: the process has ended without reading it."""
        lock._child, self.locks[lock._id] = self, lock
        if self.say(f"acquire {lock._id} {lock._wait} {lock._lease} {lock.key}") or not self.started:
            return True  # _read tells the lock that the process did not start.
        del self.locks[lock._id]
        return False

    def say(self, line: str) -> bool:
        """Writes a line. False: the process has ended."""
        rest = f"{line}\n".encode("utf-8", "surrogatepass")  # which the process refuses
        try:
            while rest:
                rest = rest[self.stdin.write(rest) :]
            return True
        except (BrokenPipeError, ValueError):  # ValueError: it is closed
            return False

    def start_reader(self) -> None:
        """Has a thread read the answers from now on."""
        if self.threaded:
            return
        with self.mutex:
            if not self.threaded and not self.ended:
                self.lock_type = threading.Lock
                _thread.start_new_thread(self._read_all, ())  # Under gevent, a Thread fails if it ends after a fork.
                self.threaded = True

    def attend(self, done: Callable[[], bool]) -> None:
        """Waits for `done`, unless the reader is sure to wake a caller who blocks."""
        while self.lock_type is not threading.Lock and not done():
            if self.threaded:  # gevent came after it, and a real thread may not wake a greenlet.
                time.sleep(0.001)
            elif _in_uwsgi_master():
                with self.mutex, self._selector() as selector:
                    if not self.threaded and not self.ended:
                        self._read(selector, 0.01)
            else:
                self.start_reader()

    def _selector(self) -> selectors.BaseSelector:
        """Returns what waits for answers. Under gevent, it lets other greenlets run meanwhile."""
        selector = selectors.DefaultSelector()
        if not self.ended:
            selector.register(self.answers, selectors.EVENT_READ)
        return selector

    def _read_all(self) -> None:
        with self._selector() as selector:
            while not self.ended and not self.inherited():
                self._read(selector, None)

    def _read(self, selector: selectors.BaseSelector, timeout: float | None) -> None:
        """Takes the answers that have come, or the end of the process."""
        if not selector.select(timeout) or self.inherited():  # A greenlet outlives a fork; the answers are not its own.
            return
        chunk = os.read(self.answers, 65536)
        *lines, self.unread = (self.unread + chunk).split(b"\n")
        for line in lines:
            if self.started:
                name, outcome, detail = (line.decode(errors="replace").strip() + "  ").split(" ", 2)
                with self.mutex:
                    if name in self.locks and not self.locks[name]._hear(outcome, detail.strip()):
                        del self.locks[name]
            elif line == b"ticketing 1":
                self.started = True
            else:
                self.process.kill()
                chunk = b""
                break
        if not chunk:
            selector.unregister(self.answers)
            self._finish()

    def _finish(self) -> None:
        os.close(self.answers)
        limit = _now() + 1  # gevent's wait() may never return outside of the main thread.
        while self.process.poll() is None and _now() < limit:
            time.sleep(0.001)
        code = self.process.returncode
        with self.mutex:
            self.ended = True
            self.stdin.close()
            for lock in self.locks.values():
                if self.started:
                    lock._lost()
                else:
                    lock._hear("busy", f"`ticketing pipe` did not start (exit code {code}): see standard error")
            self.locks.clear()
        self.finished.set()

    def inherited(self) -> bool:
        """Reports whether this is a forked process, and the child that of its parent."""
        return self.parent != os.getpid()

    def disown(self) -> None:
        """Leaves the process and its locks to the parent. The process must see when the parent ends."""
        self.ended = True
        self.stdin.close()
        for lock in self.locks.values():  # What is left can be read; a release does nothing.
            lock._over, lock._released = threading.Event(), Future()


def _refusal(key: str, outcome: str, detail: str) -> Error:
    if outcome == "invalid":
        return Invalid(detail)
    if outcome == "timeout":
        error: Error = Timeout(f"{key}: somebody else holds the lock")
    elif outcome == "unknown":
        error = Unknown(f"{key}: perhaps granted, and the answer was lost; ask again after {detail} s")
    else:
        return {"busy": Busy, "cancelled": Cancelled}[outcome](f"{key}: {detail or outcome}")
    error.left = float(detail)
    return error


def _leave(error: type[BaseException] | None, lost: BaseException | None) -> None:
    """Ends a `with`. An error of the work goes before one of its lock, and an unconfirmed release does no harm."""
    if isinstance(lost, NotHeld) and not error:
        raise lost


def _in_uwsgi_master() -> bool:
    """Reports whether uWSGI may fork this process. If a thread runs or awaits the GIL then, the new worker hangs."""
    uwsgi = sys.modules.get("uwsgi")
    return uwsgi is not None and hasattr(uwsgi, "mule_id") and uwsgi.worker_id() == uwsgi.mule_id() == 0


def _now() -> float:
    """Seconds on a clock that also runs while the machine is suspended."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


_everyone: weakref.WeakSet[Locks] = weakref.WeakSet()


def _forked() -> None:
    for locks in _everyone:
        locks._mutex()


os.register_at_fork(after_in_child=_forked)
