"""The clock, and what the transports must know of the process that they run in."""

from __future__ import annotations

import functools
import sys
import time
from collections.abc import Callable

# Seconds on a clock that also runs while the machine is suspended. On macOS, CLOCK_MONOTONIC does.
clock: Callable[[], float] = functools.partial(
    time.clock_gettime, getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
)

# Timers stand still while the machine is suspended. So a wait for a deadline looks at the clock this often.
RECHECK = 0.25


def in_uwsgi_master() -> bool:
    """Reports whether uWSGI may fork this process. If a thread runs or awaits the GIL then, the new worker hangs."""
    uwsgi = sys.modules.get("uwsgi")
    return uwsgi is not None and hasattr(uwsgi, "mule_id") and uwsgi.worker_id() == uwsgi.mule_id() == 0
