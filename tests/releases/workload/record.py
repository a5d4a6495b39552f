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

LONGEST_GRACE = "3650d"  # a cancel's grace period must outlast the recording's age
PAYMENT_STEPS = ("authorize", "capture")


def with_edition(scene: Scene, name: str) -> Path:
    """Writes a copy of a plan file that has edition 2028, and another name."""
    copy = scene.folder / f"{name}-2028.yaml"
    text = (HERE / f"{name}.yaml").read_text().replace(f"name: {name}\n", f"name: {name}-2028\n", 1)
    copy.write_text(f"edition: 2028\n{text}")
    return copy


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
    """app.cpp has the functions. The release began them in its hive_test_worker."""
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


def interrupt_runs(scene: Scene, language: str) -> dict[str, Any]:
    """Leaves plain tasks before and in the cleanup of a cancel, in and after a race, and inside a step."""
    client = scene.node.client
    names = ("waiting", "notified", "cleaning", "surviving")
    bookings = {name: client.create_task(f"{language}_booking", {"survives": name == "surviving"}) for name in names}
    for task in bookings.values():
        wait_for_entry(scene, task, "go")
    for name in ("cleaning", "surviving"):
        client.cancel_task(bookings[name], grace=LONGEST_GRACE)
        wait_for_entry(scene, bookings[name], "settled")

    auctions = {name: client.create_task(f"{language}_auction") for name in ("open", "decided")}
    for task in auctions.values():
        wait_for_entry(scene, task, "bid")
    client.signal_task(auctions["decided"], "bid", "early")
    wait_for_entry(scene, auctions["decided"], "go")
    client.signal_task(auctions["decided"], "close", "lost")
    wait_for_entry(scene, auctions["decided"], "go")

    (scene.folder / "hang").touch()
    payments = {step: client.create_task(f"{language}_payment", {"stops_in": step}) for step in PAYMENT_STEPS}
    wait_until("the steps run", lambda: all(step in scene.steps_run(task) for step, task in payments.items()))
    step_keys = {task: scene.step_keys(task) for task in [*bookings.values(), *payments.values()]}
    return {"bookings": bookings, "auctions": auctions, "payments": payments, "step_keys": step_keys}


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
    """Stores two versions of a definition, a schedule and a definition of edition 2028, and fills the cache."""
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
    scene.run("plan", "define", with_edition(scene, "shout"))
    scene.result(scene.ask("plan", "run", "shout-2028", "-p", "source=@texts")["plan_id"])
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


def stop_at_gate(scene: Scene, file: Path) -> str:
    """The plan also names the uploaded folder, which keeps that in the store."""
    plan = scene.ask("plan", "submit", file, "-p", "attachment=@tree")["plan_id"]

    def is_at_gate() -> bool:
        steps = scene.ask("plan", "status", plan, "--steps")["steps"]
        return any(step["name"] == "gate" and step["state"] == "running" for step in steps)

    wait_until("the plan runs its sub-plan", is_at_gate)
    return str(plan)


def record(folder: Path) -> None:
    labeled = scatter_labels(folder / "data")
    with running_scene(folder, "bare", ["hive_test_worker", "cpp", "4"]) as scene:
        functions = suspend_orders(scene, "python") | suspend_orders(scene, "typescript") | suspend_cpp(scene)
        work: dict[str, Any] = {
            "functions": functions,
            "journals": {name: scene.ask("task", "journal", task) for name, task in functions.items()},
            "shout": run_definitions(scene),
            "folder": store_folder(scene),
            "gated": stop_at_gate(scene, HERE / "gated.yaml"),
            "gated_2028": stop_at_gate(scene, with_edition(scene, "gated")),
            "workflows": {language: leave_workflows(scene, language) for language in LANGUAGES},
            "labeled": labeled,
            "merged": [scene.relay_row(key) for key in ("first", "second")],
            "apps": {language: leave_app_runs(scene, language) for language in LANGUAGES},
            "kept": {language: fill_stock(scene, language, "kept") for language in LANGUAGES},
            "interrupted": {language: interrupt_runs(scene, language) for language in LANGUAGES},
        }
        scene.run("debug", "check")
    with Server(data_dir=folder / "data") as node:  # without workers, these messages and cancels stay pending
        for language in LANGUAGES:
            node.client.signal_task(None, "deposit", 8, unique_key=f"account:{language}")
            node.client.cancel_task(work["interrupted"][language]["bookings"]["notified"], grace=LONGEST_GRACE)
    if (found := storage_format(folder / "data")) != 4:
        sys.exit(f"the folder has storage format {found}, which is not the newest")
    if b"sorted_run" not in subprocess.check_output(["mdb_dump", "-l", folder / "data"]):
        sys.exit("scatter_labels() must write a sorted run")
    (folder / "work.json").write_text(json.dumps(work, indent=1))


if __name__ == "__main__":
    record(Path(sys.argv[1]).resolve())
