"""Lets a Celery task that is retried finish the job of once() that it has begun.

A retry is a new message, which any worker may get, and it would find the round taken by its own first attempt. Celery
copies the headers of a message to its retry. So a header lists the rounds whose job the task has left unfinished.
"""

from __future__ import annotations

import sys
from datetime import datetime, timezone
from typing import Any

from ._schedule import Schedule

_UNFINISHED = "ticketing_unfinished_rounds"  # a list of round keys


class Attempt:
    """One delivery of a task's message."""

    def __init__(self, task: Any) -> None:
        self._request = task.request
        self.retries: int = self._request.retries or 0
        is_redelivered = (self._request.delivery_info or {}).get("redelivered")
        self.may_have_crashed = bool(task.acks_late and is_redelivered)  # Other tasks are redelivered only unstarted.

    def unfinished_round(self, schedule: Schedule) -> datetime | None:
        """Returns the start of the round in which an earlier attempt has begun this job."""
        for key in self._unfinished() if self.retries else []:
            name, _, time = key.rpartition("@")
            start = datetime.strptime(time, "%Y-%m-%dT%H:%M:%SZ").replace(tzinfo=timezone.utc)
            if name == schedule.name and (schedule.scheduled_millis is None or start == schedule.round_start(0)):
                return start
        return None

    def set_unfinished(self, round_key: str, is_unfinished: bool) -> None:
        keys = [key for key in self._unfinished() if key != round_key]
        if is_unfinished:
            keys.append(round_key)
        self._request.headers = {**(self._request.headers or {}), _UNFINISHED: keys}

    def has_sent_retry(self, error: BaseException) -> bool:
        return isinstance(error, sys.modules["celery.exceptions"].Retry)

    def _unfinished(self) -> list[str]:
        return list((self._request.headers or {}).get(_UNFINISHED, []))


def current_attempt() -> Attempt | None:
    """Returns the attempt that this thread runs. It does not import Celery."""
    state = sys.modules.get("celery._state")
    task = state.get_current_worker_task() if state else None
    return None if task is None else Attempt(task)
