"""An app's submits take shortcuts, which must not change what is sent or refused."""

import asyncio
import threading
from typing import Any, Optional

import pytest
from fake_node import FakeNode
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import InvalidArgumentError
from hive_orchestration.values.references import Referable


@pytest.fixture(autouse=True)
def _without_files(monkeypatch):
    monkeypatch.setattr(Referable, "is_in_use", False)


def echo(payload: Any) -> Any:
    return payload


def test_a_call_inherits_nothing_from_earlier_ones():
    app = new_app("shop")
    function = app.task("echo", backoff=1)(echo)
    specs = [function.spec_of((value,), {}) for value in (b"a", 1, None)]
    specs.append(function.with_options(queue="mail").spec_of((None,), {}))
    app.on_submit(lambda call: call.labels.update(user="ada"))
    specs.append(function.spec_of((None,), {}))

    assert len({spec.pop("idempotency_key") for spec in specs}) == 5
    common = {"type": "shop.echo", "retry": {"backoff_initial_ms": 1000, "fallback_attempts": 10}}
    assert specs == [
        {**common, "payload": {"base64": "YQ=="}, "content_type": "application/octet-stream"},
        {**common, "payload": 1},
        common,
        {**common, "queue": "mail"},
        {**common, "context_labels": {"user": "ada"}},
    ]
    assert function.with_options(idempotency_key="mine").spec_of((1,), {})["idempotency_key"] == "mine"


@pytest.mark.parametrize(("hint", "fit", "unfit"), [(int, 1, True), (str, "", None), (Optional[float], None, "1")])
def test_a_scalar_of_another_type_is_refused(hint, fit, unfit):
    def typed(payload: hint) -> hint: ...

    signature = new_app("shop").task(typed).signature
    for convert in (
        lambda value: signature.payload_of((value,), {}),
        lambda value: signature.arguments_of(value, {})["payload"],
        signature.encode_result,
    ):
        assert convert(fit) == fit
        with pytest.raises(InvalidArgumentError):
            convert(unfit)


def test_submits_behind_a_stalled_one_share_a_request_and_outlast_its_cancel():
    batches, has_arrived, may_answer = [], threading.Event(), threading.Event()

    def answer(_action, _place, specs):
        batches.append([spec["payload"] for spec in specs])
        if not has_arrived.is_set():
            has_arrived.set()
            may_answer.wait(SECONDS)
        return 200, {"items": [{"task_id": f"task-{spec['payload']}", "state": "queued"} for spec in specs]}

    async def main(function):
        first = asyncio.ensure_future(function.submit_async(0))
        await asyncio.to_thread(has_arrived.wait, SECONDS)
        others = asyncio.gather(*map(function.submit_async, range(1, 50)))
        first.cancel()
        handles = [*await others, await function.submit_async(50)]
        assert [handle.task_id for handle in handles] == [f"task-{number}" for number in range(1, 51)]

    with FakeNode(answer) as node:
        app = new_app("shop", url=node.url, token="")
        asyncio.run(main(app.task(submit_timeout=SECONDS)(echo)))
        may_answer.set()
    assert max(map(len, batches)) > 1


def test_only_the_first_of_several_groups_of_submits_is_split(monkeypatch):
    monkeypatch.setattr("hive_orchestration.client.creating._SAME_DEADLINE_SECONDS", float("inf"))
    sizes = []

    def answer(_action, _place, specs):
        sizes.append(len(specs))
        return 200, {"items": [{"task_id": f"task-{spec['payload']}", "state": "queued"} for spec in specs]}

    async def main(function):
        for _ in range(3):
            await asyncio.gather(*map(function.submit_async, range(10)))

    with FakeNode(answer) as node:
        app = new_app("shop", url=node.url, token="")
        asyncio.run(main(app.task(submit_timeout=SECONDS)(echo)))
    assert sorted(sizes) == [1, 9, 10, 10]
