"""An app's entity with a backlog gives up its slot on a full worker."""

import re

import pytest
from durable_scene import ALL_MODES, only_async, only_plain, scene  # noqa: F401
from waiting_for import SECONDS

from hive_orchestration.durable.machine import core

# ruff: noqa: F811 - the fixture is imported


@pytest.fixture(autouse=True)
def _end_each_turn_after_one_message(monkeypatch):
    monkeypatch.setattr(core, "TURN_SECONDS", 0)


def serve_backlogs(scene, *, slots=1, **options):
    """Two entities get three messages each. Returns them in the order in which they were handled."""

    def say(ctx, state, text):
        ctx.log(f"heard {text}")
        state["said"].append(text)
        return ctx.step("say", scene.note, text)

    def plain_chat(ctx, state=None):
        scene.note(f"start after {state['said'][-1]}" if state else "start")
        return ctx.serve(state or {"said": []}, {"say": say, "read": lambda _, own, __: own["said"]}, **options)

    async def chat(ctx, state=None):
        await plain_chat(ctx, state)

    function = scene.workflow(chat if scene.mode.startswith("async") else plain_chat, max_retries=0)
    runs = {key: function.submit() for key in "ab"}
    for key, run in runs.items():
        for count in "123":
            run.signal("say", key + count)
    scene.work(slots)
    scene.wait_note("a3")
    scene.wait_note("b3")
    for key, run in runs.items():
        sent = [key + count for count in "123"]
        assert run.request("read", timeout=SECONDS) == sent
        assert re.findall(r"heard (\w+)", scene.log(run)) == sent
    return " ".join(note for note in scene.notes() if not note.startswith("start"))


@pytest.mark.parametrize("scene", ALL_MODES, indirect=True)
@pytest.mark.parametrize("idle", [None, "1h"])
@pytest.mark.sampled
def test_entities_take_turns(scene, idle):
    assert serve_backlogs(scene, idle=idle) == "a1 b1 a2 b2 a3 b3"
    assert (scene.notes().count("start") == 2) == (scene.mode == "async")


@only_plain
def test_turns_do_not_put_off_a_restart_for_good(scene):
    serve_backlogs(scene, restart_every=1)
    assert "start after a2" in scene.notes()


@only_plain
def test_a_worker_with_a_free_slot_ends_no_turn(scene):
    serve_backlogs(scene, slots=3)
    assert scene.notes()[: min(map(scene.notes().index, ("a3", "b3")))].count("start") <= 2
