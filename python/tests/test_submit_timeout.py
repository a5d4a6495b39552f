"""submit_timeout ends a submit whatever holds it up. The clients here would otherwise keep trying for an hour."""

import asyncio
import os
import pickle
import socket
import threading
from contextlib import closing, suppress
from datetime import timedelta

import pytest
from cluster import Cluster, free_ports
from fake_node import FakeNode
from frozen_node import frozen
from slow_proxy import SlowProxy
from test_interrupted_creates import in_background
from unprefixed import new_plan, task
from waiting_for import SECONDS

from hive_orchestration import Client, File, InvalidArgumentError, UnavailableError, set_submit_timeout
from hive_orchestration.base.time_limit import current_deadline
from hive_orchestration.files import renewal
from hive_orchestration.testing import Server

SHORT = 0.2


@task(submit_timeout=SHORT)
def job(value=None):
    return value


@task(submit_timeout=SHORT)
def read(file: File) -> None: ...


@pytest.fixture(scope="module")
def node():
    with Server() as server:
        yield server


@pytest.fixture
def connect(request):
    def client_of(url, timeout=3600):
        client = Client(url, token="", timeout=timeout)
        request.addfinalizer(client.close)
        return client

    return client_of


@pytest.fixture
def nowhere():
    return f"http://127.0.0.1:{free_ports(1)[0]}"


def gives_up(*calls):
    for outcome in [in_background(call) for call in calls]:
        with pytest.raises(UnavailableError, match=r"submit_timeout of 0\.2 s.*may have been created"):
            outcome.result(SECONDS)


def all_ways_to_submit(client):
    function = job.with_options(client=client)

    return [
        function.submit,
        lambda: function.map(range(1001)),
        lambda: function.submit(File(__file__, client=client)),
        lambda: read.with_options(client=client).submit(File(__file__, client=client)),
        lambda: asyncio.run(function.submit_async()),
        lambda: asyncio.run(function.map_async(range(3))),
        lambda: asyncio.run(function.submit_async(File(__file__, client=client))),
    ]


def created(specs):
    return 200, {"items": [{"task_id": f"task-{spec['payload']['value']}"} for spec in specs]}


def test_a_node_that_is_down(connect, nowhere):
    gives_up(*all_ways_to_submit(connect(nowhere)))


def test_a_frozen_node(connect, node):
    with frozen(node):
        gives_up(*all_ways_to_submit(connect(node.url)))


@pytest.mark.long
def test_a_cluster_without_a_leader(connect):
    with Cluster() as cluster:
        leader = cluster.leader()
        survivor, other = (one for one in cluster.nodes if one is not leader)
        other.kill()
        leader.kill()
        gives_up(*all_ways_to_submit(connect(survivor.url)))


def test_a_dns_lookup_that_hangs(connect, nowhere, monkeypatch):
    is_over = threading.Event()

    def look_up(*_):
        is_over.wait()
        raise socket.gaierror

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    try:
        gives_up(job.with_options(client=connect(nowhere)).submit)
    finally:
        is_over.set()


def test_an_upload_over_a_slow_link(connect, node, tmp_path):
    (tmp_path / "large").write_bytes(os.urandom(8_000_000))
    with closing(SlowProxy(int(node.url.rpartition(":")[2]), 100_000)) as proxy:
        client = connect(f"http://{proxy.endpoint}")
        gives_up(lambda: read.with_options(client=client).submit(File(tmp_path / "large", client=client)))


def test_the_renewal_of_an_earlier_upload(connect, node, monkeypatch):
    monkeypatch.setattr(renewal, "_TRUSTED_SECONDS", 0)
    client = connect(node.url)
    function, file = read.with_options(client=client), File(__file__, client=client)
    assert function.with_options(submit_timeout=SECONDS).submit(file).status() == "queued"
    with frozen(node):
        gives_up(lambda: function.submit(file), lambda: asyncio.run(function.submit_async(file)))


def test_a_file_that_another_thread_uploads(node):
    file, has_begun, may_go_on = File(__file__, client=node.client), threading.Event(), threading.Event()
    upload = in_background(file.reference, lambda *_: (has_begun.set(), may_go_on.wait()))
    try:
        assert has_begun.wait(SECONDS)
        gives_up(lambda: read.with_options(client=node.client).submit(file))
    finally:
        may_go_on.set()
    assert upload.result(SECONDS)["bytes"] > 0


