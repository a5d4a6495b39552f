"""Plans, definitions and schedules keep the scope of who made them. So does the cache."""

import json
from typing import Any, Callable, Dict, List

import pytest
from scope_scene import Caller, Json, Team, Worker, accepted, as_plan, new_name, refused, step
from waiting_for import eventually


def template(value: str) -> str:
    return f"${{{{ {json.dumps(value)} }}}}"


def chosen_place(target: Team) -> Json:
    return {"type": template(target.type), "queue": template(target.queue)}


def nested(*steps: Json, **more: Any) -> Json:
    return step("outer", sub_plan={"document": {"steps": steps}}, **more)


def state_of(caller: Caller, plan: str) -> str:
    return caller.plan(plan, wait="20s")["status"]["state"]


# The steps with which a plan of `team` gets a task to the place of `target`. First those known at submission.
FIXED: Dict[str, Callable[[Team, Team], List[Json]]] = {
    "step": lambda _, target: [step("only", target.spec())],
    "finally": lambda _, target: [step("first"), step("last", target.spec(), is_finally=True)],
    "array": lambda _, target: [step("each", target.spec(fan_out={"items": [1]}))],
    "sub-plan": lambda _, target: [nested(nested(step("only", target.spec())))],
    "definition": lambda team, target: [
        step("outer", sub_plan={"definition": team.admin.define(step("only", target.spec()))})
    ],
    "large plan": lambda _, target: [*(step(f"s{n}") for n in range(1_100)), step("last", target.spec(), needs=["s0"])],
}
CHOSEN: Dict[str, Callable[[Team, Team], List[Json]]] = {
    "step": lambda team, target: [step("only", team.spec(), placement=chosen_place(target))],
    "fallback": lambda _, target: [
        step("only", target.spec(), placement={"type": "${{ null }}", "queue": "${{ null }}"})
    ],
    "item": lambda team, target: [
        step(
            "each",
            team.spec(fan_out={"items": [[target.type, target.queue]]}),
            placement={"type": "${{ item[0] }}", "queue": "${{ item[1] }}"},
        )
    ],
    "array": lambda team, target: [step("each", team.spec(fan_out={"items": [1]}), placement=chosen_place(target))],
    "sub-plan": lambda team, target: [nested(step("only", team.spec(), placement=chosen_place(target)))],
    "inherited queue": lambda _, target: [
        nested(step("only", placement={"type": template(target.type)}), task={"queue": target.queue})
    ],
    "definition": lambda team, target: [
        step(
            "outer", sub_plan={"definition": team.admin.define(step("s", team.spec(), placement=chosen_place(target)))}
        )
    ],
}


@pytest.mark.parametrize("way", FIXED)
@pytest.mark.sampled
def test_a_fixed_place_outside_is_refused_at_submission(team: Team, outside: Team, way: str) -> None:
    refused(team.submitter.send_plan(*FIXED[way](team, outside)))
    assert team.reader.ask("ListPlans")["plans"] == outside.tasks() == []


@pytest.mark.parametrize("way", CHOSEN)
@pytest.mark.sampled
def test_a_chosen_place_outside_fails_whoever_retries_or_reruns(team: Team, outside: Team, way: str) -> None:
    bystander = outside.start_worker()
    Worker(team.worker)  # an item starts only when a worker has room for it
    plan = team.submitter.submit(*CHOSEN[way](team, outside))
    assert state_of(team.reader, plan) == "failed"
    for caller in (team.submitter, team.admin):
        caller.ask("ControlPlan", {}, plan_id=plan, action="retry")
        assert state_of(team.reader, plan) == "failed"
        assert state_of(team.reader, caller.ask("RerunPlan", {"all": True}, plan_id=plan)["plan_id"]) == "failed"
    assert "outside the scope" in json.dumps(team.reader.ask("ListTasks", state="failed"))
    assert bystander.poll("1ms") is None


@pytest.mark.parametrize("way", [*FIXED.values(), *CHOSEN.values()], ids=[*FIXED, *CHOSEN])
@pytest.mark.sampled
def test_the_same_plans_run_inside_the_scope(team: Team, way: Callable[[Team, Team], List[Json]]) -> None:
    plan = team.submitter.submit(*way(team, team))
    assert len(Worker(team.worker).run(plan)) == 1
    shown = team.reader.plan(plan)
    assert (shown["status"]["state"], shown["spec"]["scope"]) == ("completed", team.scope)


