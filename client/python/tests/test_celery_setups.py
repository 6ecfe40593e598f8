"""The set-ups that the manuals of Celery, Flask and Django teach. Tasks run eagerly, or through Celery's tracer."""

import asyncio
import contextlib
import importlib.util
import unittest
import warnings
from unittest import mock

import ticketing_locks as tl

from .rig import Case

HAS_FRAMEWORKS = all(map(importlib.util.find_spec, ["celery", "flask", "django"]))
if HAS_FRAMEWORKS:
    import celery
    import celery.signals
    import flask
    from celery.app.trace import build_tracer
    from celery.contrib.django.task import DjangoTask
    from django.utils.functional import SimpleLazyObject

    from ticketing_locks.celery import LockedTask


@unittest.skipUnless(HAS_FRAMEWORKS, "no Celery, Flask or Django: client/test python installs them")
class CeleryCase(Case):
    in_memory = True

    def setUp(self):
        super().setUp()
        self.locks = self.new_locks()
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        stack.enter_context(self.locks.stand_in_for(LockedTask.locks))
        self.app = self.new_app()

    def new_app(self, **options):
        return celery.Celery(broker="memory://", backend="cache+memory://", set_as_current=False, **options)

    def task(self, function, **options):
        function.__name__ = "task"  # Celery writes source code with this name.
        self.app.tasks.pop("task", None)
        return self.app.task(function, **{"name": "task", "bind": True, "shared": False, "lazy": False, **options})

    def deliver(self, task, sent=None, **request):
        """Runs a message as a worker does. Returns its state or result, and the message that it has sent again."""
        if sent:
            request.update(retries=sent["retries"], headers=dict(sent["headers"] or {}))
        with mock.patch.object(task, "apply_async") as send:
            outcome = build_tracer(task.name, task, app=self.app)("id", (), {}, {"id": "id", **request})
        return outcome.info.state if outcome.info else outcome.retval, send.call_args and send.call_args.kwargs


class BaseClassTest(CeleryCase):
    def flask_task(self, base):
        application = flask.Flask("shop")

        class FlaskTask(base):
            def __call__(self, *args, **kwargs):
                with application.app_context():
                    return self.run(*args, **kwargs)

        return FlaskTask

    def test_every_base_class_takes_the_lead(self):
        class CallsSuper(LockedTask):
            def __call__(self, *args, **kwargs):
                return super().__call__(*args, **kwargs)

        class OwnInit(self.flask_task(LockedTask)):
            def __init__(self):
                self.users = {}

        plain = self.flask_task(celery.Task)
        for bases in (
            (self.flask_task(LockedTask),),
            (plain, LockedTask),
            (LockedTask, plain),
            (CallsSuper, plain),
            (OwnInit,),
            (DjangoTask, LockedTask),
            (LockedTask, DjangoTask),
        ):
            with self.subTest(bases):
                options = {"base": type("Base", bases, {}), "lock_key": self.key, "autoretry_for": (Exception,)}
                task = self.task(lambda task: (task.lock.key, flask.has_app_context()), **options)
                self.assertEqual(self.deliver(task), ((self.key, DjangoTask not in bases), None))
                with self.locks.lead(self.key):
                    self.assertEqual((self.deliver(task), task()), ((None, None), None))
                    state, sent = self.deliver(task, retries=1)
                    self.assertEqual((state, sent["retries"]), ("RETRY", 1))

    def test_task_that_calls_itself_takes_the_other_key(self):
        def work(task, order):
            return task.lock.key if order else task(1)

        task = self.task(work, base=self.flask_task(LockedTask), lock_key=lambda order: f"order-{order}")
        self.assertEqual(task(0), "order-1")

    def test_base_class_that_runs_a_coroutine(self):
        class AsyncTask(LockedTask):
            def __call__(self, *args, **kwargs):
                return asyncio.run(self.run(*args, **kwargs))

        async def work(task):
            await asyncio.sleep(0)
            return self.is_held(take="lead")

        self.assertTrue(self.task(work, base=AsyncTask, lock_key=self.key)())

    def test_tasks_of_celery_itself_take_no_lead(self):
        class Base(self.flask_task(LockedTask)):
            lock_key = self.key

        accumulate = self.new_app(task_cls=Base).tasks["celery.accumulate"]
        with self.locks.lead(self.key):
            self.assertEqual(accumulate(1, 2, index=0), 1)


