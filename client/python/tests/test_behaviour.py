"""One suite of behaviour, for the native transport, the child process and the stand-in."""

import asyncio
import concurrent.futures
import contextlib
import enum
import gc
import pickle
import threading
import time
from datetime import timedelta

import ticketing_locks as tl
from ticketing_locks.testing import MemoryLocks

from .rig import PATIENCE, Case, needs_server, takes_long


class Behaviour:
    def setUp(self):
        super().setUp()
        self.locks = self.new_locks()

    def assert_free(self, key=None):
        self.locks.lock(key or self.key, wait=20).acquire().release()

    def test_tokens_grow(self):
        tokens = []
        for _ in range(3):
            with self.locks.lock(self.key, wait=0, lease=30) as lock:
                self.assertEqual(lock.key, self.key)
                self.assertTrue(0 < lock.left <= 30)
                self.assertFalse(lock.over.is_set())
                tokens.append(lock.token)
            self.assertTrue(lock.over.is_set())
            self.assertEqual(lock.left, 0)
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_first_lock_with_a_tiny_wait(self):
        self.locks.lock(self.key, wait=0.001).acquire().release()

    def test_timeout_tells_the_rest_of_the_lease(self):
        with self.locks.lock(self.key, lease=timedelta(minutes=2)):
            for wait in 0, timedelta(milliseconds=50):
                with self.assertRaises(tl.Timeout) as raised:
                    self.locks.lock(self.key, wait=wait).acquire()
                self.assertTrue(60 < raised.exception.left <= 121, raised.exception.left)
        copy = pickle.loads(pickle.dumps(raised.exception))
        self.assertEqual((type(copy), copy.left), (tl.Timeout, raised.exception.left))

    def test_invalid(self):
        for key in "", "a b", "a\r", "a\nb", "a\0", "a\x7f", "\ud800", "k" * 129, "é" * 65:
            with self.subTest(key), self.assertRaises(tl.Invalid):
                self.locks.lock(key).acquire()
        times = [{"wait": -1}, {"wait": 3601}, {"wait": tl.FOREVER}, {"wait": float("nan")}]
        for options in *times, {"lease": 0}, {"lease": 0.999}, {"lease": 251}, {"lease": timedelta(days=1)}:
            with self.subTest(options), self.assertRaises(tl.Invalid):
                self.locks.lock(self.key, **options).acquire()
        for name, lease in ("k" * 122, 3), (self.key, 2):
            with self.assertRaises(tl.Invalid):
                self.locks.lead(name, lease=lease).acquire()
        self.assert_free((self.key + "鍵\u2028🔑").ljust(121, "k"))

    def test_wrong_types_and_options(self):
        for key in 1234, b"k", None:
            with self.assertRaisesRegex(TypeError, "a key is a str"):
                self.locks.lock(key)
        for option, meant in ("ttl", "lease"), ("leese", "lease"), ("blocking_timeout", "wait"):
            for take in self.locks.lock, self.locks.lead:
                with self.assertRaisesRegex(TypeError, f"{option}.*use {meant}$"):
                    take(self.key, **{option: 1})

    def test_key_of_an_enum_is_its_value(self):
        with self.locks.lock(enum.Enum("Keys", {"ORDER": self.key}, type=str).ORDER):
            self.assertRaises(tl.Timeout, self.locks.lock(self.key, wait=0).acquire)

    def test_taken_once(self):
        lock = self.locks.lock(self.key)
        with self.assertRaises(RuntimeError):
            lock.release()
        with lock, self.assertRaises(RuntimeError):
            lock.acquire()
        lock.release()

    def test_lease_ends(self):
        with self.assertRaises(tl.NotHeld), self.locks.lock(self.key, lease=1) as lock:
            self.assertTrue(lock.over.wait(PATIENCE))
            self.assertEqual(lock.left, 0)
        self.assert_free()

    def test_error_of_the_work_releases(self):
        with self.assertRaises(KeyError), self.locks.lock(self.key):
            raise KeyError
        self.locks.lock(self.key, wait=0).acquire()

    def test_threads_take_turns(self):
        inside, tokens = [], []

        def work(_):
            with self.locks.lock(self.key, wait=PATIENCE) as lock:
                inside.append(lock)
                time.sleep(0)
                self.assertEqual(inside, [lock])
                tokens.append(inside.pop().token)

        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(work, range(200)))
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_cancel(self):
        with self.locks.lock(self.key) as held:
            held.cancel()
            waiter = self.locks.lock(self.key, wait=PATIENCE)
            with concurrent.futures.ThreadPoolExecutor() as pool:
                waiting = pool.submit(waiter.acquire)
                self.eventually("the end of the wait", lambda: waiter.cancel() or waiting.done())
            self.assertIsInstance(waiting.exception(), tl.Cancelled)
        self.assert_free()

    def test_close_releases_and_begins_anew(self):
        held, leader = self.locks.lock(self.key).acquire(), self.locks.lead(self.key).acquire()
        self.locks.close()
        self.assertTrue(held.over.is_set() and leader.over.is_set())
        with self.assertRaises(tl.Unconfirmed):
            held.release()
        self.locks.lock(self.key, wait=0).acquire()
        self.locks.lead(self.key, wait=20).acquire()

    def test_close_cancels_waiters(self):
        async def main():
            await self.locks.lock(self.key).acquire_async()
            waiter = asyncio.create_task(self.locks.lock(self.key, wait=PATIENCE).acquire_async())
            await asyncio.sleep(0)
            self.locks.close()
            with contextlib.suppress(tl.Cancelled):  # Or its turn came first, and is over.
                self.assertTrue((await waiter).over.wait(PATIENCE))

        asyncio.run(main())
        self.assert_free()

    def test_decorator(self):
        @self.locks.lock(self.key, wait=0)
        def work(times):
            """Does it."""
            return work(times - 1) if times else "done"

        @self.locks.lock(self.key, wait=0)
        async def work_async(times):
            await asyncio.sleep(0)
            return await work_async(times - 1) if times else "done"

        self.assertEqual((work.__name__, work.__doc__), ("work", "Does it."))
        for call in work, lambda times: asyncio.run(work_async(times)):
            with self.assertRaises(tl.Timeout):
                call(1)
            self.assertEqual([call(0), call(0)], ["done", "done"])
        with self.assertRaisesRegex(TypeError, "generator"):
            self.locks.lock(self.key)(lambda: (yield))

    def test_tasks_are_served_in_order(self):
        async def main():
            served = []

            async def work(number):
                async with self.locks.lock(self.key, wait=PATIENCE, lease=30):
                    served.append(number)

            await asyncio.gather(*map(work, range(300)))
            return served

        self.assertEqual(asyncio.run(main()), list(range(300)))

    def test_cancelled_task_leaves_nothing(self):
        async def main():
            async with self.locks.lock(self.key):
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(self.locks.lock(self.key, wait=PATIENCE).acquire_async(), 0.05)
            for _ in range(10):  # These cross their grants.
                task = asyncio.create_task(self.locks.lock(self.key, wait=PATIENCE).acquire_async())
                await asyncio.sleep(0)
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)

        asyncio.run(main())
        self.assert_free()

    def test_blocking_calls_and_loops_mix(self):
        async def release_blocking():
            (await self.locks.lock(self.key, wait=0).acquire_async()).release()

        async def release_in_thread():
            await asyncio.to_thread((await self.locks.lock(self.key, wait=0).acquire_async()).release)

        asyncio.run(release_blocking())
        asyncio.run(release_in_thread())
        asyncio.run(self.locks.lock(self.key, wait=0).acquire().release_async())
        asyncio.run(self.locks.lock(self.key, wait=0).acquire_async()).release()
        asyncio.run(asyncio.run(self.locks.lock(self.key, wait=0).acquire_async()).release_async())
        loop = asyncio.new_event_loop()
        first, second = (loop.run_until_complete(self.locks.lock(self.key + n).acquire_async()) for n in "12")
        asyncio.run(first.release_async())
        loop.run_until_complete(loop.shutdown_asyncgens())
        loop.run_until_complete(self.locks.lock(self.key).acquire_async()).release()
        loop.close()
        asyncio.run(second.release_async())
        self.locks.lock(self.key, wait=0).acquire()

    def test_wait_over(self):
        async def main():
            async with self.locks.lock(self.key) as lock:
                over = asyncio.create_task(lock.wait_over())
                await asyncio.sleep(0.01)
                self.assertFalse(over.done())
            await asyncio.wait_for(over, PATIENCE)

        asyncio.run(main())

    def test_lead_excludes_and_hands_over(self):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            with self.locks.lead(self.key) as leader:
                self.assert_free()
                for wait in 0, 0.05:
                    with self.assertRaises(tl.Timeout):
                        self.locks.lead(self.key, wait=wait).acquire()
                successor = pool.submit(self.locks.lead(self.key, wait=tl.FOREVER).acquire)
                with self.assertRaises(concurrent.futures.TimeoutError):
                    successor.result(0.05)
            self.assertTrue(leader.over.is_set())
            self.assertGreater(successor.result(PATIENCE).token, leader.token)
        successor.result().release()

    @takes_long
    def test_lead_outlasts_its_lease(self):
        async def main():
            async with self.locks.lead(self.key + "-task", lease=4) as leader:
                await asyncio.sleep(5)
                self.assertGreater(leader.left, 0)

        with self.locks.lead(self.key, lease=4) as leader:
            token = leader.token
            asyncio.run(main())
            self.assertEqual((leader.token, leader.over.is_set()), (token, False))


