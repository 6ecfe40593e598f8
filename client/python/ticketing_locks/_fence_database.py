"""Gives the fence one interface to DB-API drivers, Django and SQLAlchemy. It recognizes them without importing them."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any

_DIALECTS = {"postgresql": "postgresql", "mysql": "mysql", "mariadb": "mysql", "sqlite": "sqlite"}

# The dialect of each known driver, by the name of its top-level package.
_DRIVERS = {
    "pg8000": "postgresql",
    "psycopg": "postgresql",
    "psycopg2": "postgresql",
    "pymysql": "mysql",
    "MySQLdb": "mysql",
    "sqlite3": "sqlite",
}

# The placeholder of parameter number n, by the driver's paramstyle.
_PLACEHOLDERS = {
    "qmark": "?",
    "format": "%s",
    "pyformat": "%s",
    "numeric": ":{n}",
    "numeric_dollar": "${n}",
}

# How a server says that a savepoint was used outside of a transaction: PostgreSQL's SQLSTATE, and MySQL's number.
_NO_ACTIVE_TRANSACTION = "25P01"
_NO_SUCH_SAVEPOINT = 1305


@dataclass
class Database:
    """Runs statements through the caller's framework, so that the framework logs them and translates their errors."""

    dialect: str
    paramstyle: str
    driver_connection: Any
    # Runs a statement with its parameters, and gives an object that has `rowcount` and `fetchone`.
    run: Callable[[str, tuple[object, ...]], AbstractContextManager[Any]]

    def execute(self, statement: str, *parameters: object) -> int:
        """Runs a statement whose placeholders are question marks, and returns the count of affected rows."""
        with self.run(self._with_placeholders(statement), parameters) as result:
            return int(result.rowcount)

    def read_integer(self, statement: str, *parameters: object) -> int | None:
        with self.run(self._with_placeholders(statement), parameters) as result:
            row = result.fetchone()
        if row is None:
            return None
        (value,) = row.values() if isinstance(row, Mapping) else row
        return int(value)

    def is_in_transaction(self) -> bool:
        """Reports whether the next write will be part of a transaction that lasts until the caller ends it."""
        if self.dialect == "sqlite":
            return self._is_in_sqlite_transaction()
        if self._autocommit() in (False, 0):
            return True
        # The caller may have sent BEGIN in autocommit mode. Not every driver knows that, so ask the server.
        try:
            self.execute("SAVEPOINT ticketing_fence")
            self.execute("RELEASE SAVEPOINT ticketing_fence")
        except Exception as error:
            if _means_no_transaction(error):
                return False
            raise
        return True

    def _autocommit(self) -> object:
        if hasattr(self.driver_connection, "get_autocommit"):
            return self.driver_connection.get_autocommit()
        return getattr(self.driver_connection, "autocommit", None)

    def _is_in_sqlite_transaction(self) -> bool:
        self.read_integer("SELECT 1")  # SQLAlchemy sends its BEGIN, if it has one, just before the first statement.
        if getattr(self.driver_connection, "in_transaction", False):
            return True
        # In its default mode, sqlite3 begins a transaction before an INSERT.
        return self._autocommit() is not True and getattr(self.driver_connection, "isolation_level", "") is not None

    def _with_placeholders(self, statement: str) -> str:
        for n in range(1, statement.count("?") + 1):
            statement = statement.replace("?", _PLACEHOLDERS[self.paramstyle].format(n=n), 1)
        return statement


def dialect_named(name: str) -> str:
    if name not in _DIALECTS:
        raise ValueError(f"the fence works on {', '.join(map(repr, _DIALECTS))}, but not on {name!r}")
    return _DIALECTS[name]


