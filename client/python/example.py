"""Three seats, five buyers. The lock makes them take turns; the fence refuses one who was paused past its lease."""

import os
import sqlite3
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

from ticketing_locks import Locks, NotHeld, Unconfirmed, fence

locks = Locks()


def buy(path: str, buyer: str) -> bool:
    bought = False
    with suppress(NotHeld, Unconfirmed):  # A committed sale stands, even if the release fails.
        with locks.lock("seats", wait=10, lease=30) as lock:
            bought = sell(path, lock.key, lock.token)
    # Print only after the release, because a write can block.
    print(f"{buyer}: bought a seat" if bought else f"{buyer}: sold out")
    return bought


def sell(path: str, key: str, token: int) -> bool:
    with closing(sqlite3.connect(path)) as database, database:  # One transaction.
        fence.check(database, key, token)  # It comes first, because anything read before it may be out of date.
        (free,) = database.execute("SELECT free FROM stock WHERE item = 'seat'").fetchone()
        if free == 0:
            return False
        database.execute("UPDATE stock SET free = ? WHERE item = 'seat'", (free - 1,))
        return True


def create_stock(path: str, seats: int) -> None:
    with closing(sqlite3.connect(path)) as database, database:
        database.execute(fence.schema("sqlite"))
        database.execute("CREATE TABLE stock (item TEXT PRIMARY KEY, free INTEGER)")
        database.execute("INSERT INTO stock VALUES ('seat', ?)", (seats,))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "stock.db")
        create_stock(path, seats=3)
        with ThreadPoolExecutor() as pool:
            sold = sum(pool.map(lambda n: buy(path, f"buyer {n}"), range(5)))
        print(f"{sold} seats sold")
