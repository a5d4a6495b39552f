"""A child names the worker that started it through a journal call."""

import json

from journal_session import entry_key
from programs import hivectl
from raw_http import ask

from hive_orchestration.testing import Server


def test_a_child_names_the_worker_and_its_token_in_the_api_in_hivectl_and_in_its_event():
    with Server() as node:
        secret = ask(node, "POST", "/tokens", {"name": "thumbnails", "role": "worker"}).json()["secret"]
        token = {"Authorization": f"Bearer {secret}"}
        parent = node.client.create_task("thumbnail")
        opened = ask(node, "POST", "/sessions", {"name": "w1", "task_types": ["thumbnail"], "grace_ms": 60_000}, token)
        session, worker = f"/sessions/{opened.json()['session_id']}", opened.json()["worker"]["id"]
        ask(node, "POST", f"{session}/claim", {}, token)
        record = {"key": entry_key("call", "other"), "call": {"task": {"type": "other"}}}
        reports = {"reports": [{"task_id": parent, "attempt": 1, "record": record}]}
        forged = ask(node, "POST", f"{session}/reports", {**reports, "on_behalf_of": ["token other"]}, token)
        assert forged.status == 400
        (item,) = ask(node, "POST", f"{session}/reports", reports, token).json()["items"]
        child = item["journal"]["entry"]["child_task_id"]

        caller = {"worker_id": worker, "worker_name": "w1", "identity": "token thumbnails"}
        status = ask(node, "GET", f"/tasks/{child}").json()["status"]
        assert status["parent"]["called_by"] == caller
        assert status["created_by"].startswith("user ")
        text = f"worker w1 ({worker}) as token thumbnails"
        assert text in hivectl(node, "task", "get", child)
        events = ("events", "tail", "--no-follow", "--task", child, "--name", "task.created")
        assert json.loads(hivectl(node, *events, "-o", "json"))["called_by"] == caller
        assert f"by {status['created_by']}, called by {text}" in hivectl(node, *events)
