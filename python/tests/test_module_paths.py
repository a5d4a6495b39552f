"""Which modules a program loads, and the paths under which journals store the package's exceptions."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

import hive_orchestration
from hive_orchestration import TaskError
from hive_orchestration.reports.failures import failure_report
from hive_orchestration.transport.retries import NotReachedError
from hive_orchestration.values.codec import MissingAnnotationError


def test_a_program_loads_the_drivers_and_the_outbox_only_when_it_needs_them():
    program = (
        "import sys, hive_orchestration as hive\n"
        "assert not {'hive_orchestration.durable.api', 'hive_orchestration.durable.drivers.steps'} & set(sys.modules)\n"
        "assert hive.Context().step('add', sum, [1, 2]) == 3\n"
        "assert not {'hive_orchestration.outbox', 'aiohttp', 'http.cookiejar'} & set(sys.modules)\n"
    )
    environment = {**os.environ, "PYTHONPATH": str(Path(hive_orchestration.__file__).parents[1])}
    subprocess.run([sys.executable, "-c", program], env=environment, check=True)


@pytest.mark.parametrize(
    ("kind", "name"),
    [
        (TaskError, "context.TaskError"),
        (MissingAnnotationError, "codec.MissingAnnotationError"),
        (NotReachedError, "retries.NotReachedError"),
    ],
)
def test_a_failure_report_has_the_released_name_of_its_exception(kind, name):
    assert failure_report(kind("text"), "", None)["error"]["type"] == f"hive_orchestration.{name}"
