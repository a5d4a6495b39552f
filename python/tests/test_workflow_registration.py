"""The options of a workflow, and how a worker registers them with a node."""

import copy
import pickle
import threading

import pytest
from fake_node import FakeNode
from unprefixed import new_app, task, workflow
from waiting_for import SECONDS

from hive_orchestration import InvalidArgumentError, Worker


@workflow
def order(): ...


@workflow("returns", on_change="fail", keep_limits=False, priority=3)
def refund(): ...


@task
def mail(): ...


def test_a_workflow_has_its_own_defaults():
    assert (order.durable.on_change, order.durable.keep_limits) == ("strict", True)
    assert (refund.durable.on_change, refund.durable.keep_limits) == ("fail", False)
    assert (refund.task_type, refund.options) == ("returns", {"priority": 3})


@pytest.mark.parametrize(("option", "value"), [("on_change", "park"), ("keep_limits", 1)])
def test_a_wrong_option_is_named_where_it_is_written(option, value):
    with pytest.raises(InvalidArgumentError, match="must be") as caught:
        workflow(**{option: value})(order.function)
    assert caught.value.field == option
    with pytest.raises(InvalidArgumentError, match="cannot be changed for one call"):
        order.with_options(**{option: getattr(order.durable, option)})


def test_a_pickle_keeps_the_options_and_the_name_of_the_call():
    assert pickle.loads(pickle.dumps(order)) is order
    named = refund.with_options(name="tax").with_options(priority=5)
    for again in (pickle.loads(pickle.dumps(named)), copy.copy(named)):
        assert (again.durable, again.call_name, again.options) == (refund.durable, "tax", {"priority": 5})
    assert refund.call_name == ""


def test_a_name_applies_to_children_and_steps_only():
    plan = new_app().plan("named")
    steps = [plan.call(function) for function in (mail.with_options(name="tax"), mail, mail.with_options(name="tax"))]
    assert [step.name for step in steps] == ["tax", "mail", "tax-2"]
    for call in (mail.with_options(name="tax").submit, lambda: mail.with_options(name="a#2")):
        with pytest.raises(InvalidArgumentError) as caught:
            call()
        assert caught.value.field == "name"


@pytest.mark.parametrize("version", [42, "v" * 65, "v\n1"])
def test_a_wrong_version_is_refused_at_once(version):
    with pytest.raises(InvalidArgumentError) as caught:
        Worker(version=version)
    assert caught.value.field == "version"


class Cluster:
    """A node's answers to workers. It refuses a registration that has the field ``refused``."""

    def __init__(self, refused=""):
        self.refused, self.accepted = refused, []
        self._is_draining = threading.Event()

    def __call__(self, _action, place, body):
        if place == "sessions":
            if self.refused in body:
                return 400, {"code": "invalid_argument", "detail": "refused", "field": self.refused}
            self.accepted.append(body)
        if place == "drain":
            self._is_draining.set()
        is_draining = self._is_draining.wait(0.02 if place == "claim" else 0)
        return 200, {"session_id": "s", "grace_ms": 2000, "tasks": [], "is_draining": is_draining}


def test_a_worker_declares_its_level_version_and_workflows():
    cluster = Cluster()
    tasks = [order, refund, mail]
    with FakeNode(cluster) as node, Worker(tasks=tasks, url=node.url, version="v42") as worker:
        assert worker.wait_active(SECONDS)
    (spec,) = cluster.accepted
    assert (spec["journal_level"], spec["version"]) == (23, "v42")
    assert spec["task_types"] == ["order", "returns", "mail"]
    assert spec["workflows"] == [
        {"type": "order", "is_structured": True, "keeps_limits": True, "is_guarded": True},
        {"type": "returns", "is_structured": True, "keeps_limits": False, "is_guarded": True},
    ]


def test_a_version_that_the_node_rejects_is_not_dropped():
    cluster = Cluster("version")
    with FakeNode(cluster) as node, pytest.raises(InvalidArgumentError, match="version"):
        Worker(tasks=[mail], url=node.url, version="v42").run()
    assert not cluster.accepted
