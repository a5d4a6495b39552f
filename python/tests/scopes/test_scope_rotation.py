"""A running worker gets a token with another name, and a wider token sets a schedule again."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from rotating_tasks import flow, read, write
from scope_scene import Team, accepted, new_name, step
from waiting_for import SECONDS, eventually

from hive_orchestration import File
from hive_orchestration.testing import Server


@pytest.mark.parametrize(
    ("mode", "had_scope", "revokes"), [("--slots", True, False), ("--slots", False, True), ("--processes", True, True)]
)
@pytest.mark.sampled
def test_running_work_goes_on_once(
    hive_server: Server, tmp_path: Path, mode: str, had_scope: bool, revokes: bool
) -> None:
    client, old, scope = hive_server.client, new_name("old"), ["rotating.*"]
    token_file, source = tmp_path / "token", tmp_path / "source"
    token_file.write_text(client.create_token(old, "worker", task_types=scope if had_scope else []).secret)
    (tmp_path / "next").write_text(client.create_token(new_name("new"), "worker", task_types=scope).secret)
    source.write_text(old)
    (tmp_path / "child").mkdir()
    (tmp_path / "child" / "go").touch()
    environment = {**os.environ, "HIVE_CLIENT_TOKEN_FILE": str(token_file)}
    environment["PYTHONPATH"] = os.pathsep.join(sys.path)
    command = [sys.executable, "-m", "hive_orchestration", "worker", "rotating_tasks", mode, "3"]
    worker = subprocess.Popen(command, env=environment, cwd=Path(__file__).parent)
    try:
        folder, file = str(tmp_path), File(source)
        handles = {
            "read": read.submit(folder, file),
            "write": write.submit(folder),
            "flow": flow.submit(folder, file),
        }
        eventually(lambda: all((tmp_path / name).exists() for name in handles), "all tasks have paused")
        (tmp_path / "next").replace(token_file)
        if revokes:
            client.revoke_token(old)
        (tmp_path / "go").touch()
        results = {name: handle.result(timeout=SECONDS) for name, handle in handles.items()}
        assert (results["read"], results["flow"]) == (old, old * 2)
        assert results["write"].path().read_text() == folder
        assert {(tmp_path / name).read_text() for name in (*handles, "child/read")} == {"run\n"}
    finally:
        (tmp_path / "go").touch()
        worker.terminate()
        worker.wait(SECONDS)


def test_a_schedule_keeps_its_scope_while_the_work_of_a_wider_token_fits(team: Team) -> None:
    def stored_scope() -> object:
        return team.admin.ask("GetSchedule", name=name)["schedule"]["status"]["scope"]

    plan = {"steps": [step("only", team.spec())]}
    name = team.submitter.schedule(plan=plan)
    wider = team.node.token("submitter", ["team*"])
    accepted(wider.send_schedule(name, plan=plan, every_ms=86_400_000))
    assert stored_scope() == team.scope
    accepted(wider.send_schedule(name, plan={"steps": [step("only", team.spec(type="teamwork"))]}))
    assert stored_scope()["task_types"] == ["team*"]
