"""Every function, method and keyword of the package is used by a test against a real node, or by the guide."""

import ast
import inspect
import re
from collections import defaultdict
from pathlib import Path
from typing import Any, Dict, Iterator, List, Set, Tuple

import hive_orchestration
from hive_orchestration import testing

TESTS = Path(__file__).parent
GUIDE = TESTS.parents[1] / "docs/use/tasks.md"  # tests/docs runs its examples
WITHOUT_A_NODE = ("test_parts.py", "test_bad_calls.py")  # what is refused says nothing of what works
INNER = {"ask", "run", "here", "begin", "deliver", "spec_of", "parts_of", "renew", "attempt_files"}  # for the package
INNER |= {"submit_spec", "submit_spec_async"}
MADE_BY_OTHERS = {"Context", "KeyedHandle", "Request", "StepResult", "Subscription", "TaskFunction"}
PASSED_ON_TO = {"new_app": ("Hive", "Worker"), "app_of": ("Worker",), "Hive": ("Worker",)}
PASSED_ON_TO |= {"new_plan": ("PlanBuilder",)}


def calls() -> Iterator[ast.Call]:
    """All calls in tests, snippets and the guide."""
    programs = [path.read_text() for path in TESTS.rglob("*.py") if path.name not in WITHOUT_A_NODE]
    programs += re.findall(r"^```python\n(.*?)^```", GUIDE.read_text(), re.M | re.S)
    for program in programs:
        yield from (node for node in ast.walk(ast.parse(program)) if isinstance(node, ast.Call))


def offered() -> Iterator[Tuple[str, Any]]:
    """What the package offers: functions, classes that are made by hand, and their methods, by the last name."""
    for name in [*hive_orchestration.__all__, "Server", "find_program"]:
        thing = getattr(hive_orchestration, name, None) or getattr(testing, name)
        if not inspect.isclass(thing):
            yield name, thing
        elif not issubclass(thing, (BaseException, str, dict, list)):
            yield name, thing
            for inner, method in inspect.getmembers(thing, inspect.isfunction):
                if method.__module__.startswith("hive_orchestration"):
                    yield inner, method


def test_every_call_and_keyword_is_used_by_a_test() -> None:
    keywords: Dict[str, Set[str]] = defaultdict(set)
    positions: Dict[str, int] = {}
    for call in calls():
        function = call.func.value if isinstance(call.func, ast.Subscript) else call.func  # as in Handle[int](...)
        name = getattr(function, "attr", "") or getattr(function, "id", "")
        for callee in (name, *PASSED_ON_TO.get(name, ())):
            keywords[callee] |= {one.arg for one in call.keywords if one.arg}
        positions[name] = max(positions.get(name, 0), len(call.args))
    positions["PlanBuilder"] = positions["new_plan"]
    unused: List[str] = []
    for name, thing in offered():
        if name.startswith("_") or name in INNER | MADE_BY_OTHERS:
            continue
        if name not in positions:
            unused.append(name)
            continue
        parameters = [one for one in inspect.signature(thing).parameters.values() if one.name != "self"]
        for place, one in enumerate(parameters):
            by_place = one.kind != one.KEYWORD_ONLY and positions.get(name, 0) > place
            if one.default is not one.empty and not by_place and one.name not in keywords[name]:
                unused.append(f"{name}({one.name}=)")
    assert not unused, ", ".join(unused)
