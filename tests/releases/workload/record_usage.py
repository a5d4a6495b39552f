"""Logs the work of real clients and workers. scripts/dev/releases/record-release runs it: record_usage.py FOLDER.

HIVED and PYTHONPATH must name the release's node and Python package. FOLDER gets `data`, the folder of a cluster's only
member. It holds the whole log, and the state that the log has led to. All plans and apps have edition 2028. They reach
rules that the generated logs lack, such as those of sub-plans, fingerprints and reruns.
"""

import subprocess
import sys
from contextlib import suppress
from pathlib import Path

from hive_orchestration.base.ports import reserve_port
from record import fill_stock, leave_app_runs, leave_workflows, stop_at_gate, store_folder, suspend_orders, with_edition
from scene import CHECKOUT, HERE, LANGUAGES, PATIENCE_S, Scene, running_scene, wait_until

EXAMPLES = CHECKOUT / "examples"


def finish(scene: Scene, state: str, *command: str | Path) -> str:
    """Runs a hivectl command that starts a plan, and waits until the plan has ended in this state."""
    plan = str(scene.ask("plan", *command)["plan_id"])
    expect(scene, plan, state)
    return plan


def expect(scene: Scene, plan: str, state: str) -> None:
    task = scene.node.client.get_task(plan.replace("plan-", "task-"), wait=PATIENCE_S)
    if task.state != state:
        sys.exit(f"{plan} is {task.state}, not {state}:\n{scene.run('task', 'explain', task.id).decode()}")


def run_examples(scene: Scene) -> None:
    for name in ("nothing_to_do", "test_matrix", "wait_until_ready", "word_counts"):
        finish(scene, "completed", "submit", EXAMPLES / f"plans/{name}.yaml")

    def approve(plan: str) -> bool:
        with suppress(RuntimeError):  # it does not ask yet
            return bool(scene.run("plan", "approve", plan))
        return False

    release = scene.ask("plan", "submit", EXAMPLES / "plans/release.yaml", "-p", "version=1.4")["plan_id"]
    wait_until("the release is approved", lambda: approve(release))
    expect(scene, release, "completed")

    pipeline = EXAMPLES / "paired_reads"
    subprocess.run([sys.executable, pipeline / "make_samples.py", scene.folder / "reads", "3"], check=True)
    submit = ("submit", pipeline / "plan.yaml", "-p", "samples=@reads/sheet.csv", "-p", "reference=reads/reference.fa")
    finish(scene, "completed", *submit)
    cached = finish(scene, "completed", *submit)
    with (scene.folder / "reads/reference.fa").open("a") as reference:
        reference.write(">more\nACGT\n")
    finish(scene, "completed", "rerun", cached, "--from", "sample")


def run_guarded(scene: Scene) -> None:
    inbox, names = scene.folder / "inbox", scene.folder / "names.txt"
    inbox.mkdir()
    for name in ("a", "b", ".hidden"):
        (inbox / name).write_text(name)
    names.write_text("alice\n")
    inputs = ("-p", "inbox=inbox", "-p", "names=names.txt", "-p", "suffix=a b; c")
    failed = finish(scene, "failed", "submit", HERE / "guarded.yaml", *inputs, "-p", "fails=true")
    scene.run("plan", "retry", failed)
    expect(scene, failed, "failed")
    (inbox / "c").write_text("new")
    finish(scene, "completed", "rerun", failed, "--failed", "-p", "fails=false")
    names.write_text("bob\n")
    (scene.folder / "edited.yaml").write_text((HERE / "guarded.yaml").read_text().replace("> both", "| sort > both"))
    finish(scene, "completed", "rerun", failed, "--failed", "--file", "edited.yaml", "-p", "fails=false")
    scene.run("plan", "define", HERE / "guarded.yaml")
    scene.run("task", "purge", finish(scene, "completed", "run", "guarded", *inputs).replace("plan-", "task-"))
    scene.run("schedule", "create", "yearly", "--cron", "@yearly", "--definition", "guarded", *inputs)
    expect(scene, scene.ask("schedule", "trigger", "yearly")["task_ids"][0], "completed")


def run_gated(scene: Scene) -> None:
    store_folder(scene)
    signaled, canceled, _waiting = (stop_at_gate(scene, with_edition(scene, "gated")) for _ in range(3))
    scene.run("task", "signal", signaled, "go")
    scene.run("plan", "cancel", canceled)
    expect(scene, signaled, "completed")
    expect(scene, canceled, "canceled")


def run_workflows(scene: Scene, language: str) -> None:
    client = scene.node.client
    approved = suspend_orders(scene, language)[f"{language} approved"]
    client.signal_task(approved, "go", "late")
    scene.result(approved)
    leave_workflows(scene, language)
    left = leave_app_runs(scene, language)
    client.signal_task(left["orders"]["completed"], "go", "ship")
    client.cancel_task(left["orders"]["canceled"])
    client.signal_task(left["asked"], "confirm", "yes")
    scene.result(left["buyers"][0])
    (scene.folder / "outage").unlink()
    fill_stock(scene, language, "kept")
    expect(scene, left["orders"]["canceled"], "canceled")


def record(folder: Path) -> None:
    endpoint = f"127.0.0.1:{reserve_port()}"
    (folder / "store").mkdir()
    member = {
        "HIVE_NODE_LISTEN": endpoint,
        "HIVE_CLUSTER_NAME": "usage",
        "HIVE_CLUSTER_NODE_ID": "1",
        "HIVE_CLUSTER_PEERS": f"1={endpoint}",
        "HIVE_FILES_STORE": str(folder / "store"),
    }
    with running_scene(folder, cpp_worker=(), settings=member) as scene:
        wait_until("the rules are raised", lambda: scene.ask("cluster", "status").get("rules_level", 0) >= 23)
        run_examples(scene)
        run_guarded(scene)
        run_gated(scene)
        for language in LANGUAGES:
            run_workflows(scene, language)
        scene.run("debug", "check")
        scene.node.stop()


if __name__ == "__main__":
    record(Path(sys.argv[1]).resolve())
