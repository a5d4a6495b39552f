"""`strict: true`, the warnings that it turns into errors, and `cache` in `defaults`."""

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


def post_plan(rig, task, *, is_strict):
    body = {"document": {"is_strict": is_strict, "steps": [{"name": "a", "task": {"type": "process", **task}}]}}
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
    assert states(rig.run(text)[1]) == dict.fromkeys(failing, "completed")
    _, steps = rig.run(text + "strict: true")
    assert states(steps) == dict.fromkeys(failing, "failed")
    assert {name for name, step in steps.items() if "exit code" not in step["reason_text"]} == {"items"}


def test_a_worker_without_bash_says_so(rig):
    _, steps = rig.run(ONCE + "strict: true\nsteps: [{name: a, run: 'true', env: {PATH: /nowhere}}]")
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
    assert "the shell would expand" in rig.try_submit(text, "--dry-run").stderr
    ended = rig.try_submit(text + "strict: true", "--wait", "-p", "source=@in")
    assert "warning" not in ended.stderr
    assert rig.runs() == [f"{name}|{name}" for name in names]


@pytest.mark.parametrize("outer", ["true", "false"])
@pytest.mark.sampled
def test_each_sub_plan_decides_for_itself(rig, outer):
    rig.write("strict.yaml", f"{ONCE}strict: true\nparams: {{v: file$X}}\nsteps: [{ECHO}]")
    rig.ctl("plan", "define", "--name", "stored", "strict.yaml")
    _, steps = rig.run(f"""{ONCE}strict: {outer}
steps:
  - {{name: file, plan: strict.yaml}}
  - {{name: stored, plan: {{definition: stored}}, params: {{v: stored$X}}}}
  - {{name: lax, plan: {{params: {{v: lax$X}}, steps: [{ECHO}]}}}}
""")
    assert states(steps) == {"file": "failed", "stored": "failed", "lax": "completed"}
    assert rig.runs() == ["file$X", "lax", "stored$X"]


@pytest.mark.long
def test_reruns_definitions_and_schedules_stay_strict(rig):
    text = f"{ONCE}params: {{v: a$X}}\nsteps: [{ECHO}]\n"
    lax, _ = rig.run(text)
    assert rig.runs() == ["a"]
    path = rig.write_plan(text + "strict: true")
    rig.ctl("plan", "define", "--name", "stored", path)
    strict, _ = rig.run(text + "strict: true")
    assert rig.runs() == ["a$X"]
    for command in (("rerun", lax, "--failed", "--file", path), ("rerun", strict, "--failed"), ("run", "stored")):
        assert rig.try_ctl("plan", *command, "--wait").returncode == 3
        assert rig.runs() == ["a$X"]
    rig.ctl("schedule", "create", "yearly", "--cron", "0 0 1 1 *", "--plan", path)
    rig.ctl("schedule", "trigger", "yearly")
    runs = rig.folder / "runs"
    eventually(lambda: runs.exists() and runs.read_text() == "a$X\n", "the scheduled step has run")


def test_a_document_over_http_can_be_strict(rig):
    plan = post_plan(rig, {"payload": {"argv": ["sh", "-c", PIPE]}, "retry": {"max_attempts": 1}}, is_strict=True)
    assert states(rig.wait(plan["plan_id"])) == {"a": "failed"}
    slip = {"payload": {"argv": ["true"]}, "resources": {"memory": "4000"}}
    assert "has no unit" in post_plan(rig, slip, is_strict=False)["warnings"][0]
    with pytest.raises(urllib.error.HTTPError) as refused:
        post_plan(rig, slip, is_strict=True)
    with refused.value:
        assert "because the plan is strict" in refused.value.read().decode()


@pytest.mark.long
def test_warnings_about_wrong_results_are_errors(bare_rig):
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
        for form in ("{%s}", "{strict: true, steps: [{name: inner, plan: {%s}}]}"):
            lax = bare_rig.try_ctl("plan", "submit", bare_rig.write("lax.yaml", form % keys))
            assert (lax.returncode, lax.stderr.count(problem)) == (0, 1), (problem, lax.stderr)
            strict = bare_rig.try_ctl("plan", "submit", bare_rig.write("strict.yaml", form % f"{keys}, strict: true"))
            assert strict.returncode != 0
            assert all(part in strict.stderr for part in ("strict.yaml:1", problem, "the plan is strict"))


@pytest.mark.parametrize("strict", ["true", "false"])
def test_the_subject_of_a_case_does_not_choose_the_program(bare_rig, strict):
    text = f"strict: {strict}\nparams: {{v: x}}\nsteps: [{{name: a, run: 'CODE'}}]"
    case = bare_rig.try_submit(text.replace("CODE", "case ${{ params.v }} in a) true;; esac"))
    assert case.returncode == 0
    assert "params.v" not in case.stderr
    if strict == "false":
        branch = bare_rig.try_submit(text.replace("CODE", "case a in a) ${{ params.v }};; esac"))
        assert "params.v chooses the program" in branch.stderr


@pytest.mark.long
def test_memory_is_checked_when_its_expression_is_evaluated(rig):
    text = "strict: true\nparams: {m: x}\nsteps: [{name: a, run: 'true', resources: {memory: '${{ params.m }}'}}]"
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
strict: true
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
  - {name: plain, run: echo plain >> $RUNS}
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