class OptionsTest(CeleryCase):
    def test_all_forms_of_a_key_function(self):
        for lock_key in (
            lambda self, order, amount: f"order-{order}",
            lambda self, order, amount=0: f"order-{order}",
            lambda self, *args, **kwargs: f"order-{args[0]}",
            lambda order, amount: f"order-{order}",
            staticmethod(lambda order, amount: f"order-{order}"),
            classmethod(lambda cls, order, amount: f"order-{order}"),
            property(lambda self: "order-7"),
        ):
            base = type("Base", (LockedTask,), {"lock_key": lock_key})
            with self.subTest(lock_key):
                self.assertEqual(self.task(lambda task, order, amount: task.lock.key, base=base)(7, 50), "order-7")

    def test_key_that_is_set_on_the_instance(self):
        class Base(LockedTask):
            def __init__(self):
                self.lock_key = "stock"

        self.assertEqual(self.task(lambda task: task.lock.key, base=Base)(), "stock")

    def test_bad_options_are_named_at_set_up(self):
        class OwnInit(LockedTask):
            def __init__(self):
                pass

        for name, values in {
            "lock_lease": ["30s", 3600, 0, float("nan"), [30]],
            "lock_retry_delay": ["10s", None, 3601],
            "lock_key": ["import feed", "", "k" * 129, 7, lambda task, order, amount=0: "k", lambda order: "k"],
            "locks": [tl.Locks, "10.0.0.1"],
        }.items():
            for value in values:
                for base in LockedTask, OwnInit:
                    with self.subTest(name=name, value=value), self.assertRaisesRegex(tl.Invalid, f"^task: {name}"):
                        self.task(lambda task, order, amount: None, base=base, **{name: value})

    def test_set_up_leaves_lazy_members_alone(self):
        connect = mock.Mock(return_value=self.locks)
        base = type("Base", (LockedTask,), {"db": SimpleLazyObject(connect), "locks": SimpleLazyObject(connect)})
        task = self.task(lambda task: "done", base=base)
        connect.assert_not_called()
        self.assertEqual(task(), "done")

    def test_client_that_is_set_after_the_set_up(self):
        task = self.task(lambda task: "done", base=LockedTask, locks=None)
        task.locks = self.locks
        self.assertEqual(task(), "done")

    def test_decorator_above_that_of_celery_gives_a_warning(self):
        for decorator in self.locks.lock("k"), self.locks.lead(lambda: "k"), self.locks.once("k", round=60):
            for lazy in True, False:
                with self.assertWarnsRegex(UserWarning, "below Celery's"):
                    decorator(self.task(lambda task: None, lazy=lazy))

    def test_unknown_options_give_a_warning(self):
        for name, advice in ("lock_prefix", "has no namespaces"), ("lock_timeout", "lock_lease"):
            with self.assertWarnsRegex(UserWarning, f"{name}.*{advice}"):
                self.task(lambda task: None, base=LockedTask, **{name: "x"})

    def test_misspelt_options_give_a_warning(self):
        for name in "lockkey", "lockKey", "lok_key", "lock_kye", "locklease", "on_duplicates", "onduplicate":
            with self.assertWarnsRegex(UserWarning, f"ignores {name}. "):
                self.task(lambda task: None, base=LockedTask, **{name: lambda: "key"})
        for name, value in {"lockkey": print, "lock_kye": print, "on_duplicates": "retry"}.items():
            with self.assertWarnsRegex(UserWarning, f"ignores {name}. "):
                type("Own", (LockedTask,), {"name": "own", "run": print, name: value})()
            with self.assertWarnsRegex(UserWarning, f"ignores {name}. "):
                self.task(lambda task: None, base=type("Base", (LockedTask,), {name: value}))
        base = type("Base", (LockedTask,), {"on_duplicate": "skip"})
        with self.assertWarnsRegex(UserWarning, "ignores on_duplicates. "):
            self.task(lambda task: None, base=base, on_duplicates="retry")

    def test_helpers_with_similar_names_give_no_warning(self):
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            self.task(lambda task: None, base=LockedTask, _lock_lease=5, lock_account=print, acks_late=True)
            self.task(lambda task: None, base=LockedTask, lock_key="key", lock_keys=print)
            type("Own", (LockedTask,), {"name": "own", "run": print, "unlock_key": print, "LOCK_KEY": "key"})()
            type("Own", (LockedTask,), {"name": "own", "run": print, "lock_release": classmethod(print)})()
            type("Own", (LockedTask,), {"name": "own", "run": print, "lock_name": property(str)})()

    def test_worker_warns_of_a_key_that_nothing_reads(self):
        class RedisTask(celery.Task):
            lock_key = None

        for base, warns in (LockedTask, False), (RedisTask, False), (celery.Task, True):
            self.task(lambda task: None, base=base, lock_key="k")
            with self.subTest(base), warnings.catch_warnings(record=True) as caught:
                warnings.simplefilter("always")
                celery.signals.worker_init.send(sender=mock.Mock(app=self.app))
                self.assertEqual(any("base=LockedTask" in str(warning.message) for warning in caught), warns)
