"""A caller with a scope names and reads only files that it uploaded or was given. Knowing a hash gives nothing."""

import json
from typing import Any, Callable, Dict, List

import pytest
from api_document import Answer
from journal_session import entry_key
from scope_scene import (
    Caller,
    Json,
    Team,
    Worker,
    accepted,
    as_plan,
    as_task,
    file_ref,
    new_name,
    refusal_code,
    refused,
    sha256,
    step,
    step_record,
)

Way = Callable[[Team, Json], Answer]


def create(team: Team, **spec: Any) -> Answer:
    return team.submitter.send("CreateTasks", team.spec(**spec))


def approve(team: Team, **answer: Any) -> Answer:
    worker = team.begin()
    worker.report(record={"key": entry_key("approval", "ship"), "wait": {}})
    return team.submitter.send("ApproveTask", answer, task_id=worker.held["task_id"])


def answer_step(team: Team, **answer: Any) -> Answer:
    plan = team.submitter.submit(step("ask", wait={"is_approval": True}))
    return team.submitter.send("AnswerStep", answer, plan_id=plan, step="ask")


def with_argument(file: Json) -> Json:
    return {"parameters": [{"name": "file", "type": "object"}], "arguments": {"file": file}}


def rerun_with(team: Team, file: Json) -> Answer:
    plan = team.submitter.submit(step("nothing"), **with_argument({}))
    return team.submitter.send("RerunPlan", {"all": True, "arguments": {"file": file}}, plan_id=plan)


def run_definition_with(team: Team, file: Json) -> Answer:
    name = team.admin.define(step("only", team.spec()), parameters=with_argument(file)["parameters"])
    return team.submitter.send("RunDefinition", {"arguments": {"file": file}}, name=name)


def reply_with(team: Team, file: Json) -> Answer:
    worker = team.begin()
    team.submitter.ask("SignalTask", {"is_request": True}, task_id=worker.held["task_id"], name="ask")
    reply = {"request": entry_key("signal", "ask"), "value": file}
    return worker.send_report(record={"key": entry_key("step", "ask.reply:1"), "reply": reply})


OF_SUBMITTER: Dict[str, Way] = {
    "payload": lambda team, file: create(team, payload={"deep": [file]}),
    "JSON in a string": lambda team, file: create(team, payload=json.dumps(file).replace("$", "\\u0024")),
    "files": lambda team, file: create(team, files=[file_ref(file)]),
    "input": lambda team, file: create(team, input_files=[{"path": "in", "file": file_ref(file)}]),
    "description": lambda team, file: create(team, description=json.dumps(file)),
    "item": lambda team, file: create(team, fan_out={"items": [file]}),
    "signal": lambda team, file: team.submitter.send("SignalTask", {"value": file}, task_id=team.create(), name="go"),
    "start": lambda team, file: team.submitter.send(
        "SignalByKey", {"unique_key": new_name("key"), "name": "go", "start": team.spec(payload=file)}
    ),
    "approval": lambda team, file: approve(team, data=file),
    "answer": lambda team, file: answer_step(team, data=file),
    "result": lambda team, file: team.submitter.send(
        "UpdateTaskStatuses", {"state": "completed", "result": file, "force": True}, task_id=team.create()
    ),
    "step": lambda team, file: team.submitter.send_plan(step("only", team.spec(payload=file))),
    "sub-plan": lambda team, file: team.submitter.send_plan(
        step("outer", sub_plan={"document": {"steps": [step("only", team.spec(payload=file))]}})
    ),
    "argument": lambda team, file: team.submitter.send_plan(step("nothing"), **with_argument(file)),
    "argument of a rerun": rerun_with,
    "argument of a definition": run_definition_with,
    "schedule": lambda team, file: team.submitter.send_schedule(new_name("schedule"), task=team.spec(payload=file)),
}
OF_WORKER: Dict[str, Way] = {
    "result": lambda team, file: team.begin().send_report(completed={"result": file}),
    "output": lambda team, file: team.begin(outputs=[{"name": "out", "path": "out"}]).send_report(
        completed={"files": [{"name": "out", "file": file_ref(file)}]}
    ),
    "partial result": lambda team, file: team.begin().send_report(failed={"result": file}),
    "step value": lambda team, file: team.begin().send_report(record=step_record(value=file)),
    "failure message": lambda team, file: team.begin().send_report(
        record=step_record(outcome="failed", message=json.dumps(file))
    ),
    "published": lambda team, file: team.begin().send_report(
        record={}, journal={"published": [{"name": "state", "value": file}]}
    ),
    "published with progress": lambda team, file: team.begin().send_report(
        progress={}, journal={"published": [{"name": "state", "value": file}]}
    ),
    "emit": lambda team, file: team.begin().send_report(emit={"step": entry_key("step", "talk"), "values": [file]}),
    "reply": reply_with,
    "call": lambda team, file: team.begin().send_call(task=team.spec(payload=file)),
    "called plan": lambda team, file: team.begin().send_call(plan={"steps": [step("only", team.spec(payload=file))]}),
    "restart": lambda team, file: team.begin().send_report(restarted={"payload": file}),
}
NAMING = [
    *(pytest.param("submitter", way, id=f"submitter-{name}") for name, way in OF_SUBMITTER.items()),
    *(pytest.param("worker", way, id=f"worker-{name}") for name, way in OF_WORKER.items()),
]


