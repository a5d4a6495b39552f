"""An app's workflows outlast the leader of a cluster."""

from contextlib import ExitStack, closing
from types import SimpleNamespace

import pytest
from cluster import Cluster
from durable_scene import Scene, stop
from test_app_values import Event, fee_of
from test_workflow_sending import stock
from waiting_for import SECONDS

from hive_orchestration import Client


@pytest.mark.long
def test_recorded_defaults_and_a_waiting_send_outlast_the_leader(tmp_path):
    with Cluster() as cluster, closing(Client(cluster.url)) as client, ExitStack() as stack:
        scene = Scene(SimpleNamespace(url=cluster.url, client=client), "plain-processes", tmp_path, stack)
        books = scene.workflow(stock).with_options(client=client, submit_timeout=SECONDS).keyed("books")

        def deploy(default):
            @scene.workflow
            def order(ctx, event: Event, fee: fee_of(default)):
                ctx.step("note", scene.note, event.id)
                ctx.send(books, "add", fee.cents)
                return [event.id, fee.cents]

            return scene.work()

        entity_id = books.signal("add", 1).task_id
        client.cancel_task(entity_id)
        old = deploy(5)
        run = scene.functions["order"].handle(client.create_task("order", {"event": {}, "fee": {"name": "a"}}), client)
        assert "the message was not delivered" in scene.wait_parked(run)
        stop(old)

        cluster.kill_leader()
        client.create_task("other")  # waits for the next leader
        deploy(7)
        client.retry_task(entity_id)
        assert run.result(SECONDS) == [*scene.notes(), 5]
        assert books.request("add", 0, timeout=SECONDS) == 6
