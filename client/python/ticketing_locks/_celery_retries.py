"""Lets a Celery task that is retried finish the job of once() that it has begun.

A retry is a new message, which any worker may get, and it would find the round taken by its own first attempt. Celery
copies the headers of a message to its retry. So a header lists the rounds whose job the task has left unfinished.
"""

from __future__ import annotations

import logging
import sys
from contextvars import ContextVar
from datetime import datetime, timezone
from typing import Any

from ._log import log
from ._schedule import Schedule

_UNFINISHED = "ticketing_unfinished_rounds"  # a list of round keys


class Attempt:
    """One delivery of a task's message."""

    def __init__(self, task: Any, in_own_thread: bool) -> None:
        self.in_own_thread = in_own_thread  # Otherwise the task may stop waiting for a job that goes on.
        self.has_ended = False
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


# The attempts under way, innermost last. Unlike Celery's own stack of tasks, a context is passed to the threads of
# asgiref's async_to_sync and of asyncio.to_thread.
_attempts: ContextVar[tuple[Attempt, ...]] = ContextVar("ticketing_celery_attempts", default=())


def follow_tasks() -> None:
    """Has Celery tell of each task that runs from now on. It does not import Celery, and may be called again."""
    if signals := sys.modules.get("celery.signals"):
        signals.task_prerun.connect(_note_begin)
        signals.task_postrun.connect(_note_end)


def _note_begin(task: Any, **_: object) -> None:
    _attempts.set((*_attempts.get(), Attempt(task, in_own_thread=False)))


def _note_end(**_: object) -> None:
    if attempts := _attempts.get():
        attempts[-1].has_ended = True  # A coroutine that the task has started keeps its copy of the context.
        _attempts.set(attempts[:-1])


def current_attempt() -> Attempt | None:
    """Returns the attempt that this thread runs, or works for. It does not import Celery."""
    state = sys.modules.get("celery._state")
    if (task := state.get_current_worker_task() if state else None) is not None:
        return Attempt(task, in_own_thread=True)
    attempts = _attempts.get()
    return attempts[-1] if attempts and not attempts[-1].has_ended else None


def warn_of_lost_retry(name: str) -> None:
    """Hears that a job has failed outside any running task, and keeps its round."""
    if "celery.worker.worker" in sys.modules:
        log(
            logging.WARNING,
            f"the job {name} has failed in a thread that belongs to no running Celery task, so a retry in this round "
            "will skip it: call once() in the task's own thread, or pass release_on_failure=True",
        )
