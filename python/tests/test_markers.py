"""The markers of a plan in code reach every kind of worker as values, and are resolved once."""

import itertools
import json

import pytest
from programs import running
from raw_http import ask
from unprefixed import new_app, new_plan, task
from waiting_for import SECONDS, eventually

from hive_orchestration import InvalidArgumentError, TaskError, TaskFailedError, Worker
from hive_orchestration.testing import Server
from hive_orchestration.values.step_refs import with_values

LOOKALIKES = [{"hive_result_of": "parsed"}, {"hive_item": True}, "${{ 1 + 1 }}"]
_numbers = itertools.count()


@task
def same(value):
    if value == "fail":
        raise TaskError("as asked", is_retryable=False)
    return value


@task
def parsed(text):
    """Returns values that would be markers in a payload."""
    return json.loads(text)


@task
def letters(count):
    return "x" * count


@task
def pair(value, whole):
    return [value, whole]


@task("process")
def process(argv, env=None, stdin=None): ...


@task
def not_text():
    return b"\xff\x00"


@pytest.fixture(scope="module")
def node():
    with (
        Server(["--set", "workers.grace_ms=120000"]) as started,
        Worker(tasks=[same, parsed, letters, pair, not_text], slots=4, url=started.url),
    ):
        yield started


class HttpWorker:
    """Follows the documented protocol, and knows nothing of markers. ``take`` is the function that it stands for."""

    def __init__(self, node, headers=None):
        self.node = node
        name = f"http-{next(_numbers)}"
        self.take = task(name)(lambda payload: payload)
        body = {"slots": 8, "name": name, "task_types": [name], "incarnation": 1, "running": []}
        self.session = "/sessions/" + ask(node, "POST", "/sessions", body, headers).json()["session_id"]

    def claim(self, wait=SECONDS, **body):
        return ask(self.node, "POST", f"{self.session}/claim?wait={wait}s", body).json()["tasks"]

    def spec_in(self, plan):
        plan.submit(client=self.node.client)
        (assignment,) = self.claim()
        return assignment["spec"]


def test_an_http_worker_gets_results_parts_and_values_unchanged(node):
    worker, plan = HttpWorker(node), new_plan(failure_policy="continue")
    value = {"z": 2**70, "a": [0.1, "naïve", *LOOKALIKES]}
    first = plan.call(parsed, json.dumps(value))
    each = plan.call(same.with_options(items=[{"k": 1}, "fail", None], max_failures=1))
    skipped = plan.call(same.with_options(condition="false"), 1)
    plan.call(worker.take.with_options(trigger="ended"), [first, first["a"][-3], each, each[0]["k"], skipped])
    expected = [value, LOOKALIKES[0], [{"k": 1}, None, None], 1, None]
    assert json.dumps(worker.spec_in(plan)["payload"]) == json.dumps(expected)


def test_an_http_worker_gets_the_items_of_an_array_outside_a_plan(node):
    worker = HttpWorker(node)
    node.client.create_task(worker.take.task_type, {"n": {"hive_item": True}}, items=[1, LOOKALIKES[1]])
    tasks = worker.claim()
    tasks += worker.claim() if len(tasks) < 2 else []
    assert [one["spec"]["payload"] for one in tasks] == [{"n": 1}, {"n": LOOKALIKES[1]}]


def test_a_payload_may_exceed_the_payload_limit_and_is_resolved_again_after_a_lost_response(node):
    worker, plan = HttpWorker(node), new_plan()
    parts = [plan.call(letters, 600_000 + extra) for extra in range(2)]
    plan.call(worker.take, [*parts, plan.call(letters.with_options(items=[5000] * 120))])
    expected = ["x" * 600_000, "x" * 600_001, ["x" * 5000] * 120]
    assert worker.spec_in(plan)["payload"] == expected
    (again,) = eventually(lambda: worker.claim(running=[]), "the task is sent again")
    assert (again["attempt"], again["spec"]["payload"]) == (1, expected)


@pytest.mark.parametrize(
    ("argument", "message"),
    [
        (lambda step: step["name"], r"step 'letters' has no \[\"name\"\]"),
        (lambda step: [step] * 70, "exceeds 67108864"),
    ],
    ids=["missing part", "too large"],
)
def test_a_payload_that_cannot_be_resolved_fails_its_step_and_the_worker_goes_on(node, argument, message):
    worker, plan, later = HttpWorker(node), new_plan(), new_plan()
    plan.call(worker.take, argument(plan.call(letters, 1_000_000)))
    created = plan.submit(client=node.client)

    def has_ended():
        assert worker.claim(wait=0) == []
        return node.client.get_task(created.plan_id).state == "failed"

    eventually(has_ended, "the plan has failed")
    with pytest.raises(TaskFailedError, match=message):
        created.result(SECONDS)
    later.call(worker.take, later.call(letters, 300_000))
    assert worker.spec_in(later)["payload"] == "x" * 300_000


