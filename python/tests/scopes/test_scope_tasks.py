"""What a scope covers, and how it limits tasks, keys, lists and events."""

from typing import Any, List

import pytest
from file_rig import objects_in
from journal_session import entry_key
from message_session import Events
from scope_scene import Json, Node, Team, Worker, as_task, file_ref, new_name, refusal_code, refused, sha256, step
from waiting_for import eventually

PROGRAM = {"type": "process", "payload": {"argv": ["true"]}}


@pytest.mark.parametrize(
    ("task_types", "queues", "task", "is_covered"),
    [
        (["mail"], [], {"type": "mail", "queue": "any"}, True),
        (["mail"], [], {"type": "mails"}, False),
        (["mail"], [], {"type": "Mail"}, False),
        (["mail.*"], [], {"type": "mail.send"}, True),
        (["mail.*"], [], {"type": "mail"}, False),
        ([], ["eu*"], {"type": "any", "queue": "eu-west"}, True),
        ([], ["eu*"], {"type": "any"}, False),
        ([], ["default"], {"type": "any"}, True),
        (["*"], [], PROGRAM, False),
        (["proc*"], [], PROGRAM, False),
        (["process*"], [], PROGRAM, False),
        ([], ["*"], PROGRAM, False),
        (["process"], [], PROGRAM, True),
        (["process"], ["eu"], PROGRAM, False),
    ],
)
@pytest.mark.sampled
def test_what_a_scope_covers(
    node: Node, task_types: List[str], queues: List[str], task: Json, is_covered: bool
) -> None:
    submitter = node.token("submitter", task_types, queues)
    expected = None if is_covered else "permission_denied"
    assert refusal_code(submitter.send("CreateTasks", task)) == expected
    assert refusal_code(submitter.send_plan(step("only", task))) == expected
    assert refusal_code(submitter.send_schedule(new_name("schedule"), task=task)) == expected
    assert refusal_code(submitter.send("GetTasks", task_id=node.admin.create(task))) == expected


@pytest.mark.parametrize("role", ["operator", "admin"])
def test_only_the_lesser_roles_can_have_a_scope(node: Node, role: str) -> None:
    refused(node.admin.send("CreateToken", {"role": role, "queues": ["eu"]}), "invalid_argument")


def test_tokens_without_a_scope_keep_their_rights(team: Team) -> None:
    task = team.create()
    submitter, worker = team.node.token("submitter"), team.node.token("worker")
    submitter.create(PROGRAM)
    submitter.ask("ListWorkers")
    assert submitter.task(task)["spec"]["payload"] == worker.task(task)["spec"]["payload"] == team.secret


def test_a_batch_is_decided_task_by_task(team: Team, outside: Team) -> None:
    own, foreign = team.submitter.send("CreateTasks", [team.spec(), outside.spec()]).json()["items"]
    assert foreign["status"]["code"] == "permission_denied"
    assert [task["id"] for task in team.tasks()] == [own["task_id"]]
    assert outside.tasks() == []


def test_a_task_that_does_not_exist_is_not_found(team: Team) -> None:
    for operation in ("GetTasks", "GetJournal", "CancelTasks"):
        refused(team.submitter.send(operation, task_id="task-0000000zzzzzz"), "not_found")


def test_a_task_moves_only_within_the_scope_and_is_lost_to_it_if_an_operator_moves_it_out(team: Team) -> None:
    task = team.create()
    team.submitter.ask("MoveTasks", {"queue": team.second_queue}, task_id=task)
    for queue in ("elsewhere", "default"):
        refused(team.submitter.send("MoveTasks", {"queue": queue}, task_id=task))
    assert team.reader.task(task)["spec"]["queue"] == team.second_queue
    team.admin.ask("MoveTasks", {"queue": "elsewhere"}, task_id=task)
    team.admin.ask("CancelTasks", task_id=task)
    for operation in ("GetTasks", "RetryTasks", "RerunTask"):
        refused(team.submitter.send(operation, task_id=task))


# Keys


