"""Responses that repeat input, or that show old data, keep the bounds and required fields of the OpenAPI document.

Connection.ask checks each response against its schema.
"""

import json
import tarfile
from contextlib import closing
from pathlib import Path
from urllib.parse import urlencode

import pytest
from api_document import API, Connection
from journal_session import Session

from hive_orchestration.testing import Server

RECORDED = Path(__file__).parents[2] / "tests/releases/recorded"
LONG = "n" * 300


@pytest.fixture
def api():
    with Server(["--set", "workers.grace_ms=120000"]) as server, closing(Connection(server.url)) as made:
        yield made


def checked(api, operation, path, body=None, **query):
    """The answer to a request that may be refused."""
    content = b"" if body is None else json.dumps(body).encode()
    answer = api.send(operation.method, f"{API}{path}?{urlencode(query)}", content)
    api.description.check(operation, answer)
    return answer


def test_a_name_that_nobody_has_set_is_repeated_at_any_length(api):
    assert api.ask("GetLimit", name=LONG, key=LONG, has_key="true")["limit"]["limit"]["name"] == LONG
    named = [one for one in api.description.operations() if "{name}" in one.path and one.path.count("{") == 1]
    assert len(named) > 10
    for operation in named:
        for name in ("unset", LONG):
            checked(api, operation, operation.path.format(name=name), {} if operation.body else None)


def test_a_bulk_change_repeats_the_page_size_that_it_ignores(api):
    change = api.ask("StartBulkChange", {"action": "cancel", "filter": {"type": "none", "limit": 5_000}})["change"]
    assert change["filter"]["limit"] == 5_000
    api.ask("ListBulkChanges")


def test_a_sub_plan_is_checked_even_if_no_step_runs_it(api):
    good = {"steps": [{"name": "a"}]}
    bad = {"steps": [{"name": "a", "task": {"type": LONG}}]}
    listing = {**good, "sub_plans": [{"name": "used by none", "document": good}]}
    api.ask("DefinePlan", {"name": "d", "document": listing})
    assert api.ask("GetDefinition", name="d")["document"]["sub_plans"]
    listing["sub_plans"].append({"name": "bad", "document": bad})
    field = api.ask("DefinePlan", {"name": "d", "document": listing}, status=400)["field"]
    assert field.endswith("sub_plans[1].document.steps[0].task.type")
    pruned = {"steps": [{"name": "a"}, {"name": "b", "sub_plan": {"document": bad}}], "targets": ["a"]}
    field = api.ask("SetSchedule", {"spec": {"name": "s", "every_ms": 10**9, "plan": pruned}}, status=400)["field"]
    assert field.endswith("steps[1].sub_plan.document.steps[0].task.type")


def test_a_restart_cannot_store_an_overlong_content_type(api):
    worker = Session(api, "function")
    task = worker.begin()
    report = {**worker.held, "restarted": {"payload": "text", "content_type": LONG}}
    (item,) = api.ask("ReportOverHttp", {"reports": [report]}, session_id=worker.id)["items"]
    assert item["status"]["code"] == "invalid_argument"
    api.ask("GetTasks", task_id=task)


def test_an_attempt_that_names_no_task_is_not_shown_as_hung(api):
    stale = {"task_id": "task-0000000000zzz", "attempt": 2}
    opened = api.ask("OpenSession", {"name": "w", "slots": 4, "running": [{"attempt": 1}, stale]})
    hung = api.ask("GetWorker", worker_id="w")["worker"]["hung"]
    assert [(one.get("task_id"), one["attempt"]) for one in hung] == [(stale["task_id"], 2)]
    assert len(api.ask("HeartbeatOfSession", {}, session_id=opened["session_id"])["cancel"]) == 2


def test_a_heartbeat_repeats_an_attempt_that_names_no_task(api):
    worker = api.ask("RegisterWorker", {"name": "w"})["worker"]["id"]
    (attempt,) = api.ask("Heartbeat", {"running": [{"attempt": 1}]}, worker_id=worker)["cancel"]
    assert (attempt.get("task_id"), attempt["attempt"]) == (None, 1)


@pytest.mark.parametrize(
    "recording", ["1.0.0-level-5", "1.0.0-level-19", "1.1.0-level-20", "1.2.0-level-21", "1.3.0-level-22"]
)
@pytest.mark.long
def test_the_data_of_a_release_is_shown_as_described(recording, tmp_path):
    """Rules level 5 is that of release 0.1.0. The recorded webhooks are paused, so the node posts nothing."""
    with tarfile.open(RECORDED / f"{recording}.tar.gz") as archive:
        for member in archive.getmembers():
            if member.isfile() and member.name.startswith("data/"):
                (tmp_path / Path(member.name).name).write_bytes(archive.extractfile(member).read())
    with Server(data_dir=tmp_path) as server, closing(Connection(server.url)) as api:
        for operation in api.description.operations():
            if operation.name.startswith("List") and "{" not in operation.path:
                api.ask(operation.name)
        api.ask("GetStatus")
        api.ask("ReadEvents", after="e0")
        tasks = api.ask("ListTasks", limit=1_000, with_payload="true", with_result="true", with_error_groups="true")
        assert tasks["tasks"]
        for task in tasks["tasks"]:
            api.ask("ExplainTask", task_id=task["id"])
        for plan in api.ask("ListPlans")["plans"]:
            api.ask("GetPlanStatus", plan_id=plan["id"], with_steps="true", with_graph="true", with_columns="true")
        for schedule in api.ask("ListSchedules")["schedules"]:
            api.ask("GetSchedule", name=schedule["spec"]["name"], with_steps="true")
        for limit in api.ask("ListLimits")["limits"]:
            api.ask("GetLimit", name=limit["limit"]["name"])
