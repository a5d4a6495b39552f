"""Published state and streams, from the client's side."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from datetime import date

import pytest
from unprefixed import workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    Context,
    DeadlineExceededError,
    InvalidArgumentError,
    NotFoundError,
    PublishedState,
    StreamItem,
    StreamView,
    Worker,
    current_context,
)


def say(words):
    for word in words:
        current_context().emit(word)


@workflow
def speaker(ctx: Context):
    while (request := ctx.request("do")).value is not None:
        if "say" in request.value:
            ctx.step("say", say, request.value["say"])
        for name, value in request.value.get("publish", {}).items():
            ctx.publish(name, value)
        request.reply()
    request.reply()


@pytest.fixture
def run(hive_server):
    with Worker(tasks=[speaker], url=hive_server.url, token=""):
        yield speaker.with_options(unique="k").submit()


def values_of(items):
    return [item.value for item in items]


def test_a_view_drops_only_the_values_of_a_discarded_try():
    view = StreamView()
    for number, (kind, value, try_id) in enumerate(
        [("value", "a", "1"), ("value", None, "2"), ("value", "b", "1"), ("discard", None, "1"), ("value", "c", "3")]
    ):
        view.add(StreamItem(str(number), kind, value, try_id, "say"))
    assert view.values == [None, "c"]


def test_a_stream_continues_behind_any_item_and_ends_with_its_task(run):
    run.request("do", {"say": ["a", None, {"b": [1]}]})
    stream = run.stream(timeout=0.05)
    first = next(stream)
    assert (first.kind, first.value, first.step, stream.after) == ("value", "a", "say", first.id)
    assert values_of([next(stream), next(stream)]) == [None, {"b": [1]}]
    with pytest.raises(DeadlineExceededError, match=r"has emitted nothing within 0\.05 s"):
        next(stream)
    run.request("do", {"say": ["c"]})
    run.request("do")
    run.result(SECONDS)
    assert [(item.value, item.step) for item in stream] == [("c", "say#2")]
    assert values_of(run.stream(after=first.id)) == [None, {"b": [1]}, "c"]
    assert values_of(run.client.stream_task(run.task_id, stream.after)) == []


def test_a_stream_by_key_waits_for_a_task_and_then_for_the_next_one(hive_server):
    handle = speaker.keyed("k")
    stream = hive_server.client.stream_task(None, unique_key="k", timeout=SECONDS, result_type=str)
    with Worker(tasks=[speaker]), ThreadPoolExecutor(1) as reader:
        for word in ("first", "second"):
            read = reader.submit(values_of, stream)
            handle.request("do", {"say": [word]})
            handle.request("do")
            assert read.result(SECONDS) == [word]
            stream = handle.stream(stream.after, timeout=SECONDS)


def test_an_item_that_does_not_fit_its_type_is_not_skipped(run):
    run.request("do", {"say": ["2030-01-01", 5]})
    stream = run.stream(result_type=date)
    assert next(stream).value == date(2030, 1, 1)
    for _ in range(2):
        with pytest.raises(InvalidArgumentError, match="to skip this item"):
            next(stream)


def test_a_stream_and_a_request_outlast_a_restart_of_the_node(run, hive_server):
    with ThreadPoolExecutor() as threads:
        stream = run.stream(timeout=3 * SECONDS)
        run.request("do", {"say": ["before"]})
        assert next(stream).value == "before"
        rest = threads.submit(values_of, stream)
        asked = threads.submit(run.request, "never taken", timeout=3 * SECONDS)
        eventually(lambda: "never taken" in [entry.name for entry in run.journal()], "the request has arrived")
        hive_server.kill()
        hive_server.start()
        run.request("do", {"say": ["after"]})
        run.request("do")
        assert rest.result() == ["after"]
        assert asked.exception().code == "request_unanswered"
    assert [entry.name for entry in run.journal() if entry.name.startswith("never")] == ["never taken"]


def test_a_published_state_names_its_revision_and_its_place_in_the_stream(run):
    client = run.client
    run.request("do", {"say": ["old"], "publish": {"day": "2030-01-01", "count": 0}})
    state = run.published_state()
    assert state == PublishedState(
        {"count": 0, "day": "2030-01-01"}, state.revision, state.stream_after, run.task_id, state.state
    )
    assert client.get_published(run.task_id, "count", 9) == 0
    assert client.get_published(None, "day", unique_key="k", result_type=date) == date(2030, 1, 1)
    with pytest.raises(DeadlineExceededError, match="has published no change"):
        run.published_state(after=state.revision, timeout=0.05)

    run.request("do", {"say": ["new"], "publish": {"day": None}})
    assert next(run.stream(state.stream_after)).value == "new"
    assert client.get_published_state(None, unique_key="k", after=state.revision, timeout=SECONDS).values == {
        "count": 0
    }
    with pytest.raises(NotFoundError):
        client.get_published("task-00000000000zz")


def test_a_watch_yields_each_change_of_its_name_and_ends_with_its_task(run):
    watch = run.watch("day", "unknown", timeout=SECONDS, result_type=date)
    assert next(watch) == "unknown"
    run.request("do", {"publish": {"day": "2030-01-01"}})
    assert next(watch) == date(2030, 1, 1)
    run.request("do", {"publish": {"other": 1}})
    run.request("do")
    assert list(watch) == []


def test_a_watch_by_key_waits_for_the_first_task(hive_server):
    watch = hive_server.client.watch_published(None, "n", 0, unique_key="k", timeout=SECONDS, result_type=int)
    assert next(watch) == 0
    with Worker(tasks=[speaker]), ThreadPoolExecutor(1) as reader:
        change = reader.submit(next, watch)
        speaker.keyed("k").signal("do", {"publish": {"n": 1}})
        assert change.result(SECONDS) == 1


def test_a_watch_by_key_yields_the_default_until_the_next_run_publishes(hive_server):
    keyed = speaker.keyed("k")
    watch = keyed.watch("n", "none", timeout=SECONDS)
    with Worker(tasks=[speaker]):
        first = keyed.signal("do", {"publish": {"n": 1}})
        keyed.request("do")
        hive_server.client.get_task(first.task_id, wait=SECONDS)
        assert next(watch) == 1
        keyed.request("do", {"publish": {"other": 1}})
        assert next(watch) == keyed.published("n", "none") == "none"
        keyed.request("do", {"publish": {"n": 2}})
        assert next(watch) == 2


def test_async_for_reads_both_and_loses_nothing_to_a_cancel(run):
    async def read():
        stream = run.stream()
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(stream.__anext__(), 0.05)
        await run.request("do", {"say": ["a", "b"], "publish": {"n": 1}})
        await run.request("do")
        assert (await run.published_state()).values == {"n": 1}
        return [item.value async for item in stream], [values async for values in run.watch()]

    assert asyncio.run(read()) == (["a", "b"], [{"n": 1}])
