"""Leaves unfinished work in a data folder, for resume_test.py. record-release runs it: record.py FOLDER.

HIVED and PYTHONPATH must name the release's node and Python package. FOLDER gets `data`, the folder of the killed node,
and `work.json`, which has the ids and what the release reported about them.
"""

import hashlib
import itertools
import json
import subprocess
import sys
from pathlib import Path
from typing import Any

from hive_orchestration.testing import Server
from scene import HERE, LANGUAGES, STEP_RECORD, Scene, running_scene, wait_until


def wait_for_entry(scene: Scene, task: str, name: str) -> None:
    client = scene.node.client

    def is_waiting() -> bool:
        is_open = any(entry.name == name and not entry.outcome for entry in client.get_journal(task))
        return is_open and client.get_task(task).reason == "suspended"

    wait_until(f"{task} is suspended at {name}", is_waiting)


def suspend_orders(scene: Scene, language: str) -> dict[str, str]:
    """One function waits for its approval and has a signal that it has not taken. The other waits for its signal."""
    unapproved, approved = (scene.node.client.create_task(f"{language}_order", STEP_RECORD) for _ in range(2))
    for task in (unapproved, approved):
        wait_for_entry(scene, task, "release")
    scene.run("task", "signal", unapproved, "go", '"early"')
    scene.run("task", "approve", approved, "--message", "before")
    wait_for_entry(scene, approved, "go")
    return {f"{language} unapproved": unapproved, f"{language} approved": approved}


def suspend_cpp(scene: Scene) -> dict[str, str]:
    """The functions are in tests/integration/support/durable_handlers.cpp."""
    journaled, restarted = (scene.node.client.create_task(name, STEP_RECORD) for name in ("journaled", "restarting"))
    for number in "123":
        scene.run("task", "signal", restarted, "n", number)
    wait_for_entry(scene, journaled, "go")
    wait_for_entry(scene, restarted, "release")
    return {"cpp journaled": journaled, "cpp restarted": restarted}


def leave_workflows(scene: Scene, language: str) -> dict[str, Any]:
    """A suspended and a parked workflow, a stream with a retracted value, and an entity that has restarted once."""
    client = scene.node.client
    suspended, parked, story = (client.create_task(f"{language}_{name}") for name in ("trip", "trip", "story"))
    for task in (suspended, parked, story):
        wait_for_entry(scene, task, "go")
    client.signal_task(parked, "go", "early")
    wait_until("the workflow is parked", lambda: client.get_task(parked).reason == "parked")

    account = client.keyed(f"account:{language}", f"{language}_account", {})
    entity = account.signal("deposit", 1).task_id
    for cents in (2, 4):
        account.request("deposit", cents)
    wait_until("the entity is suspended", lambda: client.get_task(entity).reason == "suspended")
    return {
        "suspended": suspended,
        "parked": parked,
        "booked": {task: client.get_published(task, "booked") for task in (suspended, parked)},
        "story": story,
        "stream_ids": [item.id for item in itertools.islice(client.stream_task(story), 3)],
        "entity": entity,
    }


def leave_app_runs(scene: Scene, language: str) -> dict[str, Any]:
    """Leaves orders in and after their undo blocks, two open asks, and an entity that was canceled with its state."""
    client = scene.node.client
    orders = {end: client.create_task(f"{language}.order") for end in ("completed", "failed", "canceled", "undoing")}
    for task in orders.values():
        wait_for_entry(scene, task, "go")
    (scene.folder / "outage").touch()
    client.signal_task(orders["undoing"], "go", "fail")
    wait_for_entry(scene, orders["undoing"], "refund")

    buyers = []
    for count in (2, 4):  # the entity takes the first ask, and the second waits behind it
        buyers.append(client.create_task(f"{language}.buyer", {"count": count}))
        wait_until("the buyer waits", lambda: client.get_task(buyers[-1]).reason == "suspended")
    asked = client.find_task(unique_key=f"asked:{language}").id
    wait_for_entry(scene, asked, "confirm")

    canceled = fill_stock(scene, language, "canceled")
    client.cancel_task(canceled)
    wait_until("the entity is canceled", lambda: client.get_task(canceled).state == "canceled")
    charged = {task: client.get_published(task, "charged") for task in orders.values()}
    return {"orders": orders, "charged": charged, "buyers": buyers, "asked": asked, "canceled": canceled}


def fill_stock(scene: Scene, language: str, name: str) -> str:
    """Starts an app's entity, which restarts once and then stays in its worker's memory. Returns its task."""
    stock = scene.node.client.keyed(f"{name}:{language}", f"{language}.stock", {})
    task = stock.signal("add", 1).task_id
    for count in (2, 4):
        stock.request("add", count)
    return task


