"""Files live as long as a stored value names them, whichever client stored it."""

from typing import Optional

import pytest
from file_rig import Rig
from raw_http import ask
from unprefixed import task, workflow
from waiting_for import eventually

from hive_orchestration import Context, File, Worker
from hive_orchestration.testing import Server


def written(ctx, text):
    (ctx.folder / text).write_text(text)
    return File(ctx.folder / text)


@workflow(max_attempts=1)
def rounds(ctx: Context, state: Optional[File] = None) -> File:
    if state is None:
        ctx.step("scratch", written, ctx, "scratch")
        ctx.restart(state=written(ctx, "state"))
    ending = ctx.signal("ending")
    return written(ctx, state.path().read_text() + ending)


@task(max_attempts=1)
def read(source: File) -> str:
    return source.path().read_text()


@task(max_attempts=1)
def returns(value: dict) -> dict:
    return value


@pytest.fixture(scope="module")
def server():
    with Server(["--set", "files.hold_ms=4000"]) as started:
        yield started


def is_stored(server, reference):
    return ask(server, "GET", "/files/" + reference["$file"]).status == 200


def upload(server, folder, text):
    (folder / text).write_text(text)
    return File(folder / text, client=server.client).reference()


def test_files_outlive_their_upload_in_payloads_and_go_with_an_erased_journal(server, tmp_path, monkeypatch):
    monkeypatch.setenv("HIVE_URL", server.url)
    rig = Rig([server], tmp_path)
    named = upload(server, tmp_path, "named")
    waiting = ask(server, "POST", "/tasks", {"type": "read", "payload": {"source": named}}).json()["task_id"]
    function = server.client.create_task("rounds", {})
    with Worker(tasks=[rounds], url=server.url):
        eventually(lambda: server.client.get_task(function).reason == "suspended", "the function has restarted")
        unnamed = upload(server, tmp_path, "unnamed")
        eventually(lambda: not is_stored(server, unnamed), "the holds of all uploads have ended")
        rig.wait_for_total("trees", 2)  # "named" and "state", but not "scratch"
        rig.ctl("task", "signal", function, "ending", '"ful"')
        result = server.client.get_task(function, wait=20).result
    assert File.of(result, client=server.client).path().read_text() == "stateful"
    with Worker(tasks=[read], url=server.url):
        assert server.client.get_task(waiting, wait=20).result == "named"
    rig.check_tables()
    rig.ctl("task", "purge", function, waiting)
    rig.wait_for_total("trees", 0)


def test_a_result_may_look_like_a_file_that_is_not_stored(server):
    value = {"$file": "d" * 64, "bytes": 1}
    task_id = ask(server, "POST", "/tasks", {"type": "returns", "payload": {"value": value}}).json()["task_id"]
    with Worker(tasks=[returns], url=server.url):
        ended = server.client.get_task(task_id, wait=20)
    assert (ended.state, ended.result) == ("completed", value)
