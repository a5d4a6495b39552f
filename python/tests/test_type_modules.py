"""A call names its function's module, so that a worker notices another module's function of the same name."""

import json

import pytest
from fake_node import FakeNode
from waiting_for import SECONDS

from hive_orchestration import Client, Context, PlanBuilder, Worker, create_task, get_client, get_task, task
from hive_orchestration.messages.exchange import get


def cleanup_of(module, *task_type):
    def cleanup(name: str = ""):
        return module

    cleanup.__module__ = module
    return task(*task_type, max_attempts=1)(cleanup)


billing, mail = cleanup_of("billing"), cleanup_of("mail")


def plan_of(function, **options):
    plan = PlanBuilder("inner")
    plan.call(function.with_options(**options))
    return plan


def nested(function):
    plan = PlanBuilder("outer")
    plan.sub_plan("inner", plan_of(function))
    return plan


def fired(**work):
    get_client().set_schedule("yearly", cron="0 0 1 1 *", **work)
    return get_client().trigger_schedule("yearly")[0]


@task(max_attempts=1)
def flow(ctx: Context, is_plan: bool):
    return ctx.call(plan_of(billing) if is_plan else billing)


def test_no_kind_of_call_runs_the_function_of_another_module(hive_server, caplog):
    with Worker(tasks=[mail, flow], check_modules=True, slots=2):
        calls = [
            billing.submit().task_id,
            *(one.task_id for one in billing.map(["a", "b"])),
            billing.with_options(items=["a"]).submit().task_id,
            plan_of(billing).submit().plan_id,
            plan_of(billing, items=["a"]).submit().plan_id,
            nested(billing).submit().plan_id,
            fired(task_type=billing),
            fired(plan=plan_of(billing)),
            flow.submit(is_plan=False).task_id,
            flow.submit(is_plan=True).task_id,
        ]
        ended = [get_task(one, wait=SECONDS) for one in calls]
        assert mail.submit().result(timeout=SECONDS) == "mail"
    assert [one.state for one in ended] == ["failed"] * len(calls)
    conflict = "submitted as billing.cleanup, but this worker has mail.cleanup"
    assert conflict in ended[0].message
    errors = [record.getMessage() for record in caplog.records if record.levelname == "ERROR"]
    assert [conflict in error for error in errors if "type=cleanup" in error] == [True] * len(calls)


def test_without_the_check_the_worker_warns_once(hive_server, caplog):
    with Worker(tasks=[mail]):
        assert [billing.submit().result(timeout=SECONDS) for _ in range(2)] == ["mail"] * 2
    (warning,) = [record for record in caplog.records if "billing.cleanup" in record.getMessage()]
    assert warning.levelname == "WARNING"
    assert "mail.cleanup" in warning.getMessage()


def test_scripts_and_explicit_types_match_any_module(hive_server):
    anywhere = [cleanup_of("__main__"), cleanup_of("__mp_main__"), cleanup_of("moved", "cleanup")]
    with Worker(tasks=[mail], check_modules=True):
        assert [one.submit().result(timeout=SECONDS) for one in anywhere] == ["mail"] * 3
        assert get_task(create_task("cleanup"), wait=SECONDS).result == "mail"
    for function in anywhere:
        with Worker(tasks=[function], check_modules=True):
            assert billing.submit().result(timeout=SECONDS) == function()


def test_the_module_changes_no_payload_idempotency_hash_or_cache_key(hive_server):
    client = get_client()
    first = billing.with_options(idempotency_key="once").submit("a").task_id
    assert mail.with_options(idempotency_key="once").submit("a").task_id == first
    assert create_task("cleanup", {"name": "a"}, max_attempts=1, idempotency_key="once") == first
    spec = client.ask(get(f"/tasks/{first}"), dict)["spec"]
    assert (spec["payload"], spec["type_module"]) == ({"name": "a"}, "billing")
    for function in (billing, mail):
        client.set_schedule("new", function, cron="0 0 1 1 *", is_new=True)
    assert nested(billing).document() == nested(mail).document()
    client.cancel_task(first)
    with Worker(tasks=[billing], check_modules=True):
        for function in (billing, mail):
            assert plan_of(function, cache=True).submit().result(timeout=SECONDS) == "billing"


@pytest.mark.parametrize(
    "call",
    [
        lambda client: billing.with_options(client=client).submit("type_module"),
        lambda client: nested(billing).submit(client=client),
        lambda client: client.set_schedule("a", billing, every=60),
        lambda client: client.set_schedule("a", plan=nested(billing), every=60),
    ],
)
def test_a_node_of_release_1_1_is_asked_again_without_the_module(call):
    bodies = []

    def answer(_method, _place, body):
        bodies.append(json.dumps(body))
        if '"type_module": ' in bodies[-1]:
            return 400, {"code": "invalid_argument", "message": "unknown field", "field": "[0].type_module"}
        return 200, {"items": [{"task_id": "task-1"}], "plan_id": "plan-1", "schedule": {"spec": {}}}

    with FakeNode(answer) as node:
        client = Client(node.url)
        call(client)
        call(client)
        client.close()
    assert len(bodies) == 3
    assert bodies[1] == bodies[0].replace(', "type_module": "billing"', "")