def test_an_object_that_names_no_need_or_item_stays(node):
    worker, plan = HttpWorker(node), new_plan()
    payload = [{"hive_result_of": "unknown"}, {"hive_item": True}, {"hive_result_of": "same", "more": 1}]
    plan.step("take", worker.take.task_type, payload, needs=plan.call(same, 1))
    assert worker.spec_in(plan)["payload"] == payload


@pytest.mark.parametrize(
    ("headers", "is_kept"), [({"Hive-Markers": "keep"}, True), ({"Hive-Markers": "resolve"}, False), ({}, False)]
)
def test_only_a_worker_that_resolves_markers_itself_gets_them(node, headers, is_kept):
    worker, plan = HttpWorker(node, headers), new_plan()
    plan.call(worker.take, plan.call(same, 1))
    assert worker.spec_in(plan)["payload"] == ({"hive_result_of": "same"} if is_kept else 1)


def test_an_unknown_choice_is_refused(node):
    answer = ask(node, "POST", "/sessions", {"name": "w"}, {"Hive-Markers": "yes"})
    assert (answer.status, answer.json()["field"]) == (400, "Hive-Markers")


@pytest.mark.parametrize("items", [None, [0]], ids=["step", "item"])
def test_a_result_that_a_template_inserts_is_not_resolved(node, items):
    worker, plan = HttpWorker(node), new_plan()
    first = plan.call(parsed, json.dumps(LOOKALIKES))
    arguments = {"value": "${{ steps.parsed.json }}", "whole": {"hive_result_of": "parsed"}}
    plan.step("take", worker.take.task_type, arguments, needs=first, has_templates=True, items=items)
    python = plan.step("python", "pair", arguments, needs=first, has_templates=True, items=items)
    created = plan.submit(client=node.client)
    (assignment,) = worker.claim()
    assert assignment["spec"]["payload"] == {"value": LOOKALIKES, "whole": LOOKALIKES}
    ended = {"task_id": assignment["task_id"], "attempt": 1, "completed": {}}
    ask(node, "POST", worker.session + "/reports", {"reports": [ended]})
    assert created.result(SECONDS, step=python) == ([[LOOKALIKES] * 2] if items else [LOOKALIKES] * 2)


def test_a_python_function_gets_lookalikes_and_the_large_integers_of_items(node):
    plan = new_plan()
    number = plan.call(same, 2**70)
    lookalikes = plan.call(parsed, json.dumps(LOOKALIKES))
    plan.call(pair, lookalikes, plan.call(pair.with_options(items=[1]), whole=number))
    assert plan.submit(client=node.client).result(SECONDS) == [LOOKALIKES, [[1, 2**70]]]


def test_hive_worker_gets_values_but_no_secret_from_them(node):
    plan, stealing = new_plan(), new_plan()
    large = plan.call(pair, "a b", plan.call(letters, 300_000))
    plan.call(process, ["echo", large[0]])
    stealing.call(process, ["true"], {"KEY": stealing.call(same, {"secret": "env:HOME"})})
    with running(node, "hive-worker", "--slots", 1):
        assert plan.submit(client=node.client).result(SECONDS)["stdout"] == "a b\n"
        with pytest.raises(TaskFailedError, match=r"cannot name a secret, as it does in env\.KEY"):
            stealing.submit(client=node.client).result(SECONDS)


def test_a_cached_item_that_takes_its_whole_list_runs_again_when_the_list_changes(node):
    for values in ([1, 2], [1, 3]):
        plan = new_plan()
        listed = plan.call(same, values)
        plan.call(pair.with_options(items=listed, cache=True), whole=listed)
        assert plan.submit(client=node.client).result(SECONDS) == [[one, values] for one in values]


CSV_COMMAND = """printf '"12","Ada","Paris"\\n%.0s' $(seq 21000)"""
CSV = "\n".join(['"12","Ada","Paris"'] * 21000)
UNREADABLE = {
    "seq 200000": "was truncated because it is longer than output_bytes_max",
    r"printf '\351'": "is not UTF-8",
}


def printing(plan, *commands):
    return plan.step("printed", "process", {"argv": ["sh", "-c", 'eval "$HIVE_ITEM"']}, items=list(commands))


@pytest.mark.long
def test_an_output_that_is_stored_as_base64_reaches_every_worker(node):
    worker, plan, for_http = HttpWorker(node), new_plan(), new_plan()
    printed = printing(plan, CSV_COMMAND, *UNREADABLE)
    python = plan.call(same, printed[0])
    for_http.call(worker.take, printing(for_http, CSV_COMMAND))
    for_command = new_plan()
    read = {"argv": ["sh", "-c", 'wc -c < "$HIVE_INPUTS_DIR/printed.jsonl"']}
    for_command.step("reader", "process", read, needs=printing(for_command, CSV_COMMAND))
    with running(node, "hive-worker", "--slots", 2):
        created = plan.submit(client=node.client)
        assert created.result(SECONDS, step=python) == CSV
        assert int(for_command.submit(client=node.client).result(SECONDS)["stdout"]) > len(CSV)
        assert worker.spec_in(for_http)["payload"] == [CSV]


