"""How a worker sends its reports, and what it does with the answers."""

import threading

import pytest
from fake_node import FakeNode
from scripted_node import Script, assignment
from unprefixed import task
from waiting_for import eventually

from hive_orchestration import Worker
from hive_orchestration.errors import UnavailableError


def next_in_chain(length):
    def on_reports(reports):
        ended = [int(report["task_id"].removeprefix("task-")) for report in reports if "completed" in report]
        return {"tasks": [assignment(number + 1) for number in ended if number < length]}

    return on_reports


def test_the_answer_to_an_end_brings_the_next_task_and_a_late_claim_does_not_repeat_it():
    script, ran = Script(next_in_chain(20)), []

    def job(number):
        ran.append(number)

    with FakeNode(script) as node, Worker(tasks=[task(job)], url=node.url, slots=4):
        script.claims.put([assignment(1)])
        eventually(lambda: len(script.completed()) == 20, "the chain has ended")
        eventually(lambda: script.claim_count == 2, "the second claim waits")
        script.claims.put([assignment(19), assignment(21)])
        eventually(lambda: "task-21" in script.completed(), "the new task has ended")
    assert ran == list(range(1, 22))


def test_a_question_follows_earlier_reports_and_gets_its_own_answer():
    def on_reports(reports):
        return {"items": [{"echo": report.get("progress", {}).get("message")} for report in reports]}

    script, answers, asked = Script(on_reports), [], []

    def job(ctx, number):
        ctx.log("first")
        engine = worker._engine
        answers.append(engine.ask(ctx, ctx.progress_report(0, "blocking")))
        soon = ctx.node_link().ask_soon(ctx.progress_report(0, "soon"))
        eventually(soon.done, "the node has answered")
        answers.append(soon.result())
        asked.append((engine, ctx))

    with FakeNode(script) as node:
        worker = Worker(tasks=[task(job)], url=node.url)
        with worker:
            script.claims.put([assignment(1)])
            eventually(script.completed, "the task has ended")
    assert answers == [{"echo": "blocking"}, {"echo": "soon"}]
    kinds = [list(report)[2] for report in script.reports if "started" not in report]
    assert kinds == ["log", "progress", "progress", "completed"]
    engine, run = asked[0]
    with pytest.raises(UnavailableError, match="has stopped"):
        engine.ask(run, run.progress_report(0, "too late"))


@pytest.mark.parametrize(
    "refusal",
    [
        {"code": "invalid_argument", "detail": "not yet", "field": "rules_level"},
        {"code": "invalid_argument", "detail": "unknown field", "field": "workflows[0].is_guarded"},
        {"code": "failed_precondition", "detail": "not yet", "field": "spec.workflows.is_guarded"},
    ],
)
def test_a_worker_keeps_registering_while_the_rules_level_is_too_low(refusal, caplog):
    script, refused = Script(), threading.Event()

    def answer(action, place, body):
        if place == "sessions" and not refused.is_set():
            refused.set()
            return 400, refusal
        return script(action, place, body)

    def job(number):
        return number

    with FakeNode(answer) as node, Worker(tasks=[task(job)], url=node.url):
        script.claims.put([assignment(1)])
        assert eventually(script.completed, "the task has ended") == ["task-1"]
    assert "waits until all nodes run release 1.4.0" in caplog.text


def test_a_worker_leaves_the_tasks_of_an_older_cluster_untouched_until_it_is_upgraded(caplog):
    script, ran = Script(), []

    def job(number):
        ran.append(number)

    with FakeNode(script) as node, Worker(tasks=[task(job)], url=node.url):
        script.claims.put([{**assignment(1), "journal_level": 22}])
        eventually(lambda: "waits until all nodes run release 1.4.0" in caplog.text, "the worker waits")
        script.claims.put([assignment(2)])
        assert eventually(script.completed, "the task has ended") == ["task-2"]
    assert ran == [2]