@pytest.mark.parametrize("on_conflict", ["return", "reject", "replace", "restart"])
@pytest.mark.sampled
def test_a_unique_key_held_outside_is_refused_without_its_task(team: Team, outside: Team, on_conflict: str) -> None:
    key = new_name("key")
    holder = outside.create(unique={"key": key})
    unique = {"key": key, "on_conflict": on_conflict}
    document = {"steps": [step("only", team.spec())]}
    of_plan = {"key": key} if on_conflict == "replace" else unique  # a plan cannot replace
    schedule = team.submitter.schedule(task=team.spec(unique=unique))
    answers = [
        team.submitter.send("CreateTasks", team.spec(unique=unique)),
        team.submitter.send("CreatePlan", {"document": document, "parent_spec": {"unique": of_plan}}),
        team.submitter.send("SignalByKey", {"unique_key": key, "name": "go", "start": team.spec()}),
        team.submitter.send("TriggerSchedule", {}, name=schedule),
    ]
    for answer in answers:
        outside.assert_hidden_in(refused(answer, "already_exists"), holder)
    assert team.tasks() == []
    entry = team.begin().call(task=team.spec(unique=unique))
    assert entry["outcome"] == "failed"
    outside.assert_hidden_in(entry, holder)
    assert team.admin.task(holder)["status"]["state"] == "queued"


def test_keys_held_inside_work_as_without_a_scope(team: Team) -> None:
    key = new_name("key")
    assert team.create(idempotency_key=key) == team.create(idempotency_key=key)
    holder = team.create(unique={"key": key})
    assert team.create(unique={"key": key}) == holder
    assert team.create(unique={"key": key, "on_conflict": "replace"}) != holder
    request = {"document": {"steps": [step("only", team.spec())]}, "idempotency_key": key}
    colleague = team.node.token("submitter", **team.scope)
    assert team.submitter.ask("CreatePlan", request)["plan_id"] == colleague.ask("CreatePlan", request)["plan_id"]


def test_an_idempotency_key_held_outside_is_refused_without_its_task(team: Team, outside: Team) -> None:
    key = {"idempotency_key": new_name("key")}
    task = outside.create(**key)
    plan = outside.submitter.ask("CreatePlan", {"document": {"steps": [step("only", outside.spec())]}, **key})
    own_plan = team.submitter.submit(step("nothing"))
    worker = team.begin()
    worker.record_step()
    worker.report(completed={})
    answers = [
        team.submitter.send("CreateTasks", team.spec(**key)),
        team.submitter.send("RerunTask", key, task_id=worker.held["task_id"]),
        team.submitter.send("CreatePlan", {"document": {"steps": [step("only", team.spec())]}, **key}),
        team.submitter.send("RunDefinition", key, name=team.admin.define(step("only", team.spec()))),
        team.submitter.send("RerunPlan", {"all": True, **key}, plan_id=own_plan),
    ]
    for answer in answers:
        outside.assert_hidden_in(refused(answer, "already_exists"), task, plan["plan_id"])


def test_a_retry_or_rerun_does_not_name_who_has_taken_its_key(team: Team, outside: Team) -> None:
    unique = {"key": new_name("key")}
    worker = team.begin(unique=unique)
    worker.record_step()
    worker.report(failed={})
    task = worker.held["task_id"]
    request = {"document": {"steps": [step("ask", wait={"is_approval": True})]}, "parent_spec": {"unique": unique}}
    plan = team.submitter.ask("CreatePlan", request)["plan_id"]
    team.submitter.ask("ControlPlan", {}, plan_id=plan, action="cancel")
    team.submitter.plan(plan, wait="20s")
    holder = outside.create(unique=unique)
    answers = [
        team.submitter.send("RetryTasks", task_id=task),
        team.submitter.send("RerunTask", {}, task_id=task),
        team.submitter.send("UpdateTaskStatuses", {"state": "queued", "force": True}, task_id=task),
        team.submitter.send("ControlPlan", {}, plan_id=plan, action="retry"),
    ]
    for answer in answers:
        outside.assert_hidden_in(refused(answer, "already_exists"), holder)


def test_a_stream_by_key_does_not_continue_into_a_task_outside(team: Team, outside: Team) -> None:
    key = new_name("key")
    for one in (team, outside):
        worker = one.begin(unique={"key": key})
        worker.report(emit={"step": entry_key("step", "talk"), "values": [one.secret]})
        if one is team:
            (item,) = team.reader.ask("GetStreamByKey", unique_key=key)["items"]
            worker.report(completed={})
    answer = team.reader.send("GetStreamByKey", unique_key=key, after=item["id"])
    outside.assert_hidden_in(answer.content.decode(), worker.held["task_id"])


