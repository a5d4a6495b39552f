"""Values of generated classes keep their JSON form, and each field either arrives unchanged, is reported or is refused.

HIVE_PROPERTY_SEED repeats a class, and HIVE_PROPERTY_SEQUENCES sets how many run.
"""

import json
import os
import re

import pytest
from generated_models import SECRET, Generator
from unprefixed import task

from hive_orchestration import InvalidArgumentError

FIRST_SEED = int(os.environ.get("HIVE_PROPERTY_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("HIVE_PROPERTY_SEQUENCES", "100")))


def signature_of(hint):
    def echo(value): ...

    echo.__annotations__ = {"value": hint, "return": hint}
    return task(echo).signature


def changed_fields(given, arrived, field=""):
    assert type(arrived) is type(given), field
    if isinstance(given, (list, dict)):
        assert len(arrived) == len(given), field
        keys = given if isinstance(given, dict) else range(len(given))
        return set().union(*(changed_fields(given[key], arrived[key], field) for key in keys))
    if not type(given).__name__.startswith("Class"):
        return set() if given == arrived else {field}
    owner, names = type(given).__name__, type(given).__annotations__
    return set().union(*(changed_fields(getattr(given, one), getattr(arrived, one), f"{owner}.{one}") for one in names))


def warned_fields(caplog):
    assert SECRET not in caplog.text
    fields = sorted(re.search(r": (Class\d+\.\w+)", message)[1] for message in caplog.messages)
    caplog.clear()
    return fields


@pytest.mark.parametrize("seed", SEEDS)
def test_each_field_arrives_unchanged_or_is_reported(seed, caplog):
    root = Generator(seed).root()
    sample = root.sample()
    lost = sample.private
    signature = signature_of(root.hint)

    if sample.converted:
        for send in (lambda: signature.payload_of((sample.value,), {}), lambda: signature.encode_result(sample.value)):
            with pytest.raises(InvalidArgumentError) as refused:
                send()
            assert refused.value.field.rpartition(".")[2] in {one.partition(".")[2] for one in sample.converted}
        return

    for _ in range(2):
        payload = json.dumps(signature.payload_of((sample.value,), {}))
    assert payload == json.dumps({"value": sample.json})
    assert changed_fields(sample.value, signature.arguments_of(json.loads(payload), {})["value"]) == lost
    assert warned_fields(caplog) == sorted(lost)

    result = json.dumps(signature.encode_result(sample.value))
    assert result == json.dumps(sample.json)
    assert changed_fields(sample.value, signature.decode_result(json.loads(result))) == lost
    assert warned_fields(caplog) == sorted(lost)

    if isinstance(root.hint, type):  # another member of a union would ignore the field
        for key in sample.json:
            with pytest.raises(InvalidArgumentError):
                signature.arguments_of({"value": {**sample.json, key: [[["wrong"]]]}}, {})
