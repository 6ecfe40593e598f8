"""A handle whose answers come from another thread. The child process and the stand-in for tests use it."""

from __future__ import annotations

import abc
import asyncio
import threading
from concurrent.futures import Future

from . import _errors
from ._claim import Claim
from ._errors import Error
from ._runtime import clock


class Exchange(abc.ABC):
    """The requests and answers of one claim. A subclass sends the requests, and calls the methods for the answers."""

    def __init__(self, claim: Claim, mutex: threading.RLock) -> None:
        self.claim = claim
        self.mutex = mutex  # guards all below, and is held for each request and answer
        self.acquired = _running_future()
        self.released = _running_future()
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
    def watch(self) -> None: ...

    def result(self, answer: Future[Error | None]) -> Error | None:
        """Blocks until there is an answer."""
        return answer.result()

    def acquire(self) -> None:
        self._ask()
        if refusal := self.result(self.acquired):
            raise refusal

    async def acquire_async(self) -> None:
        self._ask()
        self.watch()
        if refusal := await asyncio.wrap_future(self.acquired):
            raise refusal

    def release(self) -> Error | None:
        self.give_back()
        return self.result(self.released)

    async def release_async(self) -> Error | None:
        self.watch()
        self.give_back()
        return await asyncio.wrap_future(self.released)

    def cancel(self) -> None:
        with self.mutex:
            self.cancelled = True
            if self.asked and not self.acquired.done():
                self.send_cancel()

    def abandon(self) -> None:
        self.cancel()
        self.acquired.add_done_callback(self._give_back_grant)

    def give_back(self) -> None:
        with self.mutex:
            if not self.releasing and not self.released.done():
                self.releasing = True
                self.overdue = not self.claim.left(clock())
                self.claim.end()
                self.send_release()

    def grant(self, token: int, deadline: float) -> None:
        self.claim.deadline = deadline
        self.claim.token = token
        self.acquired.set_result(None)

    def refuse(self, refusal: Error) -> None:
        self.claim.end()
        self.acquired.set_result(refusal)

    def finish(self, failure: Error | None) -> None:
        """Ends a claim that was granted, with the result of its release."""
        self.claim.end()
        if self.overdue and not failure:
            failure = _errors.not_held(self.claim.key)
        if not self.released.done():
            self.released.set_result(failure)

    def _ask(self) -> None:
        with self.mutex:
            if self.cancelled:
                raise _errors.cancelled(self.claim.key)
            self.asked = True
            self.send_acquire()

    def _give_back_grant(self, acquired: Future[Error | None]) -> None:
        if not acquired.result():
            self.give_back()


def _running_future() -> Future[Error | None]:
    future: Future[Error | None] = Future()
    future.set_running_or_notify_cancel()  # so that asyncio does not cancel it: the answer still comes
    return future
