"""The clock, the means of waking, and what the client must know of the process that they run in."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import importlib.machinery
import importlib.util
import sys
import threading
import time
import types
from collections.abc import Callable

from ._threads import Timer

# Timers stand still while the machine is suspended. So a wait for a deadline looks at the clock this often.
RECHECK = 0.25


def _unpatched_time() -> types.ModuleType:
    """Returns a new instance of the module `time`, whose functions no test library has replaced."""
    spec = importlib.machinery.ModuleSpec("time", importlib.machinery.BuiltinImporter())
    module = importlib.util.module_from_spec(spec)
    importlib.machinery.BuiltinImporter.exec_module(module)
    return module


_real_time = _unpatched_time()

# Seconds on a clock that also runs while the machine is suspended. On macOS, CLOCK_MONOTONIC does.
clock: Callable[[], float] = functools.partial(
    _real_time.clock_gettime, getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
)


def call_later(
    loop: asyncio.AbstractEventLoop, delay: float, callback: Callable[[], None]
) -> asyncio.TimerHandle | Timer:
    """Is loop.call_later() in real time. If a test library has faked the loop's clock, a thread does the waiting."""
    if _has_real_clock(loop):
        return loop.call_later(delay, callback)
    return Timer(delay, functools.partial(call_soon_threadsafe, loop, callback))


async def sleep(seconds: float) -> None:
    """Is asyncio.sleep() in real time."""
    loop = asyncio.get_running_loop()
    woken = loop.create_future()
    timer = call_later(loop, seconds, functools.partial(resolve, loop, woken))
    try:
        await woken
    finally:
        timer.cancel()


def _has_real_clock(loop: asyncio.AbstractEventLoop) -> bool:
    if not isinstance(loop, asyncio.BaseEventLoop):  # uvloop reads its clock in C.
        return True
    before: float = _real_time.monotonic()
    reading = loop.time()
    after: float = _real_time.monotonic()
    return before <= reading <= after


def call_soon_threadsafe(loop: asyncio.AbstractEventLoop, callback: Callable[[], None]) -> None:
    with contextlib.suppress(RuntimeError):  # The loop is closed.
        loop.call_soon_threadsafe(callback)


def resolve(loop: asyncio.AbstractEventLoop, future: asyncio.Future[None]) -> None:
    """Wakes the task that awaits a future. Any thread may call it, any number of times."""
    if asyncio._get_running_loop() is not loop:
        call_soon_threadsafe(loop, functools.partial(resolve, loop, future))
    elif not future.done():
        future.set_result(None)


def wake(sleep_lock: threading.Lock) -> None:
    """Wakes the thread that sleeps on a lock. Unlike Event.set(), it never blocks, so a signal handler may call it."""
    try:
        sleep_lock.release()
    except RuntimeError:  # Somebody else has just done so.
        pass


def free_if_abandoned(mutex: threading.RLock) -> None:
    """Is for destructors at the exit. Python has stopped the daemon threads by then, and one may have the mutex."""
    if sys.is_finalizing():
        if mutex.acquire(blocking=False):
            mutex.release()
        else:
            mutex._at_fork_reinit()  # type: ignore[attr-defined]


def in_uwsgi_master() -> bool:
    """Reports whether uWSGI may fork this process. If a thread runs or awaits the GIL then, the new worker hangs."""
    uwsgi = sys.modules.get("uwsgi")
    return uwsgi is not None and hasattr(uwsgi, "mule_id") and uwsgi.worker_id() == uwsgi.mule_id() == 0


class AfterExitHandlers:
    """An exit handler that does its work after all others.

    atexit calls the newest handler first, so a handler that the program registered before it imported this package
    runs after ours. But CPython drops its references to the handlers when the last one has returned, and that runs
    __del__. An interpreter that does not do so leaves the locks to their leases.

    The work is told whether the program has ended. One that calls atexit._run_exitfuncs() itself may go on.
    """

    _exiting = False  # atexit also drops its handlers without calling them, as in a child of multiprocessing.

    def __init__(self, work: Callable[[bool], None]) -> None:
        self._work = work

    def __call__(self) -> None:
        self._exiting = True

    def __del__(self) -> None:
        if self._exiting and not sys.is_finalizing():
            has_ended = sys._getframe().f_back is None
            self._work(has_ended)
