"""hivectl task request, task published and task stream, with a worker that reports by hand."""

import itertools
import json
import os
import pty
import re
import subprocess
from contextlib import closing, contextmanager, suppress

import pytest
from api_document import Connection
from journal_session import entry_key
from message_session import PATIENT, Function
from programs import environment, program
from waiting_for import SECONDS, eventually

from hive_orchestration.testing import Server

HOSTILE = "\x1b]0;title\x07\x9b2J\x7f"
types = (f"function-{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def node():
    with Server(PATIENT) as started:
        yield started


@pytest.fixture
def function(node):
    with closing(Connection(node.url)) as api:
        yield Function(api, next(types))


@contextmanager
def started(node, *words, output=subprocess.PIPE):
    """`hivectl WORDS`. It is killed after a while, so that no read of its output can hang."""
    command = ["timeout", str(SECONDS), program("hivectl"), *words]
    with subprocess.Popen(command, env=environment(node), stdout=output, stderr=output, encoding="utf-8") as process:
        try:
            yield process
        finally:
            process.terminate()


def ended(process):
    output, errors = process.communicate()
    return process.returncode, output, errors


def hivectl(node, *words):
    with started(node, *words) as process:
        return ended(process)


def on_terminal(node, *words):
    outer, inner = pty.openpty()
    with open(outer, "rb", buffering=0) as terminal, started(node, *words, output=inner):
        os.close(inner)
        shown = b""
        with suppress(OSError):  # the terminal was closed
            while part := terminal.read(4096):
                shown += part
        return shown.decode()


def test_a_request_starts_a_task_and_prints_the_reply(node, function):
    words = ["task", "request", function.type, "say", '"hi"']
    start = ["--by-unique-key", "--start", function.type, "--start-payload", '{"n": 1}', "--start-queue", "night"]
    with started(node, *words, *start) as request:
        assignment = function.claim()
        assert (assignment["spec"]["payload"], assignment["spec"]["queue"]) == ({"n": 1}, "night")
        function.reply("say", value={"said": function.signal("say")["value"]})
        assert ended(request) == (0, '{"said":"hi"}\n', "")
    assert "request; with a start" in hivectl(node, "task", "journal", assignment["task_id"])[1]


def test_a_request_that_timed_out_says_how_to_wait_again(node, function):
    running = function.begin()
    status, _, errors = hivectl(node, "task", "request", running, "say", "--for", "20ms")
    assert (status, "has not replied yet" in errors) == (18, True)
    function.reply("say", value=7)
    key = re.search(r"--idempotency-key (\w+)", errors)[1]
    status, output, _ = hivectl(node, "task", "request", running, "say", "-o", "json", "--idempotency-key", key)
    assert (status, json.loads(output)["count"], json.loads(output)["reply"]["value"]) == (0, 1, 7)


def test_a_request_without_a_reply_exits_with_3(node, function):
    words = ["task", "request", function.begin(), "say"]
    with started(node, *words) as request:
        function.reply("say", is_rejected=True, message="no funds" + HOSTILE)
        status, output, errors = ended(request)
        assert (status, output, "rejected the request: no funds^[" in errors) == (3, "", True)
    with started(node, *words) as request:
        function.signal("say", 2)
        function.report(completed={})
        status, _, errors = ended(request)
        assert (status, "did not reply" in errors) == (3, True)


def test_a_signal_starts_a_task_whose_successor_is_shown(node, function):
    words = ["task", "signal", function.type, "edit", "--start", function.type]
    words += ["--start-payload", '{"n": 2}', "--start-queue", "day"]
    assert hivectl(node, *words)[0] == 2
    assert hivectl(node, *words, "--by-unique-key")[1].endswith(" sent to a new task\n")
    assignment = function.claim()
    assert (assignment["spec"]["payload"], assignment["spec"]["queue"]) == ({"n": 2}, "day")
    first = assignment["task_id"]
    assert hivectl(node, *words, "--by-unique-key")[1].endswith(" sent\n")
    function.report(completed={}, journal={"taken_signals": [entry_key("signal", "edit")]})
    second = function.claim()["task_id"]
    assert re.search(rf"started by +a signal\nsuccessor +{second}\n", hivectl(node, "task", "get", first)[1])
    assert f"signals that {first} did not take" in hivectl(node, "task", "get", second)[1]


def test_a_signal_waits_for_a_holder_that_is_being_stopped(node, function):
    holder = function.begin()
    function.end_try("completed")
    function.api.ask("CancelTasks", task_id=holder)
    words = ["task", "signal", "--by-unique-key", function.type, "edit", "--start", function.type]
    with started(node, *words) as patient:
        status, _, errors = hivectl(node, *words, "--timeout", "2s")
        assert (status, "is being stopped" in errors, "is hived running" in errors) == (16, True, False)
        function.report(canceled={})
        assert ended(patient)[1].endswith(" sent to a new task\n")


@pytest.mark.long
def test_published_values_are_printed_whole_and_followed(node, function):
    with started(node, "task", "published", "--by-unique-key", function.type, "n", "--follow") as by_key:
        running = function.begin()
        assert by_key.stdout.readline() == "null\n"
        function.publish(n=1, text="x" * 100)
        assert by_key.stdout.readline() == "1\n"
        lines = f'n     1\ntext  "{"x" * 100}"\n'
        assert hivectl(node, "task", "published", running) == (0, lines, "")
        assert "values: 2  (hivectl task published" in hivectl(node, "task", "get", running)[1]
        with started(node, "task", "published", running, "--follow", "-o", "json") as by_id:
            assert len(json.loads(by_id.stdout.readline())["values"]) == 2
            function.publish(text=None)
            assert json.loads(by_id.stdout.readline())["values"] == [{"name": "n", "value": 1}]
            function.publish(n=2)
            function.report(completed={})
            assert by_id.wait() == 0
        assert by_key.stdout.readline() == "2\n"
    assert hivectl(node, "task", "published", "--by-unique-key", "unknown")[0] == 12


@pytest.mark.long
def test_a_stream_is_shown_without_its_discarded_tries(node, function):
    running = function.begin()
    function.emit("wrong\n")
    with started(node, "task", "stream", running, "--follow") as follower:
        assert follower.stdout.readline() == "wrong\n"
        function.end_try("failed")
        function.emit("Hel", "lo", {"n": 1}, "bye", try_number=2)
        function.end_try("completed", try_number=2)
        assert hivectl(node, "task", "stream", running) == (0, 'Hello\n{"n":1}\nbye\n', "")
        function.report(completed={})
        notice = "[discarded: the output of try 1 of step answer]\n"
        assert (follower.stdout.read(), follower.wait()) == (notice + 'Hello\n{"n":1}\nbye\n', 0)
    lines = hivectl(node, "task", "stream", "--by-unique-key", function.type, "-o", "json")[1].splitlines()
    items = [json.loads(line) for line in lines]
    assert [item["kind"] for item in items] == ["value", "discard"] + ["value"] * 4
    assert hivectl(node, "task", "stream", running, "--after", items[-2]["id"])[1] == "bye\n"
    assert "items: 6  (hivectl task stream" in hivectl(node, "task", "get", running)[1]
    assert hivectl(node, "task", "stream", "--by-unique-key", "unknown")[0] == 12


@pytest.mark.long
def test_users_text_cannot_control_the_terminal(node, function):
    running = function.begin()
    function.publish(state=HOSTILE)
    function.emit(HOSTILE, [HOSTILE])
    for words in (["published"], ["published", "state"], ["stream"], ["stream", "-o", "json"]):
        shown = on_terminal(node, "task", words[0], running, *words[1:])
        assert "title" in shown
        assert not set(shown) & set("\x1b\x07\x9b\x7f")
    assert json.loads(hivectl(node, "task", "published", running, "state")[1]) == HOSTILE
    assert hivectl(node, "task", "stream", running)[1].startswith(HOSTILE)


@pytest.mark.long
def test_a_failed_entity_outlasts_its_retention_and_its_rerun_names_the_lost_message(node, function):
    assert hivectl(node, "queue", "create", "brief", "--retention", "1s")[0] == 0
    send = ["task", "signal", function.type, "say", "--by-unique-key", "--start", function.type]
    assert hivectl(node, *send, "--start-queue", "brief")[0] == 0
    entity = function.claim()["task_id"]
    function.publish(state={"balance": 7})
    function.report(failed={"message": "no such account", "error": {"type": "KeyError"}})

    plain = function.begin(queue="brief")
    function.report(completed={})
    eventually(lambda: hivectl(node, "task", "get", plain)[0] != 0, "a later task is purged")
    assert "kept beyond its retention" in hivectl(node, "task", "explain", entity)[1]
    assert "would lose its state" in hivectl(node, *send)[2]
    for words in (["--dry-run"], []):
        status, _, errors = hivectl(node, "task", "rerun", entity, *words)
        assert (status, "does not get these signals and requests: signal say (never taken)" in errors) == (0, True)
