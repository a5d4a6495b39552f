"""A backup has the journals and the definitions, and a restored node goes on with them."""

from file_rig import Rig
from unprefixed import workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Worker
from hive_orchestration.testing import Server


def greeting(word):
    return f"steps: [{{name: who, wait: {{signal: name}}}}]\nresult: \"'{word} ' + steps.who.json\"\n"


def test_a_restored_node_continues_a_function_and_its_called_definition(tmp_path):
    charges = []

    @workflow
    def order(ctx):
        charged = ctx.step("charge", lambda: charges.append(1) or "charged")
        greeted = ctx.start(definition="greet@1")
        answer = ctx.approval("ship", prompt="Ship it?")
        ctx.sleep("cool", 0.01)
        return [charged, answer.message, ctx.signal("address"), greeted.result()]

    def state_of(client):
        definitions = [dict(client.get_definition(f"greet@{version}")) for version in (1, 2)]
        return [dict(entry) for entry in client.get_journal(task_id)], definitions

    with Server() as node, Worker(tasks=[order], url=node.url, token="", slots=1):
        client, rig = node.client, Rig([node], tmp_path)
        for word in ("hello", "bye"):
            client.define_plan("greet.yaml", text=greeting(word))
        task_id = client.create_task("order")
        client.signal_task(task_id, "address", "1 Main St", idempotency_key="k")
        eventually(lambda: client.get_task(task_id).reason == "suspended", "the function is suspended")
        before = state_of(client)
        rig.ctl("backup", "copy")

    restored = Server()
    rig.ctl("restore", "copy", "--data-dir", restored.folder / "data")
    with restored, Worker(tasks=[order], url=restored.url, token="", slots=1):
        client = restored.client
        assert state_of(client) == before
        assert client.signal_task(task_id, "address", "2 Side St", idempotency_key="k").is_replay
        (run,) = client.list_definition_runs("greet")
        client.signal_task(run.plan_id, "name", "you")
        client.approve_task(task_id, message="fine")
        assert client.get_task(task_id, wait=SECONDS).result == ["charged", "fine", "1 Main St", "hello you"]
        assert charges == [1]
        assert client.define_plan("greet.yaml", text=greeting("hi")).version == 3
        Rig([restored], tmp_path).check_tables()
