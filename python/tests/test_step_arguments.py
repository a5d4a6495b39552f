"""The arguments of steps and undos stay in the worker. The node gets only their digest."""

import pytest
from durable_scene import in_all_modes, only_plain, scene, stop  # noqa: F401
from old_runs import begin_old_run
from programs import hivectl
from waiting_for import SECONDS

from hive_orchestration import TaskError, Worker

# ruff: noqa: F811 - the fixture is imported


def test_a_password_among_the_arguments_is_in_no_journal_export_or_backup(scene, tmp_path):
    url = "postgresql://shop:correct-horse@db/shop"

    def load(database_url, table):
        return f"loaded {table}"

    def plain(ctx):
        with ctx.undo("unload", load, url, table="orders"):
            ctx.step("load", load, url, table="orders")

    async def asynchronous(ctx):
        async with ctx.undo("unload", load, url, table="orders"):
            await ctx.step("load", load, url, table="orders")

    nightly = scene.workflow(asynchronous if scene.mode == "async" else plain)
    scene.work()
    handle = nightly.submit()
    handle.result(SECONDS)
    assert [entry.name for entry in handle.journal() if entry.digest] == ["ctx.undo:unload", "load"]
    hivectl(scene.server, "export", tmp_path / "history")
    hivectl(scene.server, "backup", tmp_path / "backup.mdb")
    places = {
        "journal": repr(handle.journal()).encode(),
        "export": b"".join(path.read_bytes() for path in (tmp_path / "history").iterdir()),
        "backup": (tmp_path / "backup.mdb").read_bytes(),
    }
    found = {place: (b"loaded orders" in data, b"correct-horse" in data) for place, data in places.items()}
    assert found == dict.fromkeys(places, (True, False))


def deploy(scene, text, *, api_key="hunter2", **options):
    def mail(text, api_key):
        return scene.note(text) and len(api_key)

    @scene.workflow(**options)
    def welcome(ctx):
        yield ctx.step("mail", mail, text, api_key)
        return (yield ctx.signal("go"))

    return welcome


def suspended_run(scene):
    welcome = deploy(scene, "Helo")
    worker = scene.work()
    scene.wait_suspended(handle := welcome.submit())
    stop(worker)
    return handle


@in_all_modes
def test_a_changed_argument_parks_the_run_without_being_shown_and_can_be_accepted(scene):
    handle = suspended_run(scene)
    deploy(scene, "Hello")
    worker = scene.work()
    handle.signal("go", 1)
    parking = scene.wait_parked(handle)
    assert "the step mail was recorded with other arguments; " in parking
    [run] = Worker(tasks=scene.functions.values(), url=scene.server.url, token="").rehearse()
    [message] = run.messages
    assert message in parking
    assert 'use on_change="fail"' in parking
    assert "Hel" not in parking + scene.log(handle) + repr(handle.journal())
    stop(worker)
    deploy(scene, "Hello", on_change="fail")
    scene.work()
    assert (handle.result(SECONDS), scene.notes()) == (1, ["Helo"])


@only_plain
def test_a_step_that_is_tried_again_with_accepted_arguments_gets_those(scene):
    def post(host):
        if host == "typo":
            raise TaskError("no such host", retry_after=3600)
        return host

    def deploy_with(host):
        @scene.workflow(on_change="fail")
        def notify(ctx):
            return (yield ctx.step("post", post, host))

        return notify

    handle = deploy_with("typo").submit()
    worker = scene.work()
    scene.wait_suspended(handle)
    stop(worker)
    deploy_with("right")
    scene.work()
    scene.client.move_task(handle.task_id, delay=0)
    assert handle.result(SECONDS) == "right"


@only_plain
@pytest.mark.parametrize(("is_old", "change"), [(False, {"text": "Helo", "api_key": "new"}), (True, {"text": "Hello"})])
def test_the_digest_alone_shows_a_change(scene, is_old, change):
    if is_old:
        handle = deploy(scene, "Helo").submit()
        begin_old_run(scene, "edition 2027 has recorded a step without its arguments")
    else:
        handle = suspended_run(scene)
    deploy(scene, **change)
    scene.work()
    handle.signal("go")
    assert "was recorded with other arguments; " in scene.wait_parked(handle)
