"""File as an argument and a result of Python tasks."""

import asyncio
import hashlib
from dataclasses import dataclass

import pytest
from file_rig import MIB, Rig
from raw_http import ask
from unprefixed import new_plan, task, workflow

from hive_orchestration import Context, File, InvalidArgumentError, TaskFailedError, Worker
from hive_orchestration.files.listing import check_listing
from hive_orchestration.files.piece_cache import PieceCache
from hive_orchestration.testing import Server


@dataclass
class Report:
    text: File
    size: int


@task
def shout(ctx: Context, source: File) -> Report:
    with source.open() as text:
        (ctx.folder / "loud").write_text(text.read().upper())
    return Report(File(ctx.folder / "loud"), source.path().stat().st_size)


@task
async def count(report: Report) -> int:
    return len((await report.text.download()).read_text())


@task(max_attempts=1)
def declared(ctx: Context, creates: bool = True) -> None:
    if creates:
        (ctx.folder / "out").write_text((ctx.folder / "in").read_text() * 2)


@workflow
def remembers(ctx: Context) -> str:
    def make() -> File:
        (ctx.folder / "made").write_text(f"attempt {ctx.attempt}")
        return File(ctx.folder / "made")

    made = ctx.step("make", make)
    if ctx.attempt == 1:
        raise RuntimeError("try again")
    return made.path().read_text()


@pytest.fixture(autouse=True)
def own_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr("tempfile.tempdir", None)


@pytest.fixture
def note(tmp_path):
    (tmp_path / "note").write_text("hello")
    return tmp_path / "note"


@pytest.mark.parametrize("processes", [0, 1])
@pytest.mark.sampled
def test_files_travel_as_arguments_and_results_also_between_steps(hive_server, note, processes):
    with Worker(tasks=[shout, count], processes=processes, start_method="fork"):
        handle = shout.submit(File(note))
        report = handle.result(timeout=20)
        assert (report.text.path().read_text(), report.size) == ("HELLO", 5)
        plan = new_plan("files")
        plan.call(count, plan.call(shout, File(note)))
        plan_id = plan.submit().plan_id
        assert Rig([hive_server], note.parent).wait(plan_id)["count"]["state"] == "completed"
    listed = Rig([hive_server], note.parent).json("file", "list", handle.task_id)
    assert [(one["role"], one["bytes"]) for one in listed] == [("input", 5), ("output", 5)]


def test_a_journal_keeps_the_file_that_a_step_returned(hive_server, tmp_path):
    with Worker(tasks=[remembers]):
        assert remembers.with_options(backoff=0.01).submit().result(timeout=20) == "attempt 1"
    Rig([hive_server], tmp_path).check_tables()


def test_a_python_step_gets_its_declared_files_in_its_folder(hive_server, note):
    options = {"files": {"in": File(note)}, "outputs": {"twice": "out"}}
    with Worker(tasks=[declared]):
        handle = declared.with_options(**options).submit()
        handle.result(timeout=20)
        with pytest.raises(TaskFailedError, match="output 'twice': the step did not create out"):
            declared.with_options(**options).submit(creates=False).result(timeout=20)
    assert Rig([hive_server], note.parent).ctl("file", "get", f"{handle.task_id}/twice", "-") == "hellohello"
    assert not list(note.parent.glob("hive-task-*"))


@pytest.mark.long
def test_python_and_hivectl_give_a_folder_the_same_reference(hive_server, tmp_path):
    source = tmp_path / "source"
    (source / "empty").mkdir(parents=True)
    (source / "large").write_bytes(b"x" * (4 * MIB + 1))
    (source / "large").chmod(0o755)
    (source / "link").symlink_to("./large")
    seen = []
    file = asyncio.run(File(source).upload(lambda done, total: seen.append((done, total))))
    assert seen[-1] == (4 * MIB + 1, 4 * MIB + 1)
    rig = Rig([hive_server], tmp_path)
    assert rig.json("file", "put", source) == file.reference()
    assert rig.json("file", "put", File.of(file.reference()).save(tmp_path / "back")) == file.reference()


def test_a_file_goes_to_the_client_that_it_is_given_and_reports_progress(note):
    seen = []

    def progress(done, total):
        seen.append((done, total))

    with Server() as node:
        reference = File(note, client=node.client).reference(progress)
        stored = [File.of(reference, client=node.client) for _ in range(3)]
        with stored[0].open("r", encoding="ascii") as text:
            assert text.read() == "hello"
        paths = stored[0].save(note.with_name("copy"), progress), stored[1].path(progress)
        assert {path.read_text() for path in (*paths, asyncio.run(stored[2].download(progress)))} == {"hello"}
    assert seen == [(0, 5), (5, 5)] * 4


