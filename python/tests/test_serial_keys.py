"""The tasks of a unique key that lasts while waiting run one after another."""

import threading

import pytest
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import TaskCanceledError
from hive_orchestration.testing import eager


def test_a_task_waits_for_the_previous_holder(hive_server):
    app = new_app("shop")
    has_begun, may_end = threading.Event(), threading.Event()

    @app.task(unique={"lasting": "waiting"})
    def reindex() -> None:
        has_begun.set()
        may_end.wait(SECONDS)

    with app:
        first = reindex.with_options(unique="row").submit()
        assert has_begun.wait(SECONDS)
        app.client.pause_queue("default")  # keeps the worker from prefetching the second task
        second = reindex.with_options(unique="row").submit()
        assert app.client.get_task(second.task_id).reason == "previous_holder"
        assert reindex.find("row").task_id == second.task_id
        app.client.resume_queue("default")
        may_end.set()
        assert [first.result(SECONDS), second.result(SECONDS)] == [None, None]


def test_a_repeat_finds_a_task_whose_key_was_stored_as_not_serial(hive_server):
    unique = {"key": "row", "lasting": "waiting"}
    function = new_app("shop").task("reindex")(lambda: None).with_options(unique=unique, idempotency_key="k")
    spec = function.spec_of([], {})
    del spec["unique"]["is_serial"]
    assert function.submit_spec(spec).task_id == function.submit().task_id


@pytest.mark.parametrize("is_eager", [False, True], ids=["node", "eager"])
@pytest.mark.parametrize(("on_conflict", "winner"), [("return", 2), ("replace", 3)])
def test_a_holder_that_submits_its_successors_ends_before_they_start(hive_server, is_eager, on_conflict, winner):
    app = new_app("shop", slots=4)
    events, handles = [], []

    @app.task(unique={"key": "row", "lasting": "waiting", "on_conflict": on_conflict})
    def reindex(revision: int) -> int:
        events.append(f"read {revision}")
        if revision == 1:
            handles.extend([reindex.submit(2), reindex.submit(3)])
        events.append(f"wrote {revision}")
        return revision

    with eager() if is_eager else app:
        assert reindex.submit(1).result(SECONDS) == 1
        assert handles[1].result(SECONDS) == winner
        if on_conflict == "replace":
            with pytest.raises(TaskCanceledError):
                handles[0].result(SECONDS)
        assert events == ["read 1", "wrote 1", f"read {winner}", f"wrote {winner}"]
        assert reindex.submit(4).result(SECONDS) == 4
