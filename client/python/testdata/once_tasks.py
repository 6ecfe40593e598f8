"""The retries of jobs.md, for test_recipes.py. The first attempt at each job goes wrong."""

import contextvars
import importlib
import os
import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from ticketing_locks import Busy, Locks, Run

YEAR = 366 * 24 * 3600

app = importlib.import_module("celery").Celery("once_tasks")
locks = Locks()


def run_job(name: str, go_wrong: Callable[[], object] = lambda: None) -> bool:
    def job(run: Run) -> None:
        print(f"the job {name} begins")
        if not os.path.exists(name):
            os.mkdir(name)
            go_wrong()
            raise OSError

    return locks.once(name, job, round=YEAR)


def fail_once() -> bool:
    return run_job("fail_once")


def fail_once_and_wait() -> bool:
    return run_job("fail_once_and_wait")


def retry_in_the_job(task: Any) -> bool:
    return run_job("retry_in_the_job", task.retry)


def hang_once() -> bool:
    return run_job("hang_once", lambda: time.sleep(600))


def fail_once_in_a_pool() -> bool:
    with ThreadPoolExecutor() as pool:
        return pool.submit(contextvars.copy_context().run, run_job, "fail_once_in_a_pool").result()


def fail_once_without_the_context() -> bool:
    with ThreadPoolExecutor() as pool:
        return pool.submit(run_job, "fail_once_without_the_context").result()


def die_once() -> bool:
    return run_job("die_once", lambda: os.kill(os.getpid(), signal.SIGKILL))


def terminate_once() -> bool:
    return run_job("terminate_once", lambda: os.kill(os.getpid(), signal.SIGTERM))


for function in fail_once, fail_once_in_a_pool, fail_once_without_the_context:
    app.task(function, autoretry_for=(OSError,), default_retry_delay=0)
app.task(fail_once_and_wait, autoretry_for=(OSError,), default_retry_delay=10)
app.task(retry_in_the_job, bind=True, default_retry_delay=0)
app.task(hang_once, time_limit=8, soft_time_limit=6)
redelivery = {"acks_late": True, "reject_on_worker_lost": True}
for function in die_once, terminate_once:
    app.task(function, autoretry_for=(Busy,), default_retry_delay=5, max_retries=20, **redelivery)
