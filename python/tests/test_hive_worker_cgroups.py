"""hive-worker under the limits of a cgroup. Folders stand for the cgroups, and tasks act as the kernel."""

import os

import pytest
from file_rig import Rig
from waiting_for import eventually

from hive_orchestration.testing import Server


@pytest.fixture
def rig(tmp_path):
    with Server() as node, Rig([node], tmp_path) as started:
        yield started


@pytest.mark.parametrize("code", [0, 1])
def test_an_exit_rule_does_not_complete_a_step_whose_child_was_killed_for_memory(rig, code):
    group = rig.folder / "cgroup"
    group.mkdir()
    (group / "memory.limit_in_bytes").write_text("9223372036854771712\n")
    rig.start_worker("--cgroup", str(group))
    _, steps = rig.run(f"""steps:
  - name: count
    run: cd {group}/hive-*/ && echo oom_kill 1 > memory.oom_control; exit {code}
    resources: {{memory: 32MiB}}
    retry: {{max_attempts: 1}}
    on_exit: {{{code}: complete}}""")
    assert steps["count"]["state"] == "failed"
    assert "out of memory: killed at its limit of 32MiB" in rig.ctl("task", "get", steps["count"]["task_id"])


@pytest.mark.parametrize("is_default", [True, False])
def test_a_cpu_quota_leaves_the_slots_alone_and_gives_a_hint_about_the_default(rig, is_default):
    root = rig.folder / "root"
    for path, text in {"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/cpu.max": "50000 100000\n"}.items():
        (root / path).parent.mkdir(parents=True)
        (root / path).write_text(text)
    slots = len(os.sched_getaffinity(0)) if is_default else 4
    rig.start_worker("--detect-root", str(root), slots=None if is_default else slots)
    log = rig.folder / "worker-0" / "log"
    eventually(lambda: f"with {slots} slot" in log.read_text(), "the worker has connected")
    assert ("the CPU quota is lower than the number of slots quota=0.5" in log.read_text()) == is_default
