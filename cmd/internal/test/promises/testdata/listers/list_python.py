"""Prints what a program can reach in the Python client, which is in the working directory."""

import importlib
import inspect
import os
import pkgutil
import sys
from collections.abc import Callable
from typing import Any
from unittest import mock

PACKAGE = "ticketing_locks"
PROTOCOL_METHODS = {"__enter__", "__exit__", "__aenter__", "__aexit__", "__await__", "__call__"}


def is_own(value: object) -> bool:
    return str(getattr(value, "__module__", "")).startswith(PACKAGE)


def print_calls(name: str, function: Callable[..., object], has_self: bool) -> None:
    """Prints each way to call a function, so that a new optional parameter only adds lines."""
    signature = inspect.signature(function)
    parameters = list(signature.parameters.values())[int(has_self) :]
    signature = signature.replace(parameters=parameters)
    for count in range(len(parameters) + 1):
        try:
            signature.bind(*range(count))
        except TypeError:
            continue
        print(f"{name} can be called with {count} positional arguments")
    for position, parameter in enumerate(parameters, 1):
        if parameter.kind is parameter.POSITIONAL_OR_KEYWORD:
            print(f"{name} has {parameter.name} as argument {position}")
        if parameter.kind in (parameter.POSITIONAL_OR_KEYWORD, parameter.KEYWORD_ONLY):
            print(f"{name} takes the keyword {parameter.name}")


def print_class(name: str, cls: type, sample: object) -> None:
    for base in cls.__mro__[1:-1]:
        if not base.__name__.startswith("_"):
            print(f"{name} is a {base.__name__}")
    if sample is None and inspect.isfunction(constructor := inspect.getattr_static(cls, "__init__")):
        print_calls(name, constructor, has_self=True)
    for member in set(dir(cls) + dir(sample)) - set(dir(Exception)):
        value = inspect.getattr_static(cls, member, None)
        if member in PROTOCOL_METHODS:
            print(f"{name}.{member}")
        elif member.startswith("_"):
            continue
        elif inspect.isfunction(value):
            print_calls(f"{name}.{member}", value, has_self=True)
        else:
            print(f"{name}.{member} is an attribute")


def main() -> None:
    sys.path.insert(0, os.getcwd())
    # The names of an adapter are listed without its framework, so that the list is the same on every machine.
    for framework in "celery", "celery.exceptions", "celery.signals", "kombu.utils.json":
        sys.modules[framework] = mock.Mock(Task=object)
    package: Any = importlib.import_module(PACKAGE)
    # Programs get a Lock from Locks and never construct one. Some of its attributes exist only on an instance.
    samples = {package.Lock: package.Locks().lock("key")}
    modules = [f"{PACKAGE}.{found.name}" for found in pkgutil.iter_modules(package.__path__) if found.name[0] != "_"]
    for module in map(importlib.import_module, [PACKAGE, *modules]):
        defined = [name for name, value in vars(module).items() if name[0] != "_" and is_own(value)]
        for exported in getattr(module, "__all__", defined):
            name, value = f"{module.__name__}.{exported}", getattr(module, exported)
            print(name)
            if inspect.isclass(value):
                print_class(name, value, samples.get(value))
            elif inspect.isfunction(value):
                print_calls(name, value, has_self=False)


main()
