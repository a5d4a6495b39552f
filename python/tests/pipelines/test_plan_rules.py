"""The rules that protect a plan's steps: in plan files, for `app.plan()` and over HTTP."""

import json
import os
import re
import urllib.error
import urllib.request

import pytest
from cluster import Cluster
from file_rig import Rig
from unprefixed import new_app, new_plan
from waiting_for import eventually

from hive_orchestration.testing import Server

ONCE = "failure_policy: continue\ndefaults: {retry: {max_attempts: 1}}\n"
UNSET = "echo out/$SAMPEL"


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    with Server() as node, Rig([node], tmp_path_factory.mktemp("rules")) as made:
        made.start_worker("--queue", "default")
        yield made
        made.check_tables()


def listed(**steps):
    return f"steps: {json.dumps([{'name': name, **step} for name, step in steps.items()])}\n"


def failures(rig, text, *arguments):
    """The reason of each step that has not completed."""
    steps = rig.run(text, *arguments)[1]
    return {name: step["reason_text"] for name, step in steps.items() if step["state"] != "completed"}


def refusal(rig, text):
    ended = rig.try_submit(text, "--dry-run")
    return f"exit status {ended.returncode}: {ended.stderr}" if ended.returncode else ""


def post(rig, route, body):
    url = f"{rig.nodes[0].url}/api/v1/{route}"
    request = urllib.request.Request(url, json.dumps(body).encode(), {"Content-Type": "application/json"})
    try:
        response = urllib.request.urlopen(request, timeout=30)
    except urllib.error.HTTPError as refused:
        response = refused
    with response:
        return json.load(response)


def test_a_file_cannot_name_another_edition_or_turn_strict_off(shared):
    steps = listed(a={})
    ended = shared.try_ctl("plan", "submit", "--dry-run", shared.write("later.yaml", f"{steps}edition: 2030"))
    assert ended.returncode != 0
    assert re.search(r":2: edition: cannot be '2030'", ended.stderr)
    assert ":2: strict: " in refusal(shared, "strict: false\n" + steps)
    assert "steps[0].plan.strict: " in refusal(shared, listed(a={"plan": {"strict": False, "steps": [{"name": "b"}]}}))


@pytest.mark.parametrize(
    ("head", "count", "added"),
    [
        ({}, 14, "guarded_inputs"),
        ({"parameters": [{"name": "data", "type": "string", "external": "metadata"}]}, 13, "external_inputs"),
    ],
)
def test_a_command_must_leave_room_for_the_features_that_its_plan_adds(shared, head, count, added):
    def submit(features):
        task = {"type": "process", "payload": {"argv": ["true"]}, "worker_features": [f"f{i}" for i in range(features)]}
        return post(shared, "plans", {"document": {**head, "steps": [{"name": "a", "task": task}]}})

    assert re.search(f"at most 15 entries, because .* adds '{added}'", submit(count)["detail"])
    shared.ctl("plan", "cancel", submit(count - 1)["plan_id"])


def test_an_unset_variable_is_an_error_in_all_shell_code(shared):
    failing = {
        "run": {"run": UNSET},
        "script": {"script": f"#!/bin/sh\n{UNSET}"},
        "stdin": {"argv": ["bash"], "stdin": UNSET},
        "wrapped": {"script": UNSET, "interpreter": ["env", "bash"]},
        "items": {"run": UNSET + " ${{ item }}", "foreach": [1]},
        "raw": {"run": "${{ raw('" + UNSET + "') }}"},
        "chosen_type": {"type": "${{ 'process' }}", "payload": {"script": UNSET}},
        "inline": {"plan": {"steps": [{"name": "a", "run": UNSET}]}},
    }
    startup = shared.write("startup.sh", f"{UNSET}\nREADY=1\n")
    text = ONCE + listed(
        **failing,
        turned_off={"run": f"set +u; source {startup}; set -u"},
        startup_file={"run": 'test "$READY" = 1', "env": {"BASH_ENV": str(startup)}},
        other_language={"script": "BEGIN { print 1 }", "interpreter": ["awk", "-f"]},
    )
    failed = failures(shared, text)
    assert failed.keys() == failing.keys()
    assert "line 2: SAMPEL: unbound variable" in failed["script"]


