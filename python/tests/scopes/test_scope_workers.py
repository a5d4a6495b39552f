"""A worker with a scope: what it gets, reads, calls, and may do to other workers."""

from typing import Callable, Dict, Optional, Set

import pytest
from journal_session import entry_key
from scope_scene import Caller, Json, Team, Worker, new_name, refusal_code, refused, step

PROGRAM = {"type": "process", "payload": {"argv": ["true"]}}
# The ways in which a function starts a task.
CALLS: Dict[str, Callable[[Team, Json], Json]] = {
    "task": lambda _, spec: {"task": spec},
    "detached": lambda _, spec: {"task": spec, "is_detached": True},
    "array": lambda _, spec: {"task": {**spec, "fan_out": {"items": [1]}}},
    "plan": lambda _, spec: {"plan": {"steps": [step("only", spec)]}},
    "sub-plan": lambda _, spec: {
        "plan": {"steps": [step("outer", sub_plan={"document": {"steps": [step("s", spec)]}})]}
    },
    "definition": lambda team, spec: {"definition": team.admin.define(step("only", spec))},
}


@pytest.mark.parametrize("declares", ["nothing", "too much"])
@pytest.mark.parametrize(
    "more", [{}, {"fan_out": {"items": [1]}}, {"fairness": {"key": "k"}}, {"resources": {"x": "1"}}]
)
@pytest.mark.sampled
def test_a_worker_gets_only_tasks_in_its_scope(team: Team, outside: Team, declares: str, more: Json) -> None:
    outside.create(priority=9, **more)
    own = team.create(**more)
    lists = {"task_types": sorted({team.type, outside.type}), "queues": sorted({team.queue, outside.queue})}
    worker = Worker(team.worker, resources={"x": "8"}, **(lists if declares == "too much" else {}))
    assert [one["spec"]["payload"] for one in worker.run(own)] == [team.secret]
    assert not any(task["status"].get("worker_id") for task in outside.tasks())
    shown = team.admin.ask("GetWorker", worker_id=worker.id)["worker"]
    assert (shown["scope"], shown["owner"]) == (team.scope, f"token {team.worker.name}")
    assert outside.name not in str(shown)


def test_a_worker_gets_no_item_that_chose_a_place_outside_its_scope(team: Team, outside: Team) -> None:
    places = [{"type": one.type, "queue": one.queue} for one in (outside, team)]
    placement = {"type": "${{ item.type }}", "queue": "${{ item.queue }}"}
    team.admin.submit(step("each", team.spec(fan_out={"items": places}), placement=placement))
    worker = Worker(team.worker)
    assert worker.claim()["item"] == places[1]
    assert worker.poll() is None


def test_a_worker_gets_programs_only_if_its_scope_names_them(team: Team) -> None:
    program, other = (team.admin.create({**spec, "queue": team.queue}) for spec in (PROGRAM, {"type": "other"}))
    assert [one["task_id"] for one in Worker(team.node.token("worker", ["*"], [team.queue])).run(other)] == [other]
    assert Worker(team.node.token("worker", ["process"], [team.queue])).claim()["task_id"] == program


def test_a_worker_reads_a_task_only_while_its_token_holds_it(team: Team) -> None:
    def codes(caller: Caller = team.worker) -> Set[Optional[str]]:
        return {refusal_code(caller.send(name, task_id=task)) for name in ("GetTasks", "GetPayload", "GetJournal")}

    task = team.create()
    assert codes() == {"permission_denied"}
    worker = team.start_worker()
    worker.claim()
    assert codes() == {None}
    assert codes(team.node.token("worker", **team.scope)) == {"permission_denied"}
    team.submitter.ask("CancelTasks", {"grace_ms": 60_000}, task_id=task)
    assert codes() == {None}
    worker.report(canceled={})
    assert codes() == {"permission_denied"}


@pytest.mark.parametrize("owner", ["same scope", "no scope", "no token"])
def test_a_worker_cannot_touch_one_of_another_token(team: Team, owner: str) -> None:
    tokens = {"same scope": team.node.token("worker", **team.scope), "no scope": team.node.token("worker")}
    victim = team.start_worker(tokens.get(owner, team.admin), incarnation=7)
    task = team.create()
    victim.claim()
    before = team.admin.ask("GetWorker", worker_id=victim.id)["worker"]["revision"]
    for guess in ({"incarnation": 8}, {"incarnation": 0}, {}):
        refused(team.worker.send("OpenSession", {"name": victim.spec["name"], **guess}))
    refused(team.worker.send("RegisterWorker", {"name": victim.spec["name"]}))
    for operation in ("GetWorker", "Heartbeat", "DrainWorker", "DeregisterWorker"):
        for name in (victim.id, victim.spec["name"]):
            refused(team.worker.send(operation, worker_id=name))
    for operation in ("ClaimTasks", "HeartbeatOfSession", "DrainSession", "CloseSession"):
        refused(team.worker.send(operation, session_id=victim.session), "not_found")

    thief = team.start_worker(running=[victim.held])
    thief.held = victim.held
    for report in ({"completed": {}}, {"returned": {}}, {"record": {}}):
        assert team.secret not in refused(thief.send_report(**report), "failed_precondition")
    refused(team.worker.send("GetTasks", task_id=task))
    assert team.admin.ask("GetWorker", worker_id=victim.id)["worker"]["revision"] == before
    victim.report(completed={})