def test_untaken_signals_do_not_pass_to_a_task_outside_that_has_taken_the_key(team: Team, outside: Team) -> None:
    key = new_name("key")
    outside.create(unique={"key": key, "lasting": "waiting"})
    signal = {"unique_key": key, "name": "go", "value": outside.secret, "start": outside.spec()}
    outside.submitter.ask("SignalByKey", signal)
    worker = outside.start_worker()
    worker.claim()
    taker = team.create(unique={"key": key})
    worker.report(completed={})
    outside.assert_hidden_in(team.reader.ask("GetJournal", task_id=taker))


# Lists and events


def fail_step(team: Team) -> str:
    plan = team.submitter.submit(step("only", team.spec(labels={"kind": "shared"})), name=team.secret)
    worker = team.start_worker()
    worker.claim()
    worker.report(failed={"message": team.secret})
    team.submitter.plan(plan, wait="20s")
    worker.close()
    return plan


def test_lists_counts_and_error_groups_have_only_the_scope(team: Team, outside: Team) -> None:
    foreign_plan, plan = fail_step(outside), fail_step(team)
    array = outside.create(fan_out={"items": [1]})
    queued = team.create()
    everything = team.reader.ask("ListTasks", with_counts="true", with_error_groups="true")
    failed = team.reader.steps(plan)["only"]["task_id"]
    assert {task["id"] for task in everything["tasks"]} == {as_task(plan), failed, queued}
    assert everything["counts"]["total"] == 3
    (group,) = everything["error_groups"]
    assert (group["count"], [one["plan_id"] for one in group["plans"]]) == (1, [plan])
    assert [one["id"] for one in team.reader.ask("ListPlans")["plans"]] == [plan]

    def count(**filters: Any) -> int:
        return team.reader.ask("ListTasks", with_counts="true", **filters)["counts"].get("total", 0)

    assert (count(state="queued"), count(type=team.type), count(label="kind=shared")) == (1, 2, 1)
    assert count(type=outside.type, queue=outside.queue) == count(title_contains=outside.secret) == 0
    assert count(plan_id=foreign_plan) == count(array_id=array) == 0


def test_pages_of_a_list_skip_what_is_outside(team: Team, outside: Team) -> None:
    own = [[outside.create(), team.create()][1] for _ in range(3)]
    listed, token = [], {}
    for _ in range(len(own) + 1):
        page = team.reader.ask("ListTasks", limit=1, **token)
        listed += [task["id"] for task in page["tasks"]]
        if not page.get("next_page_token"):
            break
        token = {"page_token": page["next_page_token"]}
    assert listed == own


def test_events_are_those_of_the_scope_also_after_a_purge(team: Team, outside: Team) -> None:
    cursor = team.admin.cursor()
    ids = {}
    for one in (outside, team):
        task, plan = one.create(), one.submitter.submit(step("nothing"), name=one.secret)
        one.submitter.schedule(task=one.spec())
        one.submitter.ask("CancelTasks", {"message": one.secret}, task_id=task)
        one.submitter.ask("PurgeTasks", task_id=task)
        one.start_worker()
        ids[one] = (task, plan)
    team.admin.ask("PublishEvents", {"task": {"name": "demo.told", "type": team.type, "data": outside.secret}})
    events = team.reader.events(cursor)
    outside.assert_hidden_in(events, *ids[outside])
    names = {event[kind]["name"] for event in events for kind in set(event) & {"task", "workflow", "schedule"}}
    assert {"task.created", "task.canceled", "task.purged", "plan.completed"} <= names
    assert any("schedule" in event for event in events)
    assert not any({"worker", "token"} & set(event) for event in events)
    assert team.reader.events(cursor, task_id=ids[outside][0]) == []


@pytest.mark.parametrize("is_live", [False, True])
def test_server_sent_events_are_those_of_the_scope(team: Team, outside: Team, is_live: bool) -> None:
    query = {"after": team.admin.cursor()}
    if not is_live:
        outside.create()
    url = team.node.server.url
    with Events(url, "/events", team.reader.headers, **query) as stream:
        outside.create()
        task = team.create()
        assert stream.next()[1]["task"]["task_id"] == task


def test_the_status_of_the_cluster_is_not_sent_with_events(team: Team) -> None:
    with Events(team.node.server.url, "/events", team.reader.headers, with_status="true") as stream:
        assert stream.status == 403


