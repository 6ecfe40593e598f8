"""The ASGI application of test_servers.py. It answers as app.py does."""

import asyncio
import contextlib
import importlib
import os
import time
from collections.abc import AsyncIterator

import ticketing_locks

fastapi = importlib.import_module("fastapi")  # The type checker does not have it.

KEY = os.environ["KEY"]
locks = ticketing_locks.Locks()


@contextlib.asynccontextmanager
async def lifespan(_app: object) -> AsyncIterator[None]:
    async with locks.lead(f"{KEY}-{os.getpid()}"):
        yield


def blocking_dependency() -> None:
    """Runs in FastAPI's pool of threads."""
    with locks.lock(KEY, wait=30):
        pass


@locks.lock(f"{KEY}-decorated", wait=30)
async def decorated_dependency(ignored: int = 0) -> None:
    """FastAPI reads its parameters through the decorator."""


async def visit() -> object:
    async with locks.lock(KEY, wait=30) as lock:
        began = time.monotonic_ns()
        await asyncio.sleep(0.005)
        return fastapi.Response(f"{lock.token} {began} {time.monotonic_ns()} {os.getpid()}")


async def block_under_lead() -> int:
    """Blocks the event loop for two leases. If the lead is lost, its block raises, and the answer is a 500."""
    async with locks.lead(KEY, lease=3) as lead:
        print("leading", flush=True)
        time.sleep(6)
        return lead.token


app = fastapi.FastAPI(lifespan=lifespan)
app.get("/", dependencies=[fastapi.Depends(blocking_dependency), fastapi.Depends(decorated_dependency)])(visit)
app.get("/block")(block_under_lead)