@pytest.mark.parametrize("patience", [None, 3600])
@pytest.mark.parametrize("is_async", [False, True])
def test_concurrent_submits_keep_their_own_timeouts(connect, node, patience, is_async):
    hasty = job.with_options(client=connect(node.url))
    patient = hasty.with_options(submit_timeout=patience)

    def start(function):
        return asyncio.ensure_future(function.submit_async() if is_async else asyncio.to_thread(function.submit))

    async def main():
        with frozen(node):
            calls = [start(function) for function in (hasty, patient, hasty, patient)]
            for call in calls[::2]:
                with pytest.raises(UnavailableError, match="submit_timeout"):
                    await asyncio.wait_for(call, SECONDS)
        return await asyncio.gather(*calls[1::2])

    assert [handle.status() for handle in asyncio.run(main())] == ["queued", "queued"]


def test_concurrent_coroutines_still_share_requests(connect):
    requests = []

    async def main(function):
        return await asyncio.gather(*map(function.submit_async, range(200)))

    with FakeNode(lambda _action, _place, specs: requests.append(specs) or created(specs)) as fake:
        handles = asyncio.run(main(job.with_options(client=connect(fake.url), submit_timeout=SECONDS)))
    assert [handle.task_id for handle in handles] == [f"task-{number}" for number in range(200)]
    assert len(requests) < 100


def test_a_frozen_node_leaves_time_to_ask_the_next(connect, node):
    with FakeNode(lambda _action, _place, specs: created(specs)) as fake, frozen(node):
        function = job.with_options(client=connect([node.url, fake.url]), submit_timeout=8)
        assert function.submit(1).task_id == "task-1"


def test_it_can_be_longer_than_the_timeout_of_the_client(connect):
    refusals = [(503, {})] * 3
    with FakeNode(lambda _action, _place, specs: refusals.pop() if refusals else created(specs)) as fake:
        function = job.with_options(client=connect(fake.url, timeout=0.01), submit_timeout=SECONDS)
        assert function.submit(1).task_id == "task-1"


def test_a_second_submit_with_the_same_key_creates_one_task(connect, node):
    function = job.with_options(client=connect(node.url), idempotency_key="order-7", queue="orders")
    with frozen(node), suppress(UnavailableError):
        function.submit()
    handle = function.with_options(submit_timeout=SECONDS).submit()
    assert [one.id for one in node.client.list_tasks(queue="orders")] == [handle.task_id]


def test_the_default_of_the_process(connect, nowhere, request):
    request.addfinalizer(lambda: set_submit_timeout(None))
    function = job.with_options(client=connect(nowhere))
    set_submit_timeout(3600)
    gives_up(function.submit)
    set_submit_timeout(timedelta(seconds=SHORT))
    gives_up(function.with_options(submit_timeout=None).submit)
    with pytest.raises(UnavailableError):
        in_background(function.handle("task-1").status).result(SECONDS)


def test_without_the_option_the_client_decides(connect, nowhere):
    with pytest.raises(UnavailableError, match=r"may have been created.*tried for 0\.1 s"):
        job.with_options(client=connect(nowhere, timeout=0.1), submit_timeout=None).submit()


def test_the_callers_own_code_has_no_limit(hive_eager):
    @task(submit_timeout=SHORT)
    def deadlines(of_generator):
        return [of_generator, current_deadline()]

    assert deadlines.map(current_deadline() for _ in range(2))[1].result() == [None, None]


def test_the_option_survives_copies_and_stays_out_of_plans():
    assert pickle.loads(pickle.dumps(job.with_options(priority=1))).submit_timeout == SHORT
    assert pickle.loads(pickle.dumps(job.with_options(submit_timeout=None))).submit_timeout is None
    plan = new_plan()
    plan.call(job)
    assert "submit_timeout" not in str(plan.document())


@pytest.mark.parametrize("wrong", [0, -1, "5", True, float("nan"), float("inf"), timedelta(0), timedelta(days=2)])
def test_a_wrong_timeout_is_refused_where_it_is_written(wrong):
    for call in (
        lambda: task(submit_timeout=wrong)(job.function),
        lambda: job.with_options(submit_timeout=wrong),
        lambda: set_submit_timeout(wrong),
    ):
        with pytest.raises(InvalidArgumentError, match="field: submit_timeout"):
            call()
