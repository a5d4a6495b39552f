"""Schedules that task functions declare with cron= and every=."""

import json
import logging
import sys
import threading
from contextlib import ExitStack
from datetime import timedelta

import pytest
from programs import hivectl
from unprefixed import new_app
from waiting_for import SECONDS, eventually

from hive_orchestration import InvalidArgumentError, PermissionDeniedError, UnavailableError
from hive_orchestration.worker.schedules import keeper, reconciler

OLD, NEW = "0 3 29 2 *", "0 4 29 2 *"


@pytest.fixture
def client(hive_server, monkeypatch, caplog):
    monkeypatch.setattr(keeper, "_PAUSE_SECONDS_FIRST", 0.1)
    monkeypatch.setattr(keeper, "_PAUSE_SECONDS_MAX", 0.1)
    caplog.set_level(logging.INFO, "hive_orchestration")
    return hive_server.client


@pytest.fixture
def logged(caplog):
    return lambda text: eventually(lambda: text in caplog.text, f"the log has {text!r}")


def declare(task_type="clean", module=__name__, app="shop", **options):
    def function(word: str = "done") -> str:
        return word

    function.__module__ = module
    return new_app(app).task(task_type, prefix=False, **options)(function)


def app_of(*functions, name="shop", **options):
    app = new_app(name, grace=SECONDS, **options)
    app.add(*functions)
    return app


def app_with(**options):
    return app_of(declare(**options))


def store_without_an_app(client, name, app="", queue=""):
    """The schedule that a worker has stored for a function which was in no app."""
    mark = {"name": name, "app": app, "module": __name__, "task_type": "clean", "queue": queue}
    annotations = {"hive.declared": json.dumps({**mark, "digest": "0123456789", "history": ["0123456789"]})}
    client.set_schedule(name, "clean", cron=OLD, queue=queue, annotations=annotations)


def checked(worker):
    """Waits until a started worker has been through all schedules."""
    schedules = worker._engine._schedules
    assert worker.wait_active(SECONDS)
    rounds, begin = [], schedules._reconciler.begin_round
    schedules._reconciler.begin_round = lambda: rounds.append(begin())
    eventually(lambda: rounds[1:] or not schedules._thread.is_alive(), "the worker has checked the schedules")


def run_once(worker):
    with worker:
        checked(worker)


def warnings_in(caplog):
    return [record.getMessage() for record in caplog.records if record.levelno >= logging.WARNING]


def test_many_workers_and_restarts_write_once_and_fire_each_time_once(client, hive_server, caplog):
    times = []

    @new_app("shop").task(
        every=timedelta(seconds=1), schedule={"arguments": {"at": "${{ schedule.fire_time }}"}, "overlap": "allow"}
    )
    def tick(at: str) -> None:
        times.append(at)

    for _ in range(2):
        with ExitStack() as running:
            for worker in [running.enter_context(app_of(tick)) for _ in range(4)]:
                checked(worker)
            count = len(times)
            eventually(lambda count=count: len(times) > count, "the schedule fires")
    events = hivectl(hive_server, "events", "tail", "--name", "schedule.*", "--no-follow")
    assert (events.count("schedule.created"), events.count("schedule.changed")) == (1, 0)
    assert len(times) == len(set(times))
    assert client.get_schedule("shop.tick").skipped == 0
    assert warnings_in(caplog) == []


def test_an_update_keeps_the_pause_and_applies_all_options(client):
    run_once(app_with(cron=OLD))
    client.pause_schedule("shop.clean")
    run_once(app_with(cron=NEW, time_zone="Europe/Berlin", priority=7, schedule={"jitter": timedelta(minutes=1)}))
    schedule = client.get_schedule("shop.clean")
    assert (schedule.cron, schedule.time_zone, schedule.is_paused) == ([NEW], "Europe/Berlin", True)
    assert (schedule.spec["task"]["priority"], schedule.spec["jitter_ms"]) == (7, 60_000)