def test_each_item_and_attempt_has_an_empty_folder_unless_it_sets_cwd(shared, tmp_path):
    run = 'test -z "$(ls -A)"; touch scratch; pwd >> "$RUNS"; test "$HIVE_ATTEMPT" = 2'
    each = {"foreach": ["x", "y"], "run": run, "retry": {"backoff": "1ms"}}
    assert not failures(shared, listed(each=each, placed={"cwd": str(tmp_path), "run": "touch kept"}))
    folders = set(shared.runs())
    assert len(folders) == 4
    assert not any(map(os.path.exists, folders))
    assert (tmp_path / "kept").exists()


@pytest.mark.long
def test_the_rules_outlast_a_killed_worker_and_a_failover(tmp_path):
    run = 'test ! -e scratch; pwd > scratch; cp scratch "$RUNS"; test "$HIVE_ATTEMPT" = 2 || tail -f scratch'
    later = {"needs": "a", "run": UNSET + " ${{ 1 }}", "retry": {"max_attempts": 1}}
    with Cluster({}) as cluster, Rig(cluster.nodes, tmp_path) as rig:
        worker = rig.start_worker()
        plan = rig.submit(listed(a={"run": run}, later=later))
        eventually(lambda: (runs := tmp_path / "runs").exists() and runs.read_text(), "the step runs")
        (folder,) = rig.runs()
        worker.kill()
        eventually(lambda: not os.path.exists(folder), "the attempt's folder is removed")
        cluster.kill_leader()
        rig.start_worker()
        steps = rig.wait(plan)
        assert steps["a"]["state"] == "completed"
        assert "unbound variable" in steps["later"]["reason_text"]


@pytest.mark.long
def test_outputs_are_refused_at_once_without_a_file_store(tmp_path):
    step = {"name": "a", "run": "touch o", "outputs": {"o": "o"}}
    with Cluster({}) as cluster, Rig(cluster.nodes, tmp_path) as rig:
        for text in (listed(a=step), listed(a={"plan": {"steps": [step]}})):
            assert "outputs need a file store" in rig.try_submit(text).stderr


def test_only_a_step_that_opens_cut_output_fails(shared):
    cut = {"run": "seq 1000", "output_bytes_max": 100}
    readers = {
        "glob": {"needs": "long", "run": 'cat "$HIVE_INPUTS_DIR"/* | wc -l'},
        "ignored": {"needs": "long", "run": 'echo $(cat "$HIVE_INPUTS_DIR/long")', "on_exit": {"0": "complete"}},
        "search": {"needs": "long", "run": 'find "$HIVE_INPUTS_DIR" -type f -exec cat {} +'},
        "lines": {"needs": "each", "run": 'cat "$HIVE_INPUTS_DIR/each.jsonl"'},
        "files": {"needs": "each", "inputs": "files", "run": 'cat "$HIVE_INPUTS_DIR"/each/*'},
    }
    other = {"needs": ["long", "each", "short"], "run": 'grep 1 "$HIVE_INPUTS_DIR/short"'}
    text = ONCE + listed(long=cut, each={**cut, "foreach": [1]}, short={"run": "echo 1"}, other=other, **readers)
    failed = failures(shared, text)
    assert failed.keys() == readers.keys()
    assert all("truncated" in reason for reason in failed.values()), failed


@pytest.mark.parametrize(
    ("option", "state"), [("", "failed"), ("fails_plan: false", "completed"), ("allow_failure: true", "completed")]
)
def test_a_failed_cleanup_fails_the_plan(shared, option, state):
    plan, _ = shared.run(f"steps: [{{name: a}}]\nfinally: [{{name: release, run: exit 65, {option}}}]")
    assert shared.state(plan) == state


