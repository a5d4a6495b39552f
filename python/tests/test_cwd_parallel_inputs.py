"""Tasks that run at the same time in one `cwd`, with inputs at the same or overlapping paths."""

import json

import pytest
from file_rig import Rig, objects_in
from waiting_for import eventually

from hive_orchestration.testing import Server


@pytest.fixture
def rig(tmp_path):
    with Server() as node, Rig([node], tmp_path) as started:
        (tmp_path / "cwd").mkdir()
        (tmp_path / "tree").mkdir()
        for name in ("one", "two", "tree/x"):
            (tmp_path / name).write_text(f"{name}\n")
        started.start_worker("--name", "first")
        yield started


def submit(rig, files, script, **more):
    """`files` maps each path to the name of its source, or to None for a null input."""
    sources = sorted({source for source in files.values() if source})
    values = {path: f"${{{{ params.{source} }}}}" if source else "${{ null }}" for path, source in files.items()}
    step = {"name": "use", "cwd": str(rig.folder / "cwd"), "files": values, "run": script, **more}
    params = {source: {"required": True} for source in sources}
    text = f"params: {json.dumps(params)}\nsteps: [{json.dumps(step)}]"
    return rig.submit(text, *(word for source in sources for word in ("-p", f"{source}=@{source}")))


def start(rig, name, files, script, first="true", **more):
    """Starts a task that runs `first`, and `script` once it is released."""
    pause = f"touch ../{name}-$HIVE_ATTEMPT; until [ -e ../go-{name} ]; do sleep 0.05; done"
    plan = submit(rig, files, f"{first}; {pause}; {script}", **more)
    eventually((rig.folder / f"{name}-1").exists, f"the task {name} runs")
    return plan


def release(rig, name):
    (rig.folder / f"go-{name}").touch()


def output_of(rig, plan):
    assert rig.wait(plan)["use"]["state"] == "completed", described(rig, plan)
    return rig.ctl("task", "outputs", f"{plan}/use")


def described(rig, plan):
    return rig.ctl("task", "get", rig.steps(plan)["use"]["task_id"])


def see_waiting(rig, plan, holder):
    words = f"in cwd, which {rig.steps(holder)['use']['task_id']} is using"
    eventually(lambda: words in rig.explain(plan, "use"), "the later task waits")
    assert words in described(rig, plan)


def left_in_cwd(rig):
    return sorted(str(path.relative_to(rig.folder / "cwd")) for path in (rig.folder / "cwd").rglob("*"))


@pytest.mark.parametrize("workers", [1, 2])
@pytest.mark.sampled
def test_each_item_reads_its_own_input(rig, workers):
    if workers == 2:
        rig.start_worker("--name", "second")
    (rig.folder / "texts").mkdir()
    texts = [f"{number % 12}\n" for number in range(24)]
    for number, text in enumerate(texts):
        (rig.folder / "texts" / f"{number:02}").write_text(text)
    plan = rig.submit(
        f"""params: {{texts: {{required: true}}, one: {{required: true}}}}
steps:
  - name: use
    foreach: ${{{{ params.texts }}}}
    cwd: {rig.folder}/cwd
    files: {{in: "${{{{ item }}}}", same: "${{{{ params.one }}}}"}}
    run: cat in same""",
        *("-p", "texts=@texts", "-p", "one=@one"),
    )
    assert output_of(rig, plan) == "".join(f"{text}one\n" for text in texts)
    assert left_in_cwd(rig) == []


@pytest.mark.parametrize(
    ("held", "wanted"),
    [
        (({"in": "one"}, "cat in", "one\n"), ({"in": "two"}, "cat in", "two\n")),
        (({"in": "tree"}, "ls in", "x\n"), ({"in/y": "two"}, "ls in", "y\n")),
        (({"in/a/y": "two"}, "ls in", "a\n"), ({"in": "tree"}, "ls in", "x\n")),
        (({"in": "one"}, "cat in", "one\n"), ({"in": None}, "ls", "")),
        (({"in": None}, "ls", ""), ({"in": "one"}, "cat in", "one\n")),
    ],
    ids=["same path", "below", "above", "null input", "after a null input"],
)
@pytest.mark.long
def test_a_task_waits_for_an_overlapping_path(rig, held, wanted):
    holder = start(rig, "holder", *held[:2])
    later = submit(rig, *wanted[:2])
    see_waiting(rig, later, holder)
    release(rig, "holder")
    assert (output_of(rig, holder), output_of(rig, later)) == (held[2], wanted[2])
    assert left_in_cwd(rig) in ([], ["in"])


