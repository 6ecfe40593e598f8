"""Reads and checks the options of a LockedTask."""

from __future__ import annotations

import difflib
import inspect
import types
import warnings
from collections.abc import Callable, Iterator
from typing import Any

from . import _names
from ._claim import MAX_KEY_BYTES, MAX_LEASE, MAX_WAIT, MIN_LEAD_LEASE, check_key
from ._decorator import looks_like_template
from ._errors import Invalid
from ._lock import to_seconds

_OPTIONS = ("lock_key", "lock_lease", "lock_retry_delay")


def read_lock_key(task: Any) -> Any:
    """Returns the option `lock_key`. A function gets the task only if its first parameter is named `self`."""
    key = inspect.getattr_static(task, "lock_key")
    if not isinstance(key, types.FunctionType):
        return task.lock_key
    return types.MethodType(key, task) if _parameter_names(key)[:1] == ["self"] else key


def check_options(task: Any, gets_call_unchanged: bool) -> None:
    """Raises Invalid. `gets_call_unchanged` says that no other base class can alter the arguments of a call."""
    name = task.name or type(task).__name__
    try:
        _check_values(task)
        if not isinstance(inspect.getattr_static(task, "lock_key"), property):  # It may need a request.
            _check_lock_key(task, gets_call_unchanged)
    except (Invalid, TypeError) as error:
        raise Invalid(f"{name}: {error}") from None
    for option in _ignored_options(task):
        advice = _names.advise_namespace(option) or f"The options are {', '.join(_OPTIONS)} and on_duplicate."
        warnings.warn(f"{name}: LockedTask ignores {option}. {advice}", stacklevel=2)


def _ignored_options(task: Any) -> Iterator[str]:
    """Yields what looks like an option, but is none, from the task's decorator and its subclasses of LockedTask."""
    classes = [vars(base) for base in type(task).__mro__ if hasattr(base, "_check_options")]
    for given in classes[:-1]:  # The last is LockedTask.
        not_given = [option for option in (*_OPTIONS, "on_duplicate") if option not in given]
        for option, value in given.items():
            is_helper = callable(value) or hasattr(type(value), "__get__")  # The value may be a lazy proxy.
            if given.get("_decorated"):
                meant = [] if option.startswith("_") else not_given
            elif option.startswith(("lock", "on_")):  # A class has members of its own, such as unlock_key.
                meant = [name for name in not_given if name == "lock_key" or not is_helper]
            else:
                continue
            is_unknown = option.startswith("lock_") and option not in _OPTIONS and not is_helper
            if is_unknown or difflib.get_close_matches(option.lower(), meant, cutoff=0.85):
                yield option


def _check_values(task: Any) -> None:
    def is_fixed(option: str) -> bool:
        return not isinstance(inspect.getattr_static(task, option), property)

    if is_fixed("on_duplicate") and task.on_duplicate not in ("skip", "retry"):
        raise Invalid(f'on_duplicate is "skip" or "retry", not {task.on_duplicate!r}')
    if is_fixed("lock_retry_delay") and not 0 < to_seconds(task.lock_retry_delay, "lock_retry_delay") <= MAX_WAIT:
        raise Invalid(f"lock_retry_delay must be more than 0, and at most {MAX_WAIT} seconds")
    lease = task.lock_lease if is_fixed("lock_lease") else None
    if lease is not None and not MIN_LEAD_LEASE <= to_seconds(lease, "lock_lease") <= MAX_LEASE:
        raise Invalid(
            f"lock_lease must be {MIN_LEAD_LEASE} to {MAX_LEASE} seconds. It does not limit the time of the task, "
            "because the worker extends the lead"
        )
    locks = inspect.getattr_static(task, "locks")
    if issubclass(type(locks), type | str | dict):  # None or a lazy proxy may stand for a client that is made later.
        raise Invalid("locks is a client, as in locks=Locks()")


def _check_lock_key(task: Any, gets_call_unchanged: bool) -> None:
    key = read_lock_key(task)
    if callable(key):
        _check_key_function(key, task.run, gets_call_unchanged)
    elif isinstance(key, str):
        if looks_like_template(key):
            raise Invalid("lock_key is not a template: give a function of the task's arguments")
        try:
            check_key(key, MAX_KEY_BYTES)
        except Invalid as error:
            raise Invalid(f"lock_key: {error}") from None
    elif key is not None:
        raise Invalid(f"lock_key is a str or a function of the task's arguments, not {type(key).__name__}")


def _check_key_function(key: Callable[..., Any], run: Callable[..., Any], gets_call_unchanged: bool) -> None:
    names, task_names = _parameter_names(key), _parameter_names(run)
    if len(names) > 1 and names[0] not in task_names:
        is_shifted = names[1:2] == task_names[:1] and names[1] != "args"
        if is_shifted or names[0] in ("task", "cls") and (names[1] == "args" or len(names) > len(task_names)):
            raise Invalid(f"lock_key would get the task's first argument as `{names[0]}`: name it `self`, or remove it")
    if not gets_call_unchanged or hasattr(run, "__wrapped__"):
        return
    parameters = inspect.signature(run).parameters.values()
    required = [p.name for p in parameters if p.default is p.empty and p.kind is p.POSITIONAL_OR_KEYWORD]
    if not _accepts(key, *required) and not _accepts(key, **dict.fromkeys(required)):
        raise Invalid(f"lock_key must take all arguments of the task: {', '.join(required)}")


def _accepts(function: Callable[..., Any], /, *args: object, **kwargs: object) -> bool:
    try:
        inspect.signature(function).bind_partial(*args, **kwargs)
    except TypeError:
        return False
    except ValueError:  # Some built-in functions have no signature.
        return True
    return True


def _parameter_names(function: Callable[..., Any]) -> list[str]:
    try:
        return list(inspect.signature(function).parameters)
    except (TypeError, ValueError):
        return []
