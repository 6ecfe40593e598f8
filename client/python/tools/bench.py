"""Takes locks until its input ends, and answers each line with the locks and the seconds so far.

Each caller has its own key, and checks every reply. Redis gets hiredis, a connection for each caller without a pool
between, and a script that was loaded before.
"""

from __future__ import annotations

import asyncio
import importlib
import os
import sys
import threading
import time
from collections.abc import Awaitable, Callable
from typing import Any

import ticketing_locks

LEASE = 30
COMPARE_AND_DELETE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"


def redis_client(module: str) -> Any:
    host, _, port = os.environ["REDIS_ADDR"].rpartition(":")
    options = {"single_connection_client": True, "socket_timeout": None}  # A time limit costs Redis a poll.
    return importlib.import_module(module).Redis(host=host, port=int(port), **options)


def check(reply: object) -> None:
    if not reply:
        raise RuntimeError(f"Redis answers {reply!r}")


class Bench:
    def __init__(self, on_redis: bool, callers: int) -> None:
        self._on_redis = on_redis
        self._locks = ticketing_locks.Locks({"TICKETING_TRANSPORT": "native"})
        self._keys = [f"bench-python-{os.getpid()}-{caller}" for caller in range(callers)]
        self._counts = dict.fromkeys(self._keys, 0)
        self._clients: list[Any] = []  # of redis.asyncio
        self._running = True

    def in_threads(self) -> None:
        def call(key: str, once: Callable[[], None]) -> None:
            while self._running:
                once()
                self._counts[key] += 1

        threading.excepthook = lambda failure: fail(failure.exc_value)
        threads = [threading.Thread(target=call, args=(key, self._blocking(key))) for key in self._keys]
        for thread in threads:
            thread.start()
        self._answer()
        for thread in threads:
            thread.join()

    async def in_tasks(self) -> None:
        async def call(key: str, once: Callable[[], Awaitable[None]]) -> None:
            while self._running:
                await once()
                self._counts[key] += 1

        calls = [call(key, await self._awaitable(key)) for key in self._keys]
        await asyncio.gather(asyncio.to_thread(self._answer), *calls)
        for client in self._clients:
            await client.aclose()

    def _blocking(self, key: str) -> Callable[[], None]:
        def ticketing() -> None:
            self._locks.lock(key, lease=LEASE).acquire().release()

        def redis() -> None:
            owner = os.urandom(16)
            check(client.set(key, owner, nx=True, px=LEASE * 1000))
            check(client.evalsha(script, 1, key, owner))

        if not self._on_redis:
            return ticketing
        client = redis_client("redis")
        script = client.script_load(COMPARE_AND_DELETE)
        return redis

    async def _awaitable(self, key: str) -> Callable[[], Awaitable[None]]:
        async def ticketing() -> None:
            lock = await self._locks.lock(key, lease=LEASE).acquire_async()
            await lock.release_async()

        async def redis() -> None:
            owner = os.urandom(16)
            check(await client.set(key, owner, nx=True, px=LEASE * 1000))
            check(await client.evalsha(script, 1, key, owner))

        if not self._on_redis:
            return ticketing
        client = redis_client("redis.asyncio")
        self._clients.append(client)
        script = await client.script_load(COMPARE_AND_DELETE)
        return redis

    def _answer(self) -> None:
        began = time.monotonic()
        for _ in sys.stdin:
            print(sum(self._counts.values()), time.monotonic() - began, flush=True)
        self._running = False


def fail(error: BaseException | None) -> None:
    print(f"bench: {error!r}", file=sys.stderr, flush=True)
    os._exit(1)


def main() -> None:
    systems = ("ticketing", "ticketing-asyncio", "redis", "redis-asyncio")
    if len(sys.argv) != 3 or sys.argv[1] not in systems:
        sys.exit(f"usage: bench {'|'.join(systems)} CALLERS")
    system, callers = sys.argv[1], int(sys.argv[2])
    bench = Bench(system.startswith("redis"), callers)
    try:
        if system.endswith("asyncio"):
            asyncio.run(bench.in_tasks())
        else:
            bench.in_threads()
    except Exception as error:
        fail(error)


if __name__ == "__main__":
    main()