def test_a_template_cannot_choose_a_program(team: Team) -> None:
    submitter = team.node.token("submitter", queues=[team.queue])
    task = {"queue": team.queue, "payload": {"argv": ["true"]}}
    plan = submitter.submit(step("only", task, placement={"type": "${{ 'pro' + 'cess' }}"}))
    assert state_of(submitter, plan) == "failed"
    assert "only if it names it exactly" in submitter.steps(plan)["only"]["reason_text"]


def test_each_round_of_a_repeat_is_checked(team: Team, outside: Team) -> None:
    placement = {
        field: f"${{{{ round < 2 ? '{getattr(team, field)}' : '{getattr(outside, field)}' }}}}"
        for field in ("type", "queue")
    }
    repeat = {"until": "false", "max_rounds": 5, "every_ms": 1}
    plan = team.submitter.submit(step("poll", team.spec(), placement=placement, repeat=repeat))
    assert Worker(team.worker).run(plan)
    assert "outside the scope" in team.reader.steps(plan)["poll"]["reason_text"]


def test_a_rerun_with_a_new_document_keeps_the_scope(team: Team, outside: Team) -> None:
    plan = team.submitter.submit(step("nothing"))
    request = {"all": True, "document": {"steps": [step("only", outside.spec())]}}
    for caller in (team.submitter, team.admin):
        for is_dry in (True, False):
            refused(caller.send("RerunPlan", {**request, "dry_run": is_dry}, plan_id=plan))
    assert outside.tasks() == []


def test_a_rerun_of_a_sub_plan_keeps_the_scope(team: Team, outside: Team) -> None:
    plan = team.submitter.submit(*CHOSEN["sub-plan"](team, outside))
    assert state_of(team.reader, plan) == "failed"
    inner = team.reader.steps(plan)["outer"]["sub_plan_id"]
    assert state_of(team.reader, team.admin.ask("RerunPlan", {"all": True}, plan_id=inner)["plan_id"]) == "failed"


def called_from_plan(team: Team) -> Worker:
    """A worker without a scope that holds the grandchild of a step in a plan with one."""
    team.submitter.submit(nested(step("each", team.spec(fan_out={"items": [1]}))))
    worker = team.start_worker(team.admin)
    worker.claim()
    for call in ({"task": team.spec(fan_out={"items": [1]})}, {"task": team.spec(), "is_detached": True}):
        worker.call(**call)
        worker.claim()
    return worker


def test_calls_from_within_a_plan_keep_its_scope_on_any_worker(team: Team, outside: Team) -> None:
    worker = called_from_plan(team)
    for call in ({"task": outside.spec()}, {"plan": {"steps": [step("only", outside.spec())]}}):
        assert worker.call(**call)["outcome"] == "failed"
    assert outside.tasks() == []
    child = worker.call(plan={"steps": [step("only", team.spec())]})["child_task_id"]
    assert team.reader.plan(as_plan(child))["spec"]["scope"] == team.scope


def test_a_called_plan_has_what_the_worker_and_the_plan_share(team: Team) -> None:
    team.submitter.submit(step("only", team.spec()))
    worker = team.start_worker(team.node.token("worker", [team.type, "other"]))
    worker.claim()
    child = worker.call(plan={"steps": [step("only", team.spec())]})["child_task_id"]
    scope = team.reader.plan(as_plan(child))["spec"]["scope"]
    assert scope == {"task_types": [team.type], "queues": team.scope["queues"]}


@pytest.mark.parametrize("kind", ["step", "array", "call"])
def test_nobody_moves_the_work_of_a_plan_out_of_its_scope(team: Team, kind: str) -> None:
    spec = team.spec(queue=team.second_queue, **({"fan_out": {"items": [1]}} if kind == "array" else {}))
    if kind == "call":
        task = called_from_plan(team).call(task=spec)["child_task_id"]
    else:
        task = team.reader.steps(team.submitter.submit(step("only", spec)))["only"]["task_id"]
    for caller in (team.submitter, team.admin):
        refused(caller.send("MoveTasks", {"queue": "elsewhere"}, task_id=task))
    bulk = {"action": "move", "queue": "elsewhere", "filter": {"queue": team.second_queue}}
    change = team.admin.ask("StartBulkChange", bulk)["change"]["id"]
    eventually(lambda: "ended_at" in team.admin.ask("GetBulkChange", id=change)["change"], "the change has ended")
    assert team.reader.task(task)["spec"]["queue"] == team.second_queue
    team.admin.ask("MoveTasks", {"queue": f"{team.name}.third"}, task_id=task)


