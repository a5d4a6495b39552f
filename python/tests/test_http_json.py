"""Users' JSON passes through the node unchanged, in linear time, and a refused body costs little memory."""

import json
from contextlib import closing

import pytest
from raw_http import NodeUsage, ask, event_stream, hivectl, port_of
from webhook_receiver import Receiver

from hive_orchestration.testing import Server

EXACT = '{"id":18446744073709551617,"low":-9223372036854775809,"price":12345678901234567.89,"more":[1.10,1E2,1e-400]}'
# What release 1.0.0 stored for EXACT.
MIB = 1 << 20


def text_of(server, method, path, body=None):
    answer = ask(server, method, path, body)
    assert answer.status in (200, 201), answer.content
    return answer.content.decode()


def task_with(payload, **more):
    return json.dumps({"type": "t", **more})[:-1] + f', "payload": {payload}}}'


def plan_with(payload):
    head = json.dumps({"name": "p"})[:-1]
    return f'{{"document": {head}, "steps": [{{"name": "a", "task": {task_with(payload)}}}]}}}}'


def test_a_payload_and_a_result_stay_exact(hive_server):
    task = ask(hive_server, "POST", "/tasks", task_with(EXACT)).json()["task_id"]
    assert text_of(hive_server, "GET", f"/tasks/{task}/payload") == EXACT
    session = ask(hive_server, "POST", "/sessions", {"name": "w"}).json()["session_id"]
    assert EXACT in text_of(hive_server, "POST", f"/sessions/{session}/claim?wait=20s")
    report = f'{{"reports": [{{"task_id": "{task}", "attempt": 1, "completed": {{"result": {EXACT}}}}}]}}'
    text_of(hive_server, "POST", f"/sessions/{session}/reports", report)
    assert text_of(hive_server, "GET", f"/tasks/{task}/result") == EXACT
    assert text_of(hive_server, "GET", f"/tasks/{task}").count(EXACT) == 2
    assert EXACT in text_of(hive_server, "POST", "/tasks/wait", {"task_ids": [task], "with_result": True})
    assert "".join(hivectl(hive_server, "task", "get", task, "-o", "json").split()).count(EXACT) == 2
    as_yaml = hivectl(hive_server, "task", "get", task, "-o", "yaml")
    assert as_yaml.count("id: 18446744073709551617\n") == as_yaml.count("price: 12345678901234567.89\n") == 2


def test_keys_stay_text_in_yaml(hive_server):
    task = ask(hive_server, "POST", "/tasks", task_with('{"1": 1, "No": 2, "name": 3}')).json()["task_id"]
    assert '"1": 1 "No": 2 name: 3' in " ".join(hivectl(hive_server, "task", "get", task, "-o", "yaml").split())


def test_items_and_step_inputs_stay_exact(hive_server):
    session = ask(hive_server, "POST", "/sessions", {"name": "w", "task_types": ["item"]}).json()["session_id"]
    text_of(hive_server, "POST", "/tasks", f'{{"type": "item", "fan_out": {{"items": [{EXACT}]}}}}')
    claimed = text_of(hive_server, "POST", f"/sessions/{session}/claim?wait=20s")
    assert "18446744073709551617" in claimed
    assert "12345678901234567.89" in claimed
    steps = [{"name": "a", "task": {"type": "t"}}, {"name": "b", "needs": ["a"], "task": {"type": "t"}}]
    plan = ask(hive_server, "POST", "/plans", {"document": {"name": "p", "steps": steps}}).json()["plan_id"]
    first, second = (one["task_id"] for one in ask(hive_server, "GET", f"/plans/{plan}?with_steps").json()["steps"])
    text_of(hive_server, "PATCH", f"/tasks/{first}", {"state": "running"})
    text_of(hive_server, "PATCH", f"/tasks/{first}", f'{{"state": "completed", "result": {EXACT}}}')
    assert EXACT in text_of(hive_server, "GET", f"/tasks/{second}/inputs")


def test_event_data_stays_exact_and_on_one_line():
    with closing(Receiver()) as receiver, Server(["--set", "webhooks.allow_private_addresses=true"]) as server:
        text_of(server, "POST", "/webhooks", {"name": "w", "url": receiver.url, "filter": {"names": ["my.*"]}})
        on_lines = EXACT.replace(",", ",\n")
        text_of(server, "POST", "/events", f'{{"task": {{"name": "my.one", "data": {on_lines}}}}}')
        # A string is stored as it is, with its line ends.
        text_of(server, "POST", "/events", {"task": {"name": "my.two", "data": on_lines}})
        assert text_of(server, "GET", "/events?name=my.*").count(EXACT) == 2
        with event_stream(port_of(server.url), "after=e0&name=my.*") as stream:
            for _ in range(2):
                stream.read_through("\ndata: ")
                assert EXACT in stream.read_through("\n")
        assert EXACT in hivectl(
            server, "events", "tail", "--from-start", "--name", "my.*", "--limit", "1", "-o", "json"
        )
        assert EXACT.encode() in receiver.bodies.get(timeout=30)


