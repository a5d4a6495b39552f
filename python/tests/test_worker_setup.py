"""A worker's address, grace, type names, hooks, captured output and trace context."""

import asyncio
import json
import logging
import os
import sys
import threading
import urllib.request

import pytest
from fake_node import run_program
from lossy_proxy import LossyProxy
from unprefixed import new_app, task
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    AlreadyExistsError,
    Client,
    Context,
    InvalidArgumentError,
    TaskError,
    TaskFailedError,
    Worker,
    create_task,
    current_context,
    get_client,
    get_task,
    set_client,
    wait_all,
)
from hive_orchestration.testing import Server

MODES = pytest.mark.parametrize(
    "mode", [{"slots": 1}, {"processes": 1, "start_method": "fork"}], ids=["threads", "processes"]
)

module_app = new_app()  # made before any test has a node


@module_app.task(prefix=False)
def greet(name: str) -> str:
    return f"hello {name}"


@pytest.mark.parametrize("name", ["first", "second"])
def test_a_module_level_worker_follows_each_test_to_its_node(hive_server, name):
    with module_app:
        assert greet.submit(name).result(SECONDS) == f"hello {name}"
        with pytest.raises(InvalidArgumentError, match="already running"):
            module_app.start()


def test_a_worker_follows_set_client_unless_it_has_a_url(hive_server):
    with LossyProxy(hive_server.url) as proxy:
        set_client(Client(proxy.url))
        with Worker(tasks=[greet], url=hive_server.url) as worker:
            assert worker.wait_active(SECONDS)
        assert proxy.heard == b""
        with Worker(tasks=[greet]) as worker:
            assert worker.wait_active(SECONDS)
        assert b"POST /api/v1/sessions " in proxy.heard


def test_a_worker_with_its_own_grace_outlasts_the_nodes(hive_server):
    """Both workers lose their connection at the same moment."""
    with LossyProxy(hive_server.url) as proxy:
        workers = [
            Worker("patient", tasks=[greet], url=proxy.url, grace=60),
            Worker("usual", tasks=[greet], url=proxy.url),
        ]
        for worker in workers:
            worker.start()
            assert worker.wait_active(SECONDS)
    proxy.cut()
    eventually(lambda: get_client().get_worker("usual").status == "lost", "the usual grace is over")
    assert get_client().get_worker("patient").status == "active"
    for worker in workers:
        worker.stop()
        assert worker.wait(SECONDS)


def test_a_session_over_http_gets_the_grace_that_it_asks_for(hive_server):
    request = urllib.request.Request(f"{hive_server.url}/api/v1/sessions", b'{"name": "w", "grace_ms": 45000}')
    request.add_header("Content-Type", "application/json")
    with urllib.request.urlopen(request, timeout=SECONDS) as answer:
        assert json.load(answer)["grace_ms"] == 45_000


def process_in(module, *type_name):
    def process():
        return module

    process.__module__ = module
    return task(*type_name)(process)


def test_a_second_worker_with_another_function_of_the_same_name_is_refused(hive_server):
    with Worker("biller", tasks=[process_in("billing")]) as first:
        assert first.wait_active(SECONDS)
        with pytest.raises(AlreadyExistsError) as caught, Worker(tasks=[process_in("mail")]) as second:
            assert not second.wait_active(SECONDS)
        assert all(word in str(caught.value) for word in ("process", "billing", "mail", "biller"))
        for function in (process_in("billing"), process_in("__main__"), process_in("mail", "process")):
            with Worker(tasks=[function]) as welcome:
                assert welcome.wait_active(SECONDS)


