"""The threads, signals and event loops around the native transport."""

import ticketing_locks as tl

from .rig import Case, needs_server, takes_long


@needs_server
class RuntimeTest(Case):
    def test_asyncio_starts_no_thread_or_process(self):
        self.run_program("""
import _thread, asyncio, subprocess, threading
_thread.start_new_thread = threading.Thread.start = subprocess.Popen = None
async def main():
    async with locks.lock(key), locks.lead(key):
        pass
asyncio.run(main())
""")

    def test_loops_and_closed_clients_leave_no_descriptors(self):
        self.run_program("""
import asyncio
async def main():
    async with locks.lock(key): pass
def use():
    asyncio.run(main())
    loop = asyncio.new_event_loop()
    loop.run_until_complete(main())
    loop.close()
    other = tl.Locks()
    with other.lock(key): pass
    other.close()
    return len(os.listdir("/dev/fd"))
first = use()
assert [use() for _ in range(5)] == [first] * 5
""")

    def test_lock_ends_while_its_loop_is_blocked(self):
        self.run_program("""
import asyncio
async def main():
    lock = await locks.lock(key, lease=1).acquire_async()
    assert lock.over.wait(30)
asyncio.run(main())
""")

    def test_interrupts_at_any_line_leave_a_client_that_works(self):
        """Raises KeyboardInterrupt at the first line of a lock and its release, then at the second, and so on."""
        step = 1 if self.environment().get("LONG") else 17
        self.run_program(f"""
import itertools, sys
def interrupt_at(line):
    lines = itertools.count()
    def trace(frame, event, _):
        # Python runs no signal handler between the end of a `with` block and the release of its lock.
        leaves = event == "line" and "with self._mutex" in linecache.getline(frame.f_code.co_filename, frame.f_lineno)
        if event == "line" and not leaves and "_native" in frame.f_code.co_filename and next(lines) == line:
            raise KeyboardInterrupt
        return trace
    sys.settrace(trace)
import linecache
with locks.lock(key): pass
for line in itertools.count(0, {step}):
    lock = locks.lock(f"{{key}}-{{line}}", lease=250)
    try:
        interrupt_at(line)
        lock.acquire().release()
        break
    except KeyboardInterrupt:
        pass
    finally:
        sys.settrace(None)
    if lock.token:
        lock.release()
    try:
        with locks.lock(lock.key, wait=20): pass
    except tl.Error as error:
        sys.exit(f"after an interrupt at line {{line}}: {{error!r}}")
assert line > 100
""")

    def test_handlers_that_release_at_any_moment(self):
        self.run_program("""
import contextlib, signal
spare = [locks.lock(f"{key}-{n}", lease=250).acquire() for n in range(200)]
keys = [lock.key for lock in spare]
def release(*_):
    with contextlib.suppress(tl.Unconfirmed):
        spare.pop().release()
    if spare:
        signal.setitimer(signal.ITIMER_REAL, 0.0002)
signal.signal(signal.SIGALRM, release)
release()
while spare:
    with locks.lock(key): pass
for other in keys:
    with locks.lock(other, wait=20): pass
""")

    @takes_long
    def test_idle_connection_is_kept_alive(self):
        server = self.start_server(IDLE_TIMEOUT="15s")
        locks = self.new_locks(ADDRS=server.address)
        with locks.lock(self.key) as held:
            (connection,) = held._handle._engine.broker.router.connections
            with self.assertRaises(tl.Timeout):
                locks.lock(self.key, wait=6).acquire()
            self.assertFalse(held.over.wait(17))
            self.assertFalse(connection.closed)
