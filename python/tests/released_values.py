"""A value of every picklable public class. With release 1.1.0 on PYTHONPATH, this writes released_1.1.0.json."""

import base64
import json
import pickle
import pkgutil
import uuid
from datetime import date, datetime
from pathlib import Path

import hive_orchestration as hive
from hive_orchestration import errors, models, testing
from hive_orchestration.models import task as task_model
from hive_orchestration.models import worker as worker_model

RECORDED = Path(__file__).with_name("released_1.1.0.json")
URL = "http://127.0.0.1:1"  # never contacted


@hive.task(priority=3)
def day_of(number: int) -> date:
    return date(2025, 1, number)


def public_classes():
    return {name: value for name in hive.__all__ if isinstance(value := getattr(hive, name), type)}


def values():
    """The values by name. Making them needs no node."""
    client = hive.Client(URL)
    plan = hive.PlanBuilder("days")
    step = plan.call(day_of, 1)
    times = {"id": uuid.UUID(int=1), "created_at": datetime(2025, 1, 1)}
    answer = {"plan_id": "t-1", "step_count": 1}
    made = {
        "Approval": hive.Approval(True, by="ann"),
        "Context": hive.Context(item="a", attempt=2),
        "ExecutionPlan": hive.ExecutionPlan(**times, title="A", task_id="t-1", subtasks=[]),
        "File": hive.File("/data/a.txt"),
        "File.of": hive.File.of({"$file": "a" * 64, "bytes": 3}),
        "Handle": day_of.handle("t-1", client),
        "Id": hive.Id("t-1"),
        "Items": hive.Items([1, 2]),
        "OrchestrationClient": hive.OrchestrationClient(),
        "PlanBuilder": plan,
        "PlanCreated": hive.PlanCreated.of(answer, client, plan.document(), {"day_of": day_of.signature.result_codec}),
        "RemoteError": errors.RemoteError("text"),
        "Replay": testing.replay(day_of, [], 1),
        "Run": hive.Run(**times, task_id="t-1", worker_id="w", run_number=1),
        "StepRef": plan.step("plain", "echo"),
        "StepResult": step,
        "SubTask": hive.SubTask(id="a", title="A", task_type="echo"),
        "TaskError": hive.TaskError("text", is_retryable=False, retry_after=5),
        "TaskFunction": day_of.with_options(priority=9, client=client),
        "models.Task": task_model.Task(**times, title="A", task_type="echo"),
        "models.Worker": worker_model.Worker(**times, role="backend"),
        "models.TaskStatus": models.TaskStatus.QUEUED,
    }
    for name, kind in public_classes().items():
        if name in made:
            continue
        if issubclass(kind, BaseException):
            made[name] = kind("text")
        elif issubclass(kind, hive.Record):
            made[name] = kind.__new__(kind)
            made[name].update(field=1)
        elif issubclass(kind, str):
            made[name] = next(iter(kind))
    return made


if __name__ == "__main__":
    import released_values  # so that the pickles name this module, and not __main__

    pickles = {name: base64.b64encode(pickle.dumps(one, 4)).decode() for name, one in released_values.values().items()}
    modules = [one.name for one in pkgutil.walk_packages(hive.__path__, "hive_orchestration.")]
    RECORDED.write_text(json.dumps({"modules": modules, "pickles": pickles}, indent=1, sort_keys=True) + "\n")
