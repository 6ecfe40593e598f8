"""once() in Celery tasks that are retried or redelivered."""

import contextvars
import multiprocessing
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import ticketing_locks as tl
from ticketing_locks import _celery_retries, _once

from .test_celery_setups import HAS_FRAMEWORKS, CeleryCase

if HAS_FRAMEWORKS:
    import celery.signals
    from asgiref.sync import async_to_sync
    from celery.app.trace import build_tracer
    from celery.exceptions import SoftTimeLimitExceeded

    from ticketing_locks.celery import LockedTask

YEAR = 366 * 24 * 3600


class PauseTest(CeleryCase):
    def test_retry_that_the_job_sends_waits_for_the_pause_of_its_first_attempt(self):
        def job(task, run):
            runs.append(run)
            if not task.request.retries:
                raise task.retry()

        def deliver_at_once(*_, **sent):
            self.assertIs(pool.submit(self.deliver, task).result()[0], False)  # the message of another beat
            retries.append(pool.submit(self.deliver, task, sent))

        runs, retries = [], []
        task = self.task(self.locks.once(self.key, round=YEAR, window=10, no_overlap=True)(job))
        with ThreadPoolExecutor() as pool, mock.patch.object(type(task), "apply_async", deliver_at_once):
            outcome = build_tracer(task.name, task, app=self.app)("id", (), {}, {"id": "id"})
        self.assertEqual(outcome.info.state, "RETRY")
        self.assertEqual((retries[0].result(), len(runs)), ((True, None), 2))

    def test_soft_time_limit_gets_no_pause(self):
        def job(task):
            raise SoftTimeLimitExceeded

        task = self.task(self.locks.once(self.key, round=YEAR, window=250)(job))
        began = time.monotonic()
        self.assertEqual([self.deliver(task)[0] for _ in range(2)], ["FAILURE", "FAILURE"])
        self.assertLess(time.monotonic() - began, 20)


