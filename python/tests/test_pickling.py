"""Task functions, handles and submitted plans can be pickled."""

import copy
import pickle
from datetime import date

import pytest
from unprefixed import new_plan, task

from hive_orchestration import Client, Worker, get_task, set_client

SECONDS = 20


@task(priority=3, retry_on=OSError)
def day_of(number: int) -> date:
    return date(2025, 1, number)


def undecorated(word):
    return word


def pickled(value):
    return pickle.loads(pickle.dumps(value))


def test_a_task_function_is_pickled_by_name_with_its_options(hive_server):
    assert pickled(day_of) is day_of
    urgent = pickled(day_of.with_options(priority=9, client=hive_server.client))
    assert get_task(urgent.submit(1).task_id).priority == 9
    assert (urgent.is_retryable(OSError()), urgent.is_retryable(KeyError())) == (True, False)
    renamed = pickled(task("other", queue="slow")(undecorated))
    assert (renamed.task_type, renamed.options, renamed("a")) == ("other", {"queue": "slow"}, "a")


def test_a_local_function_can_be_copied_but_not_pickled():
    @task(priority=1)
    def local():
        return 5

    assert (copy.copy(local)(), copy.deepcopy(local).options) == (5, {"priority": 1})
    with pytest.raises((pickle.PicklingError, AttributeError), match="local"):
        pickle.dumps(local)


def test_a_handle_and_a_plan_give_their_typed_results_after_pickling(hive_server):
    plan = new_plan()
    plan.call(day_of, 3)
    handle, created = pickled(day_of.submit(2)), pickled(plan.submit())
    with Worker(tasks=[day_of]):
        assert [handle.result(SECONDS), created.result(SECONDS)] == [date(2025, 1, 2), date(2025, 1, 3)]
    assert pickled(handle).result(0) == date(2025, 1, 2)


def test_a_handle_keeps_its_node_but_not_its_token(hive_server):
    handle = day_of.handle("task-0000000000001", Client(hive_server.url, token="secret-token"))
    stored = pickle.dumps(handle)
    assert b"secret-token" not in stored
    set_client(Client("http://127.0.0.1:1"))
    assert pickle.loads(stored).client.settings.urls == (hive_server.url,)