@pytest.mark.parametrize(("command", "cause"), UNREADABLE.items(), ids=["truncated", "binary"])
def test_an_output_that_cannot_be_read_fails_the_function_that_takes_it(node, command, cause):
    plan = new_plan()
    plan.call(same, printing(plan, "echo 1", command))
    with (
        running(node, "hive-worker", "--slots", 2),
        pytest.raises(TaskFailedError, match=f"item 1 {cause}; .* as a file"),
    ):
        plan.submit(client=node.client).result(SECONDS)


def test_an_http_worker_takes_a_truncated_stdout_only_with_a_value_that_says_so(node):
    worker, plan = HttpWorker(node), new_plan()
    cut = plan.step("cut", "process", {"argv": ["sh", "-c", "seq 999; echo all passed"], "output_bytes_max": 200})
    told = plan.call(worker.take, [cut["stdout"], cut["stdout_truncated"]])
    plan.call(worker.take.with_options(needs=told), [cut["stdout"]])
    with running(node, "hive-worker", "--slots", 1):
        created = plan.submit(client=node.client)
        (assignment,) = worker.claim()
    assert assignment["spec"]["payload"][0].splitlines()[-1] == "all passed"
    ended = {"task_id": assignment["task_id"], "attempt": 1, "completed": {}}
    ask(node, "POST", worker.session + "/reports", {"reports": [ended]})
    assert worker.claim(wait=1) == []
    with pytest.raises(TaskFailedError, match="step 'cut' was truncated because it is longer than output_bytes_max"):
        created.result(SECONDS)


@pytest.mark.parametrize(("argv", "member"), [(["seq", "9"], "stdout"), (["printf", r"\351" * 99], "stdout_base64")])
def test_a_command_takes_a_truncated_stdout_only_with_a_value_that_says_so(node, argv, member):
    def run(select):
        plan = new_plan()
        plan.call(process, ["cat"], stdin=select(plan.step("cut", "process", {"argv": argv, "output_bytes_max": 8})))
        return json.dumps(plan.submit(client=node.client).result(SECONDS))

    with running(node, "hive-worker", "--slots", 2):
        with pytest.raises(TaskFailedError, match="step 'cut' was truncated because it is longer than output_bytes"):
            run(lambda step: {"text": step[member], "code": step["exit_code"]})
        assert "stdout_bytes" in run(lambda step: [step, step[member]])
        assert "true" in run(lambda step: [step[member], step["stdout_truncated"]])
        assert "[0]" in run(lambda step: [step["exit_code"]])


@pytest.mark.parametrize("stream", ["stdout", "stderr"])
def test_a_marker_gives_text_that_is_stored_as_base64_but_no_bytes(node, stream):
    def run(command, take):
        plan, number = new_plan(), 1 if stream == "stdout" else 2
        take(plan, plan.step("print", "process", {"argv": ["sh", "-c", f"{command} >&{number}"]}))
        return plan.submit(client=node.client).result(SECONDS)

    quotes = """printf 'é%9000s' '' | tr ' ' '"'"""
    with running(node, "hive-worker", "--slots", 2):
        text, whole = run(quotes, lambda plan, step: plan.call(pair, step[stream], step))
        assert text == "é" + '"' * 9000
        assert stream not in whole
        counted = run(quotes, lambda plan, step: plan.call(process, ["wc", "-c"], stdin=step[stream]))
        assert int(counted["stdout"]) == 9002
        for function in (same, process):
            with pytest.raises(TaskFailedError, match=f"the {stream} of the step 'print' is not UTF-8; pass the data"):
                run(r"printf '\351'", lambda plan, step, function=function: plan.call(function, step[stream]))


def test_a_function_refuses_an_incomplete_value(node):
    app = new_app("whole", url=node.url, token="")

    @app.task
    def take(value):
        return value

    def run(select):
        plan = new_plan()
        cut = plan.step("cut", "process", {"argv": ["seq", "999"], "output_bytes_max": 200})
        plan.call(take, select(plan, cut))
        return plan.submit(client=node.client).result(SECONDS)

    inner = new_plan()
    inner.call(letters, 600_000)
    inner.call(letters, 600_000)
    with app, running(node, "hive-worker", "--slots", 1):
        with pytest.raises(TaskFailedError, match="step 'cut' was truncated"):
            run(lambda _, cut: cut["stdout"])
        with pytest.raises(TaskFailedError, match="step 'sub' is missing"):
            run(lambda plan, _: plan.sub_plan("sub", inner))
        assert run(lambda _, cut: [cut["stdout"], cut["stdout_truncated"]])[1] is True