@pytest.mark.parametrize(("old_app", "name"), [("", "clean"), ("shop", "shop.clean")])
def test_a_function_that_moves_into_an_app_keeps_its_one_schedule(client, old_app, name):
    store_without_an_app(client, name, old_app)
    client.pause_schedule(name)
    run_once(app_with(cron=NEW))
    assert [(one.name, one.cron, one.is_paused) for one in client.list_schedules()] == [(name, [NEW], True)]
    run_once(app_with(cron=NEW, queue="slow"))
    assert [(one.name, one.spec["task"]["queue"]) for one in client.list_schedules()] == [(name, "slow")]


def test_a_function_that_moves_within_its_app_is_not_taken_for_another_application(client, caplog, logged):
    with app_with(cron=OLD) as old:
        checked(old)
        run_once(app_with(cron=OLD, queue="slow"))
    logged("if that is another function")
    caplog.clear()
    run_once(app_with(cron=OLD, queue="slow"))
    logged("was updated name=shop.clean")
    assert warnings_in(caplog) == []


def test_an_app_leaves_the_schedule_of_another_queue_alone(client):
    store_without_an_app(client, "clean", queue="mail")
    run_once(app_with(cron=NEW))
    assert {one.name: one.cron for one in client.list_schedules()} == {"clean": [OLD], "shop.clean": [NEW]}


def test_a_workflow_declares_a_schedule_too(client):
    @new_app("shop").workflow(cron=OLD)
    def nightly(ctx) -> int:
        return ctx.step("count", lambda: 3)

    with app_of(nightly) as worker:
        checked(worker)
        assert client.get_task(client.trigger_schedule("shop.nightly")[0], wait=SECONDS).result == 3


def test_an_old_worker_does_not_undo_a_deployment_but_a_rollback_does(client, logged):
    with app_with(cron=OLD) as old:
        checked(old)
        with app_of(declare(cron=NEW)) as new:
            checked(new)
            updated = client.get_schedule("shop.clean")
            run_once(app_with(cron=OLD))
            checked(old)
            assert (updated.cron, updated.revision) == ([NEW], client.get_schedule("shop.clean").revision)
            logged(f"the worker {new.name} still runs")
            logged("expected during a deployment")
        eventually(lambda: client.get_schedule("shop.clean").cron == [OLD], "the rollback applies")
        with app_with(cron=NEW):
            eventually(lambda: client.get_schedule("shop.clean").cron == [NEW], "the second deployment applies")


def test_a_schedule_made_by_hand_stays_until_it_is_deleted(client, caplog):
    made = client.set_schedule("shop.clean", "clean", cron=OLD)
    with app_with(cron=NEW) as worker:
        checked(worker)
        assert client.get_schedule("shop.clean").revision == made.revision
        assert caplog.text.count("made by hand") == 1
        client.delete_schedule("shop.clean")
        checked(worker)
    assert client.get_schedule("shop.clean").cron == [NEW]


@pytest.mark.parametrize("is_update", [False, True])
def test_a_schedule_made_by_hand_between_the_read_and_the_write_stays(client, monkeypatch, logged, is_update):
    if is_update:
        run_once(app_with(cron=OLD))
    build = reconciler.set_schedule_request

    def overtaken(spec, **conditions):
        client.set_schedule("shop.clean", "by_hand", cron=OLD)
        return build(spec, **conditions)

    monkeypatch.setattr(reconciler, "set_schedule_request", overtaken)
    with app_with(cron=NEW):
        logged("made by hand")
    assert client.get_schedule("shop.clean").spec["task"]["type"] == "by_hand"


def test_an_edit_or_a_deletion_lasts_until_the_next_start(client, hive_server, logged):
    with app_with(cron=OLD) as worker:
        checked(worker)
        hivectl(hive_server, "schedule", "update", "shop.clean", "--cron", NEW)
        checked(worker)
        assert client.get_schedule("shop.clean").cron == [NEW]
    with worker:
        logged("had been edited")
        assert client.delete_schedule("shop.clean").cron == [OLD]
        logged("was deleted name=shop.clean")
        assert client.list_schedules() == []
    run_once(worker)
    assert client.get_schedule("shop.clean").cron == [OLD]


