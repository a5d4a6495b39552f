"""Strict shell code, the mistakes that submit refuses, and `cache` in `defaults`."""

import json
import urllib.error
import urllib.request

import pytest
from waiting_for import eventually

ONCE = "failure_policy: continue\ndefaults: {retry: {max_attempts: 1}}\n"
PIPE = "no-such-aligner | cat"
ECHO = "{name: a, run: 'echo \"${{ params.v }}\" >> $RUNS; false | true'}"


def states(steps):
    return {name: step["state"] for name, step in steps.items()}


def post_plan(rig, task):
    body = {"document": {"steps": [{"name": "a", "task": {"type": "process", **task}}]}}
    request = urllib.request.Request(
        f"{rig.nodes[0].url}/api/v1/plans", json.dumps(body).encode(), {"Content-Type": "application/json"}
    )
    with urllib.request.urlopen(request, timeout=30) as response:
        return json.load(response)


def test_shell_code_stops_at_its_first_failing_command(rig):
    failing = {
        "pipe": {"run": f"{PIPE} > out", "outputs": {"out": "out"}, "cache": True},
        "lines": {"run": "false\ntrue"},
        "substitution": {"run": "x=$(false; true)"},
        "script": {"script": PIPE},
        "first_line": {"script": f"#!/bin/sh\n{PIPE}"},
        "wrapped": {"script": PIPE, "interpreter": ["env", "bash"]},
        "items": {"run": PIPE, "foreach": [1]},
        "chosen_shell": {"argv": ["${{ 'sh' }}", "-c", PIPE]},
        "chosen_type": {"type": "${{ 'process' }}", "payload": {"script": PIPE}},
    }
    text = f"{ONCE}steps: {json.dumps([{'name': name, **step} for name, step in failing.items()])}\n"
    _, steps = rig.run(text)
    assert states(steps) == dict.fromkeys(failing, "failed")
    assert {name for name, step in steps.items() if "exit code" not in step["reason_text"]} == {"items"}


def test_a_worker_without_bash_says_so(rig):
    _, steps = rig.run(ONCE + "steps: [{name: a, run: 'true', env: {PATH: /nowhere}}]")
    assert "'bash' is not in PATH (/nowhere); install it on this worker" in steps["a"]["reason_text"]


def test_file_names_arrive_as_they_are(rig):
    names = sorted(["$RUNS.txt", "Q1$2024.txt", "a  b.txt", "*", 'it\'s "x"', "a\\b"])
    for name in names:
        rig.write(f"in/{name}", "x")
    text = """
params: {source: {type: object}}
steps:
  - name: each
    foreach: ${{ params.source }}
    run: printf '%s|%s\\n' ${{ item.path }} "${{ item.path }}" >> $RUNS
"""
    ended = rig.try_submit(text, "--wait", "-p", "source=@in")
    assert "warning" not in ended.stderr
    assert rig.runs() == [f"{name}|{name}" for name in names]


def test_every_kind_of_sub_plan_is_strict(rig):
    rig.ctl("plan", "define", rig.write_plan(f"{ONCE}params: {{v: file$X}}\nsteps: [{ECHO}]", "stored.yaml"))
    _, steps = rig.run(f"""{ONCE}
steps:
  - {{name: file, plan: stored.yaml}}
  - {{name: stored, plan: {{definition: stored}}, params: {{v: stored$X}}}}
  - {{name: inline, plan: {{params: {{v: inline$X}}, steps: [{ECHO}]}}}}
""")
    assert states(steps) == {"file": "failed", "stored": "failed", "inline": "failed"}
    assert rig.runs() == ["file$X", "inline$X", "stored$X"]


@pytest.mark.long
def test_reruns_definitions_and_schedules_stay_strict(rig):
    text = f"{ONCE}params: {{v: a$X}}\nsteps: [{ECHO}]\n"
    path = rig.write_plan(text)
    rig.ctl("plan", "define", "--name", "stored", path)
    plan, _ = rig.run(text)
    assert rig.runs() == ["a$X"]
    for command in (("rerun", plan, "--failed", "--file", path), ("rerun", plan, "--failed"), ("run", "stored")):
        assert rig.try_ctl("plan", *command, "--wait").returncode == 3
        assert rig.runs() == ["a$X"]
    rig.ctl("schedule", "create", "yearly", "--cron", "0 0 1 1 *", "--plan", path)
    rig.ctl("schedule", "trigger", "yearly")
    runs = rig.folder / "runs"
    eventually(lambda: runs.exists() and runs.read_text() == "a$X\n", "the scheduled step has run")


