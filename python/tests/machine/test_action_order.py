"""The order in which a replayer carries out the machine's actions."""

from types import SimpleNamespace

from app_policy import app_policy

from hive_orchestration import Context
from hive_orchestration.durable.drivers.replayer import Replayer
from hive_orchestration.durable.links.link import Answer
from hive_orchestration.durable.machine.calls import Call
from hive_orchestration.durable.machine.work import RUN
from hive_orchestration.durable.rules import Rules


def test_a_cancel_in_an_immediate_answer_stops_the_step_that_starts_with_the_record():
    answer, events = Answer(), []
    answer.set_result({"journal": {"is_cancel_pending": True}})
    link = SimpleNamespace(ask_soon=lambda _: answer, is_draining=lambda: False, is_full=lambda: False)
    step = SimpleNamespace(launch=lambda: events.append("launch"), stop=lambda **_: events.append("stop"))
    left_open = {"entries": [{"key": {"kind": "step", "name": "work", "count": 1}}]}  # so it can start at once
    replayer = Replayer(Context(), link, left_open, Rules(app_policy(), "", ()))
    nap, work = Call("sleep", "nap"), Call("step", "work")
    replayer.add_step(work, lambda _: step)
    with replayer as machine:
        for call, body in [(nap, {"wait": {}}), (work, RUN)]:
            machine.call(call)
            machine.submit(call, body, None)

    replayer.start_early()
    assert events == ["launch", "stop"]