@pytest.mark.parametrize("off", [{"every": None}, {}], ids=["switched off", "removed"])
def test_an_apps_schedule_is_paused_while_no_worker_declares_it(client, logged, off):
    def is_paused():
        return client.get_schedule("shop.clean").is_paused

    with ExitStack() as later:
        with app_with(cron=OLD) as old:
            checked(old)
            checked(later.enter_context(app_with(**off)))
            assert not is_paused()
        logged("was paused name=shop.clean")
        assert is_paused()
        with app_with(cron=OLD):
            eventually(lambda: not is_paused(), "the rollback resumes the schedule")
        eventually(is_paused, "the schedule is paused again")
    run_once(app_with(cron=NEW))
    assert not is_paused()


def test_a_removal_and_its_rollback_keep_an_operators_pause(client):
    run_once(app_with(cron=OLD))
    client.pause_schedule("shop.clean")
    run_once(app_with())
    run_once(app_with(cron=OLD))
    assert client.get_schedule("shop.clean").is_paused


@pytest.mark.parametrize("message", ["", "no running worker declares it"])
def test_an_operator_takes_over_the_pause_of_the_workers(client, message):
    run_once(app_with(cron=OLD))
    run_once(app_with())
    assert client.get_schedule("shop.clean").is_paused_automatically
    assert not client.pause_schedule("shop.clean", message=message).is_paused_automatically
    run_once(app_with(cron=OLD))
    assert client.get_schedule("shop.clean").is_paused


@pytest.mark.parametrize("remedy", ["widen", "delete"])
def test_an_app_does_not_start_if_its_token_would_strand_a_schedule(client, monkeypatch, remedy):
    def use_token(*queues):
        token = client.create_token("-".join(queues), "submitter", queues=list(queues))
        monkeypatch.setenv("HIVE_SUBMITTER_TOKEN", token.secret)

    run_once(app_with(cron=OLD, queue="old"))
    use_token("new")
    run_once(app_with(cron=OLD, queue="old"))  # this token is for the app's other functions
    waiting = declare(queue="new", max_attempts=1).submit()
    refused = app_with(cron=OLD, queue="new")
    with pytest.raises(PermissionDeniedError, match=r"old queue.*hivectl schedule delete shop\.clean"), refused:
        refused.wait(SECONDS)
    assert not client.get_active_workers()
    assert client.get_task(waiting.task_id).attempt == 0
    if remedy == "widen":
        use_token("old", "new")
    else:
        client.delete_schedule("shop.clean")
    run_once(app_with(cron=OLD, queue="new"))
    assert client.get_schedule("shop.clean").spec["task"]["queue"] == "new"


def test_an_app_with_a_scope_pauses_and_resumes_too(client, logged, monkeypatch):
    monkeypatch.setenv("HIVE_SUBMITTER_TOKEN", client.create_token("scoped", "submitter", task_types=["clean"]).secret)
    with ExitStack() as later:
        with app_with(cron=OLD) as old:
            checked(old)
            checked(later.enter_context(app_with()))
            assert not client.get_schedule("shop.clean").is_paused
        logged("was paused name=shop.clean")
    assert client.get_schedule("shop.clean").is_paused
    run_once(app_with(cron=OLD))
    assert not client.get_schedule("shop.clean").is_paused


def test_a_switched_off_schedule_outside_the_scope_gives_a_warning(client, caplog, monkeypatch):
    run_once(app_with(cron=OLD, queue="old"))
    monkeypatch.setenv("HIVE_SUBMITTER_TOKEN", client.create_token("scoped", "submitter", queues=["new"]).secret)
    run_once(app_with(cron=None, queue="new"))
    assert caplog.text.count("may still be active name=shop.clean") == 1
    client.delete_schedule("shop.clean")
    run_once(app_with(cron=None, queue="new"))
    assert caplog.text.count("may still be active") == 1


@pytest.mark.parametrize("overtaken", ["pause", "resume"])
def test_an_operators_pause_between_the_read_and_the_write_stays(client, monkeypatch, caplog, overtaken):
    build = reconciler.change

    def pause_first(method, path, body, **options):
        if path.endswith(overtaken):
            client.pause_schedule("shop.clean", message="incident")
        return build(method, path, body, **options)

    monkeypatch.setattr(reconciler, "change", pause_first)
    for cron in (OLD, None, OLD):
        run_once(app_with(cron=cron))
    assert client.get_schedule("shop.clean").pause_text == "incident"
    assert f"was {overtaken}d" not in caplog.text