class WithServer(Behaviour):
    def test_address_as_a_string(self):
        server = self.start_server()
        with self.locks.lock(self.key):
            self.run_program(f"tl.Locks('{server.address}').lock(key, wait=0).acquire()")

    def test_exit_releases(self):
        for program in (
            "lock = locks.lock(key, wait=20, lease=250).acquire()",
            "tl.Locks().lock(key, wait=20, lease=250).acquire()",
            "import asyncio\nlock = asyncio.run(locks.lock(key, wait=20, lease=250).acquire_async())",
            "import multiprocessing as m\n"
            "process = m.get_context('fork').Process(target=lambda: locks.lock(key, wait=20, lease=250).acquire())\n"
            "process.start(), process.join()\nassert process.exitcode == 0",
        ):
            self.run_program(program)
        self.assert_free()

    def test_dropped_locks_releases(self):
        tl.Locks({"TICKETING_TRANSPORT": self.transport}).lock(self.key, lease=250).acquire()
        gc.collect()
        self.assert_free()

    def test_fork_leaves_the_parent_its_lock(self):
        self.run_program("""
import sys
with locks.lock(key) as held:
    pid = os.fork()
    for _ in range(50):
        with locks.lock(key + "-both", wait=30): pass
    if pid == 0:
        try:
            held.release()
        except tl.Unconfirmed:
            sys.exit(0)
        sys.exit("the child has released the lock of its parent")
    assert os.waitpid(pid, 0)[1] == 0
    try:
        locks.lock(key, wait=0).acquire()
        sys.exit("the lock is free")
    except tl.Timeout:
        pass
""")

    def test_signal_handler_may_use_locks(self):
        self.run_program("""
import signal, sys
held = locks.lock(key).acquire()
signal.signal(signal.SIGALRM, lambda *_: held.release())
signal.setitimer(signal.ITIMER_REAL, 0.1)
second = locks.lock(key, wait=30).acquire()
signal.signal(signal.SIGALRM, lambda *_: sys.exit(0))
signal.setitimer(signal.ITIMER_REAL, 0.1)
locks.lock(key, wait=30).acquire()
sys.exit("not interrupted")
""")
        self.assert_free()

    def test_mistakes_are_not_plain_busy(self):
        server = self.start_server(TOKEN="right-0123456789abcdef")
        for take in "lock", "lead":
            locks = self.new_locks(ADDRS=server.address, TOKEN="wrong-0123456789abcdef")
            with self.assertRaisesRegex(tl.Misconfigured, "authentication failed"):
                getattr(locks, take)(self.key, wait=3600).acquire()
        one_is_down = self.new_locks(ADDRS=server.address + ",127.0.0.1:1", TOKEN="wrong-0123456789abcdef")
        with self.assertRaisesRegex(tl.Misconfigured, "authentication failed"):
            one_is_down.lock(self.key, wait=1).acquire()
        with self.assertRaises(tl.Busy) as raised:
            server.kill()
            self.new_locks(ADDRS=server.address).lock(self.key, wait=0.05).acquire()
        self.assertNotIsInstance(raised.exception, tl.Misconfigured)
        self.assertIn(server.address, str(raised.exception))


@needs_server
class NativeTest(WithServer, Case):
    transport = "native"


@needs_server
class PipeTest(WithServer, Case):
    transport = "pipe"


class MemoryTest(Behaviour, Case):
    def new_locks(self):
        locks = MemoryLocks()
        self.addCleanup(locks.close)
        return locks

    def test_end_lease(self):
        self.assertFalse(self.locks.end_lease(self.key))
        for take in self.locks.lock, self.locks.lead:
            with self.assertRaises(tl.NotHeld), take(self.key) as lock:
                threading.Timer(0.01, self.locks.end_lease, [self.key]).start()
                with take(self.key, wait=PATIENCE) as successor:
                    self.assertTrue(lock.over.is_set())
                    self.assertGreater(successor.token, lock.token)
