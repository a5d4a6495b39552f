"""The cleanup around ``ctx.serve`` runs once at the end of an app's entity, and never at its restarts."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from durable_scene import MODES, Scene, stop
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, Restarted
from hive_orchestration.testing import Server

HOUR = 3600
FINDING = "calls the step 'close' at a restart"


@pytest.fixture(params=MODES)
def scene(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Scene]:
    with Server(skip_time=True) as server, ExitStack() as stack:
        yield Scene(server, request.param, tmp_path, stack)


def counter(scene: Scene, *, is_fixed: bool, **options: Any) -> Any:
    """Restarts after every second message. Unless it ``is_fixed``, it then tries to clean up."""

    def count(ctx: Context, state: dict[str, int], _: None) -> int:
        state["count"] += 1
        return state["count"]

    @scene.workflow(**options)
    def entity(ctx: Context, state: dict[str, int]) -> Any:
        try:
            yield ctx.serve(state, {"count": count}, restart_every=2)
        except BaseException as failure:
            if not (is_fixed and isinstance(failure, Restarted)):
                with ctx.shield():
                    yield ctx.step("close", scene.note, "close")
            raise

    return entity.with_options(client=scene.client)


@pytest.mark.parametrize(("is_fixed", "messages"), [(False, 1), (True, 3)])
@pytest.mark.sampled
def test_a_total_timeout_runs_the_cleanup_once(scene: Scene, is_fixed: bool, messages: int) -> None:
    handle = counter(scene, is_fixed=is_fixed, total_timeout=HOUR).submit({"count": 0})
    for _ in range(messages):
        handle.signal("count")
    scene.work()
    assert (scene.ended(handle).reason, scene.notes()) == ("total_timeout", ["close"])
    assert handle.published("state") == {"count": messages}


@pytest.mark.long
def test_an_entity_that_times_out_while_parked_cleans_up_after_the_fix(scene: Scene) -> None:
    handle = counter(scene, is_fixed=False, total_timeout=HOUR).submit({"count": 0})
    for _ in range(2):
        handle.signal("count")
    later = scene.client.create_task("later", delay=2 * HOUR)  # the clock skips no further while this is queued
    worker = scene.work()
    eventually(lambda: scene.client.get_task(later).state == "queued", "the timeout has passed")
    assert FINDING in scene.wait_parked(handle)
    stop(worker)
    assert scene.notes() == []
    counter(scene, is_fixed=True)
    scene.work()
    assert (scene.ended(handle).reason, scene.notes()) == ("total_timeout", ["close"])


@pytest.mark.long
def test_crashes_of_the_node_neither_run_the_cleanup_nor_lose_it(scene: Scene) -> None:
    def crash() -> None:
        scene.server.kill()
        scene.server.start()

    handle = counter(scene, is_fixed=False).submit({"count": 0})
    worker = scene.work()
    assert handle.request("count", timeout=SECONDS) == 1
    crash()
    handle.signal("count")
    assert FINDING in scene.wait_parked(handle)
    stop(worker)
    crash()
    assert FINDING in scene.wait_parked(handle)

    counter(scene, is_fixed=True)
    worker = scene.work()
    assert (handle.request("count", timeout=SECONDS), scene.notes()) == (3, [])
    stop(worker)
    handle.cancel()
    crash()
    scene.work()
    assert (scene.ended(handle).status, scene.notes()) == ("canceled", ["close"])