def scatter_labels(data: Path) -> dict[str, list[str]]:
    """Gives a new folder a sorted run. Returns the tasks that have some of the labels.

    The first batch fills a page of the label index for each label. The second adds a row to each of those pages, so its
    checkpoint writes a sorted run."""
    groups = [{f"l{label}": str(group) for label in range(32)} for group in range(10)]
    tasks: list[str] = []
    for count in (160, 1):
        with Server(data_dir=data) as node:
            tasks += node.client.create_tasks({"task_type": "labeled", "labels": one} for one in groups * count)
            node.stop()
    return {f"l{group}={group}": tasks[group :: len(groups)] for group in (0, 9)}


def storage_format(data: Path) -> int:
    words = subprocess.check_output(["mdb_dump", "-s", "hive", data], text=True).split()
    return int(words[words.index(b"format_version".hex()) + 1], 16)


def run_definitions(scene: Scene) -> dict[str, Any]:
    """Stores two versions of a definition and a schedule, and fills the cache."""
    (scene.folder / "texts").mkdir()
    (scene.folder / "texts/a").write_text("one\n")
    (scene.folder / "texts/b").write_text("two\n")
    (scene.folder / "second.yaml").write_text((HERE / "shout.yaml").read_text().replace(": hello", ": welcome"))
    scene.run("plan", "define", HERE / "shout.yaml")
    scene.run("plan", "define", "second.yaml")
    plan = scene.ask("plan", "run", "shout@1", "-p", "source=@texts")["plan_id"]
    scene.result(plan)
    scene.run("schedule", "create", "daily", "--cron", "@daily", "--definition", "shout", "-p", "source=@texts")
    scene.run("schedule", "pause", "daily")
    keys = [entry["key"] for entry in scene.ask("cache", "list")]
    return {"plan": plan, "source": scene.ask("file", "put", "texts"), "cache_keys": keys}


def store_folder(scene: Scene) -> dict[str, Any]:
    """Uploads a folder with a file of two pieces, a program, a link and an empty folder."""
    folder = scene.folder / "tree"
    (folder / "empty").mkdir(parents=True)
    content = b"0123456789" * 500_000
    (folder / "large").write_bytes(content)
    (folder / "program").write_text("#!/bin/sh\n")
    (folder / "program").chmod(0o755)
    (folder / "link").symlink_to("program")
    return {"file": scene.ask("file", "put", "tree"), "sha256": hashlib.sha256(content).hexdigest()}


def stop_at_gate(scene: Scene) -> str:
    """The plan also names the uploaded folder, which keeps that in the store."""
    plan = scene.ask("plan", "submit", HERE / "gated.yaml", "-p", "attachment=@tree")["plan_id"]

    def is_at_gate() -> bool:
        steps = scene.ask("plan", "status", plan, "--steps")["steps"]
        return any(step["name"] == "gate" and step["state"] == "running" for step in steps)

    wait_until("the plan runs its sub-plan", is_at_gate)
    return str(plan)


def record(folder: Path) -> None:
    labeled = scatter_labels(folder / "data")
    with running_scene(folder, 2027) as scene:
        functions = suspend_orders(scene, "python") | suspend_orders(scene, "typescript") | suspend_cpp(scene)
        work = {
            "functions": functions,
            "journals": {name: scene.ask("task", "journal", task) for name, task in functions.items()},
            "shout": run_definitions(scene),
            "folder": store_folder(scene),
            "gated": stop_at_gate(scene),
            "workflows": {language: leave_workflows(scene, language) for language in LANGUAGES},
            "labeled": labeled,
            "merged": [scene.relay_row(key) for key in ("first", "second")],
            "apps": {language: leave_app_runs(scene, language) for language in LANGUAGES},
            "kept": {language: fill_stock(scene, language, "kept") for language in LANGUAGES},
        }
        scene.run("debug", "check")
    with Server(data_dir=folder / "data") as node:  # without workers, these messages stay pending
        for language in LANGUAGES:
            node.client.signal_task(None, "deposit", 8, unique_key=f"account:{language}")
    if (found := storage_format(folder / "data")) != 4:
        sys.exit(f"the folder has storage format {found}, which is not the newest")
    if b"sorted_run" not in subprocess.check_output(["mdb_dump", "-l", folder / "data"]):
        sys.exit("scatter_labels() must write a sorted run")
    (folder / "work.json").write_text(json.dumps(work, indent=1))


if __name__ == "__main__":
    record(Path(sys.argv[1]).resolve())
