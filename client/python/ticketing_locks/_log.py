"""The client's log."""

from __future__ import annotations

import logging
import sys
import threading

from ._quoting import escape
from ._runtime import in_uwsgi_master

_logger = logging.getLogger("ticketing_locks")


def log(level: int, message: str) -> None:
    """Logs an event, unless the program has no log handler. Python would print a warning to standard error then."""
    if _logger.hasHandlers():
        _logger.log(level, "%s", escape(message))


class BackgroundLog:
    """Logs for a thread that must not wait for a log handler, which may block or take a lock of this client."""

    def __init__(self) -> None:
        self._last: threading.Thread | None = None

    def log(self, level: int, message: str) -> None:
        """Starts a thread for one line. That is affordable, because such lines are rare."""
        if not _logger.hasHandlers() or not _logger.isEnabledFor(level):
            return
        if in_uwsgi_master() or sys.is_finalizing():
            log(level, message)
            return
        earlier = self._last

        def log_in_order() -> None:
            if earlier:
                earlier.join()
            log(level, message)

        thread = threading.Thread(target=log_in_order, daemon=False)  # The exit of the program waits for it.
        try:
            thread.start()
        except RuntimeError:  # Python is exiting, or has too many threads.
            log(level, message)
        else:
            self._last = thread

    def flush(self) -> None:
        if self._last and not sys.is_finalizing():
            self._last.join()
