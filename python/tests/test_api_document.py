"""Whether the description of the HTTP API is true: every operation is tried, and 10,000 requests are made out of it."""

import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any, Counter, Dict, Iterator, List

import pytest
from api_document import Connection
from api_files import do_files
from api_fuzz import Generator
from api_messages import do_messages
from journal_session import Session, entry_key
from run_length import size
from webhook_receiver import Receiver

from hive_orchestration.testing import Server

THREADS = 8


@pytest.fixture
def receiver() -> Iterator[Receiver]:
    with closing(Receiver()) as made:
        yield made


@pytest.fixture
def hive_server(receiver: Receiver) -> Iterator[Server]:
    """A node that may post to the receiver, and that stops before the receiver does."""
    with Server(["--set", "webhooks.allow_private_addresses=true", "--set", "workers.grace_ms=120000"]) as server:
        yield server


def do_tasks(api: Connection) -> str:
    task = api.ask("CreateTasks", {"type": "a", "labels": {"b": "c"}, "payload": [1]})["task_id"]
    api.ask("CreateTasks", [{"type": "a"}, {"type": ""}], status=200)
    tag = api.send("GET", f"/api/v1/tasks/{task}").headers["etag"]
    api.ask("GetTasks", task_id=task, headers={"If-None-Match": tag}, status=304)
    api.ask("ExplainTask", task_id=task)
    api.ask("UpdateTaskStatuses", {"state": "running"}, task_id=task, headers={"If-Match": tag})
    api.ask("UpdateTaskStatuses", {"state": "completed"}, task_id=task, headers={"If-Match": tag}, status=412)
    api.ask("UpdateTaskStatuses", {"state": "completed", "result": {"d": 1}}, task_id=task)
    api.ask("GetTasks", task_id=task)
    assert api.ask("GetPayload", task_id=task) == [1]
    api.ask("GetResult", task_id=task, headers={"Range": "bytes=0-0"}, status=206)
    api.ask("WaitForTasks", {"task_ids": [task, "task-0000000000zzz"], "with_result": True}, wait="1s")
    assert api.ask("ListTasks", finished_after="1h", with_counts="true")["counts"]["total"] == 1
    canceled = api.ask("CreateTasks", {"type": "a"})["task_id"]
    api.ask("CancelTasks", task_id=canceled)
    api.ask("RetryTasks", task_id=canceled)
    api.ask("PurgeTasks", task_id=task)
    return str(canceled)


def do_plans(api: Connection) -> str:
    steps = [{"name": "a", "task": {"type": "b"}}, {"name": "c", "needs": ["a"], "task": {"type": "b"}}]
    steps.append({"name": "ask", "wait": {"is_approval": True}})
    plan = api.ask("CreatePlan", {"document": {"name": "p", "steps": steps}})["plan_id"]
    api.ask("AnswerStep", {"data": {"a": 1}, "answered_as": "carol"}, plan_id=plan, step="ask")
    status = api.ask("GetPlanStatus", plan_id=plan, with_steps="true")
    api.ask("GetNextStep", plan_id=plan)
    api.ask("CheckDependencies", task_id=status["steps"][1]["task_id"])
    api.ask("GetStepInputs", task_id=status["steps"][1]["task_id"])
    api.ask("ControlPlan", {"expected_revision": status["plan"]["revision"]}, plan_id=plan, action="pause")
    api.ask("ListPlans", state="paused", created_after="1h", name_contains="P")
    done = api.ask("CreatePlan", {"document": {"steps": [{"name": "a", "task": {}}]}})["plan_id"]
    api.ask("RerunPlan", {"from_steps": ["a"]}, plan_id=done)
    return str(plan)


