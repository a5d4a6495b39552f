"""Today's plans with workers of release 1.2.0, whose node HIVE_RELEASE_HIVED names. Run by test-upgrade."""

import json
import os
from pathlib import Path
from typing import Any

import pytest
from file_rig import Rig
from release_packages import released
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, Hive

PYTHON_WORKER = Path(__file__).parents[1] / "mixed_releases/programs/pipeline_worker"
HEADS = pytest.mark.parametrize("head", ["", "edition: 2027"])


@pytest.fixture
def old(bare_rig: Rig) -> Rig:
    """Today's node with the release's hive-worker and Python worker."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HIVED", os.environ["HIVE_RELEASE_HIVED"])
        bare_rig.start_worker("--name", "old", "--label", "kind=big")
    url, log = bare_rig.nodes[0].url, bare_rig.folder / "python.log"
    bare_rig.workers.append(released("1.2.0").start(PYTHON_WORKER, "python", [], url, log))
    eventually(lambda: len(bare_rig.json("worker", "list").get("workers", [])) == 2, "both workers are connected")
    return bare_rig


def result_of(rig: Rig, plan: str) -> Any:
    rig.wait(plan)
    return json.loads(rig.ctl("task", "result", plan))


def assert_waiting(rig: Rig, count: int, feature: str) -> None:
    """The old hive-worker runs a later plan, while `count` tasks stay queued and say why."""
    queued = rig.nodes[0].client.get_queued_tasks
    eventually(lambda: len(queued()) == count, f"{count} tasks are queued")
    later = "strict: true\nsteps: [{name: a, run: echo 1, worker_labels: {kind: big}}]\nresult: steps.a.json"
    assert result_of(rig, rig.submit(later)) == 1
    assert len(queued()) == count
    for task in queued():
        assert f"feature '{feature}', from release 1.3.0" in rig.ctl("task", "explain", task.id)


def test_the_commands_of_an_edition_wait_for_a_new_worker(old: Rig) -> None:
    plan = old.submit("""
        edition: 2027
        params: {kind: {default: process}}
        steps:
          - {name: each, foreach: [x, y], run: 'echo ${{ item }} >> tmp; cat tmp', cache: true}
          - {name: program, argv: [ls]}
          - {name: chosen, type: '${{ params.kind }}', payload: {argv: [ls]}}
          - {name: outer, plan: {steps: [{name: inner, run: ls}]}}
        result: steps.each.results.map(one, one.output)
    """)
    assert_waiting(old, 5, "guarded_steps")
    old.start_worker()
    assert result_of(old, plan) == ["x", "y"]


@HEADS
def test_fingerprints_and_commands_with_external_inputs_wait_for_a_new_worker(old: Rig, head: str) -> None:
    old.write("data", "text")
    text = """
        params: {data: {type: external, default: data}}
        defaults: {cache: true}
        steps:
          - {name: first, run: 'ls ${{ params.data }}'}  # the fingerprints are taken where this can run
          - {name: path, run: 'cat ${{ params.data }}', worker_labels: {kind: big}}
          - {name: link, run: cat in, files: {in: {external: data}}, worker_labels: {kind: big}}
        result: steps.path.output + steps.link.output
        """
    plan = old.submit(text + head)
    assert_waiting(old, 1, "external_inputs")
    unlabeled = old.start_worker()
    eventually(lambda: old.steps(plan)["first"]["state"] == "completed", "the fingerprints are taken")
    unlabeled.terminate()
    unlabeled.wait(SECONDS)
    assert_waiting(old, 2, "external_inputs")
    old.start_worker("--label", "kind=big")
    assert result_of(old, plan) == "texttext"


@HEADS
def test_an_old_python_worker_reads_an_external_input_again_after_a_change(old: Rig, head: str) -> None:
    old.start_worker()
    text = """
        params: {data: {type: external, default: data}}
        steps: [{name: read, type: read, payload: {path: '${{ params.data }}'}, cache: true}]
        result: steps.read.json
        """
    for content in ("first", "the second"):
        old.write("data", content)
        assert result_of(old, old.submit(text + head)) == content


def test_the_results_of_an_old_python_worker_do_not_enter_the_cache_of_an_app(old: Rig) -> None:
    app = Hive("lab", edition=2027, url=old.nodes[0].url, check_modules=False)

    @app.task(cache=True)
    def place(ctx: Context, name: str) -> str:
        return f"new {name}{ctx.item_index}"

    def run() -> Any:
        plan = app.plan("places")
        plan.call(place.with_options(items=["a", "b"]))
        return plan.submit().result(SECONDS)

    assert run() == ["old a0", "old b1"]
    old.workers[-1].terminate()
    old.workers[-1].wait(SECONDS)
    with app:
        assert run() == ["new a0", "new b1"]


def test_an_old_python_worker_leaves_no_positions_in_the_cache_of_a_plan_file(old: Rig) -> None:
    text = """
        edition: 2027
        steps: [{name: each, type: lab.place, foreach: ITEMS, payload: {name: '${{ item }}'}, cache: true}]
        result: steps.each.results.map(one, one.json)
    """
    for items, expected in [("[a, b]", ["old a0", "old b1"]), ("[b, a]", ["old b0", "old a1"])]:
        plan = old.submit(text.replace("ITEMS", items))
        assert result_of(old, plan) == expected
        assert "Upgrade the worker" in old.try_ctl("plan", "status", plan).stderr
