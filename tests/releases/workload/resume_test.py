"""Today's node and apps finish the work that each release left in its data folder. record.py describes that work."""

import functools
import hashlib
import json
import os
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest
from hive_orchestration import EventBus, FailedPreconditionError, StreamView, TaskEvent
from hive_orchestration.testing import Server, find_program
from scene import CHECKOUT, HERE, LANGUAGES, PATIENCE_S, STEP_RECORD, running_scene, wait_until

RELEASES = Path(__file__).parents[1]
LISTED = [line.split() for line in (RELEASES / "releases.txt").read_text().splitlines() if not line.startswith("#")]
WITH_JOURNALS = [version for version, *_, level in LISTED if int(level) >= 20]
WITH_WORKFLOWS = [version for version, *_, level in LISTED if int(level) >= 21]
WITH_APPS = [version for version, *_, level in LISTED if int(level) >= 22]
SINCE_1_4 = [version for version, *_, level in LISTED if int(level) >= 23]
OLD_LABEL = "hive.rules=old"


def unpack(archive, folder):
    subprocess.run(["tar", "-xzf", RELEASES / f"recorded/{archive}.tar.gz", "-C", folder], check=True)


def prepare_workload(release, folder):
    unpack(f"{release}-workload", folder)
    subprocess.run([CHECKOUT / "scripts/dev/setup/build-typescript"], check=True)
    (folder / STEP_RECORD).touch()


@pytest.fixture(params=WITH_JOURNALS)
def release(request):
    return request.param


@pytest.fixture(scope="module")
def scene_of(tmp_path_factory):
    """Starts one scene for each release, at its first use."""
    with ExitStack() as stack:

        @functools.cache
        def start(release):
            folder = tmp_path_factory.mktemp("release")
            prepare_workload(release, folder)
            running = stack.enter_context(running_scene(folder))
            stack.callback(running.run, "file", "check")
            stack.callback(running.run, "debug", "check")
            return running

        yield start


@pytest.fixture
def scene(scene_of, release):
    return scene_of(release)


@pytest.fixture
def work(scene):
    return json.loads((scene.folder / "work.json").read_text())


def recorded_steps(work, function):
    """The result of each step, as the release reported it."""
    entries = work["journals"][function]["journal"]["entries"]
    return [entry["value"] for entry in entries if entry["key"]["kind"] == "step"]


def reasons_of_shout(scene, plan, greeting):
    """Waits for a run of shout.yaml, and returns the reasons of its cached commands."""
    assert scene.result(plan) == f"{greeting} ONE TWO"
    steps = {step["name"]: step for step in scene.ask("plan", "status", plan, "--steps")["steps"]}
    items = scene.ask("task", "list", "--array", steps["each"]["task_id"])["tasks"]
    return [steps["join"].get("reason"), *(item["status"].get("reason") for item in items)]


def last_step(scene, plan):
    return scene.ask("plan", "status", plan, "--steps")["steps"][-1].get("task_id")


def is_held(scene, task, hold):
    return task and f"hivectl hold release {hold}".encode() in scene.run("task", "explain", task)


def step_key_prefix(work, function):
    """The prefix as the release reported it. Release 1.1.0 had none, and used the task and its generation."""
    return work["journals"][function]["journal"].get("step_key_prefix") or f"{work['functions'][function]}/0"


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("state", ["approved", "unapproved"])
def test_a_suspended_function_continues_with_its_recorded_steps(scene, work, language, state):
    task = work["functions"][f"{language} {state}"]
    if state == "approved":
        scene.run("task", "signal", task, "go", '"late"')
        answer, go = "before", "late"
    else:
        scene.run("task", "approve", task, "--message", "after")
        answer, go = "after", "early"
    first, second, _receipt = recorded_steps(work, f"{language} {state}")
    assert scene.result(task) == {
        "numbers": [first, second],
        "doubled": 2 * second,
        "answer": answer,
        "go": go,
        "receipt": f"receipt {first}",
    }
    assert scene.steps_run(task) == ["read"]
    assert scene.step_keys(task) == {"read": step_key_prefix(work, f"{language} {state}") + "/read#1"}
    assert len(scene.ask("task", "list", "--parent", task)["tasks"]) == 1
    assert "has not asked for" not in scene.node.client.get_task_logs(task)


def test_a_suspended_cpp_function_continues_with_its_recorded_steps(scene, work):
    task = work["functions"]["cpp journaled"]
    scene.run("task", "signal", task, "go", '"late"')
    assert scene.result(task) == [1, 2, "late", 1, True, True, "decline", True]
    assert scene.steps_run(task) == ["ship"]
    assert scene.step_keys(task) == {"ship": step_key_prefix(work, "cpp journaled") + "/ship#1"}
    lines = [line.split() for line in (scene.folder / STEP_RECORD).read_text().splitlines()]
    replayed = {(words[3], int(words[4])) for words in lines if words[:2] == ["got", task] and words[3] != "ship"}
    assert replayed == set(zip(["reserve", "charge"], recorded_steps(work, "cpp journaled"), strict=True))


