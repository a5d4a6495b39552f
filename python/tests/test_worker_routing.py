"""A worker behind a load balancer that sends its requests to nodes without its session."""

import json
import threading
import urllib.error
import urllib.request

import pytest
from fake_node import FakeNode
from unprefixed import new_app
from waiting_for import SECONDS, eventually

from hive_orchestration.testing import Server


class Balancer:
    """Passes requests on to a node. Until ``is_sticky``, those in ``misrouted`` miss their session."""

    def __init__(self, url, misrouted):
        self.url, self.misrouted = url, misrouted
        self.is_sticky = threading.Event()
        self.sessions = []

    def answer(self, method, place, body):
        if place == "sessions":
            status, session = self.send(method, "", body)
            self.sessions.append(session["session_id"])
            return status, session
        if method == "DELETE":
            return self.send(method, f"/{place}", {})
        session = "elsewhere" if place in self.misrouted and not self.is_sticky.is_set() else self.sessions[-1]
        return self.send(method, f"/{session}/{place}", body)

    def send(self, method, path, body):
        headers = {"content-type": "application/json"}
        request = urllib.request.Request(
            f"{self.url}/api/v1/sessions{path}", json.dumps(body).encode(), headers, method=method
        )
        try:
            response = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=SECONDS)
        except urllib.error.HTTPError as refusal:
            response = refusal
        with response:
            return response.status, json.load(response)


@pytest.mark.parametrize("misrouted", [("claim", "heartbeat"), ("claim",)], ids=["by request", "by connection"])
def test_tasks_wait_until_the_routing_is_sticky(misrouted, caplog):
    with Server(environment={"HIVE_TASKS_RETURNS_MAX": "3"}) as node:
        balancer = Balancer(node.url, misrouted)
        task = node.client.create_task("work", {})
        with FakeNode(balancer.answer) as front:
            app = new_app(url=front.url, grace=60)

            @app.task("work", prefix=False)
            def work():
                return "done"

            with app:
                eventually(lambda: len(balancer.sessions) >= 6, "the worker has opened six sessions")
                balancer.is_sticky.set()
                assert node.client.get_task(task, wait=SECONDS).state == "completed"
    assert len(balancer.sessions) < 12
    assert [record.levelname for record in caplog.records if "sticky routing" in record.message] == ["WARNING"]
