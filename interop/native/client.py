#!/usr/bin/env python3
"""A client of the lock server in one file, written from docs/protocol.md alone: it is the test of that page.

It speaks the lines of `ticketing pipe` (docs/languages.md). Programs use client/python, which is complete.
"""

import asyncio
import contextlib
import hashlib
import hmac
import itertools
import math
import os
import random
import secrets
import socket
import ssl
import struct
import sys
import time

RECALL = FEATURES = 2**64 - 1  # as a token, and as the owner of a ping
LOST = (b"", 0, 0, 0, "the connection ended")  # in place of an answer


def clock():
    """Seconds on a clock that runs on while the machine is suspended, where there is one."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


def mac(token, *parts):
    return hmac.new(token, b"".join(parts), hashlib.sha256).digest()


class Refused(Exception):
    """There is no connection, and the reason is not the network."""


class Connection:
    """A connection whose server has proved that it knows the token."""

    def __init__(self, addr):
        self.addr = addr
        self.acquires, self.releases = {}, {}  # futures of the answers, by owner
        self.orphans = {}  # keys of acquires that nobody waits for any more, by owner
        self.left = asyncio.Event()  # no new requests go here
        self.output = None
        self.features, self.informed = 0, asyncio.Event()  # set by the pong, or at the end
        self.heard = self.wrote = self.pinged = clock()

    async def open(self, token, tls):
        host, port = self.addr.rsplit(":", 1)
        self.input, self.output = await asyncio.open_connection(host.strip("[]"), port, ssl=tls)
        binding = b""
        if tls:
            certificate = self.output.get_extra_info("ssl_object").getpeercert(binary_form=True)
            binding = b"\0" + hashlib.sha256(certificate).digest()
        greeting = await self.input.readuntil(b"\n")
        if not greeting.startswith(b"SHA256 "):
            raise Refused(greeting.decode("ascii", "replace").strip())
        theirs, ours = greeting[7:-1], secrets.token_bytes(32)
        name = b"client.py[%d]" % os.getpid()
        proof = mac(token, b"ticketing v1 client\0", theirs, ours, binding, name)
        self.output.write(struct.pack(">BBH", 1, len(name), 0) + ours + proof + name)

        welcome = await self.input.readexactly(24)
        if welcome[:1] == b"E":
            raise Refused((await self.input.readexactly(welcome[1])).decode())
        _, role, length, _, self.domain = struct.unpack(">BBHI16s", welcome)
        proof = await self.input.readexactly(32)
        if not hmac.compare_digest(proof, mac(token, b"ticketing v1 server\0", ours, theirs, binding)):
            raise Refused("the server does not know the token")
        self.leader = (await self.input.readexactly(length)).decode()
        self.serves = role == 1
        self.heard = clock()
        self.send(b"P", FEATURES)

    def close(self):
        self.informed.set()
        if self.output and not self.output.is_closing():
            if self.acquires or self.orphans:  # what is unsent must not arrive behind its recall
                linger = struct.pack("ii", 1, 0)
                self.output.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
            self.output.transport.abort()

    def send(self, op, owner=0, key=b"", wait=0, last=0):
        self.output.write(struct.pack(">cBHIQQ", op, len(key), 0, wait, owner, last) + key)
        self.wrote = clock()

    def acquire(self, owner, key, wait, lease, age):
        self.acquires[owner] = asyncio.get_running_loop().create_future()
        self.send(b"A", owner, key, wait, lease << 32 | (age if self.features & 1 else 0))
        return self.acquires[owner]

    def release(self, owner, key, token):
        self.releases[owner] = asyncio.get_running_loop().create_future()
        self.send(b"R", owner, key, 0, token)
        return self.releases[owner]

    def withdraw(self, owner, key):
        if self.acquires.pop(owner, None):
            self.orphans[owner] = key
            self.send(b"R", owner, key)

    async def read(self, client):
        """Hand out the answers until the connection ends, or is left and has answered everything."""
        try:
            while not self.left.is_set() or self.acquires or self.releases or self.orphans:
                op, length, code, ms, owner, token = struct.unpack(">cBHIQQ", await self.input.readexactly(24))
                text = (await self.input.readexactly(length)).decode()
                self.heard = clock()
                if op == b"M":
                    client.moved(self, token, text)
                elif op == b"E" and owner == 0:
                    break
                elif owner in self.orphans and op in b"ATBE":
                    key = self.orphans.pop(owner)
                    if op in b"AE":
                        client.start(client.release(key, owner, token or RECALL))
                elif op == b"P" and owner == FEATURES:
                    self.features = token
                    self.informed.set()
                elif op in b"RN" and token == 0 or op == b"P":
                    pass  # a withdrawal, whose acquire has its own answer, or a pong
                else:
                    waiting = self.acquires if owner in self.acquires else self.releases
                    answer = waiting.pop(owner, None)
                    if answer and not answer.done():
                        answer.set_result((op, code, ms / 1000, token, text))
        except (OSError, EOFError):
            pass
        client.leave(self)
        self.close()
        for owner, key in self.orphans.items():
            client.start(client.release(key, owner, RECALL))
        for answer in [*self.acquires.values(), *self.releases.values()]:
            if not answer.done():
                answer.set_result(LOST)

    async def watch(self):
        """Ask a silent server whether it lives."""
        while not self.output.is_closing():
            await asyncio.sleep(0.5)
            now = clock()
            if now - self.heard >= 15:
                self.close()
            elif now - min(self.wrote, max(self.heard, self.pinged)) >= 5:
                self.pinged = now
                self.send(b"P")


class Client:
    def __init__(self, addrs, token, tls):
        self.addrs, self.token, self.tls = addrs, token, tls
        self.leader, self.term, self.domain = "", 0, None
        self.why = "no server was reached"
        self.serving, self.found = None, asyncio.Event()  # the connection for new requests
        self.ends = {}  # of the locks that are held, by owner
        self.tasks = set()
        self.start(self.connect())

    def start(self, work):
        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)

    async def connect(self):
        """Keep a connection to the node that leads."""
        pause = 0.1
        for turn in itertools.count():
            c = Connection(self.leader or self.addrs[turn % len(self.addrs)])
            self.leader, opened = "", clock()
            try:
                await asyncio.wait_for(c.open(self.token, self.tls), 5)
                self.admit(c)
                if not c.serves:
                    self.leader = c.leader
                    raise Refused("it does not lead")
            except (OSError, EOFError, ValueError, asyncio.TimeoutError, Refused) as e:
                self.why = f"{c.addr}: {e or type(e).__name__}"
                c.close()
            else:
                self.serving = c
                self.found.set()
                self.start(c.read(self))
                self.start(c.watch())
                await c.left.wait()
                if clock() - opened > 1:
                    pause = 0.1
                if self.leader:
                    continue
            await asyncio.sleep(pause * random.uniform(0.5, 1))
            pause = min(2 * pause, 3)

    def admit(self, c):
        if self.domain not in (None, c.domain):
            if max(self.ends.values(), default=0) > clock():
                raise Refused("another domain, and locks of the old one are held")
            self.term = 0
        self.domain = c.domain

    def moved(self, c, term, leader):
        if term < self.term:
            return
        self.term, self.leader = term, leader
        if leader != c.addr:
            self.leave(c)

    def leave(self, c):
        c.left.set()
        if self.serving is c:
            self.serving = None
            self.found.clear()

    async def leading(self, until):
        """The connection for a new request; None if there is none until then."""
        while not self.serving and clock() < until:
            try:
                await asyncio.wait_for(self.found.wait(), until - clock())
            except asyncio.TimeoutError:
                break
        return self.serving

    async def acquire(self, key, wait, lease):
        """Return the owner, token and end of a lock, or a line that says why there is none."""
        began = clock()
        until, pause = began + (wait or 1), 0.05
        while True:
            c = await self.leading(until)
            if not c:
                return f"busy {self.why}"
            if clock() - began > 0.5:  # a place in a queue is worth a round trip
                with contextlib.suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(c.informed.wait(), until - clock())
                if self.serving is not c:
                    continue
            owner = secrets.randbelow(RECALL) + 1
            left = min(wait, max(0.001, until - clock()))
            sent = clock()
            age = min(int((sent - began) * 1000), 3_600_000)
            answer = c.acquire(owner, key, math.ceil(left * 1000), int(lease * 1000), age)
            try:
                op, code, ms, token, text = await asyncio.wait_for(asyncio.shield(answer), left + 10)
            except asyncio.TimeoutError:
                c.withdraw(owner, key)
                return f"unknown {lease}"
            except asyncio.CancelledError:
                c.withdraw(owner, key)
                raise
            if op == b"A":
                ms = min(ms, clock() - sent)
                end = sent + ms + lease - (0.05 + lease / 100 + ms / 1000)
                if clock() < end:
                    self.ends[owner] = end
                    return owner, token, end
                await self.release(key, owner, token)
                return f"unknown {lease}"
            if op == b"T":
                return f"timeout {ms}"
            if op == b"E" and code in (2, 3, 4, 5):
                return f"invalid {text}"
            if op != b"B" and await self.release(key, owner, RECALL) == "unconfirmed":
                return f"unknown {lease}"
            if self.serving is c:  # else another node may serve already
                await asyncio.sleep(max(ms, pause))
                pause = min(2 * pause, 1)
            if clock() >= until:
                return f"busy {text or code}"

    async def release(self, key, owner, token):
        until, lost, pause = clock() + 5, False, 0.05
        end = self.ends.pop(owner, 0)
        while (c := await self.leading(until)) and clock() < until:
            try:
                op, _, ms, _, _ = await asyncio.wait_for(c.release(owner, key, token), until - clock())
            except asyncio.TimeoutError:
                break
            if op == b"R" or op == b"N" and lost and clock() < end:
                return "released"
            if op == b"N":
                return "not-held"
            lost = lost or op != b"B"
            await asyncio.sleep(max(ms, pause))
            pause *= 2
        return "unconfirmed"


async def lock(client, ident, wait, lease, key, done):
    """One acquire, from its line until its lock is over."""
    read = clock()
    try:
        got = await client.acquire(key.encode(), float(wait), float(lease))
    except asyncio.CancelledError:
        got = "cancelled"
    if isinstance(got, str):
        say(ident, got)
        return
    owner, token, end = got
    say(ident, f"granted {token} {math.floor((end - read) * 1000) / 1000}")
    try:
        await asyncio.wait_for(done.wait(), max(0, end - clock()))
    except asyncio.TimeoutError:
        client.ends.pop(owner)
        say(ident, "ended")
        return
    say(ident, await client.release(key.encode(), owner, token))


def say(*words):
    print(*words, flush=True)


async def main():
    ca = os.environ.get("TICKETING_TLS_CA")
    client = Client(
        os.environ["TICKETING_ADDRS"].split(","),
        os.environ.get("TICKETING_TOKEN", "").encode(),
        ssl.create_default_context(cafile=ca) if ca else None,
    )
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    say("ticketing 1")
    locks = {}
    while line := (await lines.readline()).decode().rstrip("\n"):
        op, ident, *rest = line.split(" ", 4)
        if op == "acquire":
            done = asyncio.Event()
            locks[ident] = asyncio.create_task(lock(client, ident, *rest, done)), done
        elif op == "release":
            locks[ident][1].set()
        elif op == "cancel":
            locks[ident][0].cancel()
        else:
            say("- invalid unknown request")
    for task, done in locks.values():
        done.set()
    if locks:
        await asyncio.wait([task for task, _ in locks.values()], timeout=5)


if __name__ == "__main__":
    asyncio.run(main())
