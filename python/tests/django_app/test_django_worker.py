"""manage.py hive_worker: its modes, its database connections and --dev."""

import re
from contextlib import closing

import pytest
from django_project import SECONDS, Project, wait_for
from postgres_server import PostgresServer
from run_length import long_case

from hive_orchestration import Client, get_client

QUERY_TYPES = ["plain_query", "async_query", "thread_query", "step_query", "async_step_query", "own_loop_query"]
QUERY_TYPES += ["thread_step_query", "loop_step_query"]
SESSION = "SELECT pg_backend_pid()"
BLOCKING_TASKS = """
import ctypes, os, pathlib
try:
    from django.tasks import task
except ImportError:
    from django_tasks import task

@task
def own_pid():
    return os.getpid()

@task
def block():
    pathlib.Path("blocked").touch()
    ctypes.PyDLL(None).sleep(600)
"""
SENTRY = """
import sentry_sdk
class Printer(sentry_sdk.transport.Transport):
    def capture_envelope(self, envelope):
        if event := envelope.get_event():
            print("event:", event["exception"]["values"][-1]["type"], flush=True)
sentry_sdk.init("http://key@127.0.0.1/1", transport=Printer, auto_enabling_integrations=False)
"""


@pytest.fixture
def project(hive_server, tmp_path):
    return Project(tmp_path)


@pytest.fixture(scope="module")
def postgres():
    with PostgresServer() as server:
        yield server


def run(task_type, client=None, **payload):
    client = client or get_client()
    return client.get_task(client.create_task(task_type, payload, max_attempts=1), wait=SECONDS)


def result_of(task_type, client=None, **payload):
    task = run(task_type, client, **payload)
    assert task.state == "completed", f"{task_type}: {task.message}"
    return task.result


def sessions():
    """The database session of each kind of task."""
    return [result_of("shop.tasks.query", args=[SESSION]), *(result_of(name, sql=SESSION) for name in QUERY_TYPES)]


def use_postgres(project, server, **more):
    address = {"HOST": server.host, "PORT": server.port, "USER": server.user, "NAME": "postgres"}
    project.append(
        "settings.py", f"DATABASES['default'] = {dict(ENGINE='django.db.backends.postgresql', **address, **more)}"
    )
    project.append("shop/tasks.py", f"print('imported in session', fetch({SESSION!r}), flush=True)")


@pytest.mark.long
def test_no_task_fails_after_a_restart_of_postgresql(project, postgres):
    use_postgres(project, postgres, CONN_MAX_AGE=None)
    with project.worker():
        before = sessions()
        assert before[0] == before[1], "a persistent connection is reused"
        postgres.restart()
        assert not set(sessions()) & set(before)
        postgres.stop()
        assert "OperationalError" in run("plain_query", sql=SESSION).message
        postgres.start()
        assert all(sessions())


@pytest.mark.parametrize("vendor", ["postgresql", "sqlite"])
@pytest.mark.sampled
def test_no_task_inherits_an_open_transaction(project, postgres, vendor):
    if vendor == "postgresql":
        use_postgres(project, postgres)
    project.append("settings.py", "DATABASES['default']['CONN_MAX_AGE'] = None")
    with project.worker():
        for is_raw in (True, False, True):
            # The error would be another one if the previous task's table were still there.
            assert "returned with an open transaction" in run("abandon_transaction", is_raw=is_raw).message
    assert project.log().count("left a transaction open") == 3


@pytest.mark.long
def test_a_step_does_not_inherit_a_broken_connection(project, postgres):
    use_postgres(project, postgres, CONN_MAX_AGE=None)
    with project.worker():
        assert result_of("reconnect") == result_of("reconnect_async") == 1


@pytest.mark.long
def test_each_outbox_flag_gets_a_relay(project):
    program = """
from django.core.management import call_command
from hive_orchestration.django import outbox
from shop.tasks import echo
for alias in ("default", "other"):
    call_command("migrate", database=alias)
    outbox.using(alias).submit(echo)
"""
    assert project.run("manage.py", "shell", "-c", program) == 0
    with project.worker("--outbox", "--outbox=other"):
        wait_for(lambda: len(get_client().list_tasks()) == 2)


