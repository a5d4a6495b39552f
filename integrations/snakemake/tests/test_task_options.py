"""How a job's resources become a task's options."""

import pytest
from snakemake_executor_plugin_hive.task_options import task_options


@pytest.mark.parametrize(
    ("resources", "asked"),
    [
        ({"disk_mb": 9, "tmpdir": "/tmp", "gpu": 0, "mem_mb": None}, {}),
        ({"mem_mb": 2_000_000}, {"memory": "2000000MB"}),
        ({"mem_mb": 5}, {"memory": "200MB"}),
        ({"nvidia_gpu": 2}, {"gpus": "2"}),
        ({"gpus": "0.5"}, {"gpus": "0.5"}),
    ],
)
def test_resources_become_a_request(resources, asked):
    assert task_options(3, resources)["resources"] == {"cpus": 3, **asked}


def test_a_rule_chooses_its_queue_capabilities_and_timeout():
    assert task_options(1, {}, "day")["queue"] == "day"
    assert task_options(0, {"hive_queue": "night", "hive_requires": "a, b", "runtime": 2}, "day") == {
        "resources": {"cpus": 1},
        "queue": "night",
        "required_capabilities": ["a", "b"],
        "run_timeout": 120,
    }


@pytest.mark.parametrize(("name", "value"), [("gpu", "a100:2"), ("mem_mb", -1), ("runtime", "inf"), ("hive_que", "a")])
def test_a_resource_that_cannot_be_translated_is_named(name, value):
    with pytest.raises(ValueError, match=f"the resource {name} "):
        task_options(1, {name: value})