def test_a_plan_built_in_python_has_files_and_a_cache(hive_server, tmp_path):
    def run():
        plan = new_plan("files")
        plan.step("make", "process", {"argv": ["sh", "-c", "echo x > f"]}, outputs={"f": "f"}, cache={"ttl": 60})
        files = {"in": "${{ steps.make.files.f }}"}
        plan.step("use", "process", {"argv": ["cat", "in"]}, needs="make", files=files, cache=True, has_templates=True)
        return rig.wait(plan.submit().plan_id)

    with Rig([hive_server], tmp_path) as rig:
        rig.start_worker()
        assert [step["state"] for step in run().values()] == ["completed", "completed"]
        assert [step["reason"] for step in run().values()] == ["cached", "cached"]


@pytest.mark.long
def test_only_a_worker_that_supports_files_gets_the_task_and_reads_only_its_files(hive_server, note):
    (note.parent / "other").write_text("secret")
    own, other = File(note).reference()["$file"], File(note.parent / "other").reference()["$file"]
    task_id = shout.submit(File(note)).task_id
    token = hive_server.client.create_token("w", "worker").secret

    def as_worker(method, path, body=None):
        return ask(hive_server, method, path, body, {"Authorization": f"Bearer {token}"})

    def claimed(**spec):
        opened = as_worker("POST", "/sessions", {"name": str(len(spec)), "slots": 1, "grace_ms": 60_000, **spec}).json()
        return as_worker("POST", f"/sessions/{opened['session_id']}/claim", {}).json().get("tasks", [])

    assert claimed() == []
    assert "support for files" in Rig([hive_server], note.parent).ctl("task", "explain", task_id)
    assert as_worker("GET", f"/tasks/{task_id}/files/{own}?attempt=0").status == 403
    assert len(claimed(supports_files=True)) == 1
    assert as_worker("GET", f"/tasks/{task_id}/files/{own}?attempt=1").status == 200
    assert as_worker("GET", f"/tasks/{task_id}/files/{own}?attempt=2").status == 403
    assert as_worker("GET", f"/tasks/{task_id}/files/{other}?attempt=1").status == 403
    assert as_worker("GET", f"/files/{own}").status == 403


@pytest.mark.usefixtures("hive_server")
def test_a_task_cannot_name_a_file_that_is_not_stored():
    with pytest.raises(InvalidArgumentError, match="upload it first"):
        shout.submit(File.of({"$file": "0" * 64, "bytes": 1}))


@pytest.mark.usefixtures("hive_eager")
def test_files_need_no_node_in_eager_mode(note, monkeypatch):
    monkeypatch.chdir(note.parent)
    assert shout.submit(File(note)).result().text.path().read_text() == "HELLO"


@pytest.mark.parametrize(
    "entries",
    [
        [{"path": "../a", "kind": "file"}],
        [{"path": "/a", "kind": "file"}],
        [{"path": "a", "kind": "file"}, {"path": "a", "kind": "folder"}],
        [{"path": "a", "kind": "link", "target": "."}, {"path": "a/b", "kind": "file"}],
        [{"path": "a", "kind": "link", "target": "../b"}],
        [{"path": "d/a", "kind": "link", "target": "b/../c"}],
    ],
)
def test_a_listing_is_checked_again_before_it_is_unpacked(entries):
    with pytest.raises(InvalidArgumentError):
        check_listing(entries)


def test_the_piece_cache_stays_within_its_size_and_ignores_a_changed_piece(tmp_path):
    cache = PieceCache(tmp_path, 100)
    pieces = {hashlib.sha256(data).hexdigest(): data for data in (bytes([number]) * 30 for number in range(9))}
    for name, data in pieces.items():
        cache.keep(name, data)
    assert sum(path.stat().st_size for path in tmp_path.iterdir()) <= 100
    assert cache.find(name) == data
    (tmp_path / name).write_text("changed")
    assert cache.find(name) is None


def test_task_outputs_prints_a_file_of_each_sub_plan(hive_server, tmp_path):
    text = """steps:
  - name: sub
    foreach: [1, 2]
    plan: {steps: [{name: make, run: echo made > o, outputs: {o: o}}], outputs: {o: steps.make.files.o}}"""
    with Rig([hive_server], tmp_path) as rig:
        rig.start_worker()
        plan, _ = rig.run(text)
        assert rig.ctl("task", "outputs", f"{plan}/sub", "--file", "o") == "made\nmade\n"
        assert "declares no output" in rig.try_ctl("task", "outputs", f"{plan}/sub", "--file", "other").stderr
