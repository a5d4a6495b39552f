"""Uses the HTTP API at the URL in HIVE through the client that openapi-python-client generates."""

import os
from concurrent.futures import ThreadPoolExecutor

from hive_client import Client, models
from hive_client.api.event_bus import publish_events
from hive_client.api.plan_supervisor import create_plan, list_plans
from hive_client.api.sessions import claim_tasks, open_session, report_over_http
from hive_client.api.task_manager import create_tasks, get_result, get_task_logs, get_tasks

PAYLOAD = {"image": "a.png", "width": 64}
PEAK_MEMORY_BYTES = 5 * 2**30 + 1
PLANS = 32

client = Client(os.environ["HIVE"], raise_on_unexpected_status=True, httpx_args={"trust_env": False})


def create():
    single = create_tasks.sync(client=client, body=models.NewTask(type_="resize", payload=PAYLOAD))
    batch = create_tasks.sync(client=client, body=[models.NewTask(type_="mail"), models.NewTask(type_="")])
    assert batch.items[0].state == models.TaskState.QUEUED
    assert batch.items[1].status.code == "invalid_argument"
    return single.task_id


def work():
    """Completes one task with its payload as the result."""
    request = models.OpenSessionRequest(name="resizer", task_types=["resize"])
    session = open_session.sync(client=client, body=request).session_id
    (task,) = claim_tasks.sync(session, client=client, body=models.ClaimRequest()).tasks
    report = models.TaskReport(
        task_id=task.task_id,
        attempt=task.attempt,
        completed=models.Completed(result=task.spec.payload),
        usage=models.ResourceUsage(peak_memory_bytes=PEAK_MEMORY_BYTES),
    )
    log = models.TaskReport(task_id=task.task_id, attempt=task.attempt, log=models.LogLines(data="resized\n"))
    report_over_http.sync(session, client=client, body=models.SessionReports(reports=[log, report]))


def read_plan_hashes():
    """About half of the hashes of idempotent plans exceed a signed 64-bit integer."""
    for number in range(PLANS):
        document = models.PlanDocument(name=f"plan {number}", steps=[models.PlanStepSpec(name="only")])
        create_plan.sync(client=client, body=models.CreatePlanRequest(document=document, idempotency_key=document.name))
    hashes = [plan.spec.content_hash for plan in list_plans.sync(client=client).plans]
    assert [type(one) for one in hashes] == [int] * PLANS
    assert max(hashes) >= 2**63


def publish():
    event = models.PublishItem(workflow=models.WorkflowEvent(name="order.paid"))
    single = publish_events.sync(client=client, body=event)
    (second,) = publish_events.sync(client=client, body=[event]).items
    assert second.seq > single.seq


task_id = create()
with ThreadPoolExecutor() as pool:
    worker = pool.submit(work)
    task = get_tasks.sync(task_id, client=client, wait="30s")
    worker.result()
assert task.status.state == models.TaskState.COMPLETED
assert task.result.payload == PAYLOAD
assert task.status.usage.peak_memory_bytes == PEAK_MEMORY_BYTES
assert get_result.sync(task_id, client=client).payload.read() == b'{"image":"a.png","width":64}'
assert get_task_logs.sync(task_id, client=client).chunks[0].data == "resized\n"
read_plan_hashes()
publish()
print("The Python client works.")
