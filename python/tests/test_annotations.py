"""Annotations that are postponed, or that name something which does not exist at run time."""

import sys
import types
from datetime import date
from decimal import Decimal

import pytest
from unprefixed import task

from hive_orchestration import Context, InvalidArgumentError, Worker

SECONDS = 20

PROGRAM = """
from dataclasses import dataclass
from datetime import date
from typing import TYPE_CHECKING
from hive_orchestration import Hive
if TYPE_CHECKING:
    from collections.abc import Sequence
    from decimal import Decimal
    from hive_orchestration import Context

app = Hive("shop")

@app.task("count", prefix=False)
def count(words: Sequence[str], run: Context, day: date | None = None, price: Decimal = 0) -> Count:
    return Count(len(words), run.attempt, day)

@dataclass
class Count:
    words: int
    attempt: int
    day: date

def make():
    @dataclass
    class Local:
        day: date

    @app.task("local", prefix=False)
    def local(value: Local) -> str:
        return type(value).__name__
    return local, Local
"""

# Annotations are postponed without the import too.
HEADS = ["from __future__ import annotations", ""]


@pytest.mark.parametrize("head", HEADS)
def test_a_name_that_only_a_type_checker_imports_does_not_spoil_the_others(head, hive_server, monkeypatch):
    program = types.ModuleType("annotated_app")
    monkeypatch.setitem(sys.modules, program.__name__, program)
    exec(head + PROGRAM, vars(program))
    local, local_type = program.make()
    day = date(2025, 1, 2)
    with program.app:
        assert program.count.submit(["a", "b"], day).result(SECONDS) == program.Count(2, 1, day)
        assert local.submit(local_type(day)).result(SECONDS) == "Local"
    with pytest.raises(InvalidArgumentError, match=r"payload\.price.*imported at run time"):
        program.count.submit([], price=Decimal(1))


def test_the_context_is_found_by_its_annotation_at_any_position(hive_server):
    @task
    def first(context: Context, word: str):
        return [word, context.attempt]

    @task
    def middle(word: str, run: Context, other: str = ""):
        return [word + other, run.attempt]

    @task
    def keyword(payload, *, run: Context):
        return [payload, run.attempt]

    assert [first("a"), middle("a", "b"), keyword("c")] == [["a", 0], ["ab", 0], ["c", 0]]
    with Worker(tasks=[first, middle, keyword]):
        handles = [first.submit("a"), middle.submit("a", "b"), keyword.submit("c")]
        assert [handle.result(SECONDS) for handle in handles] == [["a", 1], ["ab", 1], ["c", 1]]