def test_a_restarted_cpp_function_has_kept_its_signals(scene, work):
    task = work["functions"]["cpp restarted"]
    scene.run("task", "approve", task, "--data", "7", "--message", "after")
    assert scene.result(task) == [2, 3, 7, "after", True]


@pytest.mark.parametrize("release", WITH_WORKFLOWS)
@pytest.mark.parametrize("language", LANGUAGES)
def test_a_parked_and_a_suspended_workflow_continue_with_their_recorded_steps(scene, work, language):
    left, client = work["workflows"][language], scene.node.client
    wait_until("the workflow is still parked", lambda: client.get_task(left["parked"]).reason == "parked")
    assert {task: client.get_published(task, "booked") for task in left["booked"]} == left["booked"]

    (scene.folder / f"fixed-{language}").touch()
    scene.run("task", "retry", "--parked")
    client.signal_task(left["suspended"], "go", "late")
    for task, go in ((left["parked"], "early"), (left["suspended"], "late")):
        flight, hotel = left["booked"][task]
        assert scene.result(task) == [flight, hotel, -flight, go]
        assert scene.steps_run(task) == ["taxi"]
        assert len(scene.ask("task", "list", "--parent", task)["tasks"]) == 1


@pytest.mark.parametrize("release", WITH_WORKFLOWS)
@pytest.mark.parametrize("language", LANGUAGES)
def test_an_entity_has_kept_its_state_and_its_pending_message(scene, work, language):
    account = scene.node.client.keyed(f"account:{language}", f"{language}_account", {})
    assert account.request("deposit", 16, timeout=PATIENCE_S) == 1 + 2 + 4 + 8 + 16
    assert account.published("state") == {"balance": 31}
    assert scene.steps_run(work["workflows"][language]["entity"]) == ["deposit-8", "deposit-16"]


@pytest.mark.parametrize("release", WITH_WORKFLOWS)
@pytest.mark.parametrize("language", LANGUAGES)
def test_a_stream_continues_behind_its_recorded_items(scene, work, language):
    left, client = work["workflows"][language], scene.node.client
    client.signal_task(left["story"], "go", "more")
    resumed = client.stream_task(left["story"], left["stream_ids"][-1], timeout=PATIENCE_S)
    assert [item.value for item in resumed] == ["more"]
    items = list(client.stream_task(left["story"]))
    assert [item.value or item.kind for item in items] == ["once", "discard", "once", "more"]
    assert [item.id for item in items[:3]] == left["stream_ids"]
    view = StreamView()
    for item in items:
        view.add(item)
    assert view.values == ["once", "more"]
    assert (client.get_task(left["story"]).state, scene.steps_run(left["story"])) == ("completed", ["more"])


@pytest.mark.parametrize("release", WITH_APPS)
@pytest.mark.parametrize("language", LANGUAGES)
def test_open_undo_blocks_are_undone_only_by_a_failure_or_a_cancel(scene, work, language):
    left, client = work["apps"][language], scene.node.client
    orders = left["orders"]
    scene.run("task", "retry", "--parked", "--type", f"{language}.order")
    client.signal_task(orders["completed"], "go", "ship")
    client.signal_task(orders["failed"], "go", "fail")
    client.cancel_task(orders["canceled"])

    assert scene.result(orders["completed"]) == left["charged"][orders["completed"]]
    assert scene.steps_run(orders["completed"]) == ["ship"]
    for name, state, earlier in (
        ("failed", "failed", ["release"]),
        ("canceled", "canceled", ["release"]),
        ("undoing", "failed", []),
    ):
        payment = left["charged"][orders[name]][0]
        assert client.get_task(orders[name], wait=PATIENCE_S).state == state
        assert scene.steps_run(orders[name]) == [*earlier, f"refund-{payment}"]


@pytest.mark.parametrize("release", WITH_APPS)
@pytest.mark.parametrize("language", LANGUAGES)
def test_open_asks_are_handled_once_and_get_their_replies(scene, work, language):
    left = work["apps"][language]
    for _ in left["buyers"]:
        scene.node.client.signal_task(left["asked"], "confirm", "yes")
    assert [scene.result(buyer) for buyer in left["buyers"]] == [2, 2 + 4]
    stock = scene.node.client.keyed(f"asked:{language}", f"{language}.stock", {})
    assert stock.request("add", 8, timeout=PATIENCE_S) == 2 + 4 + 8
    assert scene.steps_run(left["asked"]) == ["add-4", "add-8"]