@pytest.mark.long
def test_forked_children_get_their_own_pool_and_return_each_connection(project, postgres):
    use_postgres(project, postgres, CONN_HEALTH_CHECKS=True, OPTIONS={"pool": {"min_size": 1, "max_size": 1}})
    with project.worker("--processes=1", "--start-method=fork", "--cgroup=none"):
        [session] = set(sessions())
        assert session != int(re.search(r"imported in session (\d+)", project.log())[1])
        postgres.restart()
        assert session not in sessions()
    assert "before the fork" not in project.log()


def test_spawned_children_run_both_kinds_of_task_and_report_each_failure_once(project):
    project.append("settings.py", SENTRY)
    project.append("shop/tasks.py", "from django.contrib.contenttypes import models")  # needs django.setup()
    project.append("settings.py", "INSTALLED_APPS += ['django.contrib.contenttypes']")
    project.append("more.py", "from shop.tasks import task\n@task\ndef extra(): return 'found'")
    with project.worker("more", "--processes=1", "--start-method=spawn", "--cgroup=none"):
        assert result_of("shop.tasks.double", args=[4]) == 8
        assert result_of("more.extra") == "found"
        assert result_of("submit_timeout") is None
        failed = [run("shop.tasks.fail_until", args=[2]), run("shop.tasks.fail_async"), run("shop.tasks.crash")]
    assert re.findall(r"Task id=(\S+) \S+ state=FAILED", project.log()) == [task.id for task in failed]
    assert re.findall(r"event: (\w+)", project.log()) == ["ValueError", "KeyError", "TaskError"]


def test_dev_starts_a_node_and_reloads_even_after_broken_models(project):
    project.append("settings.py", "del TASKS\nINSTALLED_APPS.remove('shop')")
    project.append("billing/models.py", "")
    with project.worker("--dev", "--listen=127.0.0.1:0", "--http-listen=127.0.0.1:0") as dev:
        url = wait_for(lambda: re.search(r"dashboard are at (\S+)/", project.log()))[1]
        with closing(Client(url)) as client:
            assert result_of("async_query", client, sql="SELECT 1") == 1
            assert "hive.W00" not in project.log()
            project.append("billing/models.py", "if True:")
            wait_for(lambda: "Waiting for a change" in project.log())
            project.append("billing/tasks/queries.py", "@task\ndef added(): return 'new'")
            project.append("billing/models.py", "    pass")
            assert result_of("added", client) == "new"
    assert dev.returncode == 0


APP = """
from billing.tasks.queries import app
from django.db import connection, transaction
from hive_orchestration.django import submit_on_commit

@app.task
def count() -> int:
    with connection.cursor() as cursor:
        return cursor.execute("SELECT 7").fetchone()[0]

def later():
    with transaction.atomic():
        submit_on_commit(count)
    return count()

@app.workflow
async def total(ctx) -> int:
    return await ctx.step("later", later) + await ctx.call(count)
"""


@pytest.mark.parametrize("flags", [["--processes=1"], pytest.param([], marks=pytest.mark.long)])
def test_an_app_runs_beside_the_other_tasks_of_a_project(project, flags):
    project.append("shop/tasks.py", APP)
    with project.worker(*flags):
        assert result_of("billing.total") == 14
        assert result_of("shop.tasks.query", args=["SELECT 1"]) == result_of("plain_query", sql="SELECT 1") == 1
    assert len(get_client().list_tasks(task_type="billing.count")) == 2


@pytest.mark.long
def test_the_worker_waits_for_a_node_to_check_its_rights(project, hive_server):
    project.environment["HIVE_TOKEN"] = hive_server.client.create_token("worker", "worker").secret
    hive_server.stop()
    with project.worker() as stopped:
        wait_for(lambda: "waits for a node" in project.log())
    assert stopped.returncode == 0
    with project.worker() as refused:
        wait_for(lambda: project.log().count("waits for a node") == 2)
        hive_server.start()
        assert refused.wait(SECONDS) == 1
    assert "HIVE_SUBMITTER_TOKEN" in project.log()


