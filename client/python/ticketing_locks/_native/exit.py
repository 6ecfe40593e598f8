"""Releases all locks at the normal end of a process."""

from __future__ import annotations

import atexit
import functools
import os
import sys
import threading
import weakref

from .engine import Engine

# An engine whose Locks has been dropped is in here until its keeper has closed it.
_engines: weakref.WeakSet[Engine] = weakref.WeakSet()


def close_at_exit(engine: Engine) -> None:
    _engines.add(engine)
    _watch_multiprocessing(engine.pid)


def _exiting() -> None:
    for engine in list(_engines):
        if engine.pid == os.getpid():
            engine.close()


@functools.cache  # once for each process
def _watch_multiprocessing(pid: int) -> None:
    """Has the locks released at the end of a process of multiprocessing, which exits without atexit."""
    multiprocessing = sys.modules.get("multiprocessing")
    if multiprocessing and multiprocessing.parent_process():
        multiprocessing.util.Finalize(None, _exiting_after_threads, exitpriority=-100)


def _exiting_after_threads() -> None:
    """Is _exiting for a process that has yet to join its threads. They keep their locks while they work."""

    def workers() -> list[threading.Thread]:
        own = (threading.current_thread(), threading.main_thread())
        return [thread for thread in threading.enumerate() if not thread.daemon and thread not in own]

    def join_and_exit() -> None:
        while running := workers():
            running[0].join()
        _exiting()

    if workers():  # Some end only once the main thread has gone on.
        threading.Thread(target=join_and_exit).start()
    else:
        _exiting()


atexit.register(_exiting)