class OnceTest(CeleryCase):
    """Calls make no pause here, and their patience is short."""

    def setUp(self):
        super().setUp()
        self.runs = []
        self.enterContext(mock.patch.object(_once, "DEFAULT_WINDOW", 1))
        self.enterContext(mock.patch.object(_once.OnceCall, "_pause_left", return_value=0))

    def round_key(self):
        schedule = _once.Schedule(self.key, YEAR, None, False, False, None)
        return schedule.round_key(schedule.round_start(time.time_ns() // 10**6))

    def hold_round(self):
        """Takes the round as a worker does that runs the job, or that was killed in it."""
        return self.locks.lead(self.round_key()).acquire()

    def fail_twice(self, run):
        self.runs.append(run)
        if len(self.runs) <= 2:
            raise OSError

    def report_tasks(self, **options):
        """Yields a task for each way to retry. Each has a round of its own."""

        def retries_inside(task, run):
            try:
                self.fail_twice(run)
            except OSError as error:
                raise task.retry(exc=error) from error

        def retries_outside(task):
            try:
                return self.locks.once(self.key + "-outside", self.fail_twice, round=YEAR, **options)
            except OSError as error:
                raise task.retry(exc=error) from error

        automatic = self.locks.once(self.key, round=YEAR, **options)(lambda task, run: self.fail_twice(run))
        yield self.task(automatic, autoretry_for=(OSError,))
        yield self.task(self.locks.once(self.key + "-inside", round=YEAR, **options)(retries_inside))
        yield self.task(retries_outside)

        @self.locks.once(self.key + "-async", round=YEAR, **options)
        async def in_another_thread(run):
            self.fail_twice(run)

        yield self.task(lambda task: async_to_sync(in_another_thread)(), autoretry_for=(OSError,))

    def test_retry_runs_in_its_own_round(self):
        for task in self.report_tasks():
            self.runs.clear()
            state, sent = self.deliver(task)
            self.assertEqual(state, "RETRY")
            with mock.patch("time.time_ns", return_value=4 * 10**18):
                state, sent = self.deliver(task, sent)
            self.assertEqual((state, self.deliver(task, sent)), ("RETRY", (True, None)))
            self.assertEqual(len({run.round for run in self.runs}), 1)
            self.assertEqual(sorted({run.token for run in self.runs}), [run.token for run in self.runs])
            self.assertEqual(self.deliver(task, sent)[0], False)  # The broker has repeated the message.

    def test_retry_skips_only_a_mark(self):
        task = next(self.report_tasks())
        _, sent = self.deliver(task)
        holder = self.hold_round()
        self.assertEqual([self.deliver(task)[0], self.deliver(task, sent)[0]], [False, "FAILURE"])
        holder.release()
        self.assertTrue(self.locks.once(self.key, id, round=YEAR))
        with self.assertLogs("ticketing_locks", "WARNING") as logs:
            self.assertEqual((self.deliver(task, sent)[0], len(self.runs)), (False, 1))
        [warning] = logs.output
        self.assertIn(f"skips {self.round_key()}, because that round is done", warning)

    def test_mark_of_a_task_lasts_an_hour_longer(self):
        def once(name):
            runs = []
            self.locks.once(name, runs.append, round=60)
            with self.assertRaises(tl.Timeout) as refusal:
                self.locks.lock(f"{name}@{runs[0].round:%Y-%m-%dT%H:%M:%SZ}", wait=0).acquire()
            return round(refusal.exception.left / 60)

        def work(task):
            with ThreadPoolExecutor() as pool:
                return [once("task"), pool.submit(once, "pool").result()]

        self.assertEqual((once("plain"), self.deliver(self.task(work))[0]), (6, [66, 66]))

    def test_eager_retry_runs(self):
        for number, options in enumerate([{}, {"release_on_failure": True}, {"no_overlap": True}]):
            self.key += str(number)
            for task in self.report_tasks(**options):
                self.runs.clear()
                self.assertEqual((task.apply().get(), len(self.runs), task.apply().get()), (True, 3, False))

    def once_in_a_pool(self):
        with ThreadPoolExecutor() as pool:
            return pool.submit(self.locks.once, self.key, self.fail_twice, round=YEAR).result()

    def test_only_the_task_that_got_the_exception_of_a_pool_resumes_the_job(self):
        def publish(task, **request):
            """Is deliver(), but the retry is really published."""
            task_id = request.setdefault("id", "id")
            outcome = build_tracer(task.name, task, app=self.app)(task_id, (), {}, request)
            return outcome.info.state if outcome.info else outcome.retval

        def note(headers, **_):
            sent[headers["id"]] = {key: value for key, value in headers.items() if key.startswith("ticketing")}

        def bystander(task):
            with ThreadPoolExecutor() as pool:
                self.assertEqual(pool.submit(publish, report).result(), "RETRY")
            raise OSError

        sent = {}
        celery.signals.after_task_publish.connect(note)
        self.addCleanup(celery.signals.after_task_publish.disconnect, note)
        report = self.task(lambda task: self.once_in_a_pool(), autoretry_for=(OSError,))
        other = self.task(bystander, name="other", autoretry_for=(OSError,))
        self.assertEqual((publish(other, id="other"), sent["other"]), ("RETRY", {}))
        beside_another = self.task(lambda task: publish(report, retries=1, headers=sent["id"]), name="third")
        holder = self.hold_round()
        self.assertEqual(publish(beside_another, id="third"), "FAILURE")
        holder.release()
        with mock.patch("time.time_ns", return_value=4 * 10**18):
            self.assertEqual(publish(report, retries=1, headers=sent["id"]), "RETRY")
            self.assertIs(publish(report, retries=2, headers=sent["id"]), True)
        self.assertEqual((publish(report), len(self.runs)), (False, 3))

    def test_pool_does_not_resume_a_job_that_a_retry_runs_for_the_first_time(self):
        def job(run):
            self.runs.append(self.once_in_a_pool())

        task = self.task(lambda task: self.locks.once(self.key, job, round=YEAR))
        self.assertEqual((self.deliver(task, retries=1)[0], self.runs), (True, [False]))

    def test_pool_does_not_resume_a_job_that_its_task_resumes(self):
        def job(run):
            self.fail_twice(run)
            self.assertFalse(self.once_in_a_pool())

        task = self.task(lambda task: self.locks.once(self.key, job, round=YEAR), autoretry_for=(OSError,))
        self.assertEqual((task.apply().get(), len(self.runs)), (True, 3))

    def test_retry_that_does_not_resume_its_job_is_logged(self):
        _, sent = self.deliver(next(self.report_tasks()))
        with self.assertLogs("ticketing_locks", "WARNING") as logs:
            self.deliver(self.task(lambda task: None), sent)
        self.assertIn(f"has left the job {self.key}@", logs.output[0])

    def test_retry_in_a_pool_runs_while_its_earlier_attempt_ends(self):
        def work(task):
            if task.request.retries:
                return self.once_in_a_pool()
            with ThreadPoolExecutor() as pool:
                return pool.submit(self.deliver, task, sent).result()[0]

        self.runs.append(None)
        _, sent = self.deliver(next(self.report_tasks()))
        self.assertEqual((self.deliver(self.task(work))[0], len(self.runs)), (True, 3))

    def test_eager_retry_runs_in_a_pool(self):
        task = self.task(lambda task: self.once_in_a_pool(), autoretry_for=(OSError,))
        self.assertEqual((task.apply().get(), len(self.runs), task.apply().get()), (True, 3, False))

    def test_retry_does_not_repeat_a_job_that_has_outlasted_its_task(self):
        begun, finish = threading.Event(), threading.Event()

        def job(run):
            self.runs.append(run)
            begun.set()
            finish.wait(60)

        def work(task):
            call = pool.submit(contextvars.copy_context().run, self.locks.once, self.key, job, round=YEAR)
            if task.request.retries:
                return call.result()
            begun.wait(60)
            raise TimeoutError

        with ThreadPoolExecutor(1) as pool:
            task = self.task(work, autoretry_for=(TimeoutError,))
            _, sent = self.deliver(task)
            finish.set()
            self.assertEqual((self.deliver(task, sent)[0], len(self.runs)), (False, 1))

    def test_retry_runs_a_job_that_fails_after_the_retry_was_sent(self):
        begun, may_fail = threading.Event(), threading.Event()

        def job(run):
            begun.set()
            may_fail.wait(60)
            self.fail_twice(run)

        def work(task):
            call = pool.submit(contextvars.copy_context().run, self.locks.once, self.key, job, round=YEAR)
            calls.append(call)
            if task.request.retries:
                return call.result()
            begun.wait(60)
            raise TimeoutError

        calls = []
        self.runs.append(None)
        with ThreadPoolExecutor() as pool:
            task = self.task(work, autoretry_for=(TimeoutError, tl.Busy))
            _, sent = self.deliver(task)
            state, sent = self.deliver(task, sent)  # The job still runs.
            may_fail.set()
            self.assertIsInstance(calls[0].exception(), OSError)
            self.assertEqual((state, self.deliver(task, sent)[0]), ("RETRY", True))

    def test_retry_resumes_all_jobs_that_have_failed_at_the_same_time(self):
        def read_slowly(*args):
            value = read_header(*args)
            time.sleep(0.001)  # Other threads run before the changed value is written.
            return value

        def work(task):
            def job(run):
                if is_first:
                    raise OSError

            is_first = not task.request.retries
            with ThreadPoolExecutor(8) as pool:
                calls = [
                    pool.submit(contextvars.copy_context().run, self.locks.once, self.key + name, job, round=YEAR)
                    for name in "abcdefgh"
                ]
            return [call.result() for call in calls]

        read_header = _celery_retries.Attempt._header
        with mock.patch.object(_celery_retries.Attempt, "_header", read_slowly):
            self.assertEqual(self.task(work, autoretry_for=(OSError,)).apply().get(), [True] * 8)

    def test_child_that_is_forked_while_a_thread_changes_the_headers_can_change_them(self):
        def change_slowly():
            with _celery_retries._headers_mutex:
                is_changing.set()
                time.sleep(0.2)

        def work(task):
            attempt = _celery_retries.current_attempt(None)
            child = multiprocessing.get_context("fork").Process(target=attempt.set_unfinished, args=[self.key, True])
            with ThreadPoolExecutor() as pool:
                pool.submit(change_slowly)
                is_changing.wait()
                child.start()
            self.addCleanup(child.kill)
            child.join(20)
            return child.exitcode

        is_changing = threading.Event()
        self.assertEqual(self.task(work).apply().get(), 0)

    def test_retry_resumes_a_job_that_has_stopped_for_a_lost_lead(self):
        def job(run):
            self.runs.append(run)
            if len(self.runs) == 1:
                self.locks.end_lease(run.name)

        for once in self.locks.once, async_to_sync(self.locks.once_async):
            self.runs.clear()
            self.key += "x"
            task = self.task(
                lambda task, once=once: once(self.key, job, round=YEAR, no_overlap=True), autoretry_for=(tl.NotHeld,)
            )
            self.assertEqual((task.apply().get(), len(self.runs)), (True, 2))

    def test_retry_that_fails_before_its_job_passes_the_round_on(self):
        task = next(self.report_tasks(release_on_failure=True))
        _, sent = self.deliver(task)
        with mock.patch("ticketing_locks._contest.Contest.enter", side_effect=OSError):
            _, sent = self.deliver(task, sent)
        with mock.patch("time.time_ns", return_value=4 * 10**18):
            self.deliver(task, sent)
        self.assertEqual([run.round for run in self.runs], [self.runs[0].round] * 2)

    def test_context_that_outlasts_its_task_belongs_to_no_task(self):
        contexts = []
        task = self.task(lambda task: contexts.append(contextvars.copy_context()), acks_late=True)
        self.deliver(task, delivery_info={"redelivered": True})
        ran = [contexts[0].run(self.locks.once, self.key, self.runs.append, round=YEAR) for _ in range(2)]
        self.assertEqual(ran, [True, False])

    def test_retry_does_not_repeat_a_job_that_another_message_has_run(self):
        task = next(self.report_tasks(release_on_failure=True))
        self.runs.append(None)
        _, sent = self.deliver(task)
        self.assertEqual([self.deliver(task)[0], self.deliver(task, sent)[0]], [True, False])

    def test_retry_for_a_later_step_does_not_repeat_the_job(self):
        def work(task):
            self.locks.once(self.key, self.runs.append, round=YEAR)
            raise OSError

        self.assertEqual((self.task(work, autoretry_for=(OSError,)).apply().state, len(self.runs)), ("FAILURE", 1))

    def test_retry_that_meets_a_running_job_is_not_skipped(self):
        task = next(self.report_tasks(no_overlap=True, window=1))
        _, sent = self.deliver(task)
        with self.locks.lead(self.key):
            self.assertEqual(self.deliver(task, sent)[0], "FAILURE")

    def test_message_of_a_killed_worker_is_not_skipped(self):
        task = self.task(self.locks.once(self.key, round=YEAR)(lambda task: None), acks_late=True)
        holder = self.hold_round()
        self.assertIs(self.deliver(task)[0], False)
        self.assertEqual(self.deliver(task, delivery_info={"redelivered": True})[0], "FAILURE")
        holder.release()
        results = [self.deliver(task, delivery_info={"redelivered": True})[0] for _ in range(2)]
        self.assertEqual(results, [True, False])  # Only a mark proves that the job is done.

    def test_message_that_sqs_delivers_again_is_not_skipped(self) -> None:
        task = self.task(self.locks.once(self.key, round=YEAR)(lambda task: None), acks_late=True)
        self.hold_round()
        for count, result in ("1", False), ("2", "FAILURE"):
            info = {"sqs_message": {"Attributes": {"ApproximateReceiveCount": count}}}
            self.assertEqual(self.deliver(task, properties={"delivery_info": info})[0], result)

    def test_retry_of_a_killed_workers_message_is_not_skipped(self):
        def work(task):
            return self.locks.once(self.key, self.runs.append, round=YEAR)

        def fails_before_the_job(task):
            if not task.request.retries:
                raise OSError
            return work(task)

        self.hold_round()
        for function in work, fails_before_the_job:
            task = self.task(function, acks_late=True, autoretry_for=(tl.Busy, OSError), max_retries=2)
            first, sent = self.deliver(task, delivery_info={"redelivered": True})
            second, sent = self.deliver(task, sent)
            self.assertEqual((first, second, self.deliver(task, sent)[0]), ("RETRY", "RETRY", "FAILURE"))

    def test_killed_workers_message_is_not_skipped_after_it_has_waited_for_its_lead(self):
        job = self.locks.once(self.key, round=YEAR)(lambda task: None)
        task = self.task(job, base=LockedTask, lock_key=self.key + "-task", acks_late=True)
        self.hold_round()
        with self.locks.lead(self.key + "-task"):
            state, sent = self.deliver(task, delivery_info={"redelivered": True})
        self.assertEqual((state, self.deliver(task, sent)[0]), ("RETRY", "FAILURE"))

    def test_retry_of_a_killed_workers_message_skips_a_job_that_it_has_run(self):
        def work(task):
            if self.locks.once(self.key, self.runs.append, round=YEAR):
                raise OSError

        task = self.task(work, acks_late=True, autoretry_for=(OSError,))
        state, sent = self.deliver(task, delivery_info={"redelivered": True})
        self.assertEqual((state, self.deliver(task, sent)[0], len(self.runs)), ("RETRY", None, 1))

    def test_job_that_runs_after_a_redelivery_does_not_excuse_the_next_job(self):
        def work(task):
            self.locks.once(self.key + "-first", self.runs.append, round=YEAR)
            if not task.request.retries:
                raise OSError
            return self.locks.once(self.key, self.runs.append, round=YEAR)

        self.hold_round()
        task = self.task(work, acks_late=True, autoretry_for=(OSError,))
        state, sent = self.deliver(task, delivery_info={"redelivered": True})
        self.assertEqual((state, self.deliver(task, sent)[0], len(self.runs)), ("RETRY", "FAILURE", 1))

    def test_redelivered_retry_skips_a_job_that_an_earlier_attempt_has_run(self):
        def work(task):
            if self.locks.once(self.key, self.runs.append, round=YEAR):
                raise OSError

        task = self.task(work, acks_late=True, autoretry_for=(OSError,))
        state, sent = self.deliver(task)
        result, _ = self.deliver(task, sent, delivery_info={"redelivered": True})
        self.assertEqual((state, result, len(self.runs)), ("RETRY", None, 1))

    def test_round_that_begins_after_a_redelivery_is_skipped(self):
        def work(task):
            if not task.request.retries:
                raise OSError
            return self.locks.once(self.key, self.runs.append, round=YEAR)

        task = self.task(work, acks_late=True, autoretry_for=(OSError,))
        _, sent = self.deliver(task, delivery_info={"redelivered": True})
        with mock.patch("time.time_ns", return_value=time.time_ns() + YEAR * 10**9):
            self.hold_round()
            self.assertIs(self.deliver(task, sent)[0], False)
            self.assertEqual(self.deliver(task, sent, delivery_info={"redelivered": True})[0], "FAILURE")

    def test_redelivered_task_does_not_skip_a_later_round_while_its_killed_worker_leads_the_name(self):
        job = self.locks.once(self.key, round=YEAR, no_overlap=True)(lambda task: None)
        task = self.task(job, acks_late=True, autoretry_for=(tl.Busy,))
        with self.locks.lead(self.key):
            _, sent = self.deliver(task, delivery_info={"redelivered": True})
            with mock.patch("time.time_ns", return_value=time.time_ns() + YEAR * 10**9):
                self.assertIs(self.deliver(task, id="other")[0], False)
                state, sent = self.deliver(task, sent)
        self.assertEqual(state, "RETRY")
        with mock.patch("time.time_ns", return_value=time.time_ns() + 2 * YEAR * 10**9):
            self.assertIs(self.deliver(task, sent)[0], True)

    def test_copy_of_a_retry_does_not_repeat_a_success(self):
        job = self.locks.once(self.key, round=YEAR)(lambda task, run: self.fail_twice(run))
        task = self.task(job, acks_late=True, autoretry_for=(OSError,))
        _, first_retry = self.deliver(task)
        _, second_retry = self.deliver(task, first_retry)
        self.assertIs(self.deliver(task, first_retry, delivery_info={"redelivered": True})[0], True)
        self.assertEqual((self.deliver(task, second_retry)[0], len(self.runs)), (False, 3))

    def test_task_that_inherits_the_headers_of_a_redelivered_one_skips_a_taken_round(self):
        self.hold_round()
        parent = self.task(lambda task: task.request.headers, acks_late=True)
        headers, _ = self.deliver(parent, delivery_info={"redelivered": True})
        child = self.task(lambda task: self.locks.once(self.key, self.runs.append, round=YEAR), acks_late=True)
        self.assertIs(self.deliver(child, id="child", headers=headers)[0], False)

    def test_eager_subtask_of_a_redelivered_task_skips_only_a_mark(self):
        subtask = self.task(lambda task: self.locks.once(self.key, self.runs.append, round=YEAR), name="subtask")
        task = self.task(lambda task: [subtask.apply().result for _ in range(2)], acks_late=True)
        holder = self.hold_round()
        self.assertIsInstance(self.deliver(task, delivery_info={"redelivered": True})[0][0], tl.Busy)
        holder.release()
        self.assertEqual(self.deliver(task, delivery_info={"redelivered": True})[0], [True, False])

    def test_pool_that_skips_the_job_of_a_killed_worker_warns(self):
        self.hold_round()
        task = self.task(lambda task: self.once_in_a_pool(), acks_late=True)
        with self.assertLogs("ticketing_locks", "WARNING") as logs:
            self.deliver(task, delivery_info={"redelivered": True})
        self.assertIn(f"the job {self.key}@", logs.output[0])
