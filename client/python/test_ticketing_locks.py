"""Run with: python3 -m unittest. The binary is played by client/testdata/pipe."""

import asyncio
import gc
import os
import signal
import subprocess
import sys
import threading
import time
import unittest

import ticketing_locks as tl

FAKE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "testdata", "pipe")


class LocksTest(unittest.TestCase):
    def setUp(self):
        self.locks = tl.Locks({"TICKETING_BINARY": FAKE})
        self.addCleanup(self.locks.close)

    def expect_releases(self, want):
        """Waits until the binary has read so many releases."""
        limit = time.monotonic() + 10
        while True:
            with self.locks.lock("releases") as lock:
                if lock.token == want + 1:
                    return
            self.assertLess(time.monotonic(), limit, f"{lock.token - 1} releases, want {want}")

    def test_releases(self):
        with self.locks.lock("unconfirmed"):
            pass
        with self.assertRaises(tl.NotHeld), self.locks.lock("not-held"):
            pass
        with self.assertRaises(KeyError):  # the error of the work goes first
            with self.locks.lock("not-held"):
                raise KeyError
        lock = self.locks.lock("token-1").acquire()
        lock.release()
        lock.release()
        with self.assertRaises(RuntimeError):
            lock.acquire()

    def test_taken_by_two_threads(self):
        lock, outcomes = self.locks.lock("waits"), []

        def acquire():
            try:
                lock.acquire()
            except (RuntimeError, tl.Cancelled) as error:
                outcomes.append(type(error))
                lock.cancel()

        threads = [threading.Thread(target=acquire) for _ in range(2)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(10)
        self.assertEqual(outcomes, [RuntimeError, tl.Cancelled])

    def test_interrupt(self):
        """What is granted to a caller who has gone is given back."""
        for key, released in ("waits", 0), ("late", 1):
            threading.Timer(0.1, signal.pthread_kill, [threading.main_thread().ident, signal.SIGINT]).start()
            with self.assertRaises(KeyboardInterrupt):
                self.locks.lock(key).acquire()
            self.expect_releases(released)

    def test_child_dies(self):
        with self.locks.lock("token-2") as lock:
            self.assertEqual(lock.token, 2)
        self.locks._child.process.kill()
        self.locks._child.process.wait()
        with self.locks.lock("token-3") as lock:  # at once, perhaps before anybody has noticed
            self.assertEqual(lock.token, 3)

    def test_asyncio(self):
        async def main():
            async with self.locks.lock("token-5") as lock:
                self.assertEqual(lock.token, 5)
            with self.assertRaises(tl.NotHeld):
                async with self.locks.lock("not-held"):
                    pass
            for key, released in ("waits", 2), ("late", 3):
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(self.locks.lock(key).__aenter__(), 0.1)
                self.expect_releases(released)

        asyncio.run(main())

    def test_fork(self):
        """A forked process has a child of its own. It does not keep that of its parent, nor release what its parent holds."""
        program = """
import os, time, ticketing_locks
locks = ticketing_locks.Locks()
reader, writer = os.pipe()
def say(number):  # Both processes write at once. With PYTHONUNBUFFERED, print writes the newline separately.
    os.write(1, b"%d\\n" % number)
with locks.lock("token-1") as held:
    if os.fork() == 0:
        try:
            held.release()
        except ticketing_locks.Unconfirmed:
            os.write(writer, b"x")
        with locks.lock("releases") as lock:
            say(lock.token)
        time.sleep(60)
    os.read(reader, 1)
    with locks.lock("releases") as lock:
        say(lock.token)
say(locks._child.process.pid)
"""
        environ = {**os.environ, "TICKETING_BINARY": FAKE, "PYTHONPATH": os.path.dirname(os.path.abspath(__file__))}
        parent = subprocess.Popen(
            [sys.executable, "-c", program], env=environ, stdout=subprocess.PIPE, start_new_session=True
        )
        self.addCleanup(os.killpg, parent.pid, signal.SIGKILL)
        self.addCleanup(parent.stdout.close)
        one, other, pid = sorted(int(parent.stdout.readline()) for _ in range(3))
        self.assertEqual((one, other), (1, 1))
        parent.wait()
        self.expect_end(pid)

    def test_dropped(self):
        """Who makes a Locks for each request keeps no processes."""
        with tl.Locks({"TICKETING_BINARY": FAKE}).lock("pid") as lock:
            pid = lock.token
            gc.collect()
            self.assertGreater(lock.left, 0)
        del lock
        gc.collect()
        self.expect_end(pid)

    def expect_end(self, pid):
        limit = time.monotonic() + 10
        while os.path.exists(f"/proc/{pid}"):
            self.assertLess(time.monotonic(), limit, "the child lives on")
            time.sleep(0.01)


if __name__ == "__main__":
    unittest.main()