def test_an_outage_only_delays_the_pause(client, logged, monkeypatch):
    run_once(app_with(cron=OLD))
    may = reconciler.Reconciler.may

    def fail_once(*_):
        monkeypatch.setattr(reconciler.Reconciler, "may", may)
        raise UnavailableError("no node answers")

    monkeypatch.setattr(reconciler.Reconciler, "may", fail_once)
    with app_with(cron=None):
        logged("was paused name=shop.clean")


def test_only_the_programs_own_schedules_are_reported_as_removed(client, caplog, monkeypatch):
    modules = {"no_function": __name__, "no_module": "json.gone", "not_imported": "json.tool", "no_package": "gone.job"}
    kept = declare("for_another_worker", cron=OLD)
    monkeypatch.setitem(globals(), "kept", kept)
    monkeypatch.delitem(sys.modules, "json.tool", raising=False)
    run_once(app_of(kept, *(declare(name, module, cron=OLD) for name, module in modules.items())))
    run_once(app_of(declare(cron=OLD, app="other"), name="other"))
    client.set_schedule("by_hand", "clean", cron=OLD)
    run_once(app_with())
    removed = ["shop.no_function", "shop.no_module", "shop.no_package"]
    assert [line.split("name=")[1].partition(":")[0] for line in warnings_in(caplog)] == removed
    assert [one.name for one in client.list_schedules() if one.is_paused] == removed


def test_a_project_pauses_only_its_own_schedules_of_modules_that_it_no_longer_loads(client, monkeypatch):
    def deploy(project, app_name, name="other", module=__name__, **options):
        app = new_app(app_name, grace=SECONDS)
        app.task(name, **options)(declare(module=module).function)
        app._override(project=project)
        run_once(app)
        return [one.name for one in client.list_schedules() if one.is_paused]

    monkeypatch.delitem(sys.modules, "json.tool", raising=False)
    deploy("settings", "shop", "clean", "json.tool", cron=OLD)
    assert deploy("other_settings", "shop") == deploy("settings", "bank") == []
    assert deploy("settings", "shop") == ["shop.clean"]


def test_a_module_name_alone_does_not_let_a_worker_pause_a_schedule(client):
    store_without_an_app(client, "clean")
    run_once(app_of(declare("other", app="bank"), name="bank"))
    assert not client.get_schedule("clean").is_paused


def test_applications_do_not_replace_each_others_schedules(client):
    with app_with(cron=OLD) as shop:
        checked(shop)
        run_once(app_of(declare(app="mail", cron=NEW), name="mail"))
    assert {one.name: one.cron for one in client.list_schedules()} == {"shop.clean": [OLD], "mail.clean": [NEW]}


def test_the_most_schedules_that_a_worker_can_have_fit_into_its_labels(client):
    with app_of(*(declare(f"type{number}", cron=OLD) for number in range(256))) as worker:
        assert worker.wait_active(SECONDS)
        assert len(" ".join(client.get_worker(worker.name).labels.values()).split()) == 256


def test_a_declared_schedule_survives_a_prune(client, hive_server, tmp_path, caplog):
    run_once(app_with(cron=OLD))
    client.set_schedule("by_hand", "clean", cron=OLD)
    (tmp_path / "hive.yaml").write_text("schedules: {}\n")
    output = hivectl(hive_server, "apply", "-f", str(tmp_path / "hive.yaml"), "--prune")
    assert [one.name for one in client.list_schedules()] == ["shop.clean"], output
    assert warnings_in(caplog) == []


def test_a_worker_token_runs_tasks_and_a_submitter_token_stores_schedules(client, caplog, logged, monkeypatch):
    token, clean = client.create_token("works", "worker").secret, declare(cron=OLD)
    run_once(app_of(declare(), token=token))
    assert warnings_in(caplog) == []
    with app_of(clean, token=token) as worker:
        checked(worker)
        assert clean.submit().result(SECONDS) == "done"
    assert caplog.text.count("set HIVE_SUBMITTER_TOKEN") == 1
    assert client.list_schedules() == []
    monkeypatch.setenv("HIVE_SUBMITTER_TOKEN", client.create_token("submits", "submitter").secret)
    run_once(worker)
    assert client.get_schedule("shop.clean").cron == [OLD]


