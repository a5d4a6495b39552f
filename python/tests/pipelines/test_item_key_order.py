"""The order of the keys in an array's items."""

from waiting_for import SECONDS

from hive_orchestration import PlanBuilder, Worker, task


@task
def keys(item: dict) -> list:
    return list(item)


def test_only_an_array_in_a_plan_sorts_the_keys_of_its_items(hive_server):
    array = keys.with_options(items=[{"name": "n", "age": 3}])
    plan = PlanBuilder()
    plan.call(array)
    with Worker(tasks=[keys]):
        assert array.submit().result(SECONDS) == [["name", "age"]]
        assert plan.submit().result(SECONDS) == [["age", "name"]]
