"""A File that is passed on after its upload has expired is uploaded again, or refused."""

import asyncio
from contextlib import closing
from typing import Optional

import pytest
from file_rig import Rig
from raw_http import ask
from unprefixed import new_plan, task, workflow
from waiting_for import eventually

from hive_orchestration import (
    Client,
    Context,
    File,
    InvalidArgumentError,
    TaskFailedError,
    UnavailableError,
    Worker,
    set_client,
)
from hive_orchestration.files.renewal import renewal_for
from hive_orchestration.messages.exchange import change
from hive_orchestration.testing import Server

USES = ("result", "async_result", "step", "child", "restart", "payload", "async_payload", "signal", "plan", "schedule")
FILES = {}
STEP_TRIES = iter(["remote", "result"])  # outside the function, which may be replayed between the tries


@task(max_attempts=1)
def read(source: File) -> str:
    return source.path().read_text()


@task(max_attempts=1)
def give(name: str) -> File:
    return FILES[name]


@task(max_attempts=1)
async def give_async(name: str) -> File:
    return FILES[name]


@workflow(max_attempts=1)
def durable(ctx: Context, use: str, source: Optional[File] = None) -> str:
    if use == "child":
        return ctx.call(read, FILES[use])
    if use == "step":
        source = File.of(ctx.step("give", lambda: FILES[use], max_attempts=1))
    elif use == "signal":
        source = File.of(ctx.signal("file"))
    elif source is None:
        ctx.restart(use=use, source=FILES[use])
    return source.path().read_text()


@task(max_attempts=2, backoff=0.001)
def give_lost_first(ctx: Context) -> File:
    return FILES["remote" if ctx.attempt == 1 else "result"]


@workflow(max_attempts=1)
def step_gives_lost_first(ctx: Context) -> File:
    return File.of(ctx.step("give", lambda: FILES[next(STEP_TRIES)], max_attempts=2, backoff=0.001))


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """A node from which all of FILES have expired. The source of "changed" has other content since."""
    folder = tmp_path_factory.mktemp("sources")
    with Server(["--set", "files.hold_ms=2000"]) as node:
        for name in (*USES, "changed", "remote"):
            (folder / name).write_text(name)
            FILES[name] = File(folder / name, client=node.client)
        trees = [file.reference()["$file"] for file in FILES.values()]
        FILES["remote"] = File.of(FILES["remote"].reference())
        (folder / "changed").write_text("CHANGED")
        eventually(lambda: all(ask(node, "GET", f"/files/{tree}").status == 404 for tree in trees), "they have expired")
        node.stop()
        node._arguments.clear()  # from here on nothing expires, however long a test takes
        node.start()
        with Worker(tasks=[read, give, give_async, durable, give_lost_first, step_gives_lost_first], url=node.url):
            yield node


@pytest.fixture(autouse=True)
def default_client(server):
    set_client(server.client)
    yield
    set_client(None)


@pytest.mark.parametrize(("function", "use"), [(give, "result"), (give_async, "async_result")])
@pytest.mark.sampled
def test_a_result_is_uploaded_again(function, use):
    assert function.submit(use).result(timeout=20).path().read_text() == use


@pytest.mark.parametrize("use", ["step", "child", "restart"])
def test_a_journal_value_is_uploaded_again(use):
    assert durable.submit(use).result(timeout=20) == use


def test_a_payload_is_uploaded_again():
    async def submit():
        return await read.submit_async(FILES["async_payload"])

    assert read.submit(FILES["payload"]).result(timeout=20) == "payload"
    assert asyncio.run(submit()).result(timeout=20) == "async_payload"


def test_a_signal_a_plan_and_a_schedule_upload_again(server):
    waiting = durable.submit("signal")
    waiting.signal("file", FILES["signal"])
    assert waiting.result(timeout=20) == "signal"
    plan = new_plan("again")
    plan.call(read, FILES["plan"])
    plan.submit().result(timeout=20)
    server.client.set_schedule("again", read, {"source": FILES["schedule"]}, cron="@yearly")
    for use in ("plan", "schedule"):
        assert File.of(FILES[use].reference()).path().read_text() == use