def test_a_document_over_http_is_strict(rig):
    plan = post_plan(rig, {"payload": {"argv": ["sh", "-c", PIPE]}, "retry": {"max_attempts": 1}})
    assert states(rig.wait(plan["plan_id"])) == {"a": "failed"}
    slip = {"payload": {"argv": ["true"]}, "resources": {"memory": "4000"}}
    with pytest.raises(urllib.error.HTTPError) as refused:
        post_plan(rig, slip)
    with refused.value:
        assert "has no unit" in refused.value.read().decode()


@pytest.mark.long
def test_mistakes_that_give_wrong_results_are_refused(bare_rig):
    plans = {
        "'run' ignores": "steps: [{name: a, run: x}], defaults: {interpreter: [bash, -e]}",
        "an old file": "defaults: {cwd: /srv}, steps: [{name: a, run: x, outputs: {o: o}}]",
        "4000 has no unit": "steps: [{name: a, run: x, resources: {memory: 4000}}]",
        "500 has no unit": "steps: [{name: a, run: x, resources: {variants: [{memory: 1G + 500 * attempt}]}}]",
        "python3 would run": "params: {v: x}, steps: [{name: a, argv: [python3, -c, 'f(${{ params.v }})']}]",
        "never runs": "steps: [{name: a, run: x, when: failed}]",
        "also runs if": "steps: [{name: a, wait: {approval: true}, allow_failure: true}, {name: b, needs: a}]",
    }
    for problem, keys in plans.items():
        for form in ("{%s}", "{steps: [{name: inner, plan: {%s}}]}"):
            ended = bare_rig.try_ctl("plan", "submit", bare_rig.write("wrong.yaml", form % keys))
            assert ended.returncode != 0
            assert all(part in ended.stderr for part in ("wrong.yaml:1", problem)), ended.stderr


def test_the_subject_of_a_case_does_not_choose_the_program(bare_rig):
    case = bare_rig.try_submit("params: {v: x}\nsteps: [{name: a, run: 'case ${{ params.v }} in a) true;; esac'}]")
    assert case.returncode == 0
    assert "params.v" not in case.stderr


@pytest.mark.long
def test_memory_is_checked_when_its_expression_is_evaluated(rig):
    text = "params: {m: x}\nsteps: [{name: a, run: 'true', resources: {memory: '${{ params.m }}'}}]"
    for amount, problem in (("4000", "has no unit"), ("500m", "write 500Mi")):
        assert problem in rig.run(text, "-p", f"m={amount}")[1]["a"]["reason_text"]
    assert states(rig.run(text, "-p", "m=100000000")[1]) == {"a": "completed"}


def test_a_growing_request_stops_at_its_maximum(bare_rig):
    bare_rig.start_worker("--resource", "disk=5Ki", slots="2.0")
    bare_rig.run("""
steps:
  - name: a
    resources: {disk: "min(2K * attempt, 5K)", cpus: 500m}
    retry: {max_attempts: 4.0, backoff: 1ms}
    run: echo $HIVE_RESOURCE_DISK >> $RUNS; false
""")
    assert bare_rig.runs() == ["2048", "4096", "5120", "5120"]


@pytest.mark.long
def test_a_count_can_have_a_zero_fraction(rig):
    text = """
params: {n: 1, size: 2.0}
steps:
  - {name: a, foreach: "${{ range(params.size) }}", max_failures: 1.0, run: "echo ${{ params.n + item }} >> $RUNS"}
  - {name: b, array: 2-2, max_parallel: 10.0, run: "echo $((${{ item }} * ${{ params.n }})) >> $RUNS"}
"""
    rig.run(text, "-p", "n=10.0")
    assert rig.runs() == ["10", "11", "20"]
    assert "must be an integer" in rig.try_submit(text, "-p", "n=10.5").stderr
    assert "must be a whole number" in rig.try_submit(text.replace("10.0", "10.01")).stderr


@pytest.mark.long
def test_the_default_cache_goes_to_the_steps_that_can_have_one(rig):
    text = """
defaults: {cache: {version: one}}
steps:
  - {name: plain, run: echo plain | tee o >> $RUNS, outputs: {o: o}}
  - {name: merged, run: echo merged >> $RUNS, cache: {ttl: 1h}}
  - {name: own, run: echo own >> $RUNS, cache: {version: own}}
  - {name: never, run: echo never >> $RUNS, cache: false}
  - {name: poll, run: echo poll >> $RUNS, repeat: {until: "true", every: 1ms, max: 1}}
  - {name: join}
  - {name: pause, wait: 1ms}
  - {name: inner, plan: {steps: [{name: a, run: echo inner >> $RUNS}]}}
finally: [{name: clean, run: echo clean >> $RUNS}]
"""
    always = {"never", "poll", "inner", "clean"}
    for version, cached in (("one", {"plain", "merged", "own"}), ("one", set()), ("two", {"plain", "merged"})):
        rig.run(text.replace("one", version))
        assert set(rig.runs()) == always | cached
