"""A parent takes a lock, and a worker that it has forked asks for the same one.

The package draws its owners when it is imported, so both processes send the same owner.
Arguments: the server's address and the secret. Each line of output is one outcome.
"""

import asyncio
import os
import sys

from saro_ticketing import TicketBroker, TicketError  # type: ignore[import-not-found]


async def parent(addr: str, secret: str, start_worker: int) -> None:
    broker = TicketBroker([addr], token=secret)
    ticket = await broker.acquire("seat", 20, 60)
    print("parent granted", flush=True)
    os.write(start_worker, b".")
    await asyncio.to_thread(os.wait)
    print("parent released", await ticket.release(), flush=True)


async def worker(addr: str, secret: str) -> None:
    broker = TicketBroker([addr], token=secret)
    await broker.wait_ready(20)
    try:
        await broker.acquire("seat", 1, 60)
        print("worker granted", flush=True)
    except TicketError as error:
        print("worker failed", error.kind, flush=True)


def main(addr: str, secret: str) -> None:
    started, start_worker = os.pipe()
    if os.fork() == 0:
        os.close(start_worker)
        os.read(started, 1)
        asyncio.run(worker(addr, secret))
    else:
        asyncio.run(parent(addr, secret, start_worker))


main(*sys.argv[1:])
