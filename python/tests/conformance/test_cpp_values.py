"""Python and TypeScript call the typed tasks and workflows of C++, and the reverse, with every kind of value."""

import enum
import json
import os
import select
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Optional
from urllib.request import urlopen
from zoneinfo import ZoneInfo

import pytest
from subjects import addresses_of, cpp_program, typescript_program
from waiting_for import START_SECONDS

from hive_orchestration import Context, File, Hive, TaskFailedError
from hive_orchestration.resources.lingering import open_pidfd
from hive_orchestration.testing import find_program

PEER = "hive_values_peer"


class Color(enum.Enum):
    RED = "red"
    BLUE = "blue"


@dataclass
class Tree:
    branches: "list[Tree]"
    label: Optional[str] = None


@dataclass
class Value:
    """As in tests/typed/every_value.hpp."""

    nested: Tree
    flag: bool
    tiny: int
    least: int
    most: int
    single: float
    real: float
    text: str
    answers: list[Optional[bool]]
    pair: tuple[int, int]
    by_number: dict[int, str]
    by_name: dict[str, Color]
    span: timedelta
    at: datetime
    data: bytes
    anything: Any
    custom: int
    maybe: Optional[int] = None


@dataclass
class Parcel:
    value: Value
    attachment: File


VALUE = Value(
    nested=Tree([Tree([], "leaf")]),
    flag=True,
    tiny=-128,
    least=-(2**63),
    most=2**64 - 1,
    single=0.1,
    real=1e22,
    text='naïve 🐝\u2028"\0',
    answers=[True, None],
    pair=(1, 2),
    by_number={-1: "less", 10: "more"},
    by_name={"": Color.RED, "sky": Color.BLUE},
    span=-timedelta(days=2, microseconds=1),
    at=datetime(1969, 7, 20, 21, 17, 40, 5000, ZoneInfo("Europe/Oslo")),
    data=b"\xff\x00\xfe",
    anything={"large": 10**30, "list": [None, 0.5]},
    custom=42,
)

cpp = Hive("cpp")


@cpp.task("echo")
def cpp_echo(value: Value, attachment: File) -> Parcel: ...


@cpp.workflow("flow")
def cpp_flow(ctx: Context, value: Value, attachment: File) -> Parcel: ...


@cpp.workflow("visit")
def cpp_visit(ctx: Context, language: str, content: Parcel) -> Parcel: ...


@cpp.task("append")
def cpp_append(source: File, folder: Path) -> File: ...


@contextmanager
def serving(command, node):
    others = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
    with subprocess.Popen(command, env={**others, **addresses_of([node])}) as process:
        try:
            yield
        finally:
            process.kill()


@contextmanager
def python_worker():
    app = Hive("python", slots=2)

    @app.task("echo")
    def echo(value: Value, attachment: File) -> Parcel:
        return Parcel(value, attachment)

    @app.workflow("flow")
    def flow(ctx: Context, value: Value, attachment: File) -> Parcel:
        echoed = ctx.call(cpp_echo, value, attachment)
        return ctx.call(cpp_flow, echoed.value, echoed.attachment)

    with app:
        yield


@pytest.fixture
def attachment(hive_server, tmp_path):
    (tmp_path / "original").write_text("Python")
    with serving([cpp_program(PEER)], hive_server):
        yield File(tmp_path / "original")


@pytest.mark.parametrize("language", ["python", "typescript"])
def test_every_kind_of_value_travels_between_cpp_and_another_language(hive_server, attachment, language):
    with python_worker() if language == "python" else serving(typescript_program("cpp_values"), hive_server):
        back = cpp_visit.submit(language, Parcel(VALUE, attachment)).result(START_SECONDS)
    assert back.value == VALUE
    assert back.attachment.path().read_text() == "Python"


def test_a_cpp_task_reads_a_file_and_hands_one_over(hive_server, attachment, tmp_path):
    submitted = cpp_append.submit(attachment, tmp_path)
    assert submitted.result(START_SECONDS).path().read_text() == "Python and C++"
    with urlopen(f"{hive_server.url}/api/v1/tasks/{submitted.task_id}?with_result=true") as answer:
        assert len(json.load(answer)["result"]["files"]) == 1  # so the node keeps it


def test_a_cpp_task_refuses_a_value_with_its_path_and_is_not_retried(hive_server, attachment):
    submitted = cpp_echo.submit(replace(VALUE, tiny=128), attachment)
    with pytest.raises(TaskFailedError, match=r"payload\.value\.tiny: must be an integer from -128 to 127"):
        submitted.result(START_SECONDS)
    assert hive_server.client.get_task(submitted.task_id).attempt == 1


def test_a_test_node_ends_when_its_process_is_killed(tmp_path):
    environment = {**os.environ, "HIVED": find_program(), "TMPDIR": str(tmp_path)}
    command = [cpp_program(PEER), "node"]
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline().startswith(b"http://127.0.0.1:")
        (node,) = (
            pid for one in Path(f"/proc/{holder.pid}/task").glob("*/children") for pid in one.read_text().split()
        )
        ending = open_pidfd(int(node))
        holder.kill()
    has_ended, _, _ = select.select([ending], [], [], START_SECONDS)
    os.close(ending)
    assert has_ended
