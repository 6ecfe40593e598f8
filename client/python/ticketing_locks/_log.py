"""The client's log."""

from __future__ import annotations

import logging
import sys
import threading

from ._quoting import escape
from ._runtime import in_uwsgi_master
from ._threads import until_exit

_NAME = "ticketing_locks"
logging.getLogger(_NAME)  # A program's configuration finds it among the existing loggers.


def _logger() -> logging.Logger:
    """Looks the logger up, without the lock of `logging`, which a thread that Python has stopped may hold.

    A global would lead from the frames of such a thread to the program's handlers. _threads.py says why that is bad.
    """
    logger = logging.root.manager.loggerDict.get(_NAME)
    return logger if isinstance(logger, logging.Logger) else logging.getLogger(_NAME)


def log(level: int, message: str, even_without_handler: bool = False) -> None:
    """Logs an event if the program has a log handler. Without one, Python would print a warning to standard error."""
    logger = _logger()
    if even_without_handler or logger.hasHandlers():
        logger.log(level, "%s", escape(message))


class BackgroundLog:
    """Logs for a thread that must not wait for a log handler, which may block or take a lock of this client."""

    def __init__(self) -> None:
        self._last: threading.Thread | None = None

    def log(self, level: int, message: str) -> None:
        """Starts a thread for one line. That is affordable, because such lines are rare."""
        logger = _logger()
        if not logger.hasHandlers() or not logger.isEnabledFor(level):
            return
        if in_uwsgi_master():
            log(level, message)
            return
        earlier = self._last

        def log_in_order() -> None:
            if earlier:
                earlier.join()
            log(level, message)

        try:
            thread = threading.Thread(target=until_exit(log_in_order), daemon=False)
            thread.start()
        except RuntimeError:  # Python is exiting, or has too many threads.
            log(level, message)
        else:
            self._last = thread

    def flush(self) -> None:
        if self._last and not sys.is_finalizing():
            self._last.join()