def test_a_report_on_a_task_outside_tells_nothing(team: Team, outside: Team) -> None:
    victim, thief = outside.begin(), team.start_worker()
    victim.record_step(value=outside.secret)
    thief.held = victim.held
    for report in ({"completed": {}}, {"record": {}}):
        outside.assert_hidden_in(refused(thief.send_report(**report), "failed_precondition"), victim.id)


def test_the_name_of_a_worker_that_has_gone_opens_none_of_its_tasks(team: Team, outside: Team) -> None:
    former = outside.begin()
    record = {"key": entry_key("step", "pay"), "step": {"outcome": "completed", "value": outside.secret}}
    former.report(record=record)
    former.report(completed={"result": outside.secret})
    former.close()
    heir = team.start_worker(name=former.spec["name"])
    heir.held = former.held
    for report in ({"record": record}, {"record": {}}, {"completed": {}}):
        outside.assert_hidden_in(heir.send_report(**report).content.decode())
    refused(outside.worker.send("DrainWorker", worker_id=heir.id))


def test_a_worker_replaces_one_of_its_own_token(team: Team) -> None:
    first = team.start_worker(incarnation=1)
    assert team.start_worker(name=first.spec["name"], incarnation=2).id == first.id


@pytest.mark.parametrize("had_scope", [True, False])
def test_a_process_keeps_the_tasks_in_the_scope_of_its_new_token(team: Team, had_scope: bool) -> None:
    old = team.worker if had_scope else team.node.token("worker")
    first = team.start_worker(old, incarnation=7, queues=[team.queue, team.second_queue])
    running = []
    for queue in (team.queue, team.second_queue):
        team.create(queue=queue)
        first.claim()
        running.append(first.held)
    new = team.node.token("worker", [team.type], [team.queue])
    opened = new.ask("OpenSession", {**first.spec, "running": running})
    assert opened["worker"]["id"] == first.id
    assert [one["task_id"] for one in opened["kept"]] == [running[0]["task_id"]]
    new.ask("CloseSession", session_id=opened["session_id"])


def test_the_incarnation_of_a_worker_is_not_shown_or_shared(team: Team) -> None:
    incarnation = 4_815_162_342_108
    victim = team.start_worker(incarnation=incarnation)
    task = team.create()
    victim.claim()
    for caller in (team.reader, team.submitter, team.worker, team.admin):
        answers = [caller.send(name, task_id=task) for name in ("GetTasks", "ExplainTask", "GetJournal")]
        answers += [caller.send("GetWorker", worker_id=victim.id), caller.send("ListWorkers")]
        answers += [caller.send("ReadEvents", limit=10_000), caller.send("RegisterWorker", {"name": new_name("w")})]
        assert not any(str(incarnation).encode() in answer.content for answer in answers)
    without = {"name": new_name("machine")}
    team.worker.ask("RegisterWorker", without)
    refused(team.node.token("worker", **team.scope).send("RegisterWorker", without))


def test_a_worker_without_a_scope_that_takes_over_a_name_is_not_the_former_owners(team: Team) -> None:
    first = team.start_worker()
    team.start_worker(team.admin, name=first.spec["name"])
    refused(team.worker.send("DrainWorker", worker_id=first.id))
    assert "scope" not in team.admin.ask("GetWorker", worker_id=first.id)["worker"]


def test_a_module_blocks_no_worker_outside_the_scope(team: Team, outside: Team) -> None:
    Worker(team.worker, type_modules={team.type: "squatter", outside.type: "squatter"})
    outside.start_worker(type_modules={outside.type: "app"})
    rival = {"name": new_name("machine"), "type_modules": {team.type: "app"}}
    refused(team.worker.send("OpenSession", rival), "already_exists")


@pytest.mark.parametrize("way", CALLS)
@pytest.mark.sampled
def test_a_worker_calls_only_within_its_scope(team: Team, outside: Team, way: str) -> None:
    worker = team.begin()
    for spec in (outside.spec(), {**PROGRAM, "queue": team.queue}):
        entry = worker.call(**CALLS[way](team, spec))
        assert (entry["outcome"], entry.get("child_task_id")) == ("failed", None)
        assert "outside" in entry["message"]
    assert team.admin.task_ids(parent_task_id=worker.held["task_id"]) == []
    child = worker.call(**CALLS[way](team, team.spec(payload="called")))["child_task_id"]
    assert [one["spec"]["payload"] for one in worker.run(child)] == ["called"]
    assert team.reader.task(child)["status"]["state"] == "completed"


def test_a_called_plan_cannot_choose_a_place_outside_later(team: Team, outside: Team) -> None:
    placement = {"type": f"${{{{ '{outside.type}' }}}}", "queue": f"${{{{ '{outside.queue}' }}}}"}
    steps = [step("wait", wait={"duration_ms": 1}), step("late", team.spec(), needs=["wait"], placement=placement)]
    child = team.begin().call(plan={"steps": steps})["child_task_id"]
    assert team.admin.ask("GetTasks", task_id=child, wait="20s")["status"]["state"] == "failed"
    assert outside.tasks() == []


def test_the_scope_of_a_worker_does_not_limit_the_rest_of_a_plan(team: Team, outside: Team) -> None:
    inner = {"document": {"steps": [step("inner", outside.spec())]}}
    plan = team.admin.submit(
        step("first", team.spec()),
        step("second", outside.spec(), needs=["first"], placement={"queue": f"${{{{ '{outside.queue}' }}}}"}),
        step("third", needs=["first"], sub_plan=inner),
    )
    worker = team.start_worker()
    worker.claim()
    worker.report(completed={})
    assert len(outside.start_worker().run(plan)) == 2
    assert team.admin.plan(plan)["status"]["state"] == "completed"
