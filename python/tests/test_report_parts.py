"""A report that has several parts: a result, files, a journal note and the usage of resources."""

import enum
import json
import marshal

import pytest
from durable_scene import in_all_modes, scene  # noqa: F401 - a fixture
from waiting_for import SECONDS

from hive_orchestration import File
from hive_orchestration.reports.encoding import Report, name_of, to_json


class Name(str, enum.Enum):
    TEXT = "text"


@in_all_modes
def test_a_function_that_took_a_signal_returns_a_file(scene):  # noqa: F811
    @scene.workflow(resources={"cpus": 1})
    def function(ctx):
        (ctx.folder / "out").write_text((yield ctx.signal(Name.TEXT)))
        return File(ctx.folder / "out")

    scene.work()
    handle = function.submit()
    handle.signal("text", "hello")
    assert File.of(handle.result(SECONDS)).path().read_text() == "hello"


@pytest.mark.parametrize("body", [{}, {"files": [{"name": "out"}], "content_type": "a/b"}])
@pytest.mark.parametrize("result", [None, 0, {"usage": '"journal":{'}])
@pytest.mark.parametrize("more", [(), ("journal",), ("usage",), ("journal", "usage")])
def test_any_parts_make_one_report_also_from_a_child_process(body, result, more):
    attempt = {"task_id": "task-1", "attempt": 2}
    report = Report("completed", body, b"" if result is None else to_json(result))
    for name in more:
        setattr(report, name, {name: 1})
    received = Report.unpack(marshal.loads(marshal.dumps(report.pack())))
    completed = body if result is None else {**body, "result": result}
    wanted = {**attempt, "completed": completed, **{name: {name: 1} for name in more}}
    assert json.loads(received.encode(name_of(attempt))) == wanted