@pytest.mark.parametrize(
    "test",
    [
        {"if": "false"},
        {"needs": "maybe"},
        {"needs": ["build", "maybe"], "when": "all_completed"},
        {"needs": "build", "when": "failed"},
        {"run": "exit 5", "on_exit": {"5": "skip"}},
        {"wait": {"signal": "go", "timeout": "1s", "on_timeout": "skip"}},
    ],
)
def test_a_step_that_could_run_without_a_need_must_say_when(shared, test):
    def plan(**more):
        return listed(deploy={"needs": ["build", "test"], **more}, build={}, maybe={"if": "false"}, test=test)

    assert 'step "deploy" would also run if "test" is skipped' in refusal(shared, plan())
    assert not refusal(shared, plan(when="completed"))


def test_needs_that_are_skipped_together_or_never_need_no_when(shared):
    steps = listed(
        maybe={"if": "false"},
        left={"needs": "maybe"},
        right={"needs": "maybe"},
        diamond={"needs": ["left", "right", "maybe"]},
        anyway={"needs": "diamond", "when": "none_failed"},
        either={"needs": ["anyway", "maybe"], "when": "completed"},
        last={"needs": ["anyway", "either"]},
    )
    assert not refusal(shared, steps)


def test_text_cannot_be_compared_with_a_number_or_a_boolean(shared):
    wrong = {"number": "s.status == 1", "double": "1.0 != s.status", "flag": "s.id == true", "list": "s.status in [1]"}
    right = {"text": "s.status == '1'", "converted": "int(s.status) == 1", "typed": "s.n == 2", "null": "s.id != null"}
    steps = {name: {"if": f"size(params.rows.filter(s, {test})) >= 0"} for name, test in {**wrong, **right}.items()}
    text = ONCE + "params: {rows: {type: list, columns: {id: string, n: integer}}}\n" + listed(**steps)
    sheet = ("-p", f"rows=@{shared.write('sheet.csv', os.linesep.join(['id,status,n', 'T1,1,2']))}")
    failed = failures(shared, text, *sheet)
    assert failed.keys() == wrong.keys()
    assert "the string '1' never equals an integer; declare the type of its column" in failed["number"]


def test_foreach_skips_hidden_files_and_links(shared):
    for name in (".DS_Store", "a.csv", "b/.checkpoints/c.csv", "b/c.csv"):
        shared.write(f"data/{name}", name)
    each = {"foreach": "${{ params.data }}", "run": 'echo ${{ item.path }} >> "$RUNS"'}
    text = "params: {data: {type: object}}\n" + listed(each=each)
    (shared.folder / "data/.latest").symlink_to("a.csv")
    shared.run(text, "-p", "data=@data")
    assert shared.runs() == ["a.csv", "b/c.csv"]


def test_an_inline_sub_plan_inherits_the_defaults_key_by_key(shared):
    text = """
steps:
  - name: outer
    queue: default
    plan:
      defaults: {env: {B: inner}}
      steps: [{name: inner, plan: {steps: [{name: a, run: 'echo ${A-none} $B >> "$RUNS"'}]}}]
defaults: {env: {A: outer, B: outer}, queue: unserved}
"""
    assert not failures(shared, text)
    assert shared.runs() == ["outer inner"]


def test_the_default_cache_leaves_out_steps_that_work_only_by_side_effects(shared):
    steps = """
steps:
  - {name: file, run: echo file | tee o >> $RUNS, outputs: {o: o}}
  - {name: value, run: echo value >> $RUNS}
  - {name: gate, run: echo gate >> $RUNS}
  - {name: own, run: echo own >> $RUNS, cache: true}
  - {name: load, needs: [value, gate], if: "steps.gate.output == ''", run: "echo load${{ steps.value.output }} >>$RUNS"}
  - {name: report, needs: load, run: echo report | tee o >> $RUNS, outputs: {o: o}}
defaults: {cache: true}
"""
    for expected in (["file", "gate", "load", "own", "report", "value"], ["load", "report"]):
        shared.run(steps)
        assert shared.runs() == expected


