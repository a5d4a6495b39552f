"""A name or an option that release 2.0 has removed says what to write instead."""

import pytest

import hive_orchestration
from hive_orchestration import InvalidArgumentError, Worker

PAGE = r"docs/upgrade/2\.0\.md"


def job(): ...


@pytest.mark.parametrize(
    ("statement", "step"),
    [
        ("from hive_orchestration import task", r"@app\.task\(prefix=False\)"),
        ("from hive_orchestration import workflow", r"@app\.workflow\(prefix=False\)"),
        ("from hive_orchestration import HiveExecutor", "submit or map"),
        ("from hive_orchestration.models import Plan", "import it from hive_orchestration"),
    ],
)
def test_a_removed_name_fails_at_import(statement, step):
    with pytest.raises(ImportError, match=f"{step}.*{PAGE}"):
        exec(statement, {})


def test_an_unknown_name_is_still_a_missing_attribute():
    assert not hasattr(hive_orchestration, "tusk")
    assert not hasattr(Worker(), "tusk")


@pytest.mark.parametrize("name", ["task", "workflow"])
def test_a_worker_declares_no_function(name):
    with pytest.raises(AttributeError, match=rf"@app\.{name}\(prefix=False\).*{PAGE}"):
        getattr(Worker(), name)
    with pytest.raises(InvalidArgumentError, match=PAGE):
        Worker(tasks=[job])
