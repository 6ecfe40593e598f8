"""once() as a decorator."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Coroutine
from typing import Any, cast, overload

from ._decorator import is_async, warn_of_celery_task, warn_of_template
from ._lock import Client
from ._once import OnceCall, Run, check_job
from ._schedule import Schedule


class OnceDecorator:
    """Makes each call of a function a call of once(), which returns whether the function has run here.

    The function gets the arguments of the call. If it has a parameter named `run`, that gets the Run.
    """

    def __init__(self, locks: Client, schedule: Schedule) -> None:
        if schedule.scheduled_millis is not None:
            raise TypeError("a decorator cannot have a scheduled time, because all calls would be in one round")
        self._locks = locks
        self._schedule = schedule

    @overload
    def __call__(  # type: ignore[overload-overlap]
        self, function: Callable[..., Coroutine[Any, Any, object]]
    ) -> Callable[..., Coroutine[Any, Any, bool]]: ...

    @overload
    def __call__(self, function: Callable[..., object]) -> Callable[..., bool]: ...

    def __call__(self, function: Callable[..., object]) -> Callable[..., object]:
        warn_of_template(self._schedule.name, "For a name that depends on the call, call once() inside the function")
        if isinstance(function, staticmethod | classmethod):
            return cast(Callable[..., object], type(function)(self._decorate(function.__func__)))
        return self._decorate(function)

    def _decorate(self, function: Callable[..., object]) -> Callable[..., object]:
        check_job(function)
        warn_of_celery_task(function)
        signature = inspect.signature(function)
        # If another decorator has wrapped the function, only this signature is sure to be true.
        own_signature = inspect.signature(function, follow_wrapped=False)

        def job_for(args: tuple[object, ...], kwargs: dict[str, object]) -> Callable[[Run], object]:
            checked_args, checked_kwargs = _add_run(signature, None, args, kwargs)
            own_signature.bind(*checked_args, **checked_kwargs)  # Wrong arguments fail before the round is taken.

            def job(run: Run) -> object:
                all_args, all_kwargs = _add_run(signature, run, args, kwargs)
                return function(*all_args, **all_kwargs)

            return job

        def once(*args: object, **kwargs: object) -> bool:
            return OnceCall(self._locks, self._schedule).run(job_for(args, kwargs))

        async def once_async(*args: object, **kwargs: object) -> bool:
            return await OnceCall(self._locks, self._schedule).run_async(job_for(args, kwargs))

        wrapper = functools.wraps(function)(once_async if is_async(function) else once)
        # Schedulers check their arguments against the signature.
        others = [parameter for parameter in signature.parameters.values() if parameter.name != "run"]
        vars(wrapper)["__signature__"] = signature.replace(parameters=others, return_annotation=bool)
        return wrapper


def _add_run(
    signature: inspect.Signature, run: Run | None, args: tuple[object, ...], kwargs: dict[str, object]
) -> tuple[tuple[object, ...], dict[str, object]]:
    """Returns the arguments of a call, with the Run if the function has a parameter for it.

    It passes the Run by keyword where it can, because a decorator below may add arguments in front.
    """
    parameter = signature.parameters.get("run")
    if parameter is None:
        return args, kwargs
    if "run" in kwargs:
        raise TypeError("once() gives the job its argument `run`, so the call must not")
    position = list(signature.parameters).index("run")
    is_passed_over = parameter.kind is parameter.POSITIONAL_OR_KEYWORD and len(args) > position
    if is_passed_over or parameter.kind is parameter.POSITIONAL_ONLY:
        return (*args[:position], run, *args[position:]), kwargs
    return args, {**kwargs, "run": run}