def test_an_expression_in_the_name_of_an_output_is_refused(shared):
    text = "steps: [{name: a, run: touch o, outputs: {o: o}}]\noutputs: {'day-${{ 1 }}': steps.a.files.o}"
    assert "in the name of an output are not evaluated" in refusal(shared, text)


@pytest.mark.parametrize("kind", ["file", "list"])
def test_a_path_without_its_at_sign_is_told_what_to_write(shared, kind):
    shared.write("ids.csv", "id\nA\n")
    text = f"params: {{ids: {{type: {kind}}}}}\n{listed(a={})}"
    assert 'to pass this file, write "@ids.csv"' in shared.try_submit(text, "-p", "ids=ids.csv").stderr
    assert not failures(shared, text, "-p", "ids=@ids.csv")


def test_a_listed_local_file_keeps_its_folders(shared):
    shared.write("src/a", "a")
    shared.write("src/b", "b")
    shared.run("steps: [{name: a, files: [{local: src/a}, {local: ./src/b}], run: cat src/* >> $RUNS}]")
    assert shared.runs() == ["ab"]


def test_cleanup_and_polling_do_not_inherit_the_cache(shared):
    def call(name, **head):
        steps = [{"name": "a", "run": f'echo {name} >> "$RUNS"'}]
        return {"name": name, "plan": {**head, "steps": steps, "result": "steps.a.output"}}

    steps = listed(
        cached=call("cached"),
        own=call("own", defaults={"cache": False}),
        off={**call("off"), "cache": False},
        poll={**call("poll"), "repeat": {"until": "true", "max": 1}},
    )
    for first in (["cached"], []):
        shared.run(f"defaults: {{cache: true}}\n{steps}finally: [{json.dumps(call('last'))}]")
        assert shared.runs() == [*first, "last", "off", "own", "poll"]


def test_the_rules_hold_however_the_plan_is_started(shared):
    path = shared.write_plan(listed(a={"run": '[[ -o nounset ]]; echo ${{ plan.id }} >> "$RUNS"'}))

    def check_run():
        eventually(lambda: (runs := shared.folder / "runs").exists() and runs.read_text(), "the step runs")
        (plan,) = shared.runs()
        shared.wait(plan)
        spec = shared.json("plan", "status", plan)["spec"]
        assert all(
            spec[name] for name in ("is_strict", "has_guarded_steps", "has_hermetic_cache", "has_guarded_inputs")
        )
        return plan

    assert "detail" not in post(shared, "plan_files", {"file": {"text": path.read_text()}})
    shared.ctl("plan", "rerun", check_run(), "--from", "a")
    check_run()
    shared.ctl("plan", "define", path)
    shared.ctl("plan", "run", "test")
    check_run()
    shared.ctl("apply", "-f", shared.write("applied.yaml", path.read_text().replace("name: test", "name: applied")))
    shared.ctl("plan", "run", "applied")
    check_run()
    shared.ctl("schedule", "create", "yearly", "--cron", "@yearly", "--plan", path)
    shared.ctl("schedule", "trigger", "yearly")
    check_run()


def test_a_command_waits_for_a_worker_with_the_feature(bare_rig):
    spec = {"name": "old", "slots": 1, "features": ["background_wait", "guarded_inputs"], "supports_files": True}
    assert "detail" not in post(bare_rig, "workers", spec)
    plan = bare_rig.submit(listed(a={"run": "true"}))
    assert "'guarded_steps'" in bare_rig.explain(plan, "a")


def test_the_plan_of_an_app_follows_the_rules_in_its_sub_plans_too(shared):
    plan, inner = new_app("shop", url=shared.nodes[0].url).plan(), new_plan()
    inner.step("a", "process", {"argv": ["true"]})
    inner.step("release", "process", {"script": UNSET}, is_finally=True, max_attempts=1)
    plan.step("a", "process", {"argv": ["true"]})
    plan.sub_plan("last", inner, is_finally=True)
    submitted = plan.submit().plan_id
    assert "unbound variable" in shared.wait(submitted)["last"]["reason_text"]
    assert shared.state(submitted) == "failed"
