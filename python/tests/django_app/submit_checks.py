"""An app's functions in a project without ``TASKS``, in Django's own process. test_django_backend.py runs these."""

# ruff: noqa: F811 - the fixtures are imported

import asyncio
import dataclasses
import pickle
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import date
from typing import Any, Optional

import pytest
from asgiref.sync import async_to_sync
from backend_checks import hive_eager, hive_server, node  # noqa: F401
from django.core.management import call_command
from django.db import connections, transaction
from django.test import TestCase, override_settings
from django.utils import translation
from django.utils.functional import lazy
from django.utils.safestring import mark_safe
from django.utils.translation import gettext_lazy
from django_project import SECONDS
from transaction_checks import begins_with_write_lock, relay, rolled_back, sent
from unprefixed import new_app

import hive_orchestration as hive
from hive_orchestration.django import deferred, joining, outbox, sqlite_locks, submit_on_commit

app = new_app("calendar")
YES = gettext_lazy("Yes")


@dataclasses.dataclass
class Letter:
    subject: str
    lines: list[str]


@app.task
def day(number: int) -> date:
    return date(2030, 1, number)


@app.task
def delegate(number: int) -> date:
    return day.submit(number).result()


@app.task
def send(subject: str, letter: Optional[Letter] = None, headers: Optional[dict[str, str]] = None, rest=None) -> str:
    return YES


@app.task
def triple(number: int) -> int:
    return 3 * number


@pytest.fixture(autouse=True)
def project(monkeypatch):
    monkeypatch.setattr(sqlite_locks, "_joined", set())
    for alias in connections:
        call_command("migrate", database=alias, verbosity=0)
        connections[alias].cursor().execute("DELETE FROM hive_outbox")
    with override_settings(TASKS={}):
        yield


def working():
    worker = hive.Worker(grace=60)
    worker.add(day, triple)
    return worker


def payloads():
    return [hive.get_task(one.id).payload for one in sent()]


@pytest.mark.parametrize("alias", ["default", "other"])
def test_a_call_waits_for_the_commit_and_its_id_works_in_other_threads(node, alias):
    with transaction.atomic(alias):
        handle = day.submit(2)
        stored_id, pickled = str(handle.task_id), pickle.dumps(handle)
        assert (handle.status(), handle.is_done(), handle.progress().fraction) == ("pending", False, 0)
        assert (relay(alias), sent()) == (0, [])
    assert (day.handle(stored_id).status(), sent(), relay(alias), handle.status()) == ("pending", [], 1, "queued")
    with working(), ThreadPoolExecutor(1) as thread:
        for one in (handle, day.handle(stored_id), pickle.loads(pickled)):
            assert thread.submit(one.result, SECONDS).result() == date(2030, 1, 2)
            assert (one.task_id, one.is_done()) == (stored_id, True)
        thread.submit(connections.close_all)


def test_waiting_inside_the_transaction_is_an_error_and_leaves_it_usable(node):
    with transaction.atomic():
        with transaction.atomic():
            handle = day.submit(2)
        for wait in (
            handle.result,
            handle.cancel,
            day.handle(handle.task_id).result,
            async_to_sync(handle.result_async),
            lambda: hive.wait_all([handle]),
            lambda: hive.wait_first([handle]),
        ):
            with pytest.raises(hive.FailedPreconditionError, match="has not committed"):
                wait()
    assert (sent(), relay()) == ([], 1)


def test_a_rollback_drops_its_calls_and_their_handles_do_not_wait(node):
    node.stop()
    with transaction.atomic():
        day.submit(1)
        with rolled_back():
            dropped = day.map([2, 3])
    with suppress(KeyError), transaction.atomic():
        dropped.append(day.submit(4))
        raise KeyError
    node.start()
    for handle in dropped:
        for ask in (handle.result, handle.status):
            with pytest.raises(hive.NotFoundError, match="has not committed"):
                ask()
    assert (relay(), payloads()) == (1, [{"number": 1}])


def test_a_handle_needs_no_relay_even_in_a_later_transaction(node):
    with transaction.atomic():
        canceled, *handles = day.map([1, 2, 3, 4])
    canceled.cancel()
    with working():
        with transaction.atomic():
            assert hive.wait_all(handles[:2], SECONDS) == [date(2030, 1, 2), date(2030, 1, 3)]
        with rolled_back():
            assert handles[2].result(SECONDS) == date(2030, 1, 4)
    assert (canceled.status(), outbox.status().waiting, relay(), len(sent())) == ("canceled", 1, 1, 4)