def do_schedules(api: Connection) -> str:
    spec = {"name": "by the clock", "cron": ["30 2 * * *"], "time_zone": "Europe/Berlin", "task": {"type": "a"}}
    assert len(api.ask("SetSchedule", {"spec": spec, "is_new": True})["next"]) == 10
    api.ask("PauseSchedule", {"message": "why not"}, name="by the clock")
    api.ask("ResumeSchedule", {}, name="by the clock")
    assert api.ask("TriggerSchedule", {}, name="by the clock")["task_ids"]
    api.ask("GetSchedule", name="by the clock", next_count="3")
    assert api.ask("ListSchedules")["schedules"]
    api.ask("SetSchedule", {"spec": {"name": "brief", "every_ms": 60_000, "task": {"type": "a"}}})
    api.ask("DeleteSchedule", name="brief")
    return "by the clock"


def do_definitions(api: Connection) -> str:
    file = {"name": "stored.yaml", "text": "params: {n: 1}\nsteps: [{name: a}]"}
    assert api.ask("SubmitPlanFile", {"file": file, "arguments": {"n": 2}})["plan_id"]
    assert api.ask("SubmitPlanFile", {"file": file, "is_dry_run": True})["document"]["name"] == "stored"
    api.ask("DefinePlan", {"file": file})
    api.ask("RunDefinition", {"arguments": {"n": 3}}, name="stored")
    api.ask("GetDefinition", name="stored")
    assert api.ask("ListDefinitions")["definitions"][0]["last_run"]
    assert api.ask("ListDefinitionRuns", name="stored", with_steps="true")["step_names"] == ["a"]
    api.ask("DefinePlan", {"name": "brief", "document": {"steps": [{"name": "a"}]}})
    api.ask("DeleteDefinition", name="brief")
    return "stored"


def do_limits(api: Connection) -> str:
    limit = {"name": "api", "max_running": 2, "rate": {"count": 5, "per_ms": 1000}, "keys": [{"key": "acme"}]}
    assert api.ask("SetLimit", limit)["limit"]["keys"][0]["key"] == "acme"
    api.ask("CreateTasks", {"type": "a", "limits": [{"name": "api", "key": "acme"}], "fairness": {"key": "acme"}})
    api.ask("CreateTasks", {"type": "a", "queue": "night", "unique": {"key": "k", "on_conflict": "reject"}})
    api.ask("HoldLimit", {"key": "acme", "duration_ms": 60_000, "message": "429"}, name="api")
    api.ask("GetLimit", name="api")
    assert api.ask("ListLimits")["limits"]
    api.ask("SetQueue", {"name": "night", "max_running": 3})
    api.ask("PauseQueue", {"message": "backup"}, name="night")
    api.ask("ResumeQueue", {}, name="night")
    assert len(api.ask("ListQueues")["queues"]) == 2
    api.ask("CreateHold", {"name": "type:a", "message": "why not"})
    assert api.ask("ListHolds")["holds"][0]["reason"] == "why not"
    api.ask("ReleaseHold", name="type:a")
    waits = api.ask("CreateTasks", {"type": "a"})["task_id"]
    api.ask("MoveTasks", {"queue": "night", "priority": 3, "delay_ms": 1000}, task_id=waits)
    assert api.ask("ListTasks", queue="night")["tasks"]
    wanted = {"action": "cancel", "filter": {"type": "none"}, "rate": 5}
    bulk = str(api.ask("StartBulkChange", wanted)["change"]["id"])
    api.ask("GetBulkChange", id=bulk)
    api.ask("StopBulkChange", {}, id=bulk)
    assert api.ask("ListBulkChanges")["changes"]
    api.ask("DeleteQueue", name="night")
    api.ask("DeleteLimit", name="api")
    return "api"


