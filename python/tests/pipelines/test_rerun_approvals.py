"""When a rerun asks an approval again."""

from contextlib import closing

import pytest
from waiting_for import eventually

from hive_orchestration import Client

RELEASE = """
params: {version: 1, source: 1, text: 1, queue: default}
steps:
  - {name: ask, wait: {approval: {prompt: Ship it, by: [release]}}}
  - {name: build, run: "echo ${{ params.source }}"}
  - {name: docs, run: "echo ${{ params.text }}"}
  - {name: pack, needs: [ask, build], run: "true"}
  - {name: ship, needs: pack, queue: "${{ params.queue }}", run: "echo ${{ params.version }} >> $RUNS"}
  - {name: tell, needs: ship, run: "true"}
"""


@pytest.fixture
def approver(rig):
    node = rig.nodes[0]
    with closing(Client(node.url, token=node.client.create_token("release", "submitter").secret)) as client:
        yield client


def approve(rig, approver, plan):
    eventually(lambda: rig.steps(plan)["ask"].get("reason") == "waits_for_approval", "the plan asks")
    assert rig.runs() == []
    approver.answer_step(plan, "ask")
    rig.wait(plan)
    return rig.runs()


def choice_for(rig, plan, *arguments):
    steps = rig.json("plan", "rerun", plan, "--dry-run", *arguments)["steps"]
    return next(f"{step['action']}: {step['reason']}" for step in steps if step["name"] == "ask")


def test_an_approval_is_asked_again_only_if_what_it_guards_has_changed(rig, approver):
    plan = rig.submit(RELEASE)
    assert approve(rig, approver, plan) == ["1"]
    added = rig.write_plan(RELEASE + "  - {name: more, needs: ship, run: 'true'}")
    removed = rig.write_plan(RELEASE[: RELEASE.index("  - {name: tell")])
    for arguments, expected in [
        (["--failed", "-p", "text=2"], "reuse: it is unchanged"),
        (["--from", "pack"], "reuse: it is unchanged"),
        (["--failed", "-p", "version=2"], 'run: it guards "ship", which has changed'),
        (["--from", "ship", "-p", "queue=production"], 'run: it guards "ship", which has changed'),
        (["--failed", "-p", "source=2"], 'run: it guards "pack", which has changed'),
        (["--from", "build"], 'run: it guards "pack", which gets a new result from "build"'),
        (["--failed", "--file", added], 'run: it guards "more", which has changed'),
        (["--failed", "--file", removed], 'run: it guards "tell", which has changed'),
    ]:
        assert choice_for(rig, plan, *arguments) == expected, arguments
    assert "cannot be reused" in rig.try_ctl("plan", "rerun", plan, "--only", "ship", "-p", "version=2").stderr


@pytest.mark.long
def test_a_change_cannot_pass_an_approval_in_two_reruns(rig, approver):
    plan = rig.submit(RELEASE)
    approve(rig, approver, plan)
    between = rig.json("plan", "rerun", plan, "--only", "docs", "-p", "version=2", "--wait")["id"]
    assert approve(rig, approver, rig.json("plan", "rerun", between, "--failed")["plan_id"]) == ["2"]


@pytest.mark.parametrize("needs", ["[]", "[build]"])
def test_only_an_approver_can_keep_an_approval(rig, approver, needs):
    plan = rig.submit(RELEASE.replace("name: ask,", f"name: ask, needs: {needs},"))
    approve(rig, approver, plan)
    refused = rig.try_ctl("plan", "rerun", plan, "--failed", "-p", "source=2", "--keep-approvals")
    assert 'cannot keep the approval of step "ask": only release may answer' in refused.stderr
    for number in (2, 3):
        plan = approver.rerun_plan(
            plan, failed=True, arguments={"source": number, "version": number}, keep_approvals=True
        ).plan_id
        rig.wait(plan)
        assert rig.runs() == [str(number)]


def test_a_rejection_is_never_kept(rig, approver):
    plan = rig.submit(RELEASE)
    approver.answer_step(plan, "ask", reject=True)
    rig.wait(plan)
    assert approve(rig, approver, approver.rerun_plan(plan, failed=True, keep_approvals=True).plan_id) == ["1"]


@pytest.mark.long
def test_an_approval_in_a_sub_plan_guards_the_steps_behind_that_sub_plan(rig, approver):
    wait = "wait: {approval: {prompt: Ship it, by: [release]}}"
    plan = rig.submit(RELEASE.replace(wait, f"plan: {{steps: [{{name: ask, {wait}}}]}}"))
    eventually(lambda: rig.steps(plan)["ask"].get("sub_plan_id"), "the sub-plan has started")
    approver.answer_step(rig.steps(plan)["ask"]["sub_plan_id"], "ask")
    rig.wait(plan)
    assert choice_for(rig, plan, "--failed", "-p", "version=2") == 'run: it guards "ship", which has changed'
    refused = rig.try_ctl("plan", "rerun", plan, "--failed", "-p", "version=2", "--keep-approvals")
    assert "only release may answer" in refused.stderr
    assert "only release may answer" in rig.try_ctl("plan", "rerun", plan, "--all", "--keep-approvals").stderr


ASKING_ITEMS = """
  - {name: ask, foreach: "${{ params.sites }}", name_by: id, wait: {approval: {prompt: "Ship to ${{ item.id }}"}}}
  - {name: ship, items_of: ask, run: "echo ${{ item.id }}${{ params.version }} >> $RUNS"}
"""
ASKING_SUB_PLANS = """
  - name: ship
    foreach: ${{ params.sites }}
    name_by: id
    params: {site: "${{ item.id }}", version: "${{ params.version }}"}
    plan:
      params: {site: none, version: 0}
      steps:
        - {name: ask, wait: {approval: {prompt: "Ship to ${{ params.site }}"}}}
        - {name: ship, needs: ask, run: "echo ${{ params.site }}${{ params.version }} >> $RUNS"}
"""


@pytest.mark.parametrize("steps", [ASKING_ITEMS, ASKING_SUB_PLANS], ids=["items", "sub_plans"])
@pytest.mark.long
def test_a_repeated_array_or_sub_plan_keeps_only_the_approvals_that_were_given(rig, steps):
    def give(site, *options):
        def is_accepted():
            waiting = rig.nodes[0].client.list_tasks(status="blocked", title_contains=f"Ship to {site}")
            commands = (["plan", "approve", one.plan_id, one.id, *options] for one in waiting)
            return any(rig.try_ctl(*command).returncode == 0 for command in commands)

        eventually(is_accepted, f"{site} asks")

    def answer(*sites):
        for site in sites:
            give(site)
        rig.wait(plan)
        return rig.runs()

    def rerun(*arguments):
        return rig.json("plan", "rerun", plan, *arguments)["plan_id"]

    plan = rig.submit("failure_policy: continue\nparams: {version: 1, sites: [{id: b}, {id: c}]}\nsteps:" + steps)
    give("c", "--reject")
    answer("b")
    plan = rerun("--failed", "--keep-approvals", "-p", "version=2", "-p", 'sites=[{"id":"a"},{"id":"b"},{"id":"c"}]')
    assert answer("a", "c") == ["a2", "b2", "c2"]
    plan = rerun("--failed")
    assert answer() == []
    for choice in (["--all"], ["--from", "ship"]):
        plan = rerun(*choice, "--keep-approvals", "-p", "version=3")
        assert answer() == ["a3", "b3", "c3"]
    plan = rerun("--failed", "-p", "version=4")
    assert answer("a", "b", "c") == ["a4", "b4", "c4"]