@pytest.mark.parametrize("release", WITH_APPS)
@pytest.mark.parametrize("language", LANGUAGES)
def test_an_entity_that_was_in_memory_or_canceled_has_kept_its_state(scene, work, language):
    client = scene.node.client
    tasks = {"kept": work["kept"][language], "canceled": work["apps"][language]["canceled"]}
    stocks = {name: client.keyed(f"{name}:{language}", f"{language}.stock", {}) for name in tasks}
    with pytest.raises(FailedPreconditionError):
        stocks["canceled"].signal("add", 16)
    client.retry_task(tasks["canceled"])
    for name, stock in stocks.items():
        assert stock.request("add", 8, timeout=PATIENCE_S) == 1 + 2 + 4 + 8
        assert scene.steps_run(tasks[name]) == ["add-8"]


@pytest.mark.parametrize("release", SINCE_1_4)
@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("name", ["waiting", "notified", "cleaning", "surviving"])
def test_the_cancel_of_a_plain_task_arrives_once_and_later_steps_run(scene, work, language, name):
    left, client = work["interrupted"][language], scene.node.client
    task = left["bookings"][name]
    steps = ["release", "notify"] if name in ("waiting", "notified") else ["notify"]
    if name == "waiting":
        client.cancel_task(task)
    client.signal_task(task, "settled")
    assert client.get_task(task, wait=PATIENCE_S).state == ("completed" if name == "surviving" else "canceled")
    assert scene.steps_run(task) == steps
    assert scene.step_keys(task) == {
        step: left["step_keys"][task]["reserve"].replace("reserve", step) for step in steps
    }


@pytest.mark.parametrize("release", SINCE_1_4)
@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("name", ["open", "decided"])
def test_a_plain_task_whose_race_loses_a_signal_is_parked_until_its_code_reads_that(scene, work, language, name):
    task, client = work["interrupted"][language]["auctions"][name], scene.node.client
    if name == "open":
        client.signal_task(task, "bid", "late")
        wait_until("the race is decided", lambda: scene.steps_run(task))
        client.signal_task(task, "close", "lost")
    client.signal_task(task, "go")
    client.signal_task(task, "close", "kept")
    wait_until("the run is parked", lambda: client.get_task(task).reason == "parked")
    assert "race" in client.get_task(task).parking["message"]

    (scene.folder / f"fixed-{task}").touch()
    assert scene.result(task) == ["late" if name == "open" else "early", "lost", "kept"]
    assert scene.steps_run(task) == (["award"] if name == "open" else [])


@pytest.mark.parametrize("release", SINCE_1_4)
@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("steps", [["authorize", "capture"], ["capture"]], ids=["first step", "later step"])
def test_a_step_that_was_running_in_a_plain_task_runs_again_with_its_key(scene, work, language, steps):
    left, cut_off = work["interrupted"][language], steps[0]
    task = left["payments"][cut_off]
    assert scene.result(task) == "paid"
    assert scene.steps_run(task) == steps
    assert scene.step_keys(task)[cut_off] == left["step_keys"][task][cut_off]


@pytest.mark.parametrize("release", SINCE_1_4)
def test_a_plan_that_is_not_old_continues_and_its_cache_entries_hit(scene, work):
    scene.run("task", "signal", work["gated_2028"], "go")
    assert scene.result(work["gated_2028"]) == "kept"
    plan = scene.ask("plan", "run", "shout-2028", "-p", f"source={json.dumps(work['shout']['source'])}")["plan_id"]
    assert reasons_of_shout(scene, plan, "hello") == ["cached"] * 3


@pytest.mark.parametrize("release", WITH_APPS)
def test_a_merged_outbox_row_still_leads_to_its_task_after_that_has_ended(scene, work):
    holder, merged = work["merged"]
    scene.run("task", "cancel", holder)
    assert scene.relay_row("second") == merged == holder


@pytest.mark.parametrize("release", WITH_WORKFLOWS)
def test_labels_in_a_sorted_run_are_found_and_erased(scene, work):
    def listed(label):
        return sorted(task["id"] for task in scene.ask("task", "list", "--label", label, "--limit", "1000")["tasks"])

    for label, tasks in work["labeled"].items():
        assert listed(label) == tasks
        *in_tree, in_run = tasks
        scene.run("task", "cancel", in_run)
        scene.run("task", "purge", in_run)
        assert listed(label) == in_tree


def test_a_folder_is_read_whole(scene, work):
    scene.run("file", "get", work["folder"]["file"]["$file"], "tree")
    tree = scene.folder / "tree"
    assert sorted(path.name for path in tree.rglob("*")) == ["empty", "large", "link", "program"]
    assert hashlib.sha256((tree / "large").read_bytes()).hexdigest() == work["folder"]["sha256"]
    assert os.access(tree / "program", os.X_OK)
    assert (tree / "link").readlink() == Path("program")


