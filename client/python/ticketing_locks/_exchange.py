"""A handle whose answers come from another thread. The child process and the stand-in for tests use it."""

from __future__ import annotations

import abc
import logging
import os
import threading

from . import _errors
from ._answer import Answer
from ._claim import Claim
from ._errors import Error
from ._log import log
from ._runtime import clock, free_if_abandoned


class Exchange(abc.ABC):
    """The requests and answers of one claim. A subclass sends the requests, and calls the methods for the answers."""

    def __init__(self, claim: Claim, mutex: threading.RLock) -> None:
        claim.pid = os.getpid()
        self.claim = claim
        self.mutex = mutex  # guards all below, and is held for each request and answer
        self.acquired = Answer()
        self.released = Answer()
        self.asked = False
        self.cancelled = False
        self.releasing = False
        self.overdue = False  # The release began after the end of the claim.

    @abc.abstractmethod
    def send_acquire(self) -> None: ...

    @abc.abstractmethod
    def send_cancel(self) -> None: ...

    @abc.abstractmethod
    def send_release(self) -> None: ...

    @abc.abstractmethod
    def leave_to_lease(self) -> None: ...

    @abc.abstractmethod
    def watch(self) -> None: ...

    def await_answer(self, answer: Answer) -> bool:
        """Blocks until the answer is done. Returns False at once if the caller cannot wait."""
        answer.wait()
        return True

    async def await_answer_async(self, answer: Answer) -> Error | None:
        return await answer.wait_async()

    def acquire(self) -> None:
        self._ask()
        if not self.await_answer(self.acquired):
            raise _errors.interrupted(self.claim.key)
        if self.acquired.error:
            raise self.acquired.error

    async def acquire_async(self) -> None:
        self._ask()
        self.watch()
        if refusal := await self.await_answer_async(self.acquired):
            raise refusal

    def release(self) -> Error | None:
        self.give_back()
        if not self.await_answer(self.released):
            return self.unanswered()
        return self.released.error

    async def release_async(self) -> Error | None:
        self.watch()
        self.give_back()
        return await self.await_answer_async(self.released)

    def cancel(self) -> None:
        if self.is_inherited():
            return
        with self.mutex:
            self.cancelled = True
            if self.asked and not self.acquired.done:
                self.send_cancel()

    def abandon(self) -> None:
        self.cancel()
        self.acquired.then(self._give_back_grant)

    def give_back(self) -> None:
        if self.is_inherited():  # The grant is the parent's, and so may be the thread that has the mutex.
            self.claim.ended = True
            self.released.give(_errors.inherited(self.claim.key))
            return
        free_if_abandoned(self.mutex)
        with self.mutex:
            if self.released.done:
                self.claim.end()  # A claim that was left to its lease outlasts the close of its client.
            elif not self.releasing:
                self.releasing = True
                self.overdue = not self.claim.left(clock())
                self.claim.end()
                self.send_release()

    def grant(self, token: int, deadline: float) -> None:
        self.claim.deadline = deadline
        self.claim.token = token
        self.acquired.give(None)

    def refuse(self, refusal: Error) -> None:
        self.claim.end()
        self.acquired.give(refusal)

    def finish(self, failure: Error | None) -> None:
        """Ends a claim that was granted, with the result of its release."""
        self.claim.end()
        if self.overdue and not failure:
            failure = self.not_held()
        self.released.give(failure)

    def log_loss(self, reason: str) -> None:
        claim, now = self.claim, clock()
        if claim.has_reached_limit(now):
            reason = claim.limit_reason()
        if claim.leads and not claim.ends_as_planned(now):
            self.log(logging.WARNING, f"{claim.key}: the lead was lost: {reason}")

    def log(self, level: int, message: str) -> None:
        log(level, message)

    def not_held(self) -> Error:
        claim = self.claim
        if claim.has_reached_limit(clock()):
            return _errors.not_held(claim.key, f"the lead was lost: {claim.limit_reason()}")
        return _errors.not_held(claim.key)

    def unanswered(self) -> Error:
        """Returns the result of a release that gets no answer."""
        if clock() >= self.claim.deadline:
            return self.not_held()
        return _errors.unconfirmed(self.claim.key)

    def is_inherited(self) -> bool:
        return self.claim.pid != os.getpid()

    def _ask(self) -> None:
        free_if_abandoned(self.mutex)
        with self.mutex:
            if self.cancelled:
                raise _errors.cancelled(self.claim.key)
            self.asked = True
            self.send_acquire()

    def _give_back_grant(self) -> None:
        if not self.acquired.error:
            self.give_back()
