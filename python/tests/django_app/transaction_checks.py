"""The backend inside transactions, in Django's own process. test_django_backend.py runs these tests."""

# ruff: noqa: F811 - the fixtures are imported

import asyncio
import sqlite3
from contextlib import closing, contextmanager
from contextvars import ContextVar

import pytest
from asgiref.sync import async_to_sync
from backend_checks import ONE_BACKEND, heard, hive_eager, hive_server, node, statuses, worker  # noqa: F401
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.db import connections, transaction
from django.test import override_settings
from django_project import wait_for
from shop import tasks
from unprefixed import new_app

import hive_orchestration as hive
from hive_orchestration.django import HiveBackend, deferred, outbox, relaying, submit_on_commit_of
from hive_orchestration.django import tasks_api as api
from hive_orchestration.outbox import Relay

app = new_app("store")


@app.task
def double(number: int) -> int:
    return 2 * number


@app.task
def delegate(number: int) -> int:
    return double.submit(number).result()


@pytest.fixture(autouse=True)
def empty_outboxes():
    for alias in connections:
        call_command("migrate", database=alias, verbosity=0)
        connections[alias].cursor().execute("DELETE FROM hive_outbox")
    with override_settings(TASKS=ONE_BACKEND):
        yield


def relay(alias="default"):
    return Relay(outbox.database(alias)).drain()


def sent():
    return hive.get_client().list_tasks()


def status_of(result):
    try:
        result.refresh()
    except api.TaskResultDoesNotExist:
        return "missing"
    return result.status


@contextmanager
def rolled_back(alias="default"):
    with transaction.atomic(alias):
        yield
        transaction.set_rollback(True, alias)


@pytest.mark.parametrize("alias", ["default", "other"])
def test_a_task_waits_for_the_commit_and_keeps_one_id(worker, heard, alias):
    with transaction.atomic(alias):
        result = tasks.fail_until.using(priority=3).enqueue(1)
        assert tasks.fail_until.get_result(result.id) == result
        assert (relay(alias), sent()) == (0, [])
    assert (status_of(result), relay(alias), status_of(result)) == ("READY", 1, "READY")
    with worker:
        wait_for(lambda: status_of(result) == "SUCCESSFUL")
    assert result.return_value == result.id
    assert tasks.fail_until.get_result(sent()[0].id) == result
    assert statuses(heard) == ["READY", "RUNNING", "SUCCESSFUL"]
    assert {one.id for one in heard} == {result.id}


def test_a_rollback_drops_the_task(node):
    with rolled_back():
        tasks.fail_until.enqueue(1)
    assert (relay(), sent()) == (0, [])


def test_aenqueue_under_asyncio_run_does_not_escape_the_transaction_silently(node):
    with rolled_back(), pytest.raises(hive.FailedPreconditionError, match="aenqueue under async_to_sync"):
        asyncio.run(tasks.echo.aenqueue())
    assert (relay(), sent()) == (0, [])


def test_a_task_from_aenqueue_waits_too_and_has_one_attempt(worker):
    with transaction.atomic():
        result = async_to_sync(tasks.fail_until.aenqueue)(2)
    assert relay() == 1
    with worker:
        wait_for(lambda: status_of(result) == "FAILED")
    assert result.attempts == 1


def test_a_rollback_to_a_savepoint_drops_only_its_tasks_and_needs_no_node(node):
    node.stop()
    with transaction.atomic():
        kept = tasks.echo.enqueue()
        with rolled_back():
            dropped = tasks.echo.enqueue()
    assert status_of(kept) == "READY"
    node.start()
    assert (relay(), status_of(kept), status_of(dropped)) == (1, "READY", "missing")


def test_a_task_is_sent_at_once_outside_a_transaction(node):
    results = [tasks.echo.enqueue(), async_to_sync(tasks.echo.aenqueue)()]
    assert {one.id for one in sent()} == {one.id for one in results}


def test_two_transactions_are_refused(node):
    problem = "shop.tasks.echo is enqueued while transactions are open on both 'default' and 'other'"
    with transaction.atomic(), transaction.atomic("other"):
        with pytest.raises(hive.FailedPreconditionError, match=f"{problem}.*submit_on_commit_of"):
            tasks.echo.enqueue()
        submit_on_commit_of("default", tasks.echo)
    assert (len(sent()), relay(), relay("other")) == (1, 0, 0)


class OnlyDefault:
    def allow_migrate(self, alias, _app_label, **_):
        return alias == "default"