def do_workers(api: Connection) -> str:
    worker = api.ask("RegisterWorker", {"name": "by hand", "capabilities": ["x"]})["worker"]["id"]
    api.ask("Heartbeat", {}, worker_id=worker)
    api.ask("GetWorker", worker_id="by hand")
    api.ask("DrainWorker", {}, worker_id=worker)
    api.ask("ListWorkers")
    api.ask("DrainVersion", {}, version="v1")
    api.ask("ListWorkerVersions")
    api.ask("GetTypeStats")
    api.ask("GetDemand", with_unmatched="true")
    api.ask("DeregisterWorker", worker_id=worker)
    session = api.ask("OpenSession", {"name": "w", "slots": 2, "incarnation": 7, "running": []})["session_id"]
    task = api.ask("ClaimTasks", {"running": [], "max": 1}, session_id=session, wait="10s")["tasks"][0]
    held = {"task_id": task["task_id"], "attempt": task["attempt"]}
    api.ask("HeartbeatOfSession", {"running": [held]}, session_id=session)
    said: List[Dict[str, Any]] = [{"started": {}}, {"log": {"stream": "stdout", "data": "text"}}, {"completed": {}}]
    api.ask("ReportOverHttp", {"reports": [{**held, **one} for one in said]}, session_id=session)
    api.ask("GetTaskLogs", task_id=task["task_id"])
    api.ask("GetTaskLogs", task_id=task["task_id"], headers={"Accept": "application/json"})
    api.ask("DrainSession", session_id=session)
    api.ask("CloseSession", session_id=session)
    return str(session)


def do_webhooks(api: Connection, url: str) -> str:
    hook = {"name": "chat", "url": url, "filter": {"names": ["task.failed"]}, "secret": "s" * 16}
    assert api.ask("SetWebhook", hook)["webhook"]["name"] == "chat"
    assert api.ask("PauseWebhook", {"message": "why not"}, name="chat")["webhook"]["pause_text"] == "why not"
    assert api.ask("TestWebhook", {}, name="chat")["post"]["status"] == 204
    api.ask("ResumeWebhook", {}, name="chat")
    assert len(api.ask("ListWebhooks")["webhooks"]) == 1
    api.ask("SetWebhook", {"name": "brief", "url": url})
    api.ask("DeleteWebhook", name="brief")
    return "chat"


def do_journals(api: Connection) -> None:
    worker = Session(api, "function")
    task = worker.begin(unique={"key": "function"})
    worker.record(entry_key("approval", "ship"), wait={})
    api.ask("SignalTask", {"value": 1}, task_id=task, name="go")
    api.ask("SignalByKey", {"unique_key": "function", "name": "go"})
    api.ask("ApproveTask", {"name": "ship", "data": {"a": 1}}, task_id=task)
    assert len(api.ask("GetJournal", task_id=task)["journal"]["entries"]) == 3
    worker.report(completed={})
    assert api.ask("RerunTask", {"from": "ship", "dry_run": True}, task_id=task)["kept_count"] == 2
    task = worker.begin()
    worker.record(entry_key("step", "pay"), step={"outcome": "failed"})
    worker.report(failed={"message": "declined"})
    assert api.ask("ResolveStep", {"step": "pay", "result": {"receipt": 1}}, task_id=task)["state"] == "queued"
    assert api.ask("GetJournal", task_id=task)["journal"]["entries"][0]["value"] == {"receipt": 1}


def do_the_rest(api: Connection, task: str) -> None:
    assert "CreateToken" in api.ask("WhoAmI")["operations"]
    api.ask("PublishEvents", {"task": {"name": "demo.happened", "task_id": task, "data": {"a": 1}}})
    api.ask("PublishEvents", [{"workflow": {"name": "demo.happened"}}], status=200)
    assert api.ask("ReadEvents", name="demo.*")["events"]
    api.ask("GetStatus")
    api.ask("GetClusterStatus")
    api.ask("ChangeCluster", {"remove": {}}, status=412)  # a node that stands alone has no members
    api.ask("CreateToken", {"name": "t", "role": "reader", "lifetime_ms": 60_000})
    assert [token["name"] for token in api.ask("ListTokens")["tokens"]] == ["t"]
    api.ask("RevokeToken", name="t")
    api.ask("CreateTaskToken", {"lifetime_ms": 60_000}, task_id=task)
    assert not api.ask("Check")["violations"]