ATOMIC_REQUESTS = """
del TASKS
INSTALLED_APPS.remove("shop")
DATABASES["default"]["ATOMIC_REQUESTS"] = True
ALLOWED_HOSTS, ROOT_URLCONF, SECRET_KEY = ["testserver"], "billing.tasks", "test"
"""
VIEWS = """
from django.http import HttpResponse
from django.urls import path
from .queries import app

@app.task
def export(number: int) -> int:
    return 2 * number

def start(request, number):
    handle = export.submit(number)
    assert number, "the request fails after its submit"
    return HttpResponse(handle.task_id)

urlpatterns = [
    path("start/<int:number>", start),
    path("result/<task_id>", lambda _, task_id: HttpResponse(str(export.handle(task_id).result(60)))),
]
"""
GET = """
from django.test import Client
get = Client(raise_request_exception=False).get
"""


@pytest.mark.parametrize("vendor", ["sqlite", long_case("postgresql")])
def test_without_the_tasks_setting_the_worker_relays_what_a_view_has_submitted(project, request, vendor):
    if vendor == "postgresql":
        use_postgres(project, request.getfixturevalue("postgres"))
    project.append("settings.py", ATOMIC_REQUESTS)
    project.append("billing/tasks/__init__.py", VIEWS)
    start = "assert get('/start/0').status_code == 500; open('id', 'wb').write(get('/start/4').content)"
    assert project.run("manage.py", "migrate") == project.run("manage.py", "shell", "-c", GET + start) == 0
    assert get_client().list_tasks() == []
    with project.worker():
        wait_for(lambda: get_client().list_tasks(status="completed"))
    read = "assert get('/result/' + open('id').read()).content == b'8'"
    assert project.run("manage.py", "shell", "-c", GET + read) == 0
    assert len(get_client().list_tasks()) == 1
    assert "hive.W00" not in project.log()


def test_the_check_finds_djangos_tasks_without_importing_them(project):
    project.append("settings.py", "del TASKS")
    project.append("billing/tasks/__init__.py", "raise SystemExit(1)")
    assert project.run("manage.py", "check") == 0
    assert project.log().count("hive.W001") == 1


PERIODIC = """
from billing.tasks.queries import app

@app.task(cron="0 3 29 2 *")
def remind(): ...
"""


def await_pause(project, node, is_paused):
    with project.worker():
        wait_for(lambda: [one.is_paused for one in node.client.list_schedules()] == [is_paused])


@pytest.mark.long
def test_a_schedule_is_paused_when_its_app_leaves_the_installed_ones(project, hive_server):
    (project.folder / "reminders").mkdir()
    project.append("reminders/tasks.py", PERIODIC)
    project.append("settings.py", "INSTALLED_APPS.append('reminders')")
    await_pause(project, hive_server, is_paused=False)
    project.append("settings.py", "INSTALLED_APPS.remove('reminders')")
    await_pause(project, hive_server, is_paused=True)
    project.append("settings.py", "INSTALLED_APPS.append('reminders')")
    await_pause(project, hive_server, is_paused=False)


@pytest.mark.long
def test_a_deleted_periodic_function_is_paused(project, hive_server):
    module = project.folder / "shop/tasks.py"
    original = module.read_text()
    for code, is_paused in ((PERIODIC, False), ("", True)):
        module.write_text(original + code)
        await_pause(project, hive_server, is_paused)


@pytest.mark.long
def test_without_an_app_the_command_replaces_a_blocked_process(project):
    project.append("settings.py", "INSTALLED_APPS.remove('billing')")
    (project.folder / "shop/tasks.py").write_text(BLOCKING_TASKS)
    assert project.run("manage.py", "migrate") == 0
    with project.worker() as process:
        first = result_of("shop.tasks.own_pid")
        blocker = get_client().create_task("shop.tasks.block", {})
        wait_for((project.folder / "blocked").exists)
        get_client().cancel_task(blocker, grace=0.001)
        wait_for(lambda: "starting a fresh worker process" in project.log())
        assert result_of("shop.tasks.own_pid") not in (first, process.pid)
    assert process.returncode == 0