def open_database(target: Any, dialect: str | None) -> Database:
    """Returns the database behind a connection, cursor or session, or raises TypeError."""
    if any(inspect.iscoroutinefunction(getattr(target, method, None)) for method in ("execute", "commit")):
        raise TypeError(
            "fence.check cannot use an asyncio connection. With SQLAlchemy, write "
            "`await session.run_sync(fence.check, key, token)`. With another driver, run the statements of "
            "client/fence/README.md yourself."
        )
    if hasattr(target, "get_bind"):  # a Session of SQLAlchemy
        target = target.connection()
    if hasattr(target, "exec_driver_sql"):
        return _of_sqlalchemy(target, dialect)
    if hasattr(target, "fetchone"):  # A cursor. That of Django has its connection in `db`.
        target = target.db if hasattr(target, "db") else getattr(target, "connection", None)
    if hasattr(target, "in_atomic_block"):
        return _of_django(target, dialect)
    if hasattr(target, "cursor") and hasattr(target, "commit"):
        return _of_driver(getattr(target, "dbapi_connection", target), dialect)
    raise TypeError(
        f"fence.check needs the one connection that runs your transaction, but got {type(target).__name__}. "
        "If you have a pool or an engine, take a connection from it, and check, read and write on that connection."
    )


def _of_sqlalchemy(connection: Any, dialect: str | None) -> Database:
    def run(statement: str, parameters: tuple[object, ...]) -> AbstractContextManager[Any]:
        return closing(connection.exec_driver_sql(statement, parameters))

    name = dialect_named(dialect or connection.dialect.name)
    # SQLAlchemy's adapter for aiosqlite does not tell whether a transaction is open, but aiosqlite itself does.
    pooled = connection.connection
    driver_connection = pooled.driver_connection if name == "sqlite" else pooled.dbapi_connection
    return Database(name, _supported(connection.dialect.paramstyle), driver_connection, run)


def _of_django(connection: Any, dialect: str | None) -> Database:
    name = dialect_named(dialect or connection.vendor)
    connection.ensure_connection()
    return Database(name, "format", connection.connection, partial(_run_on_cursor, connection))


def _of_driver(connection: Any, dialect: str | None) -> Database:
    modules = list(_modules_of(connection))
    dialect = dialect or next((_DRIVERS[module] for module in modules if module in _DRIVERS), None)
    if dialect is None:
        raise TypeError(
            f"fence.check does not know the driver {modules[0]}: add dialect='postgresql', 'mysql' or 'sqlite'"
        )
    name = dialect_named(dialect)
    declared = (getattr(sys.modules.get(module), "paramstyle", None) for module in modules)
    paramstyle = next(filter(None, declared), "qmark" if name == "sqlite" else "format")
    return Database(name, _supported(paramstyle), connection, partial(_run_on_cursor, connection))


def _modules_of(connection: object) -> Iterator[str]:
    """Yields the modules that define the connection's class and its base classes, each followed by its packages."""
    for kind in connection.__class__.__mro__:
        module = kind.__module__
        while module:
            yield module
            module = module.rpartition(".")[0]


def _supported(paramstyle: str) -> str:
    if paramstyle not in _PLACEHOLDERS:
        raise TypeError(f"fence.check needs a driver with positional parameters, not the paramstyle {paramstyle!r}")
    return paramstyle


@contextmanager
def _run_on_cursor(connection: Any, statement: str, parameters: tuple[object, ...]) -> Iterator[Any]:
    with closing(connection.cursor()) as cursor:
        cursor.execute(statement, parameters)
        yield cursor


def _means_no_transaction(error: BaseException) -> bool:
    for candidate in error, error.__cause__:  # Django and SQLAlchemy wrap the driver's error.
        codes = [getattr(candidate, name, None) for name in ("sqlstate", "pgcode", "errno")]
        for argument in getattr(candidate, "args", ()):
            # pg8000 passes on the fields of the server's message, where C is the SQLSTATE.
            codes.append(argument.get("C") if isinstance(argument, Mapping) else argument)
        if _NO_ACTIVE_TRANSACTION in codes or _NO_SUCH_SAVEPOINT in codes:
            return True
    return False
