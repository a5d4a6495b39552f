"""Under edition 2028, the tasks of a unique key that lasts while waiting run one after another."""

import threading

import pytest
from waiting_for import SECONDS

from hive_orchestration import Hive, TaskCanceledError
from hive_orchestration.testing import eager


@pytest.mark.parametrize(("edition", "reason"), [(2027, "waits_for_worker"), (2028, "previous_holder")])
def test_the_edition_decides_whether_a_task_waits_for_the_previous_holder(hive_server, edition, reason):
    app = Hive("shop", edition=edition)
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
        assert app.client.get_task(second.task_id).reason == reason
        assert reindex.find("row").task_id == second.task_id
        app.client.resume_queue("default")
        may_end.set()
        assert [first.result(SECONDS), second.result(SECONDS)] == [None, None]


def test_a_repeat_under_the_next_edition_finds_its_task(hive_server):
    def submit(edition):
        function = Hive("shop", edition=edition).task("reindex")(lambda: None)
        return function.with_options(unique={"key": "row", "lasting": "waiting"}, idempotency_key="k").submit().task_id

    assert submit(2027) == submit(2028)


@pytest.mark.parametrize("is_eager", [False, True], ids=["node", "eager"])
@pytest.mark.parametrize(("on_conflict", "winner"), [("return", 2), ("replace", 3)])
def test_a_holder_that_submits_its_successors_ends_before_they_start(hive_server, is_eager, on_conflict, winner):
    app = Hive("shop", edition=2028, slots=4)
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
