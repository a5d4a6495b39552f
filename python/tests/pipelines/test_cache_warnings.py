"""A plan tells whoever waits for it of the cache warnings of its steps, items and sub-plans."""

import json
from pathlib import Path

from cluster import Cluster
from file_rig import Rig
from unprefixed import new_plan, task
from waiting_for import SECONDS, eventually

from hive_orchestration import Worker
from hive_orchestration.testing import Server


def plan_of(*steps: dict[str, object]) -> str:
    return "steps: " + json.dumps(steps)


def causes(rig: Rig, plan: str) -> list[tuple[str, str]]:
    """The steps and causes of the warnings, which the plan and its task must both have."""
    warnings = rig.json("plan", "status", plan)["status"].get("cache_warnings", [])
    assert rig.json("task", "get", plan)["status"].get("cache_warnings", []) == warnings
    return sorted((one["step_name"], one["cause"]) for one in warnings)


def test_each_step_warns_once_of_an_undeclared_file_and_so_do_its_hits(rig: Rig) -> None:
    path = rig.write("data", "1")

    def read(name: str, **more: object) -> dict[str, object]:
        return {"name": name, "run": f"echo {name} >> $RUNS; cat {path}", "cache": True, **more}

    text = plan_of(
        read("one"),
        read("each", foreach=[1, 2]),
        {"name": "sub", "foreach": [1, 2], "plan": {"steps": [read("inner", foreach=[1])]}},
        read("uncached", cache=False),
    )
    for runs in (["each", "each", "inner", "one", "uncached"], ["uncached"]):
        ended = rig.try_submit(text, "--wait", "-o", "json")
        plan = json.loads(ended.stdout)["id"]
        assert (ended.returncode, rig.runs()) == (0, runs)
        assert causes(rig, plan) == [("each", "reported"), ("inner", "reported"), ("one", "reported")]
        warning = f"the cache does not notice changes to {path};"
        assert ended.stderr.count(warning) == 3
        assert f'warning: step "one" ({rig.steps(plan)["one"]["task_id"]}): {warning}' in ended.stderr
    assert rig.try_ctl("task", "wait", plan).stderr.count(warning) == 3
    assert warning in rig.explain(plan, "one")
    rig.check_tables()


def test_warnings_stay_with_reused_results_and_are_shown_with_the_outputs(rig: Rig) -> None:
    read = {"run": f"cat {rig.write('data', '1')} > o", "cache": True, "outputs": {"o": "o"}}
    text = plan_of(
        {"name": "one", **read},
        {"name": "each", "foreach": [1], **read},
        {"name": "sub", "plan": {"steps": [{"name": "inner", **read}]}},
        {"name": "last", "needs": ["one", "each", "sub"], "run": f"test -e {rig.folder}/fixed || exit 65"},
    )
    plan, _ = rig.run(text + '\noutputs: {o: "${{ steps.one.files.o }}"}')
    rig.write("fixed", "")
    for choice in ("--failed", "--from=last"):
        plan = rig.json("plan", "rerun", plan, "--wait", choice)["id"]
        assert causes(rig, plan) == [("each", "reported"), ("inner", "reported"), ("one", "reported")]
    for command in (
        ["plan", "outputs", plan],
        ["plan", "outputs", plan, "--output-dir", str(rig.folder / "out")],
        ["task", "result", plan],
        ["task", "outputs", plan, "--file", "o"],
        ["file", "get", f"{plan}/o", "-"],
    ):
        shown = rig.try_ctl(*command)
        assert (shown.returncode, shown.stderr.count("does not notice")) == (0, 3), shown
    rig.check_tables()


