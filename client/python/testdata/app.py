"""The WSGI application of test_servers.py. It answers: the token, when the work began and ended, and the worker."""

import os
import time
from collections.abc import Callable

if os.environ.get("PATCH"):
    __import__("gevent.monkey").monkey.patch_all()

import ticketing_locks

KEY = os.environ["KEY"]
locks = ticketing_locks.Locks()

with locks.lock(KEY):  # as a migration at start-up would
    pass

if os.environ.get("KEEP"):  # Its end is announced to the process that forks the workers.
    kept = locks.lock(f"{KEY}-kept", lease=1).acquire()


def application(_environ: object, start_response: Callable[[str, list[tuple[str, str]]], object]) -> list[bytes]:
    with locks.lock(KEY, wait=30) as lock:
        began = time.monotonic_ns()
        time.sleep(0.005)
        body = f"{lock.token} {began} {time.monotonic_ns()} {os.getpid()}".encode()
    start_response("200 OK", [("Content-Length", str(len(body)))])
    return [body]