def test_an_app_without_declarations_starts_despite_an_unusable_submitter_token(client, monkeypatch):
    monkeypatch.setenv("HIVE_SUBMITTER_TOKEN", "two\nlines")
    clean = declare()
    with app_of(clean):
        assert clean.submit().result(SECONDS) == "done"
    with pytest.raises(InvalidArgumentError, match="HIVE_SUBMITTER_TOKEN"):
        app_with(cron=OLD).start()


def test_an_app_without_declarations_runs_tasks_while_its_check_hangs_or_fails(client, monkeypatch, caplog):
    has_run = threading.Event()

    def hang_and_fail(_reconciler, _operation):
        has_run.wait(2 * SECONDS)
        raise KeyError("operations")

    monkeypatch.setattr(reconciler.Reconciler, "may", hang_and_fail)
    clean = declare()
    with app_of(clean) as worker:
        assert clean.submit().result(SECONDS) == "done"
        has_run.set()
        checked(worker)
    assert warnings_in(caplog) == []


def test_a_stopped_worker_leaves_no_request_of_its_check_behind(client, monkeypatch):
    unserved, has_begun = client.create_task("unserved"), threading.Event()

    def wait_for_long(self, _operation):
        has_begun.set()
        self._client.get_task(unserved, wait=10 * SECONDS)

    monkeypatch.setattr(reconciler.Reconciler, "may", wait_for_long)
    with app_of(declare()) as worker:
        assert has_begun.wait(SECONDS)
        thread = worker._engine._schedules._thread
    eventually(lambda: not thread.is_alive(), "the check has ended")


def test_a_refused_schedule_holds_up_no_other(client, caplog):
    run_once(app_of(declare("broken", cron="61 * * * *"), declare(cron=OLD)))
    (line,) = warnings_in(caplog)
    assert "refuses a declared schedule name=shop.broken" in line
    assert [one.name for one in client.list_schedules()] == ["shop.clean"]


def test_a_worker_that_starts_before_its_node_declares_later(client, hive_server, logged):
    hive_server.kill()
    with app_with(cron=OLD):
        hive_server.start()
        logged("was created name=shop.clean")


def test_schedules_can_be_turned_off(client):
    clean = declare(cron=OLD)
    with app_of(clean, schedules=False) as worker:
        assert clean.submit().result(SECONDS) == "done"
        assert client.get_worker(worker.name).labels == {}
    assert client.list_schedules() == []


@pytest.mark.parametrize(
    ("options", "field"),
    [
        ({"cron": OLD, "every": 5}, "every"),
        ({"every": 0}, "every"),
        ({"every": "5"}, "every"),
        ({"cron": "* * * * * *"}, "cron"),
        ({"cron": []}, "cron"),
        ({"every": 5, "time_zone": "UTC"}, "time_zone"),
        ({"schedule": {"name": "x"}}, "schedule"),
        ({"cron": OLD, "schedule": {"args": []}}, "schedule.args"),
        ({"cron": OLD, "schedule": {"overlap": "never"}}, "schedule.overlap"),
        ({"cron": OLD, "schedule": {"name": "a/b"}}, "schedule.name"),
        ({"cron": OLD, "schedule": {"name": "taken"}}, "schedule.name"),
        ({"cron": OLD, "schedule": {"arguments": {"unknown": 1}}}, "schedule"),
    ],
)
def test_a_wrong_declaration_is_refused_before_the_worker_connects(options, field):
    with pytest.raises(InvalidArgumentError) as raised:
        app_of(declare("taken", cron=OLD), declare(**options))._prepare()
    assert raised.value.field == field


def test_a_missing_argument_names_the_function():
    @new_app("shop").task(every=60)
    def send(address: str) -> None: ...

    with pytest.raises(InvalidArgumentError, match=r"schedules:shop.send .*address"):
        app_of(send)._prepare()