def test_an_integer_that_python_refuses_to_read_fails_only_its_task(hive_server):
    body = b'{"type": "greet", "payload": {"name": %b}}' % (b"9" * 5000)
    request = urllib.request.Request(f"{hive_server.url}/api/v1/tasks", body, {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=SECONDS):
        handle = greet.submit("Ada")
    with Worker(tasks=[greet], slots=2):
        assert handle.result(SECONDS) == "hello Ada"
        (failed,) = eventually(lambda: get_client().list_tasks(status="failed"), "the other task has failed")
    assert (failed.attempt, "cannot be read" in failed.message) == (1, True)


def test_clients_and_workers_reach_a_node_below_a_path():
    async def ask(client):
        return await client.get_task("task-0000000000001")

    with Server(["--set", "http.public_url=https://example.org/hive"]) as node, LossyProxy(node.url) as proxy:
        client = Client(f"{proxy.url}/hive/")
        assert client.get_task("task-0000000000001") is None
        assert asyncio.run(ask(client)) is None
        client.close()
    assert proxy.heard.count(b"GET /hive/api/v1/tasks/") == 2


@pytest.mark.parametrize("is_async", [False, True])
def test_a_client_follows_its_token_file(hive_server, tmp_path, monkeypatch, is_async):
    admin, path = hive_server.client, tmp_path / "token"
    path.write_text(admin.create_token("old", "reader").secret)
    monkeypatch.setenv("HIVE_CLIENT_TOKEN_FILE", str(path))

    async def ask():
        return await get_client().list_tasks()

    call = (lambda: asyncio.run(ask())) if is_async else (lambda: get_client().list_tasks())
    assert call() == []
    path.write_text("")  # half written
    get_client().settings.credentials.reread()
    assert get_client().settings.token
    path.write_text(admin.create_token("new", "reader").secret)
    admin.revoke_token("old")
    assert call() == []


@MODES
def test_hooks_run_in_the_process_of_the_functions(hive_server, tmp_path, mode):
    app = new_app(**mode)
    notes, loops = tmp_path / "notes", []

    def note(text):
        with notes.open("a") as file:
            print(text, os.getpid(), file=file)

    @app.on_start
    async def connect():
        loops.append(asyncio.get_running_loop())
        note("start")

    app.on_stop(lambda: note("stop"))
    app.on_stop(lambda: 1 / 0)

    @app.around_task
    def wrap(ctx: Context):
        note(f"before-{ctx.task_type}")
        try:
            yield
        except ValueError as failure:
            note("failed")
            raise TaskError("translated", is_retryable=False) from failure
        note("after")

    @app.task(prefix=False)
    async def works():
        return [loops == [asyncio.get_running_loop()], os.getpid()]

    @app.task(prefix=False)
    def fails():
        raise ValueError

    with app:
        is_same_loop, pid = works.submit().result(SECONDS)
        with pytest.raises(TaskFailedError, match="translated"):
            fails.submit().result(SECONDS)
    assert is_same_loop
    words = ("start", "before-works", "after", "before-fails", "failed", "stop")
    assert notes.read_text().splitlines() == [f"{word} {pid}" for word in words]


@MODES
@pytest.mark.parametrize("is_async", [False, True], ids=["plain", "async"])
@pytest.mark.sampled
def test_an_async_hook_runs_around_any_function(hive_server, mode, is_async):
    app = new_app(**mode)

    @app.around_task
    async def wrap(ctx: Context):
        if ctx.payload["what"] == "refuse":
            raise TaskError("refused")
        entered_by = asyncio.current_task()
        ctx.log("before")
        try:
            yield
        except KeyError as failure:
            raise TaskError("translated") from failure
        except IndexError:
            ctx.log("swallowed")
        await asyncio.sleep(0)
        ctx.log(f"after {asyncio.current_task() is entered_by}")

    def act(what):
        current_context().log("inside")
        if what != "work":
            raise {"translate": KeyError, "swallow": IndexError, "exit": SystemExit}[what]
        return "done"

    async def act_async(what):
        return act(what)

    function = app.task(max_attempts=1)(act_async if is_async else act)
    with app:
        for what, message in (
            ("refuse", "refused"),
            ("translate", "translated"),
            ("swallow", "IndexError"),
            ("exit", "SystemExit"),
        ):
            with pytest.raises(TaskFailedError, match=message) as failed:
                function.submit(what).result(SECONDS)
        handles = function.map(["work", "swallow"])
        assert [get_task(handle.task_id, wait=SECONDS).result for handle in handles] == ["done", None]
    assert ", in act\n" in failed.value.remote_traceback
    logs = [get_client().get_task_logs(handle.task_id) for handle in handles]
    assert logs[0] == "before\ninside\nafter True\n"
    assert logs[1].startswith("before\ninside\nswallowed\nafter True\n")


def test_an_async_hook_that_does_not_yield_is_refused():
    async def wrap(ctx):
        return ctx

    with pytest.raises(InvalidArgumentError, match="must yield"):
        Worker().around_task(wrap)


def test_process_mode_captures_the_output_of_a_functions_threads(hive_server):
    app = new_app(capture_output=True, processes=1, start_method="fork")

    @app.task
    def speak(text):
        thread = threading.Thread(target=print, args=[text])
        thread.start()
        thread.join()

    with app:
        handles = speak.map(["one", "two"])
        wait_all(handles, SECONDS)
    assert [get_client().get_task_logs(handle.task_id) for handle in handles] == ["one\n", "two\n"]


def test_process_mode_names_the_threads_that_its_children_lack(hive_server, caplog):
    may_end = threading.Event()
    thread = threading.Thread(target=may_end.wait, args=[SECONDS], name="cache-refresher")
    thread.start()
    with Worker(tasks=[greet], processes=1, start_method="fork"):
        may_end.set()
    thread.join()
    assert "cache-refresher" in caplog.text


@pytest.mark.parametrize("mode", [{"slots": 4}, {"processes": 2, "start_method": "fork"}], ids=["threads", "processes"])
def test_print_and_logging_go_to_the_log_of_their_own_task(hive_server, mode):
    app = new_app(capture_output=True, **mode)
    stdout = sys.stdout

    def speak(number):
        print("line", number)
        logging.getLogger("app").warning("number %d", number)
        print("unfinished", end="", file=sys.stderr)

    @app.task
    async def speak_async(number):
        await asyncio.sleep(0)
        speak(number)

    functions = [app.task(speak), speak_async]
    with app:
        print("not a task's")
        handles = [functions[number % 2].submit(number) for number in range(8)]
        wait_all(handles, SECONDS)
    logs = [get_client().get_task_logs(handle.task_id) for handle in handles]
    assert logs == [f"line {number}\nWARNING app: number {number}\nunfinished\n" for number in range(8)]
    assert sys.stdout is stdout


TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"
CALLER = f"00-{TRACE}-00f067aa0ba902b7-01"


@MODES
def test_the_trace_reaches_the_function_and_the_work_that_it_creates(hive_server, mode):
    app = new_app(**mode)

    @app.task(prefix=False)
    def parent(ctx: Context):
        plan = new_app().plan()
        plan.step("step", "child")
        return [ctx.trace_parent, create_task("child"), plan.submit().plan_id]

    with app:
        own, *created = get_task(create_task("parent", trace_parent=CALLER), wait=SECONDS).result
    assert own.startswith(f"00-{TRACE}-")
    assert own != CALLER  # the span of the attempt
    for task_id in created:
        with urllib.request.urlopen(f"{hive_server.url}/api/v1/tasks/{task_id}", timeout=SECONDS) as answer:
            assert json.load(answer)["spec"]["trace_parent"] == own


OPENTELEMETRY = """
from opentelemetry.sdk.trace import TracerProvider
from hive_orchestration import Context, Hive

tracer = TracerProvider().get_tracer("test")

app = Hive("shop")

@app.task
def inner(ctx: Context):
    with tracer.start_as_current_span("work") as span:
        return [hex(span.parent.trace_id), f"{span.parent.span_id:016x}" in ctx.trace_parent]

with app, tracer.start_as_current_span("request") as span:
    assert inner.submit().result(20) == [hex(span.context.trace_id), True]
"""


def test_opentelemetry_spans_continue_across_a_task(hive_server):
    run_program(OPENTELEMETRY, hive_server.url)
