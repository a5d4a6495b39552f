"""The platform's programs run as they are written."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from hive_orchestration.testing import Server

SNIPPETS = sorted((Path(__file__).parent / "snippets").glob("*.py"))

WORDS = """
task_id = create_task(task_type="deployment", payload={...}, priority=5)
create_task("python_script", payload={...})
get_task(task_id)
update_task_status(task_id, "running")
get_tasks_by_status("pending")
get_queued_tasks()
register_worker(worker_type="executor", capabilities=["python", "bash"])
register_worker("worker-1", "executor", ["python"])
update_worker_heartbeat(worker_id)
get_active_workers()
create_planned_subtasks_from_plan(parent_task_id, execution_plan)
get_execution_plan_status(parent_task_id)
check_subtask_dependencies(subtask_id)
get_next_planned_subtask(parent_task_id)
bus = get_async_event_bus()
bus.publish(TaskEvent(task_id=..., event_type="started", payload={...}))
bus.publish(WorkflowEvent(workflow_id=..., event_type="completed", payload={...}))
bus.subscribe(...)
client = get_client()
client.register_worker("worker-1", role="executor", capabilities=[...])
client.create_task(title=..., task_type=..., payload=..., priority=5)
client.get_pending_tasks(task_type=...)
client.heartbeat("worker-1", status="active")
""".strip().split("\n")
"""What the platform's programs say; ``...`` stands for anything."""


def run(snippet: Path, url: str) -> "subprocess.CompletedProcess[str]":
    environment = {**os.environ, "HIVE_URL": url, "PYTHONPATH": os.pathsep.join(sys.path)}
    return subprocess.run(
        [sys.executable, "-X", "dev", str(snippet)],
        env=environment,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )


@pytest.mark.parametrize("snippet", SNIPPETS, ids=lambda path: str(path.stem))
@pytest.mark.sampled
def test_a_snippet_runs_as_written(snippet: Path, hive_server: Server) -> None:
    ended = run(snippet, hive_server.url)
    # On a busy machine, asyncio's debug mode reports slow callbacks.
    errors = [line for line in ended.stderr.splitlines() if not line.startswith("Executing <")]
    assert (ended.returncode, errors) == (0, [])
    assert ended.stdout.startswith("done task-")


@pytest.mark.parametrize("is_async", [False, True], ids=["blocking", "async"])
def test_the_snippets_say_all_words_of_the_platform(is_async: bool) -> None:
    programs = [text for text in map(Path.read_text, SNIPPETS) if ("async def" in text) == is_async]
    said = re.sub(r"\s|await|,(?=\s*[)\]}])", "", "\n".join(programs))
    for word in WORDS:
        pattern = re.escape(re.sub(r"\s", "", word)).replace(re.escape("..."), ".*?")
        assert re.search(pattern, said), word
