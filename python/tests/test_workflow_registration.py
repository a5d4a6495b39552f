"""The options of a workflow, and how a worker registers them with new and older nodes."""

import copy
import logging
import pickle
import threading

import pytest
from fake_node import FakeNode
from waiting_for import SECONDS, eventually

from hive_orchestration import Hive, InvalidArgumentError, PlanBuilder, Worker, task, workflow
from hive_orchestration.authoring.durable_options import DurableOptions
from hive_orchestration.worker import offer


@workflow
def order(): ...


@workflow("returns", on_change="fail", keep_limits=False, priority=3)
def refund(): ...


@task
def mail(): ...


def test_a_workflow_is_a_task_with_other_defaults():
    assert mail.durable == DurableOptions("warn", "fail", structured=False, keep_limits=False)
    assert order.durable == DurableOptions("strict", "park", structured=True, keep_limits=True)
    assert refund.durable == DurableOptions("fail", "park", structured=True, keep_limits=False)
    assert (refund.task_type, refund.options) == ("returns", {"priority": 3})
    worker = Worker()
    assert worker.workflow(order.function).durable == order.durable
    assert worker.workflow("other", on_bug="fail")(order.function).durable.on_bug == "fail"
    assert list(worker._functions) == ["order", "other"]


@pytest.mark.parametrize(
    ("option", "value"), [("on_change", "park"), ("on_bug", "warn"), ("structured", "no"), ("keep_limits", 1)]
)
def test_a_wrong_option_is_named_where_it_is_written(option, value):
    for decorator in (task, workflow):
        with pytest.raises(InvalidArgumentError, match="must be") as caught:
            decorator(**{option: value})(order.function)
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
    plan = PlanBuilder("named")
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
    """A node's answers to workers. It refuses the first of ``fields`` in a registration with ``code``."""

    def __init__(self, code="", fields=()):
        self.code, self.fields = code, fields
        self.accepted, self.refused = [], 0
        self._is_draining = threading.Event()

    def __call__(self, _action, place, body):
        if place == "sessions":
            names = [*body, *(f"workflows[0].{name}" for one in body.get("workflows", ()) for name in one)]
            if field := next((name for name in names if name in self.fields), ""):
                self.refused += 1
                return 400, {"code": self.code, "detail": "refused", "field": field}
            self.accepted.append(body)
        if place == "drain":
            self._is_draining.set()
        is_draining = self._is_draining.wait(0.02 if place == "claim" else 0)
        return 200, {"session_id": "s", "grace_ms": 2000, "tasks": [], "is_draining": is_draining}


OLDER_CLUSTERS = {
    "release 1.1.0": ("invalid_argument", ("journal_level", "workflows", "version")),
    "during an upgrade": ("failed_precondition", ("workflows", "version")),
}


@pytest.fixture(params=OLDER_CLUSTERS)
def older(request, monkeypatch):
    monkeypatch.setattr(offer, "_RETRY_SECONDS_FIRST", 0.001)
    return Cluster(*OLDER_CLUSTERS[request.param])


def test_a_worker_declares_its_level_version_and_workflows():
    cluster = Cluster()
    tasks = [order, refund, mail, task("failing", on_change="fail")(print_nothing)]
    with FakeNode(cluster) as node, Worker(tasks=tasks, url=node.url, version="v42") as worker:
        assert worker.wait_active(SECONDS)
    (spec,) = cluster.accepted
    assert (spec["journal_level"], spec["version"]) == (23, "v42")
    assert spec["task_types"] == ["order", "returns", "mail", "failing"]
    assert spec["workflows"] == [
        {"type": "order", "is_structured": True, "keeps_limits": True},
        {"type": "returns", "is_structured": True, "keeps_limits": False},
    ]


def print_nothing(): ...


def test_a_worker_takes_workflows_once_its_cluster_is_upgraded(older, caplog):
    caplog.set_level(logging.INFO)
    with FakeNode(older) as node, Worker(tasks=[order, mail], url=node.url, version="v42"):
        eventually(lambda: older.refused > 2, "the worker has asked again")
        (reduced,) = older.accepted
        older.fields = ()
        eventually(lambda: "now supports workflows" in caplog.text, "the worker has registered again")
    assert (reduced["task_types"], list(reduced["type_modules"])) == (["mail"], ["mail"])
    assert not reduced.keys() & {"workflows", "version"}
    _, whole = older.accepted
    assert (whole["task_types"], whole["version"], whole["journal_level"]) == (["order", "mail"], "v42", 23)
    assert caplog.text.count("takes no order tasks, and pins no run to its version v42") == 1


def test_a_worker_with_only_workflows_waits_instead_of_taking_any_type(older, caplog):
    with FakeNode(older) as node, Worker(tasks=[order], url=node.url) as worker:
        eventually(lambda: older.refused > 2, "the worker has asked again")
        assert not older.accepted
        older.fields = ()
        assert worker.wait_active(SECONDS)
    assert [spec["task_types"] for spec in older.accepted] == [["order"]]
    assert caplog.text.count("takes no order tasks until") == 1


def test_a_worker_without_workflows_registers_once_and_quietly(older, caplog):
    with FakeNode(older) as node, Worker(tasks=[mail], url=node.url) as worker:
        assert worker.wait_active(SECONDS)
    assert (len(older.accepted), caplog.text) == (1, "")


def test_a_version_that_a_new_node_rejects_is_not_dropped():
    cluster = Cluster("invalid_argument", ("version",))
    with FakeNode(cluster) as node, pytest.raises(InvalidArgumentError, match="version"):
        Worker(tasks=[mail], url=node.url, version="v42").run()
    assert not cluster.accepted


@pytest.mark.parametrize("code", ["invalid_argument", "failed_precondition"])
@pytest.mark.parametrize("others", [[], [order, mail]])
def test_an_app_takes_its_workflows_once_the_cluster_supports_the_edition(code, others, monkeypatch, caplog):
    monkeypatch.setattr(offer, "_RETRY_SECONDS_FIRST", 0.001)
    cluster = Cluster(code, ("workflows[0].is_guarded",))
    with FakeNode(cluster) as node:
        app = Hive("shop", edition=2027, url=node.url, worker_name="w", tasks=others)
        app.workflow("pay")(print_nothing)
        with app:
            eventually(lambda: cluster.refused > 2, "the worker has asked again")
            reduced = list(cluster.accepted)
            cluster.fields = ()
            eventually(lambda: cluster.accepted != reduced, "the worker has registered again")
    assert [spec["task_types"] for spec in reduced] == ([["order", "mail"]] if others else [])
    guarded = {"type": "shop.pay", "is_structured": True, "keeps_limits": True, "is_guarded": True}
    assert cluster.accepted[-1]["workflows"][-1] == guarded
    assert caplog.text.count("does not support edition 2027 yet name=w: the worker takes no shop.pay tasks") == 1
