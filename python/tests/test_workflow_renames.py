"""A result type that changes after a step's result was recorded."""

from dataclasses import make_dataclass

import pydantic
import pytest
from durable_scene import as_plain, only_plain, scene, stop  # noqa: F401 - a fixture
from test_workflow_local import dry, step_entry
from unprefixed import workflow
from waiting_for import SECONDS

from hive_orchestration import Worker

# ruff: noqa: F811 - the fixture is imported


def dataclass_of(*names):
    return make_dataclass("Quote", [(name, int, 0) for name in names])


def model_of(*names):
    return pydantic.create_model("Quote", **dict.fromkeys(names, (int, 0)))


def quoting(kind, value=None):
    def order(ctx):
        quote = yield ctx.step("quote", lambda: value, result_type=kind)
        yield ctx.signal("go")
        return quote.cents

    return order


def findings_of(kind, recorded, **options):
    function = workflow(as_plain(quoting(kind)), **options)
    return dry(function, {**step_entry("quote", 1), "value": recorded}).findings


@pytest.mark.parametrize("make", [dataclass_of, model_of])
@pytest.mark.parametrize(("names", "count"), [("id cents", 0), ("id cents tax", 0), ("id", 0), ("id amount", 1)])
def test_only_a_renamed_field_is_a_finding_at_any_depth(make, names, count):
    kind, recorded = make(*names.split()), {"id": 1, "cents": 5}
    assert [one.is_bug for one in findings_of(kind, recorded)] == [True] * count
    assert [one.is_bug for one in findings_of(kind, recorded, on_change="fail")] == [False] * count
    outer = make_dataclass("Offers", [("by_shop", dict[int, list[kind]])])
    assert len(findings_of(outer, {"by_shop": {"7": [recorded]}})) == count


def test_a_model_may_read_the_old_name():
    class Quote(pydantic.BaseModel):
        amount: int = pydantic.Field(0, validation_alias=pydantic.AliasChoices("amount", "cents"))
        tax: int = 0

    assert findings_of(Quote, {"cents": 0}) == ()


def suspended_run(scene, function):
    order = scene.workflow(function)
    old, run = scene.work(), order.submit()
    scene.wait_suspended(run)
    stop(old)
    return run


def test_a_renamed_field_is_rehearsed_and_parks_the_run(scene):
    old = dataclass_of("price")
    run = suspended_run(scene, quoting(old, old(5)))
    (found,) = Worker(tasks=[scene.workflow(quoting(dataclass_of("cents")))]).rehearse()
    scene.work()
    run.signal("go")
    assert (found.outcome, found.messages) == ("bug", (scene.wait_parked(run),))
    assert "the step quote has price, which Quote ignores, while cents would get a default" in found.messages[0]


@only_plain
@pytest.mark.parametrize("make", [dataclass_of, model_of])
@pytest.mark.parametrize("names", ["cents", "cents tax"])
@pytest.mark.sampled
def test_a_step_may_return_more_than_its_type_reads(scene, make, names):
    run = suspended_run(scene, quoting(make(*names.split()), {"cents": 5, "etag": "x"}))
    scene.workflow(quoting(make("cents", "tax")))
    scene.work()
    run.signal("go")
    assert run.result(SECONDS) == 5
