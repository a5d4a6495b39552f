"""The platform's enums and in-memory models."""

import subprocess
import sys
from datetime import timedelta
from uuid import UUID

import pydantic
import pytest

import hive_orchestration
from hive_orchestration import PlanStatus, RunStatus, TaskStatus, WorkerStatus, database, models
from hive_orchestration.database.operations import get_connection
from hive_orchestration.database.schema import init_db
from hive_orchestration.models.plan import ExecutionPlan, SubTask
from hive_orchestration.models.run import Run
from hive_orchestration.models.task import Task
from hive_orchestration.models.worker import Worker


@pytest.mark.parametrize(
    ("kind", "words"),
    [
        (
            TaskStatus,
            "queued assigned in_progress review_pending approved rejected rework_needed escalated completed failed"
            " cancelled",
        ),
        (WorkerStatus, "active idle offline error"),
        (PlanStatus, "pending in_progress completed failed cancelled"),
        (RunStatus, "pending running success failure timeout cancelled"),
    ],
)
def test_the_enums_are_their_words(kind, words):
    assert [(member.name.lower(), member) for member in kind] == [(word, word) for word in words.split()]
    assert getattr(models, kind.__name__) is kind


def test_the_models_are_importable_beside_the_records():
    assert (models.Task, models.Worker, models.Run, models.SubTask) == (Task, Worker, Run, SubTask)
    top = hive_orchestration
    assert (top.Run, top.ExecutionPlan, top.SubTask) == (Run, ExecutionPlan, SubTask)
    record = models.Task.of({"id": "task-0000000000001"})
    assert (type(record), isinstance(record, models.Task), isinstance({}, models.Task)) == (top.Task, True, False)
    for built in (models.Task({"status": "running"}), models.Task(id=record.id, status="running")):
        assert (type(built), built["status"]) == (top.Task, "running")


@pytest.mark.long
def test_without_pydantic_only_the_models_are_missing():
    program = """
import sys
sys.path[:0] = sys.argv[1:]
sys.modules["pydantic"] = None
import hive_orchestration
from hive_orchestration import *
from hive_orchestration.models import *
assert Task is hive_orchestration.Task and TaskStatus.QUEUED == "queued"
try:
    from hive_orchestration import Run
except ImportError as failure:
    print(failure)
"""
    assert "need pydantic 2" in subprocess.check_output([sys.executable, "-c", program, *sys.path], text=True)


def test_a_task_has_defaults_and_an_identity():
    task = Task(title="Deploy", task_type="deploy")
    assert isinstance(task.id, UUID)
    assert task.model_dump(exclude={"id", "created_at", "status_message", "status_updated_at"}) == {
        **dict.fromkeys(["workflow", "payload", "assigned_worker", "due_date", "parent_task_id", "plan_id"]),
        "title": "Deploy",
        "task_type": "deploy",
        "description": "",
        "priority": 1,
        "status": "queued",
        "current_phase": "start",
        "max_retries": 3,
        "dependencies": [],
        "metadata": {},
        "tags": [],
        "updated_at": None,
    }
    assert Task.model_validate_json(task.model_dump_json()) == task != Task(title="Deploy", task_type="deploy")
    with pytest.raises(pydantic.ValidationError):
        task.update_status("no such word")


def test_a_task_goes_through_its_statuses():
    task = Task(title="Deploy", task_type="deploy")
    seen = []
    for change in (lambda: None, lambda: task.assign_to_worker("w"), task.start_execution, task.complete):
        change()
        seen.append((task.status, task.is_ready(), task.is_active(), task.is_terminal()))
    assert seen == [
        ("queued", True, False, False),
        ("assigned", False, True, False),
        ("in_progress", False, True, False),
        ("completed", False, False, True),
    ]
    assert (task.assigned_worker, task.updated_at >= task.created_at) == ("w", True)
    task.fail("disk full")
    assert (task.status, task.status_message, task.is_terminal()) == ("failed", "disk full", True)
    task.cancel("too late")
    assert (task.status, task.status_message, task.is_terminal()) == (TaskStatus.CANCELLED, "too late", True)


def test_a_worker_takes_and_finishes_a_task():
    worker = Worker(role="executor", capabilities=["python"])
    assert [worker.is_active(), worker.is_available(), *map(worker.has_capability, ["python", "go"])] == [1, 1, 1, 0]
    worker.assign_task("t")
    assert (worker.current_task_id, worker.is_available()) == ("t", False)
    worker.complete_task()
    assert (worker.status, worker.current_task_id, worker.is_active(), worker.is_available()) == ("idle", None, 0, 1)
    worker.last_heartbeat -= timedelta(hours=1)
    worker.update_heartbeat()
    assert worker.last_heartbeat >= worker.registered_at
    worker.mark_offline("reboot")
    assert (worker.status, worker.is_available()) == ("offline", False)
    worker.mark_error("crash")
    assert (worker.status, worker.status_message) == ("error", "crash")


@pytest.mark.parametrize(
    ("end", "expected"),
    [
        (lambda run: run.succeed({"a": 1}), ("success", {"a": 1}, None, None)),
        (lambda run: run.fail("broken", "log"), ("failure", None, "broken", "log")),
        (Run.timeout, ("timeout", None, "Execution timed out", None)),
        (lambda run: run.cancel("stop"), ("cancelled", None, "stop", None)),
    ],
)
def test_a_run_ends(end, expected):
    run = Run(task_id="t", worker_id="w", run_number=1, phase="build", transcript="said")
    assert (run.status, run.is_running(), run.is_terminal()) == ("pending", False, False)
    run.start()
    assert (run.is_running(), run.duration) == (True, None)
    run.started_at -= timedelta(hours=1)
    end(run)
    assert (run.status, run.result_data, run.error_message, run.output_log) == expected
    assert (run.is_running(), run.is_terminal(), run.duration // 3600) == (False, True, 1)


def test_a_plan_counts_its_progress_and_dependencies():
    plan = ExecutionPlan(title="Release", total_subtasks=4, subtask_ids=["a", "b"])
    assert (plan.status, ExecutionPlan(title="Empty").get_progress_percentage()) == ("pending", 0)
    plan.increment_completed()
    plan.increment_failed()
    assert (plan.get_progress_percentage(), plan.failed_subtasks) == (25, 1)
    plan.add_dependency("b", "a")
    plan.add_dependency("b", "a")
    assert (plan.get_dependencies("b"), plan.get_dependencies("a"), plan.dependency_graph) == (["a"], [], {"b": ["a"]})
    seen = []
    for change in (plan.start_execution, plan.complete, plan.fail, plan.cancel):
        change()
        seen.append((plan.status, plan.is_in_progress(), plan.is_complete(), plan.is_failed()))
    assert seen == [("in_progress", 1, 0, 0), ("completed", 0, 1, 0), ("failed", 0, 0, 1), ("cancelled", 0, 0, 0)]


def test_a_subtask_knows_whether_it_waits():
    first = SubTask(id="a", title="Build", task_type="build", estimated_duration=30)
    second = SubTask(id="b", title="Test", task_type="test", dependencies=["a"])
    assert (first.has_dependencies(), second.has_dependencies(), first.priority) == (False, True, 1)


def test_there_is_no_sql():
    assert [database.init_db(), init_db()] == [None, None]
    for call in (database.get_connection, database.transaction, get_connection):
        with pytest.raises(NotImplementedError, match="no SQL"):
            call("tasks.db")
