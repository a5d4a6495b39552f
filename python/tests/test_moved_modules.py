"""The module paths and pickles of release 1.1.0 keep working."""

import base64
import importlib
import json
import os
import pickle
import subprocess
import sys
from datetime import date
from pathlib import Path
from unittest import mock

import pytest
from released_values import RECORDED, URL, values

import hive_orchestration
from hive_orchestration.reports.failures import failure_report
from hive_orchestration.transport import retries

RELEASED = json.loads(RECORDED.read_text())


def loaded(name):
    return pickle.loads(base64.b64decode(RELEASED["pickles"][name]))


@pytest.mark.long
def test_every_released_module_can_be_imported_by_a_new_process():
    program = (
        "import functools, importlib, sys, hive_orchestration\n"
        "assert not {'pydantic', 'msgspec'} & set(sys.modules)\n"
        "assert hive_orchestration.handles.Handle is hive_orchestration.Handle\n"
        "for name in sys.argv[1:]:\n"
        "    module = importlib.import_module(name)\n"
        "    assert module is sys.modules[module.__name__] and module.__file__, name\n"
        "    assert module is functools.reduce(getattr, name.split('.')[1:], hive_orchestration), name\n"
    )
    environment = {**os.environ, "PYTHONPATH": str(Path(hive_orchestration.__file__).parents[1])}
    subprocess.run([sys.executable, "-c", program, *RELEASED["modules"]], env=environment, check=True)


def test_a_program_loads_the_drivers_and_the_outbox_only_when_it_needs_them():
    program = (
        "import sys, hive_orchestration as hive\n"
        "assert not {'hive_orchestration.durable.api', 'hive_orchestration.durable.drivers.steps'} & set(sys.modules)\n"
        "assert hive.Context().step('add', sum, [1, 2]) == 3\n"
        "assert 'hive_orchestration.outbox' not in sys.modules\n"
    )
    environment = {**os.environ, "PYTHONPATH": str(Path(hive_orchestration.__file__).parents[1])}
    subprocess.run([sys.executable, "-c", program], env=environment, check=True)


def test_a_patch_by_the_old_path_reaches_the_moved_module():
    with mock.patch("hive_orchestration.retries._WARN_AFTER", 123):
        assert retries._WARN_AFTER == 123


def test_the_client_keeps_the_paths_of_its_merged_and_moved_parts():
    assert importlib.import_module("hive_orchestration.client.keyed").KeyedHandle is hive_orchestration.KeyedHandle
    assert importlib.import_module("hive_orchestration.client").is_loop_running() is False


@pytest.mark.parametrize("name", ["activity.watch", "requests.Request", "saved.page_of", "spellings.spellings_of"])
def test_the_runtime_keeps_the_paths_of_later_releases(name):
    module, _, member = f"hive_orchestration.durable.{name}".rpartition(".")
    assert hasattr(importlib.import_module(module), member)


def test_a_module_that_never_existed_is_not_found():
    with pytest.raises(ModuleNotFoundError, match="worker_nothing"):
        importlib.import_module("hive_orchestration.worker_nothing")


@pytest.mark.parametrize("name", RELEASED["pickles"])
def test_a_released_pickle_loads_with_all_attributes(name):
    old, new = loaded(name), values()[name]
    assert type(old) is type(new)
    attributes = [*getattr(new, "__dict__", ()), *getattr(new, "__slots__", ())]
    assert [one for one in attributes if hasattr(new, one) and not hasattr(old, one)] == []
    if isinstance(new, BaseException):
        assert (old.args, vars(old)) == (new.args, vars(new))
    elif type(new).__eq__ is not object.__eq__ and name != "StepResult":
        assert old == new


def test_released_pickles_keep_their_behavior():
    function, handle, context, plan = map(loaded, ("TaskFunction", "Handle", "Context", "PlanBuilder"))
    assert (function(2), function.options) == (date(2025, 1, 2), {"priority": 9})
    assert (handle.task_id, handle.client.settings.urls) == ("t-1", (URL,))
    assert (context.item, context.attempt, context.step("add", sum, [1, 2])) == ("a", 2, 3)
    plan.call(function, 2)
    assert len(plan.document()["steps"]) == 3


@pytest.mark.parametrize(
    "name",
    [
        "context.TaskError",
        "codec.MissingAnnotationError",
        "retries.NotReachedError",
        "durable.saved.MalformedJournalError",
    ],
)
def test_a_failure_report_has_the_released_name_of_its_exception(name):
    module, _, kind = f"hive_orchestration.{name}".rpartition(".")
    failure = getattr(importlib.import_module(module), kind)("text")
    assert failure_report(failure, "", None)["error"]["type"] == f"hive_orchestration.{name}"
