"""Has the server release all locks after the normal end of a process.

The request is sent when the program's threads and exit handlers have finished. They may still wait for a lock, extend a
lead, or leave a lock to its lease, and the request would end or overrule that.
"""

from __future__ import annotations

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


def prepare_engines() -> None:
    for engine in list(_engines):
        if engine.pid == os.getpid():
            engine.prepare_exit()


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
        prepare_engines()

    if workers():  # Some end only once the main thread has gone on.
        threading.Thread(target=join_and_prepare).start()
    else:
        prepare_engines()