@pytest.fixture
def foreign(team: Team) -> Json:
    """The file of a task outside the scope."""
    other = team.neighbor("queue")
    file = other.submitter.upload(other.secret.encode())
    other.create(payload=file)
    return file


@pytest.mark.parametrize(("role", "way"), NAMING)
@pytest.mark.sampled
def test_a_caller_names_its_own_file_but_no_foreign_one(team: Team, foreign: Json, role: str, way: Way) -> None:
    refused(way(team, foreign))
    assert not team.reader.can_read(foreign)
    assert not any(worker.can_read(foreign) for worker in team.node.workers if worker.held)
    second = Team(team.node)
    accepted(way(second, getattr(second, role).upload(second.secret.encode())))


def computed(file: Json) -> str:
    """An expression for the file, in whose text no reference appears."""
    return f"{{'$fi' + 'le': '{file['$file']}', 'bytes': {file['bytes']}}}"


def computed_text(file: Json) -> str:
    return f"""'{{"$fi' + 'le":"{file["$file"]}"}}'"""


def template(expression: str) -> str:
    return "${{ " + expression + " }}"


def plan_with(team: Team, **task: Any) -> Answer:
    return team.submitter.send_plan(step("only", team.spec(**task), has_templates=True))


def matrix(name: str, file: Json) -> Json:
    return {"axes": [{"name": name, "values": [file["$file"]]}]}


def hash_as_default(file: Json) -> Json:
    return {"parameters": [{"name": "$file", "default_value": file["$file"]}]}


def scheduled(team: Team, file: Json, **work: Any) -> Answer:
    """Runs a schedule whose name is the file's hash."""
    answer = team.submitter.send_schedule(file["$file"], **work)
    return answer if refusal_code(answer) else team.admin.send("TriggerSchedule", {}, name=file["$file"])


def unquoted(file: Json) -> str:
    """A reference, but for the quotes that the node puts around a text."""
    return f"$file':'{file['$file']}"


BY_SCHEDULE_NAME = {"$file": "${{ schedule.name }}"}
AXIS_NAMES = ["$file", '"$file', "'$file", "\\u0024file"]
# Requests in which the reference appears only after the node has put pieces together.
ASSEMBLING: Dict[str, Way] = {
    "payload": lambda team, file: plan_with(team, payload=template(computed(file))),
    "text": lambda team, file: plan_with(team, payload=template(computed_text(file))),
    "title": lambda team, file: plan_with(team, title=template(computed_text(file))),
    "input": lambda team, file: plan_with(team, input_files=[{"path": "in", "source": template(computed(file))}]),
    "foreach": lambda team, file: plan_with(team, fan_out={"items": template(f"[{computed(file)}]")}),
    "foreach of a folder": lambda team, file: plan_with(team, fan_out={"items": template(computed(file))}),
    "item": lambda team, file: plan_with(team, fan_out={"items": [file["$file"]]}, payload={"$file": "${{ item }}"}),
    "item name": lambda team, file: plan_with(team, fan_out={"items": [1], "name_by": template(computed_text(file))}),
    "result of a plan": lambda team, file: team.submitter.send_plan(step("nothing"), result=computed(file)),
    "output of a plan": lambda team, file: team.submitter.send_plan(step("nothing"), outputs={"out": computed(file)}),
    "argument of a sub-plan": lambda team, file: team.submitter.send_plan(
        step(
            "outer",
            {"payload": {"file": template(computed(file))}},
            has_templates=True,
            sub_plan={"document": {"steps": [step("nothing")], "parameters": with_argument(file)["parameters"]}},
        )
    ),
    "parameter": lambda team, file: team.submitter.send_plan(step("nothing"), **hash_as_default(file)),
    "parameter of a sub-plan": lambda team, file: team.submitter.send_plan(
        step("outer", sub_plan={"document": {"steps": [step("nothing")], **hash_as_default(file)}})
    ),
    "scheduled task": lambda team, file: scheduled(team, file, task=team.spec(payload=BY_SCHEDULE_NAME)),
    "scheduled plan": lambda team, file: scheduled(
        team, file, plan={"steps": [step("nothing")], **with_argument(BY_SCHEDULE_NAME)}
    ),
    "message of an approval": lambda team, file: approve(team, message=unquoted(file)),
    "approver": lambda team, file: approve(team, answered_as=unquoted(file)),
    "message of an answer": lambda team, file: answer_step(team, message=unquoted(file)),
    "type of a refused call": lambda team, file: team.begin().send_call(task={"type": unquoted(file)}),
    "error of a called plan": lambda team, file: team.begin().send_call(
        plan={"steps": [step("only", condition=f"int({computed_text(file)}) > 0")]}
    ),
    "end of a called plan": lambda team, file: team.begin().send_call(
        plan={"steps": [step("end", {"title": template(computed_text(file))}, has_templates=True, ends_plan="failed")]}
    ),
    **{f"axis {one}": lambda team, file, one=one: create(team, fan_out=matrix(one, file)) for one in AXIS_NAMES},
    **{
        f"step's axis {one}": lambda team, file, one=one: plan_with(team, fan_out=matrix(one, file))
        for one in AXIS_NAMES
    },
}


