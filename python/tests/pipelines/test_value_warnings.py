"""Submit warns of a local script that names a variable which its cached step does not get."""

import json
import re
from typing import Any

from file_rig import Rig


def warned_steps(rig: Rig, words: str, **steps: dict[str, Any]) -> list[str]:
    """The steps that submit warns of. Every warning must contain `words`."""
    ended = rig.try_submit(f"steps: {json.dumps([{'name': name, **one} for name, one in steps.items()])}", "-o", "json")
    assert ended.returncode == 0, ended.stderr
    assert "advice" not in json.loads(ended.stdout)
    assert ended.stderr.count("warning:") == ended.stderr.count(words), ended.stderr
    return sorted(re.findall(r"warning: step \W?([\w/]+)", ended.stderr))


def test_a_local_script_that_names_a_variable_outside_the_key(bare_rig: Rig) -> None:
    bare_rig.write("bin/export.sh", "echo $HIVE_FIRE_TIME $HIVE_ITEM_INDEX $HIVE_STEPS")
    bare_rig.write("bin/other.sh", "date")
    script = {"files": {"run.sh": {"local": "bin/export.sh"}}, "run": "sh run.sh", "cache": True}
    folder = {**script, "files": {"bin": {"local": "bin"}}}
    steps = {
        "file": script,
        "folder": {**folder, "run": "sh bin/export.sh"},
        "outer": {"plan": {"steps": [{"name": "inner", **script}]}},
        "unused": {**folder, "run": "sh bin/other.sh"},
        "listed": {**script, "cache": {"vary": ["HIVE_FIRE_TIME"]}},
        "named": {**script, "run": "sh run.sh $HIVE_FIRE_TIME"},
        "uncached": {**script, "cache": False},
    }
    assert warned_steps(bare_rig, "names HIVE_FIRE_TIME", **steps) == ["file", "folder", "outer/inner"]
    bare_rig.write("bin/export.sh", "ls $HIVE_INPUTS_DIR")
    assert warned_steps(bare_rig, "names HIVE_INPUTS_DIR", file=script) == ["file"]
    whole_list = {**script, "foreach": [1], "cache": {"item_only": False}}
    assert warned_steps(bare_rig, "names HIVE_INPUTS_DIR", file=whole_list) == []


def test_a_shared_script_counts_once_for_the_limit_of_searched_files(bare_rig: Rig) -> None:
    bare_rig.write("run.sh", "echo $HIVE_STEP")
    script = {"files": {"run.sh": {"local": "run.sh"}}, "run": "sh run.sh", "cache": True}
    steps = {f"s{i}": {**script, "run": "sh run.sh $HIVE_STEP"} for i in range(1000)}
    assert warned_steps(bare_rig, "names HIVE_STEP", **steps, last=script) == ["last"]