def test_an_explanation_names_no_task_or_worker_outside(team: Team, outside: Team) -> None:
    limit = new_name("limit")
    team.admin.ask("SetLimit", {"name": limit, "max_running": 1})
    holder = outside.begin(limits=[{"name": limit}])
    Worker(team.worker)
    why = team.reader.ask("ExplainTask", task_id=team.create(limits=[{"name": limit}]))
    outside.assert_hidden_in(why, holder.held["task_id"])
    assert holder.spec["name"] not in str(why)


@pytest.mark.parametrize("kind", ["task", "array", "plan"])
def test_an_explanation_hides_the_failure_that_holds_a_shared_limit(team: Team, outside: Team, kind: str) -> None:
    limits = [{"name": new_name("limit")}]
    team.admin.ask("SetLimit", {**limits[0], "max_running": 5})
    outside.begin(limits=limits).report(failed={"message": outside.secret, "hold_limits_ms": 3_600_000})
    if kind == "plan":
        task = as_task(team.submitter.submit(step("a", team.spec()), limits=limits))
    elif kind == "array":
        task = team.create(limits=limits, fan_out={"range_first": 1, "range_last": 2})
    else:
        task = team.create(limits=limits)
    why = team.reader.ask("ExplainTask", task_id=task)
    assert "is held until" in why["summary"]
    outside.assert_hidden_in(why, outside.worker.name)
    assert outside.secret in team.admin.ask("ExplainTask", task_id=task)["summary"]


def test_an_explanation_hides_the_task_for_which_units_are_reserved(team: Team, outside: Team) -> None:
    limit = {"name": new_name("limit")}
    team.admin.ask("SetLimit", {**limit, "max_running": 2, "reserve_after_ms": 1})
    holder = outside.begin(limits=[limit])
    large = outside.create(limits=[{**limit, "units": 2}])

    def is_reserved() -> bool:
        outside.create(limits=[limit])  # a reservation begins when a smaller task would overtake
        if holder.poll():
            holder.report(completed={})
        return "are reserved" in team.admin.ask("ExplainTask", task_id=large)["summary"]

    eventually(is_reserved, "units are reserved")
    task = team.create(limits=[limit])
    why = team.reader.ask("ExplainTask", task_id=task)
    assert "are reserved for a task that has waited long" in why["summary"]
    outside.assert_hidden_in(why, large)
    assert large in team.admin.ask("ExplainTask", task_id=task)["summary"]


def test_the_task_that_made_a_file_is_hidden_from_other_scopes(team: Team, outside: Team) -> None:
    content = new_name("content").encode()
    maker = outside.begin(outputs=[{"name": "out", "path": "out"}])
    maker.report(completed={"files": [{"name": "out", "file": file_ref(outside.worker.upload(content))}]})
    file = file_ref(team.submitter.upload(content))
    task = team.create(input_files=[{"path": "in", "file": file}])
    team.submitter.ask("CancelTasks", {}, task_id=task)
    (piece,) = (path for path in objects_in(team.node.server.folder / "data/files") if sha256(content) in path.name)
    piece.unlink()
    refused(team.admin.send("GetPiece", tree=file["tree"], hash=sha256(content)), "data_loss")
    made_by = maker.held["task_id"]
    eventually(lambda: made_by in str(team.admin.ask("ExplainTask", task_id=task)), "the piece counts as lost")
    why = team.reader.ask("ExplainTask", task_id=task)
    assert "The input 'in' has lost a piece. Rerun the task that made it." in why["details"]
    outside.assert_hidden_in(why, made_by)
    outside.assert_hidden_in(team.reader.ask("GetTree", tree=file["tree"]), made_by)
    lost = refused(team.reader.send("GetPiece", tree=file["tree"], hash=sha256(content)), "data_loss")
    assert "rerun the task that made it" in lost
    outside.assert_hidden_in(lost, made_by)
    assert outside.reader.ask("GetTree", tree=file["tree"])["made_by"] == made_by

    shared = team.start_worker(team.admin)  # its errors become messages of the team's tasks
    team.submitter.ask("RetryTasks", {}, task_id=task)
    assert shared.claim()["task_id"] == task
    lost = refused(team.admin.send("GetTaskPiece", tree=file["tree"], hash=sha256(content), **shared.held), "data_loss")
    assert "rerun the task that made it" in lost
    outside.assert_hidden_in(lost, made_by)
