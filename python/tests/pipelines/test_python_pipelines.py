"""Named items, globs, large folders and forecasts, from Python."""

import os
import runpy
import sys

import pytest
from programs import running, shell
from unprefixed import new_plan, task
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, File, InvalidArgumentError, TaskFailedError, Worker
from hive_orchestration.files.globs import find_matches
from hive_orchestration.files.listing import list_chosen
from hive_orchestration.messages.exchange import get
from hive_orchestration.resources import Share
from hive_orchestration.resources.held_shares import HeldShares

OUTPUTS = {"bam": "${{ item_name }}.bam", "logs": {"glob": "${{ item_name }}*.log"}}


@task(cache=True, name_by="id", outputs=OUTPUTS, has_templates=True)
def align(ctx: Context, sample: dict) -> dict:
    for end in (".bam", "-1.log", "-2.log"):
        (ctx.folder / (sample["id"] + end)).write_text(sample["id"].upper())
    return {"reads": len(sample["id"])}


@task(cache=True, has_templates=True, files={name: f"${{{{ steps.align.item.files.{name} }}}}" for name in OUTPUTS})
def describe(ctx: Context, sample: dict, reads: int) -> list:
    logs = sorted(path.name for path in (ctx.folder / "logs").iterdir())
    return [sample["id"], reads, (ctx.folder / "bam").read_text(), *logs]


def pipeline(*names):
    plan = new_plan("samples")
    aligned = plan.call(align.with_options(items=[{"id": name} for name in names]))
    plan.call(describe.with_options(items_of=aligned), reads=aligned["reads"])
    return plan


def test_items_keep_their_names_records_and_files_and_only_a_new_one_runs(hive_server):
    client = hive_server.client
    with Worker(tasks=[align, describe]):
        assert pipeline("a", "b[1]").submit().result(SECONDS) == [
            ["a", 1, "A", "a-1.log", "a-2.log"],
            ["b[1]", 4, "B[1]", "b[1]-1.log", "b[1]-2.log"],
        ]
        first = client.forecast_plan(pipeline("new", "a", "b[1]")).steps[0]
        assert (first.outcome, first.item_count, first.items_cached) == ("run", 3, 2)
        created = pipeline("new", "a", "b[1]").submit()
        created.result(SECONDS)
    for step in client.get_plan_steps(created.plan_id):
        assert client.get_task(step.id).item_counts["cached"] == 2
        assert sorted(item.item_name for item in client.list_tasks(array_id=step.id)) == ["a", "b[1]", "new"]
    rerun = client.rerun_plan(created.plan_id, failed=True, plan=pipeline("a").document(), dry_run=True)
    assert (rerun.cached_count, [step.forecast.outcome for step in rerun.steps]) == (2, ["cached", "cached"])
    assert client.forecast_plan(pipeline("a"), no_cache=True).run_count == 2
    assert client.forecast_plan(pipeline("a"), targets=["align"]).cached_count == 1


def test_a_forecast_takes_a_plan_file_with_parameters_and_includes(hive_server):
    text = "{params: {go: {default: true}}, steps: [{name: a, if: params.go, plan: inner.yaml}]}"
    includes = {"inner.yaml": "steps: [{name: b, run: ls, cache: true}]"}
    for go, outcome in ((True, "run"), (False, "skip")):
        forecast = hive_server.client.forecast_plan("a.yaml", params={"go": go}, text=text, includes=includes)
        assert forecast.steps[0].outcome == outcome


def test_a_sub_plan_gets_the_result_of_its_earlier_item(hive_server):
    plan = new_plan()
    more = plan.call(align.with_options(items=[{"id": "ccc"}]))
    inner = new_plan("inner", parameters=[{"name": "n", "type": "integer"}], result="params.n * 2")
    inner.step("nap", "", wait={"duration_ms": 1})
    plan.sub_plan("each", inner, {"n": more["reads"]}, items_of=more)
    with Worker(tasks=[align, describe]):
        assert plan.submit(client=hive_server.client).result(SECONDS) == [6]


@pytest.mark.parametrize(
    ("options", "field"),
    [
        ({"name_by": "id"}, "name_by"),
        ({"items": [1], "items_of": "a"}, "items_of"),
        ({"items_of": 1}, "items_of"),
        ({"cache": {"vary": "HIVE_STEP"}}, "cache.vary"),
        ({"outputs": {"o": {"path": "a", "glob": "*"}}}, "outputs.o"),
    ],
)
def test_a_misused_option_is_named(options, field):
    plan = new_plan()
    plan.step("b", "work", **options)
    with pytest.raises(InvalidArgumentError) as refusal:
        plan.document()
    assert refusal.value.field == f"steps[0].{field}"


def test_a_plan_fails_inside_a_pipe(rig):
    plan = new_plan()
    plan.step("pipe", "process", {"argv": ["/bin/sh", "-c", "false | cat"]}, max_attempts=1)
    with pytest.raises(TaskFailedError):
        plan.submit(client=rig.nodes[0].client).result(SECONDS)


