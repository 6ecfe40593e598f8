"""Lock: one lock or lead, as a program uses it."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import threading
from collections.abc import Callable
from datetime import timedelta
from typing import TYPE_CHECKING, Any, TypeVar, cast

from ._claim import FOREVER, Claim, Handle
from ._errors import Error, Invalid, NotHeld
from ._runtime import RECHECK, clock

if TYPE_CHECKING:
    from ._locks import Locks

Function = TypeVar("Function", bound=Callable[..., Any])


class Lock:
    """A lock on `key`. While it is held, `token` is its fencing token: larger than that of any lock before. `over` is a
    threading.Event that is set when the lease ends, or at the release: work must stop then."""

    _over: threading.Event | None = None

    def __init__(
        self, locks: Locks, key: str, wait: float | timedelta, lease: float | timedelta | None, *, leads: bool = False
    ) -> None:
        self.key = key
        self.token = 0
        self._locks = locks
        self._handles: list[Handle] = []  # Only the first counts, so that of two threads that acquire, one fails.
        self._claim = locks._claim(key, wait, lease, leads)

    @property
    def over(self) -> threading.Event:
        """Is set when the lease ends, or at the release."""
        if self._handles:
            self._handles[0].watch()
        return self._over or cast(_Over, vars(self).setdefault("_over", _Over(self._claim)))

    @property
    def left(self) -> float:
        """For how many seconds the lock is still held."""
        return self._claim.left(clock())

    async def wait_over(self) -> None:
        """Is over.wait() for asyncio."""
        loop, ended = asyncio.get_running_loop(), asyncio.Event()

        def tell() -> None:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(ended.set)

        self._claim.watchers.append(tell)
        try:
            while not self.over.is_set():
                with contextlib.suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(ended.wait(), min(self.left or RECHECK, RECHECK))
        finally:
            self._claim.watchers.remove(tell)

    def acquire(self) -> Lock:
        """Waits for the lock. Raises Timeout, Busy, Unknown, Invalid or Cancelled if it is not granted."""
        handle = self._begin(in_loop=False)
        try:
            handle.acquire()
            self.token = self._claim.token
        except BaseException:  # also KeyboardInterrupt
            handle.abandon()
            raise
        return self

    async def acquire_async(self) -> Lock:
        """Is acquire() for asyncio. A task that is cancelled leaves the queue."""
        handle = self._begin(in_loop=True)
        try:
            await handle.acquire_async()
            self.token = self._claim.token
        except BaseException:
            handle.abandon()
            raise
        return self

    def release(self) -> None:
        """Gives the lock back. Raises NotHeld if it had ended before, and Unconfirmed if no server answers for 5 s."""
        if failure := self._granted().release():
            raise failure

    async def release_async(self) -> None:
        """Is release() for asyncio. The release goes on if the task is cancelled."""
        if failure := await self._granted().release_async():
            raise failure

    def cancel(self) -> None:
        """Ends the wait of an acquire(), from another thread. It has no effect on a lock that has been granted."""
        if self._handles:
            self._handles[0].cancel()

    def __enter__(self) -> Lock:
        return self.acquire()

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        _leave(error, self._granted().release())

    async def __aenter__(self) -> Lock:
        return await self.acquire_async()

    async def __aexit__(self, error: type[BaseException] | None, *_: object) -> None:
        _leave(error, await self._granted().release_async())

    def __call__(self, function: Function) -> Function:
        """Decorates a function or a coroutine function. Each call runs under a new lock like this one."""
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("a generator would run after the release: use `with locks.lock(...)` inside it")

        @functools.wraps(function)
        def locked(*args: Any, **kwargs: Any) -> Any:
            with self._copy():
                return function(*args, **kwargs)

        @functools.wraps(function)
        async def locked_async(*args: Any, **kwargs: Any) -> Any:
            async with self._copy():
                return await function(*args, **kwargs)

        return cast(Function, locked_async if inspect.iscoroutinefunction(function) else locked)

    def _copy(self) -> Lock:
        claim = self._claim
        return Lock(self._locks, claim.key, claim.wait, None if claim.default_lease else claim.lease, leads=claim.leads)

    def _begin(self, in_loop: bool) -> Handle:
        claim = self._claim
        if "\n" in claim.key or "\r" in claim.key:
            raise Invalid(f"the key {claim.key!r} has a line break")
        handle = self._locks._transport().handle(claim, in_loop)
        self._handles.append(handle)
        if self._handles[0] is not handle:
            raise RuntimeError("a Lock is taken once: call Locks.lock for the next one")
        if claim.watchers:
            handle.watch()
        return handle

    def _granted(self) -> Handle:
        if not self._claim.token:
            raise RuntimeError("the lock was not acquired")
        return self._handles[0]


class _Over(threading.Event):
    """An event that looks at the clock itself. So it is right after a suspension, and while an event loop is busy."""

    def __init__(self, claim: Claim) -> None:
        super().__init__()
        self._claim = claim
        claim.watchers.append(self.set)

    def is_set(self) -> bool:
        self._claim.left(clock())
        return self._claim.ended or super().is_set()

    def wait(self, timeout: float | None = None) -> bool:
        limit = FOREVER if timeout is None else clock() + timeout
        while not self.is_set() and (now := clock()) < limit:
            super().wait(min(limit - now, self._claim.deadline - now, RECHECK))
        return self.is_set()


def _leave(error: type[BaseException] | None, failure: Error | None) -> None:
    """Ends a `with`. An error of the work goes before one of its lock, and an unconfirmed release does no harm."""
    if isinstance(failure, NotHeld) and not error:
        raise failure
