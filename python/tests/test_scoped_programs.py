"""Clients and workers whose tokens have a scope."""

import asyncio
import itertools
import logging
from collections.abc import Callable, Iterator
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from raw_http import ask
from unprefixed import new_app, new_plan, task, workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Client, Context, File, InvalidArgumentError, PermissionDeniedError, Worker, set_client
from hive_orchestration.operations import workers
from hive_orchestration.testing import Server
from hive_orchestration.worker.schedules import keeper

TokenOf = Callable[[str], str]


@pytest.fixture
def token_of(hive_server: Server) -> TokenOf:
    numbers = itertools.count()
    return lambda role: hive_server.client.create_token(f"t{next(numbers)}", role, task_types=["shop.*"]).secret


@pytest.fixture
def client(hive_server: Server, token_of: TokenOf) -> Iterator[Client]:
    with closing(Client(hive_server.url, token=token_of("submitter"))) as scoped:
        set_client(scoped)
        yield scoped


@task("shop.blob", max_attempts=1)
def blob(size: int) -> bytes:
    return bytes(size)


@task("shop.length", max_attempts=1)
def length(data: bytes) -> int:
    return len(data)


@task("shop.shout", max_attempts=1)
def shout(source: File) -> File:
    loud = source.path().with_name("loud")
    loud.write_text(source.path().read_text().upper())
    return File(loud)


@workflow("shop.order")
def order(ctx: Context, source: File) -> File:
    ctx.publish("stage", "started")
    return ctx.call(shout, source)


def test_a_token_shows_its_scope(hive_server: Server) -> None:
    admin = hive_server.client
    admin.create_token("shop", "reader", task_types=["shop.*"], queues=["eu"])
    assert [(one.task_types, one.queues) for one in admin.list_tokens()] == [(["shop.*"], ["eu"])]
    with pytest.raises(InvalidArgumentError, match="must be a list of strings"):
        admin.create_token("other", "reader", queues="eu")


def test_a_workflow_passes_files_to_its_child_and_back(client: Client, token_of: TokenOf, tmp_path: Path) -> None:
    (tmp_path / "text").write_text("hello")
    with Worker(tasks=[order, shout], token=token_of("worker")):
        assert order.submit(File(tmp_path / "text")).result(SECONDS).path().read_text() == "HELLO"
    with pytest.raises(PermissionDeniedError, match="outside the scope"):
        client.create_task("mail.send")


def test_a_worker_passes_on_an_input_whose_source_its_process_has_lost(
    client: Client, token_of: TokenOf, tmp_path: Path
) -> None:
    (tmp_path / "text").write_text("hello")
    source = File(tmp_path / "text", client=client)
    run = order.submit(source)
    (tmp_path / "text").unlink()
    with Worker(tasks=[order, shout], token=token_of("worker")):
        assert run.result(SECONDS).path().read_text() == "HELLO"


@pytest.mark.usefixtures("client")
def test_a_step_gets_empty_bytes(token_of: TokenOf) -> None:
    plan = new_plan("empty")
    plan.call(length, plan.call(blob, 0))
    with Worker(tasks=[blob, length], token=token_of("worker")):
        assert plan.submit().result(SECONDS) == 0


def test_an_upload_can_be_passed_to_a_client_with_another_token(
    hive_server: Server, client: Client, tmp_path: Path
) -> None:
    (tmp_path / "text").write_text("hello")
    source = File(tmp_path / "text", client=hive_server.client)
    stored = client.get_task(shout.submit(source).task_id).payload["source"]
    assert File.of(stored).path().read_text() == "hello"


@pytest.mark.usefixtures("client")
def test_a_worker_waits_for_a_name_that_another_token_holds(
    token_of: TokenOf, caplog: pytest.LogCaptureFixture
) -> None:
    old, new = (Worker(tasks=[blob], name="one", token=token_of("worker")) for _ in range(2))
    try:
        with old:
            assert old.wait_active(SECONDS)
            new.start()
            eventually(lambda: "waits until its name is free" in caplog.text, "the worker says why it waits")
        assert blob.submit(1).result(SECONDS) == b"\0"
    finally:
        new.stop()


def test_declared_schedules_need_no_list_of_workers(
    client: Client, token_of: TokenOf, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(keeper, "_PAUSE_SECONDS_FIRST", 0.1)
    monkeypatch.setattr(keeper, "_PAUSE_SECONDS_MAX", 0.1)
    caplog.set_level(logging.INFO, "hive_orchestration")
    old, new = "0 3 29 2 *", "0 4 29 2 *"

    def worker_with(cron: str) -> Worker:
        app = new_app("jobs", token=token_of("worker"), submitter_token=token_of("submitter"))
        for name in ("mail.clean", "shop.clean"):
            app.task(name, cron=cron, prefix=False)(lambda: None)
        return app

    def await_cron(cron: str) -> None:
        eventually(lambda: [one.spec["cron"] for one in client.list_schedules()] == [[cron]], f"{cron} is stored")

    for cron in (old, new):
        with worker_with(cron):
            await_cron(cron)
    assert "the node refuses a declared schedule name=jobs.mail.clean" in caplog.text
    assert "the submitter token must cover its type and queue" in caplog.text
    with worker_with(old):
        await_cron(old)


def test_the_platform_functions_find_a_worker_without_listing_workers(hive_server: Server, token_of: TokenOf) -> None:
    with closing(Client(hive_server.url, token=token_of("worker"))) as own:
        assert workers.get_worker("picker", client=own) is None
        assert workers.register_worker("picker", "packer", client=own)
        assert workers.update_worker_heartbeat("picker", "busy", client=own)
        assert (workers.get_worker("picker", client=own) or {})["status"] == "busy"
        assert workers.unregister_worker("picker", client=own)
        assert workers.get_worker("picker", client=own) is None


def test_a_task_token_reads_only_its_task(hive_server: Server, client: Client) -> None:
    own, other = blob.submit(1), blob.submit(2)

    async def create() -> Any:
        return await own.create_token(lifetime=60)

    for made in (client.create_task_token(own.task_id, lifetime=60), asyncio.run(create())):
        expires_at = datetime.fromisoformat(made.expires_at.replace("Z", "+00:00"))
        assert 0 < (expires_at - datetime.now(UTC)).total_seconds() <= 60
        headers = {"Authorization": f"Bearer {made.token}"}
        answers = [ask(hive_server, "GET", f"/tasks/{one.task_id}", None, headers) for one in (own, other)]
        assert [answer.status for answer in answers] == [200, 403]
