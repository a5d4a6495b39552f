"""What hivectl prints to stderr about the failures within a plan."""

import json

LANES = """
steps:
  - {name: optional, run: exit 65, allow_failure: true}
  - name: sample
    needs: optional
    foreach: [S1]
    name_by: ${{ item }}
    plan:
      steps:
        - name: lane
          foreach: [x, y]
          max_failures: ALLOWED
          run: if [ ${{ item }} = y ]; then echo bad reads >&2; exit 65; fi; touch o
          outputs: {o: o}
      outputs: {o: steps.lane.files.o}
outputs: {calls: steps.sample.files.o}
"""
FAILURE = 'sample[S1]/lane[1] "y" failed: exit code 65: bad reads'


def test_a_failed_wait_shows_the_innermost_cause_and_commands_that_work(rig):
    ended = rig.try_submit(LANES.replace("ALLOWED", "0"), "--wait", "-o", "json")
    assert ended.returncode == 3
    cause, logs, rerun = ended.stderr.splitlines()
    assert cause == f"cause: {FAILURE}"
    assert rig.try_ctl(*logs.split()[2:]).stderr == "bad reads\n"
    assert cause in rig.try_ctl(*rerun.split()[2:6], "--wait").stderr
    assert cause in rig.try_ctl("plan", "status", "--watch", json.loads(ended.stdout)["id"]).stderr


def test_a_failed_array_names_its_item_and_a_deadline_blames_no_step(rig):
    ended = rig.try_ctl("task", "create", "--array", "7-7", "--wait", "--", "sh", "-c", "exit 65")
    assert "cause: item[0] 7 failed: exit code 65" in ended.stderr
    ended = rig.try_submit("deadline: 1ms\nsteps: [{name: a, wait: 1h}]", "--wait")
    assert ended.stderr.startswith("next:  hivectl plan status --steps task-")


def test_items_that_dropped_out_of_the_outputs_are_named_also_if_they_are_reused(rig):
    first = rig.try_submit(LANES.replace("ALLOWED", "1"), "--output-dir", "results", "-o", "json")
    plan = json.loads(first.stdout)["id"]
    again = rig.try_ctl("plan", "rerun", plan, "--failed", "--output-dir", "results")
    waited = rig.try_submit(LANES.replace("ALLOWED", "1"), "--wait")
    for ended in (first, again, waited, rig.try_ctl("plan", "outputs", plan)):
        assert ended.returncode == 0
        assert f"warning: a result is missing, because {FAILURE}\n" in ended.stderr
        assert ended.stderr.count("warning") == 1


def test_a_failed_plan_writes_its_other_samples_and_moves_stale_results_aside(rig):
    text = """
        params: {bad: none}
        steps:
          - name: sample
            foreach: [x, y]
            name_by: ${{ item }}
            params: {id: "${{ item }}", bad: "${{ params.bad }}"}
            plan:
              steps:
                - name: a
                  run: test ${{ params.id }} != ${{ params.bad }} || exit 65; echo ${{ params.bad }} > o
                  outputs: {o: o}
              outputs: {o: steps.a.files.o}
        outputs: {calls: steps.sample.files.o}
        """
    rig.submit(text, "--output-dir", "results")
    failed = rig.try_submit(text, "-p", "bad=y", "--output-dir", "results", "-o", "json")
    later = rig.try_ctl("plan", "outputs", json.loads(failed.stdout)["id"], "--output-dir", "later")
    for ended, folder in ((failed, rig.folder / "results"), (later, rig.folder / "later")):
        assert ended.returncode == 3
        assert "a result is missing, because sample[y] failed" in ended.stderr
        assert {path.parent.name: path.read_text() for path in folder.glob("calls/*/o")} == {"x": "y\n"}
        assert (folder / "HIVE-OUT-OF-DATE.txt").exists()
    assert (rig.folder / ".hive-earlier-results/1/calls/y/o").read_text() == "none\n"
