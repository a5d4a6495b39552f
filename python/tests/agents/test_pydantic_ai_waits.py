"""Agents that wait for a person or another system, without a worker."""

import json
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest
from pydantic_ai import Agent, ApprovalRequired, DeferredToolRequests, DeferredToolResults, RunContext, Tool
from pydantic_ai.capabilities import HandleDeferredToolCalls, RetryOnModelErrors
from pydantic_ai.exceptions import ModelRateLimitError
from pydantic_ai.models.test import TestModel
from scripted_agents import SECONDS, Script, agent_of, asking, result_of, running, stream_of, tool_results
from unprefixed import workflow
from waiting_for import eventually

from hive_orchestration import Context, HiveError, InvalidArgumentError, Worker, get_client, get_task
from hive_orchestration.pydantic_ai import HiveDurability, fail_external_event, resolve_external_event

pytestmark = pytest.mark.usefixtures("node")


@pytest.fixture
def refunds():
    return []


@pytest.fixture
def refund(refunds):
    def refund(order: str) -> str:
        refunds.append(order)
        return f"refunded {order}"

    return Tool(refund, requires_approval=True)


def refunding(*orders):
    return Script([("refund", {"order": order}) for order in orders], tool_results)


def open_approvals(run):
    """By their prompts, once the run has suspended."""
    eventually(lambda: get_task(run.task_id).reason == "suspended", "the run is suspended")
    return dict(sorted((one.prompt, one.name) for one in run.journal() if one.kind == "approval" and not one.outcome))


def test_each_call_waits_for_its_own_approval_without_a_worker(refund, refunds):
    script = refunding("a", "b", "c")
    function = workflow("refunds")(asking(agent_of(script, refund)))
    with Worker(tasks=[function]):
        run = function.submit()
        questions = open_approvals(run)
    assert (list(questions), refunds) == ([f'refund {{"order": "{order}"}}' for order in "abc"], [])
    first, second, third = questions.values()
    run.approve(third, reject=True)
    run.approve(second)
    run.approve(first, reject=True, message="Too late.")
    with Worker(tasks=[function], replay_always=True):
        assert json.loads(run.result(timeout=SECONDS)) == ["Too late.", "refunded b", "The tool call was denied."]
    assert (script.calls, refunds) == ([0, 1], ["b"])
    announced = [
        {"type": "approval", "tool": "refund", "prompt": text, "name": name} for text, name in questions.items()
    ]
    assert stream_of(run)[:4] == [*announced, {"type": "tool", "tool": "refund"}]


def test_a_reader_of_the_stream_can_approve_at_once_but_not_twice(refund, refunds):
    call = [("refund", {"order": "a"})]
    names = []
    with running(asking(agent_of(Script(call, call, "done"), refund))) as run:
        for item in run.stream(timeout=SECONDS):
            if item.kind == "value" and item.value["type"] == "approval":
                names.append(item.value["name"])
                if len(names) == 2:
                    with pytest.raises(HiveError):
                        run.approve(names[0])
                run.approve(names[-1], reject=len(names) == 2)
    assert (len(set(names)), refunds) == (2, ["a"])


def test_a_retried_announcement_leaves_out_an_answered_approval(refund, monkeypatch):
    emit, failed = Context.emit, []

    def fail_once_answered(context, value):
        emit(context, value)
        if value["type"] == "approval" and not failed:
            with ThreadPoolExecutor(1) as reader:
                failed.append(reader.submit(get_client().approve_task, context.task_id, value["name"]).result())
            raise OSError

    monkeypatch.setattr(Context, "emit", fail_once_answered)
    with running(asking(agent_of(refunding("a", "b"), refund))) as run:
        announced = (item.value for item in run.stream(timeout=SECONDS) if item.kind == "value")
        run.approve(next(value["name"] for value in announced if '"b"' in value["prompt"]))
        run.result(timeout=SECONDS)
    assert [value["prompt"] for value in stream_of(run) if value["type"] == "approval"] == ['refund {"order": "b"}']


def test_an_unanswered_approval_denies_the_call_and_long_arguments_are_cut(refund, refunds):
    agent = agent_of(refunding("\N{SNOWMAN}" * 5000), refund, approval_timeout=0.05, approvers=["ada"])
    with running(asking(agent)) as run:
        assert json.loads(run.result(timeout=SECONDS)) == ["Nobody approved the tool call in time."]
    [approval] = [entry for entry in run.journal() if entry.kind == "approval"]
    assert approval.prompt.endswith("too long to show in full]")
    assert (approval.approvers, refunds) == (["ada"], [])


