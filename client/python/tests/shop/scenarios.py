"""Tests of the shop. Django is set up once in a process, so each database gets a process: DATABASE has its settings."""

import json
import os
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import django
from django.conf import settings
from django.core.management import call_command
from django.db import DatabaseError, connection, transaction
from django.test import Client
from django.urls import path

from ticketing_locks import fence
from ticketing_locks.testing import MemoryLocks

try:
    import MySQLdb  # noqa: F401
except ImportError:
    import pymysql

    pymysql.install_as_MySQLdb()

settings.configure(
    ALLOWED_HOSTS=["testserver"],
    DATABASES={"default": {**json.loads(os.environ["DATABASE"]), "ATOMIC_REQUESTS": True}},
    DEFAULT_AUTO_FIELD="django.db.models.AutoField",
    INSTALLED_APPS=["tests.shop"],
    ROOT_URLCONF=__name__,
)
django.setup()
call_command("migrate", verbosity=0)

from . import views  # noqa: E402
from .models import Show  # noqa: E402

urlpatterns = [path("shows/<int:show_id>/buy", views.buy_seat)]


class ShopTest(unittest.TestCase):
    def setUp(self):
        self.show = Show.objects.create(free_seats=3)

    def buy(self, _=None):
        return Client().post(f"/shows/{self.show.pk}/buy").status_code

    def buy_and_lose_the_lease(self, before, meanwhile):
        """Buys a seat. Before the first statement that has these words, the lease ends and `meanwhile` runs."""
        pending = [meanwhile]

        def pause(execute, statement, *rest):
            if before in statement and pending:
                self.assertTrue(views.locks.end_lease(f"show-{self.show.pk}"))
                with ThreadPoolExecutor() as pool:
                    pool.submit(pending.pop()).result()
            return execute(statement, *rest)

        with mock.patch.object(views, "locks", MemoryLocks()), connection.execute_wrapper(pause):
            with self.assertLogs(views.logger) as log:
                status = self.buy()
        self.show.refresh_from_db()
        return status, log.output[0]

    def test_five_buyers_get_three_seats(self):
        with ThreadPoolExecutor(5) as pool:
            self.assertEqual(sorted(pool.map(self.buy, range(5))), [200, 200, 200, 409, 409])

    def test_a_buyer_who_is_overtaken_is_refused(self):
        status, warning = self.buy_and_lose_the_lease("INSERT INTO ticketing_fence", self.buy)
        self.assertEqual((status, self.show.free_seats), (503, 2))
        self.assertIn("is stale", warning)

    def test_a_sale_that_commits_after_the_lease_is_reported_as_a_sale(self):
        status, _ = self.buy_and_lose_the_lease("free_seats", lambda: None)
        self.assertEqual((status, self.show.free_seats), (200, 2))

    @unittest.skipIf(connection.vendor == "sqlite", "SQLite has no timeout for idle transactions")
    def test_the_next_buyer_goes_on_while_a_holder_is_frozen(self):
        def buy_and_retry():
            status = self.buy()
            return self.buy() if status == 503 else status

        def freeze(execute, statement, *rest):
            if statement.startswith("UPDATE"):
                self.assertEqual(pool.submit(buy_and_retry).result(timeout=5), 200)
            return execute(statement, *rest)

        with ThreadPoolExecutor() as pool, connection.execute_wrapper(freeze), self.assertRaises(DatabaseError):
            self.buy()
        self.show.refresh_from_db()
        self.assertEqual(self.show.free_seats, 2)

    @unittest.skipUnless(connection.vendor == "mysql", "elsewhere, the timeout ends with the transaction")
    def test_the_connection_may_idle_after_a_sale(self):
        self.assertEqual(self.buy(), 200)
        time.sleep(4)
        self.show.refresh_from_db()
        self.assertEqual(self.show.free_seats, 2)

    @unittest.skipUnless(connection.vendor == "mysql", "elsewhere, the timeout ends with the transaction")
    def test_a_sale_stands_if_the_holder_freezes_after_its_commit(self):
        pauses = [4]

        def freeze(execute, statement, *rest):
            if statement.endswith("DEFAULT") and pauses:
                time.sleep(pauses.pop())
            return execute(statement, *rest)

        with connection.execute_wrapper(freeze), self.assertLogs(views.logger):  # The lease ends meanwhile.
            self.assertEqual(self.buy(), 200)
        self.show.refresh_from_db()
        self.assertEqual(self.show.free_seats, 2)

    @unittest.skipUnless(connection.vendor == "mysql", "elsewhere, the timeout ends with the transaction")
    def test_a_slow_hook_may_use_the_database_after_the_commit(self):
        free_seats = []

        def slow_hook():
            time.sleep(4)
            free_seats.append(Show.objects.get(pk=self.show.pk).free_seats)

        def add_hook(execute, statement, *rest):
            if statement.startswith("UPDATE"):
                transaction.on_commit(slow_hook)
            return execute(statement, *rest)

        with connection.execute_wrapper(add_hook), self.assertLogs(views.logger):  # The lease ends meanwhile.
            self.assertEqual(self.buy(), 200)
        self.assertEqual(free_seats, [2])

    def test_a_check_needs_an_atomic_block(self):
        with connection.cursor() as cursor:
            for target in connection, cursor:
                with self.assertRaisesRegex(RuntimeError, r"transaction\.atomic"):
                    fence.check(target, "django", 2**62 + 1)
                with self.assertRaises(fence.StaleToken), transaction.atomic():
                    fence.check(target, "django", 2**62 + 1)
                    fence.check(target, "django", 2**62)