@pytest.mark.parametrize("way", ASSEMBLING)
@pytest.mark.sampled
def test_the_node_assembles_no_reference_to_a_foreign_file(team: Team, foreign: Json, way: str) -> None:
    answer = ASSEMBLING[way](team, foreign)
    assert refusal_code(answer) in (None, "permission_denied"), answer.content
    worker = Worker(team.worker)
    for task in [] if refusal_code(answer) else team.reader.ask("ListTasks")["tasks"]:
        if task["status"].get("is_plan_parent") or task["status"].get("is_array"):
            worker.run(task["id"])
    assert not team.reader.can_read(foreign)
    assert not any(one.can_read(foreign) for one in team.node.workers if one.held)


def test_a_file_cannot_be_named_before_somebody_else_uploads_it(team: Team) -> None:
    unknown = {"$file": sha256(team.secret.encode()), "bytes": 1}
    refused(create(team, payload=unknown))
    refused(team.begin().send_report(record=step_record(value=unknown)))


def test_a_known_piece_must_be_uploaded_again(team: Team) -> None:
    content = team.secret.encode()
    entry = team.admin.put_piece(content)
    file = team.admin.add_tree(entry)
    wanted = {"pieces": [{"hash": sha256(content), "bytes": len(content)}]}
    for caller in (team.submitter, team.worker):
        assert caller.ask("WantPieces", wanted)["missing"] == [sha256(content)]
        refused(caller.send("PutPiece", "a guess", hash=sha256(content)), "invalid_argument")
        refused(caller.send("AddTree", {"entries": [entry]}), "failed_precondition")
        assert caller.upload(content) == file
        assert caller.ask("WantPieces", wanted)["missing"] == []
    assert team.submitter.can_read(file)
    assert not team.reader.can_read(file)


def test_a_piece_is_read_only_through_a_tree_that_has_it(team: Team) -> None:
    piece = team.admin.put_piece(b"foreign " + team.secret.encode())["pieces"][0]
    own = team.submitter.upload(team.secret.encode())["$file"]
    worker = team.begin(payload={"$file": own})
    refused(team.reader.send("GetPiece", tree=own, hash=piece), "not_found")
    refused(team.worker.send("GetTaskPiece", tree=own, hash=piece, **worker.held), "not_found")


def test_a_worker_cannot_carry_a_file_from_one_task_to_another(team: Team) -> None:
    file = team.submitter.upload(team.secret.encode())
    worker = team.begin(payload=file)
    worker.report(completed={"result": file})
    team.create()
    worker.claim()
    assert not worker.can_read(file)
    refused(worker.send_report(completed={"result": file}))


def test_a_forecast_does_not_look_into_a_foreign_folder(team: Team) -> None:
    entry = team.admin.put_piece(team.secret.encode())
    folder = team.admin.add_tree({**entry, "path": "a"}, {"path": "hidden-link", "kind": "link", "target": "a"})
    each = step("each", team.spec(fan_out={"items": "${{ params.file }}"}, cache={}), has_templates=True)
    request = {"document": {"steps": [each], **with_argument(folder)}, "is_dry_run": True, "with_forecast": True}
    assert "hidden-link" not in refused(team.submitter.send("SubmitPlanFile", request))
    assert "hidden-link" not in refused(team.submitter.send_plan(each, **with_argument(folder)))


# What must keep working


def producing(team: Team, needs: List[str], source: str, **task: Any) -> Json:
    """A step with one input and the output `out`."""
    files = {"input_files": [{"path": "in", "source": template(source)}], "outputs": [{"name": "out", "path": "out"}]}
    return {"task": team.spec(cache={}, **files, **task), "needs": needs, "has_templates": True}