def test_the_task_of_a_plan_must_be_in_the_scope(team: Team, outside: Team) -> None:
    document = {"steps": [step("only", team.spec())]}
    refused(team.submitter.send("CreatePlan", {"document": document, "parent_task_id": outside.create()}))
    refused(team.submitter.send("CreatePlan", {"document": document, "parent_spec": {"type": "other"}}))
    plan = team.submitter.ask("CreatePlan", {"document": document, "parent_task_id": team.create()})["plan_id"]
    assert team.reader.plan(plan)["spec"]["scope"] == team.scope


def test_a_plan_is_seen_by_scopes_that_include_its_own(team: Team) -> None:
    narrow = team.node.token("submitter", [team.type], [team.queue])
    narrow_plan, wide_plan = (caller.submit(step("only", team.spec())) for caller in (narrow, team.submitter))
    assert {one["id"] for one in team.reader.ask("ListPlans")["plans"]} == {narrow_plan, wide_plan}
    assert [one["id"] for one in narrow.ask("ListPlans")["plans"]] == [narrow_plan]
    refused(narrow.send("GetPlanStatus", plan_id=wide_plan))


def test_a_step_of_another_plan_can_only_be_read_and_signaled(team: Team, outside: Team) -> None:
    steps = step("foreign", outside.spec()), step("own", team.spec(), needs=["foreign"])
    plan = team.admin.submit(*steps, step("ask", wait={"is_approval": True}), name=outside.secret)
    task = team.admin.steps(plan)["own"]["task_id"]
    assert team.reader.task_ids() == [task]
    assert team.reader.task(task)["spec"]["payload"] == team.secret
    team.submitter.ask("SignalTask", {}, task_id=task, name="go")
    for operation in ("CancelTasks", "RetryTasks", "ExplainTask", "GetStepInputs", "CheckDependencies", "PurgeTasks"):
        outside.assert_hidden_in(refused(team.submitter.send(operation, task_id=task)))
    refused(team.submitter.send("MoveTasks", {"priority": 1}, task_id=task))
    refused(team.submitter.send("UpdateTaskStatuses", {"state": "failed"}, task_id=task))
    refused(team.submitter.send("GetPlanStatus", plan_id=plan))


@pytest.mark.parametrize("more", [{}, {"fan_out": {"items": [1]}}])
def test_a_step_that_has_yet_to_choose_its_queue_is_not_in_the_default_one(team: Team, more: Json) -> None:
    late = step("late", {"type": team.type, **more}, needs=["ask"], placement={"queue": template("elsewhere")})
    team.admin.submit(step("ask", wait={"is_approval": True}), late)
    assert team.node.token("reader", [team.type], ["default"]).task_ids() == []


def test_a_definition_with_one_step_outside_is_neither_read_nor_run(team: Team, outside: Team) -> None:
    name = team.admin.define(step("own", team.spec()), step("foreign", outside.spec()))
    assert outside.secret not in refused(team.reader.send("GetDefinition", name=name))
    outer = team.admin.define(step("outer", sub_plan={"definition": name}))
    for one in (name, outer):
        for is_dry in (True, False):
            assert outside.secret not in refused(team.submitter.send("RunDefinition", {"is_dry_run": is_dry}, name=one))


# Schedules


def work_of(team: Team, kind: str, target: Team) -> Json:
    steps = [step("only", target.spec())]
    if kind == "definition":
        return {"definition": {"name": team.admin.define(*steps)}}
    return {"task": target.spec()} if kind == "task" else {"plan": {"steps": steps}}


@pytest.mark.parametrize("kind", ["task", "plan", "definition"])
def test_a_schedule_is_set_only_with_work_inside_and_never_over_one_outside(
    team: Team, outside: Team, kind: str
) -> None:
    own, foreign = (one.submitter.schedule(**work_of(team, kind, one)) for one in (team, outside))
    for name in (own, new_name("schedule")):
        refused(team.submitter.send_schedule(name, **work_of(team, kind, outside)))
    outside.assert_hidden_in(refused(team.submitter.send_schedule(foreign, **work_of(team, kind, team))))
    (listed,) = team.reader.ask("ListSchedules")["schedules"]
    assert (listed["spec"]["name"], listed["status"]["scope"]) == (own, team.scope)
    (run,) = team.submitter.ask("TriggerSchedule", {}, name=own)["task_ids"]
    assert team.reader.task(run)["id"] == run