@pytest.mark.parametrize("is_agents_type", [True, False])
def test_an_agent_that_returns_its_deferred_calls_still_does(refund, is_agents_type):
    output_type = [str, DeferredToolRequests]
    durability = HiveDurability(ask_approvals=is_agents_type)
    own_type = output_type if is_agents_type else str
    agent = Agent(refunding("a").model, name="agent", tools=[refund], output_type=own_type, capabilities=[durability])

    async def ask(ctx: Context):
        first = await agent.run("go", output_type=output_type)
        results = first.output.build_results(approve_all=True)
        return (await agent.run(message_history=first.all_messages(), deferred_tool_results=results)).output

    assert result_of(ask) == '["refunded a"]'


@pytest.mark.parametrize(
    ("ending", "expected"),
    [
        ("resolve", "refunded a"),
        ("fail", "the reviewer left"),
        ("timeout", "No answer within"),
        ("at once", "refunded"),
    ],
)
def test_a_handler_with_a_resume_token_is_asked_once(refund, ending, expected):
    asked = []

    def hand_on(_, requests, token):
        asked.append((token, requests.approvals[0].tool_call_id))
        return requests.build_results(approve_all=True) if ending == "at once" else None

    handler = HandleDeferredToolCalls(hand_on, timeout=timedelta(seconds=0.05 if ending == "timeout" else SECONDS))
    with running(asking(agent_of(refunding("a"), refund, capabilities=[handler]))) as run:
        [(token, call_id)] = eventually(lambda: asked, "the handler has the token")
        if ending == "resolve":
            resolve_external_event(token, DeferredToolResults(approvals={call_id: True}))
        elif ending == "fail":
            fail_external_event(token, "the reviewer left")
        assert expected in run.result(timeout=SECONDS)
    assert len(asked) == 1


def test_a_wrong_token_is_refused():
    with pytest.raises(InvalidArgumentError, match="token"):
        resolve_external_event("task-1/paid", True)


def test_a_tool_can_ask_for_approval_by_raising():
    tries = []

    def delete(run: RunContext) -> str:
        tries.append(run.tool_call_approved)
        if not run.tool_call_approved:
            raise ApprovalRequired
        return "deleted"

    with running(asking(agent_of(Script([("delete", {})], tool_results), delete))) as run:
        run.approve(run.wait_until_asked(timeout=SECONDS).name)
        assert run.result(timeout=SECONDS) == '["deleted"]'
    assert tries == [False, True]


@pytest.mark.parametrize("was_streaming", [True, False])
@pytest.mark.sampled
def test_a_waiting_run_survives_a_deployment_with_other_instructions_tools_and_options(refund, refunds, was_streaming):
    def release(stream, *tools, **options):
        model, durability = TestModel(call_tools=["refund"]), HiveDurability(stream=stream)
        agent = Agent(model, name="agent", tools=[refund, *tools], capabilities=[durability], **options)
        return workflow(f"deployed-{was_streaming}")(asking(agent))

    old = release(was_streaming, instructions="Be kind.")
    with Worker(tasks=[old]):
        run = old.submit()
        [name] = open_approvals(run).values()
    new = release(
        not was_streaming, Tool(lambda: None, name="new"), instructions="Be brief.", model_settings={"seed": 1}
    )
    assert not Worker(tasks=[new]).rehearse()
    run.approve(name)
    with Worker(tasks=[new]):
        assert "refunded" in run.result(timeout=SECONDS)
    assert len(refunds) == 1


def test_the_librarys_own_backoff_is_a_durable_sleep():
    failures = [ModelRateLimitError("m", "slow down", retry_after=0.05)]

    def answer(_):
        if failures:
            raise failures.pop()
        return "done"

    agent = agent_of(Script(answer), capabilities=[RetryOnModelErrors()], model_steps={"max_attempts": 1})
    with running(asking(agent)) as run:
        assert run.result(timeout=SECONDS) == "done"
    assert [(one.kind, one.outcome) for one in run.journal()] == [
        ("step", "failed"),
        ("sleep", "completed"),
        ("step", "completed"),
    ]