def pipeline(team: Team, folder: Json) -> Json:
    """Splits a folder, gathers the outputs, and passes them through a sub-plan."""
    inner = {
        "parameters": with_argument({})["parameters"],
        "steps": [{"name": "inner", **producing(team, [], "params.file")}],
        "outputs": {"out": "steps.inner.files.out"},
    }
    passed = {"payload": {"file": "${{ steps.each.files.out }}"}}
    steps = [
        {"name": "each", **producing(team, [], "item", fan_out={"items": "${{ params.file }}"})},
        step("outer", passed, needs=["each"], has_templates=True, sub_plan={"document": inner}),
        {"name": "last", **producing(team, ["outer"], "steps.outer.files.out")},
    ]
    return {"steps": steps, "result": "steps.last.files.out", **with_argument(folder)}


def run_pipeline(team: Team, plan: str) -> int:
    """Returns the number of tasks that ran."""
    worker = Worker(team.node.token("worker", **team.scope))

    def handle(assignment: Json) -> Json:
        (given,) = (one["file"] for one in assignment["spec"]["input_files"])
        assert worker.can_read({"$file": given["tree"]})
        made = worker.caller.upload(given["tree"].encode())
        return {"result": {"$file": given["tree"]}, "files": [{"name": "out", "file": file_ref(made)}]}

    count = len(worker.run(plan, handle))
    worker.close()
    assert team.reader.plan(plan)["status"]["state"] == "completed", team.reader.steps(plan)
    result = team.reader.ask("GetResult", task_id=as_task(plan))
    assert team.reader.ask("GetFileContent", tree=result["$file"])
    return count


def upload_folder(team: Team, caller: Caller) -> Json:
    return caller.add_tree(*({**caller.put_piece((team.secret + name).encode()), "path": name} for name in "ab"))


def test_files_pass_through_arrays_sub_plans_reruns_and_the_cache(team: Team) -> None:
    document = pipeline(team, upload_folder(team, team.submitter))
    plan = team.submitter.ask("CreatePlan", {"document": document})["plan_id"]
    assert run_pipeline(team, plan) == 4
    colleague = team.node.token("submitter", **team.scope)
    forecast = colleague.ask("SubmitPlanFile", {"document": document, "is_dry_run": True, "with_forecast": True})
    assert {one["outcome"] for one in forecast["forecast"]["steps"]} == {"cached"}
    assert run_pipeline(team, colleague.ask("CreatePlan", {"document": document})["plan_id"]) == 0
    for first in ("each", "outer", "last"):
        run_pipeline(team, colleague.ask("RerunPlan", {"from_steps": [first]}, plan_id=plan)["plan_id"])


def test_a_definition_gives_its_files_to_its_runs(team: Team) -> None:
    document = pipeline(team, {})
    del document["arguments"]
    document["parameters"] = [{"name": "file", "default_value": upload_folder(team, team.admin)}]
    name = team.admin.define(*document.pop("steps"), **document)
    assert run_pipeline(team, team.submitter.ask("RunDefinition", {}, name=name)["plan_id"]) == 4
    schedule = team.submitter.schedule(definition={"name": name})
    (run,) = team.submitter.ask("TriggerSchedule", {}, name=schedule)["task_ids"]
    assert run_pipeline(team, as_plan(run)) == 0


def test_a_schedule_gives_its_files_to_its_runs(team: Team) -> None:
    file = team.admin.upload(team.secret.encode())
    name = team.admin.schedule(task=team.spec(payload=file))
    team.submitter.ask("TriggerSchedule", {}, name=name)
    worker = team.start_worker()
    worker.claim()
    assert worker.can_read(file)


def test_a_function_passes_on_the_files_of_its_signals_and_children(team: Team) -> None:
    parent = team.begin()
    signaled = team.submitter.upload(b"signal " + team.secret.encode())
    team.submitter.ask("SignalTask", {"value": signaled}, task_id=parent.held["task_id"], name="go")
    child = parent.call(task=team.spec(queue=team.second_queue, payload=signaled))["child_task_id"]
    helper = team.start_worker(team.node.token("worker", **team.scope), queues=[team.second_queue])
    made = helper.caller.upload(team.secret.encode())
    helper.run(child, lambda _: {"result": [made, signaled]})
    assert parent.can_read(made)
    parent.report(completed={"result": [made, signaled]})
    assert team.reader.ask("GetFileContent", tree=made["$file"]) == team.secret.encode()
    team.create(payload=made)


def test_a_step_returns_a_file_from_the_result_of_its_need(team: Team, outside: Team) -> None:
    file = outside.worker.upload(outside.secret.encode())
    plan = team.admin.submit(step("first", outside.spec()), step("second", team.spec(), needs=["first"]))
    first = outside.start_worker()
    first.claim()
    first.report(completed={"result": file})
    team.start_worker().run(plan, lambda assignment: {"result": assignment["inputs"][0]["result"]["payload"]})
    assert team.reader.can_read(file)