def test_a_new_leader_has_the_warnings_of_a_running_plan_and_of_the_cache(tmp_path: Path) -> None:
    with Cluster({"HIVE_FILES_STORE": str(tmp_path / "store")}) as cluster, Rig(cluster.nodes, tmp_path) as rig:
        rig.start_worker()
        read = {"name": "read", "run": f"cat {rig.write('data', 'read')} >> $RUNS", "cache": True}
        text = plan_of(read, {"name": "last", "needs": "read", "queue": "later", "run": "true"})
        plan = rig.submit(text)
        eventually(lambda: rig.steps(plan)["read"]["state"] == "completed", "the cached step has completed")
        assert rig.runs() == ["read"]
        cluster.kill_leader()
        rig.start_worker("--queue", "later")
        for one in (plan, rig.submit(text)):
            assert rig.wait(one)["last"]["state"] == "completed"
            assert (rig.runs(), causes(rig, one)) == ([], [("read", "reported")])
        rig.check_tables()


def test_a_repeated_sub_plan_keeps_the_warnings_of_earlier_rounds(rig: Rig) -> None:
    steps = [
        {"name": "first", "run": "true"},
        {"name": "take", "needs": "first", "run": f"echo take >> $RUNS; rm -f {rig.write('data', '')}", "cache": True},
    ]
    repeat = {"until": "round == 1", "every": "100ms", "max": 2}
    plan, _ = rig.run(plan_of({"name": "sub", "repeat": repeat, "plan": {"steps": steps}}))
    assert (rig.runs(), causes(rig, plan)) == (["take", "take"], [("take", "reported")])


def test_a_warning_names_several_paths_and_the_patterns_that_match_undeclared_files(rig: Rig) -> None:
    for name in ("ledger", "raw/a.txt", "raw/b.txt", "declared/a"):
        rig.write(name, "")
    named = [f"{rig.folder}/{name}" for name in ("ledger", "raw/*", "r*/a.txt", "raw/?.txt", "raw/[ab].txt")]
    silent = f"/tmp /dev/null /bin/sh '/*/*' {rig.folder}/raw/*.csv " + "${{ params.d }}/* ${{ params.d }}*/a"
    run = f": {silent} {' '.join(named * 2)} {rig.folder}/raw/[a].txt"
    text = plan_of({"name": "s", "run": run, "cache": True}) + "\nparams: {d: {type: external, default: declared}}"
    assert f"changes to {', '.join(named)} and 1 more;" in rig.try_submit(text, "--wait").stderr


def test_the_number_and_size_of_warnings_are_limited(rig: Rig) -> None:
    path = rig.write("/".join(["d" * 200] * 6), "1")
    plan, _ = rig.run(plan_of(*({"name": f"s{i}", "run": f"cat {path}", "cache": True} for i in range(11))))
    warnings = rig.json("plan", "status", plan)["status"]["cache_warnings"]
    assert [len(one["message"].partition("): ")[2]) for one in warnings] == [1024] * 10


def test_a_failed_plan_has_the_warnings_of_its_completed_items_and_a_retry_keeps_them(rig: Rig) -> None:
    run = f"test $HIVE_ITEM = 1 || test ! -e {rig.write('data', '')}"
    each = {"name": "each", "foreach": [1, 2], "max_parallel": 1, "retry": {"max_attempts": 1}}
    plan, _ = rig.run(plan_of({**each, "run": run, "cache": True}))
    assert (rig.state(plan), causes(rig, plan)) == ("failed", [("each", "reported")])
    (rig.folder / "data").unlink()
    rig.ctl("plan", "retry", plan)
    rig.wait(plan)
    assert (rig.state(plan), causes(rig, plan)) == ("completed", [("each", "reported")])


def test_an_array_warns_if_its_worker_has_other_code(hive_server: Server, tmp_path: Path) -> None:
    @task("deployed", cache=True)
    def old(number: int) -> int:
        return number

    @task("deployed", cache=True)
    def new(number: int) -> int:
        return -number

    rig = Rig([hive_server], tmp_path)
    for deployed, items, expected in [(old, [1], []), (new, [1, 2, 3], [("deployed", "other_code")])]:
        plan = new_plan("mixed")
        plan.call(old.with_options(items=items))
        with Worker(tasks=[deployed]):
            created = plan.submit()
            created.result(SECONDS)
        assert causes(rig, created.plan_id) == expected
    warning = rig.try_ctl("plan", "status", created.plan_id).stderr
    assert "may mix results of old and new code" in warning
    assert "changes a global variable" in warning
