"""The request that creates tasks, without a node."""

import inspect

from hive_orchestration import Client
from hive_orchestration.client.creating import create_alone
from hive_orchestration.messages.specs import converted_spec
from hive_orchestration.transport.retries import Nodes, Tries


def left_unconverted(options):
    converted_spec("t", None, options)
    return set(options)


def test_an_option_is_converted_alone_as_it_is_among_all_others():
    parameters = inspect.signature(Client.create_task).parameters.values()
    defaults = {one.name: one.default for one in parameters if one.kind is one.KEYWORD_ONLY}
    alone = {left for name, value in defaults.items() for left in left_unconverted({name: value})}
    assert alone == left_unconverted(dict(defaults))
    assert "priority" in alone
    assert "delay" not in alone


def test_each_create_has_its_own_call_id_for_all_its_tries():
    first, second = (next(create_alone({"type": "t"})) for _ in range(2))
    assert len({first.call_id, second.call_id, ""}) == 3
    assert Tries(Nodes(["http://127.0.0.1:1"]), first, 1.0).request.call_id == first.call_id
