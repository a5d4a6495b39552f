"""The order of the keys in an array's items."""

import json

import pytest
from file_rig import Rig
from unprefixed import new_app, new_plan, task
from waiting_for import SECONDS

from hive_orchestration import Worker


@task
def keys(item: dict) -> list:
    return list(item)


def test_the_items_of_an_array_keep_the_order_of_their_keys(hive_server):
    array = keys.with_options(items=[{"name": "n", "age": 3}])
    plan = new_plan()
    plan.call(array)
    with Worker(tasks=[keys]):
        assert array.submit().result(SECONDS) == [["name", "age"]]
        assert plan.submit().result(SECONDS) == [["name", "age"]]


@pytest.mark.usefixtures("hive_server")
def test_items_and_results_keep_their_order() -> None:
    app = new_app("order")
    rows = [{"z": 1, "a": {"y": 2, "b": 3}}, {"a": {"b": 3, "y": 2}, "z": 1}]  # these must not share a cache entry

    @app.task(cache=True)
    def same(value: object) -> object:
        return value

    plan = app.plan(result="steps.last.json")
    gathered = plan.call(same, plan.call(same.with_options(items=rows)))
    plan.call(same.with_options(name="last"), plan.call(same.with_options(items=gathered)))
    with app:
        assert json.dumps(plan.submit().result(SECONDS)) == json.dumps(rows)


def test_a_sheet_keeps_its_columns_in_order_through_a_sub_plan_and_a_rerun(rig: Rig) -> None:
    rig.write("sheet.csv", "z,a\n1,x\n")
    text = """
        params:
          rows: {type: list, columns: {z: integer, a: string, m: {type: string, optional: true}}}
        steps:
          - name: each
            foreach: ${{ params.rows }}
            params: {row: "${{ item }}"}
            plan:
              params: {row: {required: true}}
              steps:
                - name: show
                  run: echo "${{ params.row }}" >> "$RUNS"
        """
    plan, _ = rig.run(text, "-p", "rows=@sheet.csv")
    rig.ctl("plan", "rerun", plan, "--all", "--wait")
    assert rig.runs() == ['{"z":1,"a":"x","m":null}'] * 2