@pytest.mark.parametrize(("kind", "is_managed"), [("task", True), ("plan", True), ("definition", False)])
def test_a_schedule_of_an_operator_is_managed_if_its_work_cannot_leave(team: Team, kind: str, is_managed: bool) -> None:
    name = team.admin.schedule(**work_of(team, kind, team))
    (accepted if is_managed else refused)(team.submitter.send("PauseSchedule", {}, name=name))


@pytest.mark.parametrize("start", ["clock", "trigger", "backfill"])
def test_the_runs_of_a_schedule_have_its_scope(team: Team, outside: Team, start: str) -> None:
    work = {"plan": {"steps": CHOSEN["step"](team, outside)}, "max_firings": 1}
    name = team.submitter.schedule(**work, **({"every_ms": 1_000} if start == "clock" else {}))
    if start != "clock":
        period = {"from_at": "2021-01-01T00:00:00Z", "to_at": "2022-01-01T00:00:00Z"} if start == "backfill" else {}
        team.admin.ask("TriggerSchedule", period, name=name)
    (run,) = eventually(lambda: team.reader.ask("ListPlans")["plans"], "the schedule has run")
    assert (run["spec"]["scope"], state_of(team.reader, run["id"])) == (team.scope, "failed")


def test_a_definition_that_has_left_the_scope_does_not_run(team: Team, outside: Team) -> None:
    work = work_of(team, "definition", team)
    name = team.submitter.schedule(**work)
    team.admin.ask("DefinePlan", {**work["definition"], "document": {"steps": [step("only", outside.spec())]}})
    for caller in (team.submitter, team.admin):
        refused(caller.send("TriggerSchedule", {}, name=name))
    assert outside.tasks() == []


def test_a_firing_neither_replaces_nor_names_the_holder_of_its_key(team: Team, outside: Team) -> None:
    unique = {"key": new_name("key"), "on_conflict": "replace"}
    holder = outside.create(unique=unique)
    name = team.submitter.schedule(task=team.spec(unique=unique), every_ms=1_000)
    eventually(lambda: team.reader.ask("GetSchedule", name=name)["schedule"]["status"].get("skipped"), "it has fired")
    outside.assert_hidden_in(team.submitter.ask("DeleteSchedule", name=name), holder)
    assert team.admin.task(holder)["status"]["state"] == "queued"


def test_an_operator_who_changes_a_schedule_keeps_its_scope_while_the_work_fits(team: Team, outside: Team) -> None:
    name = team.submitter.schedule(**work_of(team, "plan", team))
    changed = accepted(team.admin.send_schedule(name, jitter_ms=1, **work_of(team, "plan", team)))
    assert changed["schedule"]["status"]["scope"] == team.scope
    changed = accepted(team.admin.send_schedule(name, **work_of(team, "plan", outside)))
    assert "scope" not in changed["schedule"]["status"]
    refused(team.reader.send("GetSchedule", name=name))


# The cache


def cached_step(team: Team, queue: str) -> Json:
    return step("cached", team.spec(queue=queue, cache={}))


def runs(caller: Caller, worker: Worker, one: Json) -> bool:
    """Whether the step runs, instead of taking a result from the cache. The forecast must agree."""
    request = {"document": {"steps": [one]}, "is_dry_run": True, "with_forecast": True}
    (forecast,) = caller.ask("SubmitPlanFile", request)["forecast"]["steps"]
    has_run = bool(worker.run(caller.submit(one)))
    assert forecast["outcome"] == ("run" if has_run else "cached")
    return has_run


def test_plans_share_results_only_within_a_queue(team: Team) -> None:
    worker = Worker(team.admin, task_types=[team.type])
    colleague = team.node.token("submitter", queues=[team.queue])
    here, there = cached_step(team, team.queue), cached_step(team, team.second_queue)
    assert runs(team.admin, worker, here)
    assert not runs(team.submitter, worker, here)
    assert not runs(colleague, worker, here)
    assert runs(team.submitter, worker, there)


def test_the_result_of_a_scoped_worker_serves_only_its_queue(team: Team) -> None:
    worker = Worker(team.worker)
    assert runs(team.admin, worker, cached_step(team, team.queue))
    assert not runs(team.admin, worker, cached_step(team, team.queue))
    assert runs(team.admin, worker, cached_step(team, team.second_queue))