def test_a_waiting_old_plan_is_held_and_then_reads_the_file_of_its_earlier_step(scene, work):
    plan, hold = work["gated"], f"label:{OLD_LABEL}"
    assert [task["id"] for task in scene.ask("task", "list", "--label", OLD_LABEL)["tasks"]] == [plan]
    scene.run("task", "signal", plan, "go")
    wait_until("the last step is held", lambda: is_held(scene, last_step(scene, plan), hold))
    assert b"stored before release 2.0" in scene.run("task", "explain", plan)
    assert scene.ask("task", "get", last_step(scene, plan))["status"]["attempt"] == 0

    scene.run("hold", "release", hold)
    assert scene.result(plan) == "kept"


def test_the_outputs_of_a_finished_plan_are_read(scene, work):
    assert scene.run("file", "get", f"{work['shout']['plan']}/join/all", "-") == b"ONE\nTWO\n"


def test_an_old_plan_is_not_rerun_without_its_file(scene, work):
    with pytest.raises(RuntimeError, match=r"failed_precondition.*plan retry"):
        scene.run("plan", "rerun", work["shout"]["plan"], "--all")


def test_an_old_definition_and_its_schedule_run_once_the_file_is_applied_again(release, scene, work):
    def cache_keys():
        return [entry["key"] for entry in scene.ask("cache", "list")]

    old_keys = work["shout"]["cache_keys"]
    assert cache_keys() == old_keys
    source = f"source={json.dumps(work['shout']['source'])}"
    for version, command in ((1, ("plan", "run", "shout@1", "-p", source)), (2, ("schedule", "trigger", "daily"))):
        with pytest.raises(RuntimeError, match=rf"version {version} of .* before release 2\.0.*apply it again"):
            scene.run(*command)
    status = scene.ask("schedule", "show", "daily")["schedule"]["status"]
    assert status["is_paused"]
    assert "store it again" in status["pause_text"]

    scene.run("plan", "define", HERE / "shout.yaml")
    first = scene.ask("plan", "run", "shout", "-p", source)["plan_id"]
    # The entries of old plans never hit. Release 1.4.0 has also run the same steps in a plan that is not old.
    has_valid_entries = release in SINCE_1_4
    assert reasons_of_shout(scene, first, "hello") == ["cached" if has_valid_entries else None] * 3

    (scene.folder / "second.yaml").write_text((HERE / "shout.yaml").read_text().replace(": hello", ": welcome"))
    scene.run("plan", "define", "second.yaml")
    scene.run("schedule", "resume", "daily")
    (newest,) = scene.ask("schedule", "trigger", "daily")["task_ids"]
    assert reasons_of_shout(scene, newest, "welcome") == ["cached"] * 3
    assert set(old_keys) <= set(cache_keys())
    assert len(cache_keys()) == len(old_keys) + (0 if has_valid_entries else 3)


def test_a_backup_that_is_restored_paused_continues_once_it_is_released(release, tmp_path):
    prepare_workload(release, tmp_path)
    unpack(f"{release}-backup", tmp_path)
    work = json.loads((tmp_path / "work.json").read_text())
    old = (tmp_path / "data").rename(tmp_path / "old")
    hivectl = Path(find_program()).with_name("hivectl")
    subprocess.run([hivectl, "restore", "backup.mdb", "--data-dir", "data", "--paused"], cwd=tmp_path, check=True)
    (old / "files").rename(tmp_path / "data/files")

    with running_scene(tmp_path) as scene:
        function = work["functions"]["python approved"]
        scene.run("task", "signal", function, "go", '"late"')
        scene.run("task", "signal", work["gated"], "go")
        scene.run("hold", "release", f"label:{OLD_LABEL}")  # the restore has converted the data
        wait_until("the function is held", lambda: is_held(scene, function, "restore"))
        wait_until("the step is held", lambda: is_held(scene, last_step(scene, work["gated"]), "restore"))
        assert scene.steps_run(function) == []

        scene.run("hold", "release", "restore")
        assert scene.result(function)["go"] == "late"
        assert scene.steps_run(function) == ["read"]
        assert scene.result(work["gated"]) == "kept"
        scene.run("debug", "check")
        scene.run("file", "check")


def test_a_subscriber_from_after_a_backup_continues_on_the_restored_node(release, tmp_path):
    unpack(f"{release}-backup", tmp_path)
    hivectl = Path(find_program()).with_name("hivectl")
    subprocess.run([hivectl, "restore", "backup.mdb", "--data-dir", "restored"], cwd=tmp_path, check=True)
    with Server(data_dir=tmp_path / "restored") as node:
        bus = EventBus(node.client)
        with bus.subscribe("my.*", after="e1000000") as subscription:
            bus.publish(TaskEvent("some-task", "my.event"))
            assert next(iter(subscription)).event_type == "my.event"