def test_a_handle_works_in_async_code(node):
    async def use(canceled, awaited):
        assert await canceled.status_async() == "pending"
        await canceled.cancel()
        with working():
            return await canceled.status_async(), await awaited

    with transaction.atomic():
        handles = day.map([1, 2])
    assert asyncio.run(use(*handles)) == ("canceled", date(2030, 1, 2))


def test_async_code_joins_the_transaction(node):
    with rolled_back():
        async_to_sync(triple.submit_async)(1)
    assert (relay(), sent()) == (0, [])
    with transaction.atomic():
        handles = async_to_sync(triple.map_async)([2, 3])
    handles.append(asyncio.run(triple.submit_async(4)))
    with working():
        assert (relay(), hive.wait_all(handles, SECONDS)) == (2, [6, 9, 12])


def test_a_blocking_submit_in_an_async_receiver_does_not_escape_the_transaction_silently(node):
    async def receiver(function):
        return function.submit(1)

    with rolled_back(), pytest.raises(hive.FailedPreconditionError, match="await submit_async"):
        async_to_sync(receiver)(triple)
    assert async_to_sync(receiver)(triple).status() == "queued"
    assert len(sent()) == 1


@pytest.mark.parametrize("is_blocking", [True, False])
def test_a_submit_under_asyncio_run_does_not_escape_the_transaction_silently(node, is_blocking):
    async def submit(function):
        return function.submit(1) if is_blocking else await function.submit_async(1)

    with rolled_back(), pytest.raises(hive.FailedPreconditionError, match="under async_to_sync"):
        asyncio.run(submit(triple))
    assert asyncio.run(submit(triple)).status() == "queued"
    assert (relay(), len(sent())) == (0, 1)


def test_a_call_in_two_transactions_raises(node):
    refusal = pytest.raises(hive.FailedPreconditionError, match="open on both 'default' and 'other'")
    with transaction.atomic(), transaction.atomic("other"), refusal:
        day.submit(1)
    assert (relay(), relay("other"), sent()) == (0, 0, [])


def test_a_repeated_call_with_a_delay_gives_one_task(node):
    function = day.with_options(idempotency_key="reminder", delay="1h")
    handles = []
    for _ in range(2):
        with transaction.atomic():
            handles.append(function.submit(1))
        assert relay() == 1
    function.submit(1)
    handles[0].cancel()
    assert ([one.status() for one in handles], len(sent())) == (["canceled"] * 2, 1)


def test_a_refused_call_leaves_the_handle_of_its_keys_first_call_usable(node):
    function = day.with_options(idempotency_key="reminder")
    with transaction.atomic():
        first = function.submit(1)
    assert relay() == 1
    with transaction.atomic():
        refused = function.submit(2)
    with pytest.raises(outbox.SetAsideError, match="different content"):
        refused.cancel()
    with pytest.raises(outbox.SetAsideError):
        day.handle(refused.task_id).status()
    assert day.handle(first.task_id).status() == "queued"


@pytest.mark.parametrize("is_direct_first", [True, False])
@pytest.mark.parametrize("unique", [None, "day"])
def test_an_idempotency_key_gives_one_task_inside_and_outside_transactions(node, is_direct_first, unique):
    function = day.with_options(idempotency_key="order 7", unique=unique)
    handles = [function.submit(1)] if is_direct_first else []
    with transaction.atomic():
        handles.append(function.submit(1))
        with rolled_back():
            function.submit(1)
        with pytest.raises(hive.FailedPreconditionError, match="has not committed"):
            handles[-1].result()
    assert relay() == 1
    handles += [function.submit(1), day.handle(handles[-1].task_id)]
    assert ({one.status() for one in handles}, len(sent())) == ({"queued"}, 1)


def test_a_duplicate_leads_to_the_holder_of_its_unique_key_or_is_rejected_for_good(node):
    holder = day.with_options(unique="one").submit(1)
    with transaction.atomic():
        merged = day.with_options(unique="one").submit(2)
        rejected = day.with_options(unique={"key": "one", "on_conflict": "reject"}).submit(3)
    with pytest.raises(outbox.SetAsideError, match="already_exists"):
        rejected.result()
    assert relay() == 1
    with working():
        assert merged.result(SECONDS) == holder.result(SECONDS) == date(2030, 1, 1)
    with pytest.raises(outbox.SetAsideError):
        rejected.status()
    assert (relay(), len(sent())) == (0, 1)