@pytest.mark.long
def test_a_waiting_task_holds_no_path_and_can_be_stopped(rig):
    holder = start(rig, "holder", {"d/b": "one"}, "cat d/b")
    canceled = submit(rig, {"d/a": "two", "d/b": "two"}, "true")
    timed_out = submit(rig, {"d/b": "two"}, "true", timeouts={"run": "1s"}, retry={"max_attempts": 1})
    see_waiting(rig, canceled, holder)
    assert output_of(rig, submit(rig, {"d/a": "one"}, "cat d/a")) == "one\n"
    rig.ctl("plan", "cancel", canceled)
    assert rig.wait(canceled)["use"]["state"] == "canceled"
    assert rig.wait(timed_out)["use"]["state"] == "failed"
    assert "run_timeout" in described(rig, timed_out).replace(" ", "_")
    release(rig, "holder")
    assert output_of(rig, holder) == "one\n"
    assert left_in_cwd(rig) == ["d"]


@pytest.mark.parametrize(("source", "file"), [("one", "in"), ("tree", "in/x")])
@pytest.mark.sampled
def test_tasks_share_the_same_content_until_the_last_has_ended(rig, source, file):
    plans = {name: start(rig, name, {"in": source}, f"cat {file}") for name in ("a", "b")}
    for name, plan in plans.items():
        release(rig, name)
        assert output_of(rig, plan) == ("one\n" if source == "one" else "tree/x\n")
    assert left_in_cwd(rig) == []


@pytest.mark.parametrize(("source", "file"), [("one", "in"), ("tree", "in/x")])
@pytest.mark.long
def test_an_input_that_its_task_has_changed_is_not_shared(rig, source, file):
    holder = start(rig, "holder", {"in": source}, f"cat {file}", first=f"echo changed > {file}")
    later = submit(rig, {"in": source}, f"cat {file}")
    see_waiting(rig, later, holder)
    release(rig, "holder")
    assert output_of(rig, holder) == "changed\n"
    assert output_of(rig, later) == ("one\n" if source == "one" else "tree/x\n")
    assert left_in_cwd(rig) == []


@pytest.mark.long
def test_a_change_to_a_shared_file_fails_the_attempts_that_shared_it(rig):
    plans = [
        start(rig, "reader", {"in": "one"}, "cat in", retry={"max_attempts": 1}),
        start(rig, "writer", {"in": "one"}, "true", first="echo changed > in", retry={"max_attempts": 1}),
    ]
    for name, plan in zip(("reader", "writer"), plans, strict=False):
        release(rig, name)
        assert rig.wait(plan)["use"]["state"] == "failed"
        assert "input 'in' was changed, but parallel tasks in this cwd shared it" in described(rig, plan)
    assert left_in_cwd(rig) == []


@pytest.mark.long
def test_tasks_that_shared_an_input_run_again_after_a_crash(rig):
    plans = {name: start(rig, name, {"in": "one"}, "cat in") for name in ("a", "b", "c")}
    rig.stop_workers()
    rig.start_worker("--name", "first")
    for name in plans:
        eventually((rig.folder / f"{name}-2").exists, f"the task {name} runs again")
    for name, plan in plans.items():
        release(rig, name)
        assert output_of(rig, plan) == "one\n"
    assert left_in_cwd(rig) == []


@pytest.mark.long
def test_a_canceled_download_leaves_nothing(rig):
    (rig.folder / "tree" / "x").write_text("only here\n")
    blocker = start(rig, "blocker", {"in": "one"}, "true")
    plan = submit(rig, {"in": "tree"}, "true")
    for piece in objects_in(rig.store):
        if piece.read_bytes() == b"only here\n":
            piece.unlink()
    release(rig, "blocker")
    assert output_of(rig, blocker) == ""
    eventually(
        lambda: rig.steps(plan)["use"]["state"] == "failed" or "waiting for the file store" in rig.explain(plan, "use"),
        "the download is stuck",
    )
    rig.try_ctl("plan", "cancel", plan)
    rig.wait(plan)
    assert left_in_cwd(rig) == []
