"""A call names its function's module, so that a worker notices another module's function of the same name."""

from unprefixed import new_app, new_plan, task, workflow
from waiting_for import SECONDS

from hive_orchestration import Context, create_task, get_client, get_task
from hive_orchestration.messages.exchange import get


def cleanup_of(module, *task_type):
    def cleanup(name: str = ""):
        return module

    cleanup.__module__ = module
    return task(*task_type, max_attempts=1)(cleanup)


billing, mail = cleanup_of("billing"), cleanup_of("mail")


def app_of(*functions, **options):
    app = new_app(**options)
    app.add(*functions)
    return app


def plan_of(function, **options):
    plan = new_plan("inner")
    plan.call(function.with_options(**options))
    return plan


def nested(function):
    plan = new_plan("outer")
    plan.sub_plan("inner", plan_of(function))
    return plan


def fired(**work):
    get_client().set_schedule("yearly", cron="0 0 1 1 *", **work)
    return get_client().trigger_schedule("yearly")[0]


@workflow(max_attempts=1)
def flow(ctx: Context, is_plan: bool):
    return ctx.call(plan_of(billing), result=False) if is_plan else ctx.call(billing)


def test_no_kind_of_call_runs_the_function_of_another_module(hive_server, caplog):
    with app_of(mail, flow, slots=2):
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


def test_scripts_and_explicit_types_match_any_module(hive_server):
    anywhere = [cleanup_of("__main__"), cleanup_of("__mp_main__"), cleanup_of("moved", "cleanup")]
    with app_of(mail):
        assert [one.submit().result(timeout=SECONDS) for one in anywhere] == ["mail"] * 3
        assert get_task(create_task("cleanup"), wait=SECONDS).result == "mail"
    for function in anywhere:
        with app_of(function):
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
    with app_of(billing):
        for function in (billing, mail):
            assert plan_of(function, cache={"version": "1"}).submit().result(timeout=SECONDS) == "billing"
