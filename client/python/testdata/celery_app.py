"""The tasks of test_servers.py, and the checks that call them. Redis has the messages and the results."""

import importlib
import os
import time

import ticketing_locks

celery = importlib.import_module("celery")  # The type checker does not have it.

KEY = os.environ["KEY"]
REDIS_URL = os.environ["REDIS_URL"]
PATIENCE = 60

# With Celery's broker in files, a worker can read a message before it has been written, and then it exits.
app = celery.Celery(broker=REDIS_URL, backend=REDIS_URL)
app.conf.worker_prefetch_multiplier = 10
locks = ticketing_locks.Locks()

with locks.lock(KEY, wait=30):  # before the worker forks
    pass


def visit() -> tuple[int, int, int]:
    with locks.lock(KEY, wait=30) as lock:
        began = time.monotonic_ns()
        time.sleep(0.02)
        return lock.token, began, time.monotonic_ns()


@locks.lock(KEY, wait=3600, lease=250)
def decorated() -> str:
    return "done"


visit_task = app.task(visit)
decorated_task = app.task(decorated)


def check_turns() -> None:
    results = [visit_task.delay() for _ in range(12)]
    visits = sorted(result.get(PATIENCE) for result in results)
    times = [at for _, *span in visits for at in span]
    assert times == sorted(times), visits


def check_time_limit() -> None:
    """Checks that a task which is interrupted in the queue leaves it, and that its process can still lock."""
    with locks.lock(KEY, lease=250):
        error = decorated_task.apply_async(soft_time_limit=1).get(PATIENCE, propagate=False)
        assert type(error).__name__ == "SoftTimeLimitExceeded", error
    for _ in range(6):
        assert decorated_task.delay().get(PATIENCE) == "done"