@pytest.mark.parametrize(
    ("name", "why"), [("changed", "no longer stored, and .* has changed"), ("remote", "no longer stored")]
)
def test_a_file_that_cannot_be_uploaded_again_is_refused(name, why):
    with pytest.raises(TaskFailedError, match=why):
        give.submit(name).result(timeout=20)
    with pytest.raises(InvalidArgumentError, match="upload it first"):
        read.submit(FILES[name])
    plan = new_plan("gone")
    plan.call(read, FILES[name])
    with pytest.raises(InvalidArgumentError, match=why):
        plan.submit()


@pytest.mark.parametrize("function", [give_lost_first, step_gives_lost_first])
def test_a_lost_file_in_a_result_leads_to_a_retry(function):
    assert function.submit().result(timeout=20).path().read_text() == "result"


@task(max_attempts=1)
def small_and_large(ctx: Context, declares: bool) -> list[File]:
    (ctx.folder / "small").write_text("small")
    (ctx.folder / "large").write_bytes(b"l" * 600_000)
    return [] if declares else [File(ctx.folder / "small"), File(ctx.folder / "large")]


SMALL_AND_LARGE = {"argv": ["sh", "-c", "printf small > small; head -c 600000 /dev/zero > large"]}


@pytest.mark.parametrize("kind", ["result", "outputs", "process"])
@pytest.mark.long
def test_a_file_that_expires_while_the_next_one_waits_for_room_is_uploaded_again(tmp_path, kind):
    settings = ["--set", "files.hold_ms=4000", "--set", "files.bytes_max=1048576"]
    with Server(settings) as node, Rig([node], tmp_path) as rig, Worker(tasks=[small_and_large], url=node.url):
        (tmp_path / "filler").write_bytes(b"f" * 600_000)
        filler = node.client.create_task("unserved", File(tmp_path / "filler", client=node.client))
        spec = {"type": "small_and_large", "payload": {"declares": kind == "outputs"}}
        if kind == "process":
            rig.start_worker()
            spec = {"type": "process", "payload": SMALL_AND_LARGE}
        if kind != "result":
            spec["outputs"] = [{"name": "a", "path": "small"}, {"name": "b", "path": "large"}]
        task_id = ask(node, "POST", "/tasks", spec).json()["task_id"]
        eventually(lambda: "waiting for the file store" in rig.ctl("task", "explain", task_id), "the large file waits")
        rig.wait_for_total("trees", 1)
        rig.ctl("task", "cancel", filler)
        rig.ctl("task", "purge", filler)
        assert node.client.get_task(task_id, wait=30).state == "completed"
        assert sorted(one["bytes"] for one in rig.json("file", "list", task_id)) == [5, 600_000]


def test_the_node_refuses_a_report_that_lists_a_file_which_it_lacks(server):
    task_id = ask(server, "POST", "/tasks", {"type": "by_hand"}).json()["task_id"]
    session = ask(server, "POST", "/sessions", {"name": "by-hand", "slots": 1, "task_types": ["by_hand"]}).json()
    path = f"/sessions/{session['session_id']}"
    assert len(ask(server, "POST", f"{path}/claim", {}).json()["tasks"]) == 1
    completed = {"result": {"$file": "e" * 64, "bytes": 1}, "files": [{"file": {"tree": "e" * 64, "bytes": 1}}]}
    report = {"task_id": task_id, "attempt": 1, "completed": completed}
    (item,) = ask(server, "POST", f"{path}/reports", {"reports": [report]}).json()["items"]
    assert "there is no file" in item["status"]["message"]


def test_a_node_that_is_down_is_not_reported_as_a_lost_file(tmp_path):
    (tmp_path / "data").write_text("still stored")
    with Server() as server, closing(Client(server.url)) as client:
        source = File(tmp_path / "data", client=client)
        url, reference = server.url, source.reference()
    eventually(lambda: renewal_for(client.settings, change("POST", "/signals", reference)), "the file needs a check")
    with closing(Client(url, timeout=0.2)) as client, pytest.raises(UnavailableError):
        client.signal_task("task-0008000000001", "file", reference)