@pytest.mark.parametrize("cause", ["vendor", "migration", "client", "replace"])
def test_a_call_that_the_outbox_cannot_take_raises(node, monkeypatch, cause):
    options = {"client": {"client": node.client}, "replace": {"unique": {"key": "1", "on_conflict": "replace"}}}
    function = day.with_options(**options.get(cause, {}))
    if cause == "vendor":
        monkeypatch.setattr(connections["other"], "vendor", "mysql")
    elif cause == "migration":
        call_command("migrate", "hive_orchestration", "zero", database="other", verbosity=0)
        monkeypatch.setattr(deferred, "_migrated", set())
    with transaction.atomic("other"):
        with pytest.raises(hive.FailedPreconditionError, match=r"submit_on_commit_of\('other', day, \.\.\.\)"):
            function.submit(1)
        transaction.on_commit(lambda: function.submit(2), "other")
    assert payloads() == [{"number": 2}]


def test_map_saves_nothing_if_one_call_is_wrong(node):
    with transaction.atomic(), pytest.raises(hive.InvalidArgumentError, match="payload"):
        send.map(["short", "x" * 2**20])
    assert outbox.status().waiting == 0


def test_a_test_cases_own_transaction_is_not_joined(node):
    class Case(TestCase):
        def test(self):
            assert day.submit(1).status() == "queued"
            with self.captureOnCommitCallbacks(execute=True), transaction.atomic():
                handle = day.submit(2)
            handle.cancel()
            with transaction.atomic():
                handle = day.submit(3)
            with pytest.raises(hive.FailedPreconditionError, match="TestCase"):
                handle.result()

    Case.setUpClass()
    try:
        Case("test").test()
    finally:
        Case.tearDownClass()
        Case.doClassCleanups()
    assert (relay(), [one.status for one in sent()]) == (0, ["queued", "canceled"])


def test_eager_mode_runs_a_call_in_place_but_keeps_the_outboxes_refusals(hive_eager):
    with transaction.atomic():
        assert [one.result() for one in delegate.map([1, 2])] == [date(2030, 1, 1), date(2030, 1, 2)]
        with pytest.raises(hive.FailedPreconditionError, match="order of commits"):
            day.with_options(unique={"key": "1", "on_conflict": "replace"}).submit(1)
    assert outbox.status().waiting == 0


def test_a_task_can_submit_in_its_own_transaction(node):
    def follow_up(number: int) -> str:
        with rolled_back():
            day.submit(1)
        with transaction.atomic():
            return day.submit(number).task_id

    worker = working()
    worker.add(function := new_app().task(follow_up))
    with worker:
        assert day.handle(function.submit(2).result(SECONDS)).result(SECONDS) == date(2030, 1, 2)
    assert (relay(), len(sent())) == (0, 2)


def test_an_old_row_is_reported_after_a_commit(caplog, monkeypatch):
    for _ in range(2):
        assert "waited in the outbox" not in caplog.text
        monkeypatch.setattr(joining, "_next_look", {})
        with transaction.atomic():
            day.submit(1)
        connections["default"].cursor().execute("UPDATE hive_outbox SET created_ms = created_ms - 3600000")
    assert "check that manage.py hive_worker runs" in caplog.text


def test_sqlite_takes_its_lock_early_once_a_call_has_joined():
    assert not begins_with_write_lock()
    with transaction.atomic():
        day.submit(1)
    assert begins_with_write_lock()


def in_transaction(function: Any, *args: Any) -> None:
    with transaction.atomic(), translation.override("de"):
        function.submit(*args)
    relay()


def after_commit(function: Any, *args: Any) -> None:
    with transaction.atomic(), translation.override("de"):
        submit_on_commit(function, *args)


def directly(function: Any, *args: Any) -> None:
    with translation.override("de"):
        function.submit(*args)


@pytest.mark.parametrize("submit", [in_transaction, after_commit, directly])
def test_a_lazy_translation_is_text_in_the_callers_language(node, caplog, submit):
    options = {"title": YES, "description": YES, "labels": {"a": YES}, "annotations": {"b": YES}, "tags": [YES]}
    options.update(unique=YES, idempotency_key=YES)
    submit(send.with_options(**options), YES, Letter(YES, [YES]), {"c": YES}, {"d": [YES]})
    task = hive.get_task(sent()[0].id)
    letter = {"subject": "Ja", "lines": ["Ja"]}
    assert task.payload == {"subject": "Ja", "letter": letter, "headers": {"c": "Ja"}, "rest": {"d": ["Ja"]}}
    assert (task.title, task.description, task.labels["a"], task.annotations["b"]) == ("Ja",) * 4
    assert (task.tags, caplog.messages) == (["Ja"], [])


def test_safe_strings_and_lazy_results_are_text_but_other_lazy_values_are_not(hive_eager):
    for text in (mark_safe("<b>"), mark_safe(YES)):
        assert send.submit(text).result() == "Yes"
    with pytest.raises(hive.InvalidArgumentError):
        send.submit(lazy(lambda: [1], list)())
    with pytest.raises(hive.InvalidArgumentError, match="Expected `int`, got `str`"):
        day.submit(YES)
