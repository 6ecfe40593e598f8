"""Lets a database reject a holder whose lease has expired.

The database keeps a mark for each key, which is the highest fencing token that it has seen. Begin every transaction
that writes what the lock guards with a check. In Django:

    with locks.lock("seats") as lock, transaction.atomic(durable=True):
        fence.check(connection, lock.key, lock.token)
        ...  # read and write

It works on PostgreSQL, MySQL, MariaDB and SQLite, and shares its table with the helpers for Go, Java and JavaScript.
It imports no driver.
"""

from __future__ import annotations

from . import _fence_statements as sql
from ._errors import Error
from ._fence_database import Database, dialect_named, has_code, has_text, open_database

__all__ = ["StaleToken", "check", "schema"]

_MAX_TOKEN = 2**63 - 1
_MYSQL_MAX_KEY_BYTES = 255
_MYSQL_NO_PRIVILEGE = 1142

_NO_TRANSACTION = (
    "fence.check would protect nothing, because the connection is in autocommit mode and no transaction is open. "
    "Begin a transaction first, and then read, write and commit in it. In Django, call fence.check inside "
    "`with transaction.atomic():`."
)


class StaleToken(Error):
    """A later holder of the lock has used the database, so the caller's lease has ended. Roll back and stop."""


def schema(dialect: str) -> str:
    """Returns the statement that creates the table ticketing_fence. Run it in a migration or at each start.

    `dialect` is "postgresql", "mysql", "mariadb" or "sqlite". Django has that name in `connection.vendor`, and
    SQLAlchemy in `engine.dialect.name`.
    """
    return sql.SCHEMA[dialect_named(dialect)]


def check(connection: object, key: str, token: int, *, dialect: str | None = None) -> None:
    """Raises the mark of `key` to `token`, or raises StaleToken if the mark is higher.

    Call it as the first statement of a transaction. The next holder then waits at its own check until this transaction
    ends. The same token may be checked again. This function never commits or rolls back: roll back after any error.
    If other schemas, databases or attached files have a table of marks too, their marks count as well.

    `connection` is a DB-API connection or cursor, Django's `connection`, or a Session or Connection of SQLAlchemy.
    `dialect` is a name as for schema(). It is needed only for a driver that this module does not recognize.

    A check that would protect nothing is refused: with RuntimeError in autocommit mode outside of a transaction, and
    with TypeError for a pool, an engine or an asyncio connection. Errors of the database pass through.
    """
    if not isinstance(key, str):
        raise TypeError(f"the key must be a str, not {type(key).__name__}: pass lock.key")
    if not isinstance(token, int) or isinstance(token, bool):
        raise TypeError(f"the token must be an int, not {type(token).__name__}: pass lock.token")
    if not 1 <= token <= _MAX_TOKEN:
        raise ValueError(f"no server grants the token {token}: pass the token of a lock that has been acquired")

    database = open_database(connection, dialect)
    if not database.is_in_transaction():
        raise RuntimeError(_NO_TRANSACTION)
    if database.dialect == "postgresql":
        _check_in_postgres(database, key, token)
    elif database.dialect == "mysql":
        _check_in_mysql(database, key, token)
    else:
        _check_in_sqlite(database, key, token)
        # aiosqlite hides the attribute autocommit of Python 3.12, so only a write shows that no transaction begins.
        if not getattr(database.driver_connection, "in_transaction", True):
            raise RuntimeError(_NO_TRANSACTION)


def _check_in_postgres(database: Database, key: str, token: int) -> None:
    """Needs one statement if the database has one table of marks and the token is not stale."""
    if _has_changed(database.execute(sql.POSTGRES_RAISE, key, token)):
        return
    database.read(sql.POSTGRES_PASS_PARAMETERS, key, token)
    database.execute(sql.POSTGRES_RAISE_ALL)
    if not database.read(sql.POSTGRES_ACCEPTED):
        raise _stale(key, token)


def _check_in_mysql(database: Database, key: str, token: int) -> None:
    """Raises the mark in the default database, and then in each other database that has a table of marks."""
    size = len(key.encode())
    if size > _MYSQL_MAX_KEY_BYTES:  # Outside of strict mode, MySQL would cut it to another key.
        raise ValueError(f"the key has {size} bytes, and MySQL's table takes {_MYSQL_MAX_KEY_BYTES}")
    if not _raise_in_mysql(database, key, token):
        raise _stale(key, token)
    if database.read(sql.MYSQL_SHOW_TABLE)[0][1].startswith("CREATE TEMPORARY"):
        raise RuntimeError("ticketing_fence is a temporary table, which fences no other session: drop it")

    for name, *_ in database.read(sql.MYSQL_OTHER_DATABASES):
        try:
            accepted = _raise_in_mysql(database.using(name), key, token)
        except Exception as error:
            if has_code(error, _MYSQL_NO_PRIVILEGE):
                continue
            raise
        if not accepted:
            raise _stale(key, token, f" (the database {name} has a higher mark)")


def _raise_in_mysql(database: Database, key: str, token: int) -> bool:
    """Reads the mark back, because MySQL's count of rows is the same for a stale token and for a repeated one."""
    digits = key.encode().hex()
    database.execute(sql.MYSQL_RAISE, digits, token)
    return int(database.read(sql.MYSQL_READ, digits)[0][0]) == token


def _check_in_sqlite(database: Database, key: str, token: int) -> None:
    """Raises the mark in each file that the transaction could write. Another session may share any one of them."""
    files = database.read(sql.SQLITE_FILES)
    if len(files) == 1:
        if not _has_changed(database.execute(sql.SQLITE_RAISE, key, token)):
            raise _stale(key, token)
        return

    names: dict[str, str] = {}  # A file with two names would wait for its own lock.
    for _, name, path in files:
        if path or name == "main":
            names.setdefault(path, name)
    read_only = []
    for path in sorted(names):  # All sessions lock the files in one order.
        try:
            accepted = _raise_in_sqlite_file(database.using(names[path]), key, token)
        except Exception as error:
            if not has_text(error, "attempt to write a readonly database"):
                raise
            read_only.append(error)
            continue
        if not accepted:
            raise _stale(key, token)
    if len(read_only) == len(names):
        raise read_only[0]


def _raise_in_sqlite_file(file: Database, key: str, token: int) -> bool:
    """Creates the table only after a failure, because a look for the table would take a read lock."""
    try:
        return _has_changed(file.execute(sql.SQLITE_RAISE, key, token))
    except Exception as error:
        if not has_text(error, "no such table"):
            raise
    file.execute(sql.SQLITE_SCHEMA)
    return _has_changed(file.execute(sql.SQLITE_RAISE, key, token))


def _has_changed(rows: int) -> bool:
    if rows < 0:
        raise RuntimeError(
            "fence.check cannot tell whether the token is stale, because the driver reports no count of rows. "
            "In psycopg, call it before you enter pipeline mode."
        )
    return rows > 0


def _stale(key: str, token: int, detail: str = "") -> StaleToken:
    return StaleToken(
        f"{key}: the fencing token {token} is stale{detail}: the lock has been granted to somebody else since; "
        "roll back and stop"
    )