@pytest.mark.parametrize("kind", ["task", "workflow"])
@pytest.mark.parametrize(("options", "attempts"), [({}, 1), ({"retry_on": Exception, "max_attempts": 2}, 2)])
def test_a_truncated_output_is_retried_only_by_retry_on_and_never_reaches_an_app(node, kind, options, attempts):
    app, taken = new_app(f"cut-{kind}-{attempts}", url=node.url, token=""), []
    take = getattr(app, kind)("take", backoff="1ms", **options)(lambda ctx, value: taken.append((ctx, value)))
    plan = new_plan()
    plan.call(take, plan.step("cut", "process", {"argv": ["seq", "999"], "output_bytes_max": 200})["stdout"])
    with app, running(node, "hive-worker", "--slots", 1), pytest.raises(TaskFailedError, match="was truncated"):
        plan.submit(client=node.client).result(SECONDS)
    (step,) = node.client.list_tasks(task_type=take.task_type)
    assert (step.state, step.attempt, taken) == ("failed", attempts, [])


def test_the_omitted_result_of_a_sub_plan_fails_only_the_command_that_takes_it(node):
    inner, taking, following = new_plan(), new_plan(), new_plan()
    inner.call(letters, 600_000)
    inner.call(letters, 600_000)
    taking.call(process, [taking.sub_plan("sub", inner)])
    following.step("follower", "same", {"value": 1}, needs=following.sub_plan("sub", inner))
    with running(node, "hive-worker", "--slots", 1):
        with pytest.raises(TaskFailedError, match="step 'sub' is missing: the sub-plan's outputs are too large"):
            taking.submit(client=node.client).result(SECONDS)
        assert following.submit(client=node.client).result(SECONDS) == 1


@pytest.mark.parametrize("function", [same, process], ids=["python", "node"])
def test_an_item_that_printed_nothing_gives_null_but_its_record_says_completed(node, function):
    plan = new_plan()
    printed = printing(plan, "true", "echo")
    value = [{"hive_values_of": printed.name}, {"hive_result_of": printed.name}]
    payload = {"value": value} if function is same else {"argv": ["cat"], "stdin": value}
    plan.step("take", function.task_type, payload, needs=printed)
    with running(node, "hive-worker", "--slots", 2):
        result = plan.submit(client=node.client).result(SECONDS)
    values, records = result if function is same else json.loads(result["stdout"])
    assert values == [None, None]
    assert [(one["state"], one["output"]) for one in records] == [("completed", "")] * 2


def test_the_result_of_a_function_is_not_taken_for_a_truncated_stdout(node):
    worker, plan = HttpWorker(node), new_plan()
    own = plan.call(same, {"stdout": "x", "stdout_truncated": True})
    plan.call(worker.take, [own["stdout"], plan.call(same, own["stdout"])])
    assert worker.spec_in(plan)["payload"] == ["x", "x"]


def test_a_process_takes_bytes_only_as_base64(node):
    plan, encoded = new_plan(), new_plan()
    plan.call(process, ["cat"], stdin=plan.call(not_text))
    encoded.call(process, ["sh", "-c", "base64 -d | od -An -tx1"], stdin=encoded.call(not_text)["base64"])
    with running(node, "hive-worker", "--slots", 1):
        with pytest.raises(TaskFailedError, match="step 'not_text' is not UTF-8, and a process takes only text"):
            plan.submit(client=node.client).result(SECONDS)
        assert encoded.submit(client=node.client).result(SECONDS)["stdout"].split() == ["ff", "00"]


def test_a_lost_output_is_noticed_without_a_reason_from_the_node():
    inputs = {"a": [{"state": "completed", "exit_code": code, "output": None} for code in (None, 0)]}
    assert with_values({"hive_values_of": "a", "path": [0]}, inputs) is None
    with pytest.raises(InvalidArgumentError, match="item 1 was truncated or stored as base64"):
        with_values({"hive_values_of": "a", "path": [-1]}, inputs)


def test_an_integer_selects_the_member_that_json_has_named_after_it():
    assert with_values({"hive_result_of": "a", "path": [0]}, {"a": {"0": 5}}) == 5


def test_plan_step_refuses_a_step_in_its_payload():
    plan = new_plan()
    first = plan.call(same, 1)
    with pytest.raises(InvalidArgumentError, match="cannot pass 'same'"):
        plan.step("named", "process", {"argv": ["echo", first]})
    with pytest.raises(InvalidArgumentError, match=r"cannot pass same\[0\]"):
        plan.step("part", "process", {"argv": ["echo", first[0]]})
    plan.step("meant", "t", [first.name, {"hive_result_of": first}], needs=first)