@pytest.mark.parametrize("cause", ["vendor", "router", "migration"])
def test_a_database_without_an_outbox_sends_at_the_commit(worker, monkeypatch, cause):
    if cause == "vendor":
        monkeypatch.setattr(connections["other"], "vendor", "mysql")
    elif cause == "migration":
        call_command("migrate", "hive_orchestration", "zero", database="other", verbosity=0)
        monkeypatch.setattr(deferred, "_migrated", set())
    with override_settings(DATABASE_ROUTERS=[OnlyDefault()] if cause == "router" else []), transaction.atomic("other"):
        kept = tasks.fail_until.enqueue(1)
        with rolled_back("other"):
            dropped = tasks.echo.enqueue()
        with pytest.raises(hive.InvalidArgumentError):
            tasks.echo.enqueue(float("nan"))
        assert (status_of(kept), status_of(dropped), sent()) == ("READY", "missing", [])
        assert ("other" in relaying.required_aliases()) == (cause == "migration")
    assert len(sent()) == 1
    with worker:
        wait_for(lambda: status_of(kept) == "SUCCESSFUL")
    assert kept.return_value == kept.id


def test_a_payload_over_the_limit_is_refused_before_the_commit(node):
    with transaction.atomic(), transaction.atomic(), pytest.raises(hive.InvalidArgumentError, match="payload"):
        tasks.echo.enqueue("x" * 2**20)
    assert (outbox.status().waiting, sent()) == (0, [])


def test_a_task_that_the_node_refuses_has_failed(node):
    with transaction.atomic():
        result = tasks.echo.enqueue()
    hive.get_client().create_task("other", idempotency_key=result.id)
    assert (relay(), status_of(result)) == (0, "FAILED")
    assert result.errors[0].exception_class is outbox.SetAsideError
    assert "already_exists" in result.errors[0].traceback


def test_a_context_variable_does_not_reach_the_next_task(worker):
    tenant, seen = ContextVar("tenant", default="public"), []

    @worker.around_task
    def switch_tenant(_):
        seen.append(tenant.get())
        tenant.set("acme")
        yield

    results = [tasks.echo.enqueue(), tasks.echo.enqueue()]
    with worker:
        wait_for(lambda: all(status_of(one) == "SUCCESSFUL" for one in results))
    assert seen == ["public", "public"]


def test_eager_mode_bypasses_the_outbox(hive_eager):
    with transaction.atomic():
        assert tasks.echo.enqueue(1).return_value == [[1], {}]
    assert outbox.status().waiting == 0


def test_a_result_outside_the_scope_does_not_exist_but_a_revoked_token_is_an_error(node):
    with transaction.atomic():
        results = [tasks.echo.enqueue(), tasks.fail_until.enqueue(1)]
    relay()
    results.append(tasks.echo.enqueue())
    token = node.client.create_token("web", "submitter", task_types=["shop.tasks.fail_until"]).secret
    with closing(hive.Client(node.url, token=token)) as client:
        hive.set_client(client)
        assert [status_of(one) for one in results] == ["missing", "READY", "missing"]
        node.client.revoke_token("web")
        with pytest.raises(hive.PermissionDeniedError):
            results[1].refresh()


def test_the_worker_does_not_start_without_the_right_to_relay(node, monkeypatch):
    monkeypatch.setenv("HIVE_TOKEN", node.client.create_token("worker", "worker").secret)
    with pytest.raises(CommandError, match=r"relay cannot create tasks.*HIVE_SUBMITTER_TOKEN"):
        call_command("hive_worker")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"edition": 2027}, "docs/upgrade/2.0.md"),
        ({"max_atempts": 2}, "did you mean max_attempts"),
        ({"edition": 2028, "max_attempts": 0}, "must be more than 0"),
    ],
)
def test_a_wrong_option_is_named(options, message):
    with pytest.raises(ImproperlyConfigured, match=message):
        HiveBackend("default", {"OPTIONS": options})


def begins_with_write_lock(alias="default"):
    connection = connections[alias]
    connection.close()
    with closing(connection), transaction.atomic(alias), closing(sqlite3.connect("default.db", timeout=0)) as writer:
        try:
            writer.execute("BEGIN IMMEDIATE")
        except sqlite3.OperationalError:
            return True
    return False


def test_the_relay_cannot_take_sqlites_lock_during_a_transaction(monkeypatch):
    assert begins_with_write_lock()
    monkeypatch.setitem(connections["other"].settings_dict, "NAME", "default.db")
    assert not begins_with_write_lock("other")
    monkeypatch.setitem(connections["default"].settings_dict, "OPTIONS", {"transaction_mode": "DEFERRED"})
    assert not begins_with_write_lock()


def test_eager_mode_runs_an_apps_function_from_the_outbox(hive_eager):
    with transaction.atomic():
        keys = [outbox.submit(delegate, number) for number in (1, 2)]
    assert [outbox.find(key).result() for key in keys] == [2, 4]
    assert outbox.status().waiting == 0


def test_the_outbox_finds_an_enqueued_task_by_its_results_id(node):
    with transaction.atomic():
        result = tasks.echo.enqueue()
    relay()
    outbox.find(result.id).cancel()
    assert status_of(result) == "FAILED"