def try_everything(api: Connection, url: str, receiver: Receiver) -> List[str]:
    """Ids and names that there are afterwards."""
    task = do_tasks(api)
    plan = do_plans(api)
    schedule = do_schedules(api)
    session = do_workers(api)
    limit = do_limits(api)
    webhook = do_webhooks(api, receiver.url)
    do_journals(api)
    do_messages(api, url)
    do_the_rest(api, task)
    do_files(api)
    definition = do_definitions(api)
    return [definition, task, plan, schedule, limit, webhook, session, "by hand", "w", "talking", "task-0000000000zzz"]


def test_every_operation_answers_as_it_is_described(hive_server: Server, receiver: Receiver) -> None:
    with closing(Connection(hive_server.url)) as api:
        try_everything(api, hive_server.url, receiver)
        assert {one.name for one in api.description.operations()} == api.description.tried


def test_tasks_and_steps_belong_to_the_trace_of_who_asks_for_them(hive_server: Server) -> None:
    trace = {"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}
    with closing(Connection(hive_server.url)) as api:
        task = api.ask("CreateTasks", {"type": "a"}, headers=trace)["task_id"]
        assert api.ask("GetTasks", task_id=task)["spec"]["trace_parent"] == trace["traceparent"]
        steps = [{"name": "a", "task": {"type": "b"}}]
        plan = api.ask("CreatePlan", {"document": {"name": "p", "steps": steps}}, headers=trace)["plan_id"]
        step = api.ask("GetPlanStatus", plan_id=plan, with_steps="true")["steps"][0]["task_id"]
        assert api.ask("GetTasks", task_id=step)["spec"]["trace_parent"] == trace["traceparent"]


def ask_many(api: Connection, requests: Generator, count: int) -> Counter[int]:
    """How many requests got which status. Fails at the first answer that no request should get."""
    seen: Counter[int] = Counter()
    for _ in range(count):
        operation, target, body, headers = requests.request()
        try:
            answer = api.send(operation.method, target, body, headers)
            assert answer.status not in (500, 501, 502), answer.content
            api.description.check(operation, answer)
        except Exception as failure:
            told = f"{operation.method} {target[:300]} {headers} {body[:1000]!r}"
            raise AssertionError(f"{told}\n{failure!r}") from failure
        if answer.status == 201:
            requests.learn(answer.json())
        seen[answer.status] += 1
    return seen


@pytest.mark.sized
def test_no_request_harms_a_node(hive_server: Server, receiver: Receiver) -> None:
    """HIVE_FUZZ_SEED asks for others, HIVE_FUZZ_REQUESTS for more."""
    seed = int(os.environ.get("HIVE_FUZZ_SEED", "1"))
    count = int(os.environ.get("HIVE_FUZZ_REQUESTS", size(short="200", full="10000")))
    print(f"HIVE_FUZZ_SEED={seed}")
    with closing(Connection(hive_server.url)) as first:
        known = try_everything(first, hive_server.url, receiver)

        def ask(number: int) -> Counter[int]:
            with closing(Connection(hive_server.url, first.description)) as api:
                requests = Generator(first.description, known, seed * THREADS + number, receiver.address)
                return ask_many(api, requests, count // THREADS)

        with ThreadPoolExecutor(THREADS) as threads:
            statuses: Counter[int] = sum(threads.map(ask, range(THREADS)), Counter())
    print(f"answers by status: {dict(sorted(statuses.items()))}")
    assert statuses[200] + statuses[201] > count / 20, "hardly any request got through"
    with closing(Connection(hive_server.url)) as last:
        assert last.ask("Check")["violations"] == []
        assert last.ask("CreateTasks", {"type": "a"})["state"] == "queued"