@pytest.mark.parametrize(("path", "body_with"), [("/tasks", task_with), ("/plans", plan_with)])
def test_a_create_replays_only_with_the_same_digits(hive_server, path, body_with):
    key = {"Idempotency-Key": "k"}
    first = ask(hive_server, "POST", path, body_with("1.5"), key).json()
    assert ask(hive_server, "POST", path, body_with("1.5"), key).json() == {**first, "is_replay": True}
    assert ask(hive_server, "POST", path, body_with("1.50"), key).status == 409


def test_numbers_that_round_to_the_same_double_are_different_requests(hive_server):
    key = {"Idempotency-Key": "k"}
    assert ask(hive_server, "POST", "/tasks", task_with("18446744073709551617"), key).status == 201
    assert ask(hive_server, "POST", "/tasks", task_with("18446744073709551618"), key).status == 409


def test_a_batch_may_be_larger_than_a_message(hive_server):
    specs = [{"type": "t", "title": str(i), "payload": "x" * 2500} for i in range(1000)]
    specs[700]["type"] = ""
    items = ask(hive_server, "POST", "/tasks", specs).json()["items"]
    assert [i for i, item in enumerate(items) if "status" in item] == [700]
    listed = {
        task["id"]: task["spec"]["title"] for task in ask(hive_server, "GET", "/tasks?limit=1000").json()["tasks"]
    }
    assert [listed[item["task_id"]] for item in items if "task_id" in item] == [str(i) for i in range(1000) if i != 700]
    events = [{"task": {"name": "my.one", "data": "x" * 50_000}}] * 50
    numbers = [item["seq"] for item in ask(hive_server, "POST", "/events", events).json()["items"]]
    assert numbers == list(range(numbers[0], numbers[0] + 50))


def test_a_wait_returns_several_large_payloads(hive_server):
    payload = "x" * 700_000
    tasks = [
        one["task_id"]
        for one in ask(hive_server, "POST", "/tasks", [{"type": "t", "payload": payload}] * 3).json()["items"]
    ]
    for task in tasks:
        text_of(hive_server, "POST", f"/tasks/{task}/cancel")
    items = ask(hive_server, "POST", "/tasks/wait", {"task_ids": tasks, "with_payload": True}).json()["items"]
    assert [one["task"]["spec"]["payload"] for one in items] == [payload] * 3


def test_an_object_with_many_keys_costs_no_more_than_a_list(hive_server):
    usage = NodeUsage(hive_server)

    def cost(payload):
        before = usage.cpu_seconds()
        task = ask(hive_server, "POST", "/tasks", {"type": "t", "payload": payload}).json()["task_id"]
        assert ask(hive_server, "GET", f"/tasks/{task}").json()["spec"]["payload"] == payload
        return usage.cpu_seconds() - before

    keys = [f"k{i:05}" for i in range(20_000)]
    assert cost(dict.fromkeys(keys, 1)) < 10 * cost(keys) + 1


def repeated(item, size):
    return ",".join([item] * (size // (len(item) + 1)))


REFUSED = {
    "empty steps": lambda: ("/plans", '{"document": {"steps": [' + repeated("{}", 2 * MIB) + "]}}", "steps[0].name"),
    "a fault after many steps": lambda: (
        "/plans",
        '{"document": {"steps": [' + repeated('{"name":"step"}', 2 * MIB) + '], "name": 1}}',
        "document.name",
    ),
    "too many tasks": lambda: ("/tasks", "[" + repeated("{}", 2 * MIB) + "]", None),
    "too many limits": lambda: ("/tasks", '{"limits": [' + repeated("{}", 2 * MIB) + "]}", "limits"),
    "a large payload": lambda: ("/tasks", task_with("[" + repeated("{}", 4 * MIB) + "]"), "payload"),
    "a long title": lambda: ("/tasks", '{"title": "' + "x" * 16 * MIB + '"}', "title"),
    "an unknown field": lambda: ("/sessions", '{"other": [' + repeated("[]", 2 * MIB) + "]}", "other"),
}


@pytest.mark.parametrize("name", REFUSED)
@pytest.mark.sampled
def test_a_refusal_takes_at_most_three_times_the_body(hive_server, name):
    path, body, field = REFUSED[name]()
    # The first request of a kind loads code and starts caches.
    assert ask(hive_server, "POST", path, '{"other": "' + "x" * 300_000 + '"}').status == 400
    answers = []
    growth = NodeUsage(hive_server).peak_growth(lambda: answers.append(ask(hive_server, "POST", path, body)))
    assert growth <= 3 * len(body)
    assert (answers[0].status, answers[0].json().get("field")) == (400, field)
