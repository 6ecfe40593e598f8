"""Celery as the manuals of Flask and Django set it up, for test_recipes.py. FRAMEWORK chooses one of them."""

import importlib
import os
import time
from typing import Any

from ticketing_locks import Locks, Run
from ticketing_locks.celery import LockedTask

celery = importlib.import_module("celery")
locks = Locks()

if os.environ["FRAMEWORK"] == "flask":
    flask_app = importlib.import_module("flask").Flask("shop")

    class FlaskTask(LockedTask):
        def __call__(self, *args: object, **kwargs: object) -> object:
            with flask_app.app_context():
                return self.run(*args, **kwargs)

    app = celery.Celery(flask_app.name, task_cls=FlaskTask)
    app.set_default()
    options = {}
else:
    os.environ["DJANGO_SETTINGS_MODULE"] = "django.conf.global_settings"
    app = celery.Celery("shop")
    app.config_from_object("django.conf:settings", namespace="CELERY")
    app.autodiscover_tasks()
    has_own_base = celery.VERSION >= (5, 4)
    base = importlib.import_module("celery.contrib.django.task").DjangoTask if has_own_base else celery.Task
    options = {"base": type("Base", (LockedTask, base), {})}


def visit(number: int) -> tuple[float, float]:
    began = time.monotonic()
    time.sleep(0.3)
    return began, time.monotonic()


@locks.once("report", round=366 * 24 * 3600)
def send_report(task: Any, run: Run) -> None:
    print(f"attempt {task.request.retries} at the report")
    if task.request.retries < 2:
        raise OSError


celery.shared_task(lock_key="visit", on_duplicate="retry", lock_retry_delay=0.2, **options)(visit)
retries = {"autoretry_for": (OSError,), "retry_kwargs": {"countdown": 0, "expires": None}}
celery.shared_task(base=celery.Task, bind=True, **retries)(send_report)
