"""Has the server release all locks after the normal end of a process.

The request is sent when the program's threads and exit handlers have finished. They may still wait for a lock, extend a
lead, or leave a lock to its lease, and the request would end or overrule that.
"""

from __future__ import annotations

import atexit
import functools
import os
import sys
import threading
import weakref

from .engine import Engine

# An engine whose Locks has been dropped is in here until its background thread has closed it.
_engines: weakref.WeakSet[Engine] = weakref.WeakSet()


def prepare_at_exit(engine: Engine) -> None:
    _engines.add(engine)
    _watch_multiprocessing(engine.pid)


def _prepare_engines() -> None:
    for engine in list(_engines):
        if engine.pid == os.getpid():
            engine.prepare_exit()


class _AfterExitHandlers:
    """An exit handler that does its work after all others.

    atexit calls the newest handler first, so a handler that the program registered before it imported this package
    runs after ours. But CPython drops its references to the handlers when the last one has returned, and that runs
    __del__. An interpreter that does not do so leaves the locks to their leases.
    """

    _exiting = False  # atexit also drops its handlers without calling them, as in a child of multiprocessing.

    def __call__(self) -> None:
        self._exiting = True

    def __del__(self) -> None:
        if self._exiting and not sys.is_finalizing():
            _prepare_engines()


@functools.cache  # once for each process
def _watch_multiprocessing(pid: int) -> None:
    """Has the locks released at the end of a forked process of multiprocessing, which exits without our handler."""
    multiprocessing = sys.modules.get("multiprocessing")
    if not multiprocessing or not multiprocessing.parent_process():
        return
    if multiprocessing.get_start_method(allow_none=True) != "spawn":  # A spawned process exits normally.
        multiprocessing.util.Finalize(None, _prepare_engines_after_threads, exitpriority=-100)


def _prepare_engines_after_threads() -> None:
    """Is for a process that has yet to join its threads."""

    def workers() -> list[threading.Thread]:
        own = (threading.current_thread(), threading.main_thread())
        return [thread for thread in threading.enumerate() if not thread.daemon and thread not in own]

    def join_and_prepare() -> None:
        while running := workers():
            running[0].join()
        _prepare_engines()

    if workers():  # Some end only once the main thread has gone on.
        threading.Thread(target=join_and_prepare).start()
    else:
        _prepare_engines()


atexit.register(_AfterExitHandlers())