def test_a_rerun_can_keep_an_approval(rig):
    client = rig.nodes[0].client
    text = """
        params: {v: {default: 1}}
        steps: [{name: ok, wait: {approval: {prompt: Ship}}}, {name: ship, needs: ok, run: "echo ${{ params.v }}"}]
    """
    plan = client.submit_plan_file("ship.yaml", text=text)
    eventually(lambda: "approv" in client.explain_step(plan.plan_id, "ok").summary, "the step asks")
    client.answer_step(plan.plan_id, "ok")
    plan.result(SECONDS)
    for keeps, action in ((False, "run"), (True, "reuse")):
        rerun = client.rerun_plan(plan.plan_id, failed=True, arguments={"v": 2}, dry_run=True, keep_approvals=keeps)
        assert rerun.steps[0].action == action


@task
def count_files(folder: File) -> list:
    root = folder.path()
    return [sum(len(names) for _, _, names in os.walk(root)), *(path.read_text() for path in sorted(root.glob("**/l")))]


@pytest.mark.long
def test_a_function_gets_a_folder_that_has_parts(rig):
    script = "mkdir o; cd o; seq 5001 | xargs touch; printf $HIVE_ITEM > 1; ln -s 1 l"
    plan = new_plan()
    plan.step("make", "process", shell(script), items=[7, 8], outputs={"o": "o"})
    plan.step("count", "count_files", {"folder": "${{ steps.make.files.o }}"}, needs="make", has_templates=True)
    with Worker(tasks=[count_files], url=rig.nodes[0].url):
        assert plan.submit(client=rig.nodes[0].client).result(4 * SECONDS) == [10_004, "7", "8"]


@pytest.mark.parametrize(
    ("pattern", "expected"),
    [
        ("*.txt", "a.txt link.txt 😀.txt"),
        ("[!a].txt", "😀.txt"),
        (".*", ".hidden/c.txt"),
        ("out/**", "b.txt deep/c.txt empty"),
        ("**/**/[b-c].txt", "out/b.txt out/deep/c.txt"),
        ("*/b.txt", "linked/b.txt out/b.txt"),
        ("[[]x]/*", "d"),
        ("in/*", ""),
        ("in/*/*", ""),
        ("in/link/*", ""),
        ("a.txt/*", ""),
    ],
)
def test_a_glob_lists_its_matches(tmp_path, pattern, expected):
    for name in ("a.txt", "😀.txt", ".hidden/c.txt", "out/b.txt", "out/deep/c.txt", "in/b.txt", "[x]/d"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "out/empty").mkdir()
    (tmp_path / "link.txt").symlink_to("a.txt")
    (tmp_path / "linked").symlink_to("out")
    (tmp_path / "in/link").symlink_to(".")
    inputs = {tmp_path / path for path in ("in", "in/b.txt", "in/link")}
    entries = list_chosen(*find_matches(tmp_path, pattern, inputs))
    assert sorted(entry["path"] for entry in entries if entry["kind"] != "link") == expected.split()


@pytest.mark.parametrize(("pool", "half"), [("2K", 1024), ("2Mi", 2**20), ("2TiB", 2**40), ("500m", 0.25)])
def test_a_pool_with_a_unit_holds_two_halves(pool, half):
    shares = HeldShares({"disk": pool})
    assert [shares.take({"disk": Share(amount)}) for amount in (half, half, 0.0001)] == [True, True, False]


@pytest.mark.parametrize(("resources", "what"), [({"memory": "1Mi"}, "enforce memory"), ({"gpus": 0}, "hide GPUs")])
def test_a_worker_with_threads_warns_once_of_what_it_cannot_enforce(hive_server, caplog, resources, what):
    idle = task("idle", resources=resources)(lambda: None)
    with Worker(tasks=[idle], url=hive_server.url):
        for _ in range(2):
            idle.submit().result(SECONDS)
    assert caplog.text.count(f"cannot {what}") == 1


CHILDREN = """
import subprocess
from hive_orchestration import Hive

app = Hive("children", processes=1)

@app.task
def run(script):
    return subprocess.getoutput(script)
"""


@pytest.mark.long
def test_child_processes_hide_gpus_notice_memory_kills_and_fill_the_cache(hive_server, tmp_path):
    """A folder stands for the cgroup, and the task acts as the kernel."""
    client, module = hive_server.client, tmp_path / "children.py"
    module.write_text(CHILDREN)
    (tmp_path / "cgroup.controllers").write_text("memory\n")
    run = runpy.run_path(str(module), run_name="children")["run"]
    command = (sys.executable, "-m", "hive_orchestration", "worker", module, "--cgroup", tmp_path)
    with running(hive_server, *command, CUDA_VISIBLE_DEVICES="0"):
        for resources, seen in (({}, "0"), ({"gpus": 0}, ""), ({"variants": [{"gpus": 0}]}, ""), ({}, "0")):
            assert run.with_options(resources=resources).submit("echo $CUDA_VISIBLE_DEVICES").result(SECONDS) == seen
        limited = run.with_options(resources={"memory": "60M"}, max_attempts=1)
        with pytest.raises(TaskFailedError, match="out of memory"):
            limited.submit(f"cd {tmp_path}/hive-*/ && echo oom_kill 1 > memory.events").result(SECONDS)
        assert "memory_limits" in client.ask(get("/workers"), dict)["workers"][0]["spec"]["features"]
        plan = new_plan()
        plan.call(run.with_options(cache=True), "echo $$")
        assert plan.submit().result(SECONDS) == plan.submit().result(SECONDS)
