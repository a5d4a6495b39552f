"""The package on Windows and macOS, as far as Linux can simulate them. other_systems.py says how far that is."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from unprefixed import task

from hive_orchestration import File, InvalidArgumentError, NotFoundError, TaskFailedError, Worker
from hive_orchestration.base import system
from hive_orchestration.commands.loading import find_worker
from hive_orchestration.files.local_names import DownloadNames, check_path
from hive_orchestration.testing import Server

TESTS = Path(__file__).parent


def run_on(name, folder, *arguments):
    paths = os.pathsep.join([str(TESTS.parent / "src"), str(TESTS)])
    ascii_only = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    environment = {**os.environ, **ascii_only, "PYTHONPATH": paths, "TMPDIR": str(folder)}
    command = [sys.executable, TESTS / "other_systems.py", name, *arguments]
    return subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=120, check=False
    )


@pytest.fixture
def windows(monkeypatch):
    monkeypatch.setattr(system, "IS_WINDOWS", True)


@pytest.fixture
def macos(monkeypatch):
    monkeypatch.setattr(system, "IS_MACOS", True)


def stored(folder, *names):
    """A stored folder with these files."""
    folder.mkdir()
    for name in names:
        (folder / name).write_text(name)
    return File.of(File(folder).reference())


@pytest.mark.parametrize(("name", "processes"), [("windows", "0"), ("macos", "1")])
@pytest.mark.long
def test_clients_workers_files_and_the_outbox_work(hive_server, tmp_path, name, processes):
    done = run_on(name, tmp_path, "other_systems_program", processes)
    assert (done.returncode, "Traceback" in done.stderr) == (0, False), done.stderr
    assert "rows relayed: 1" in done.stdout


@pytest.mark.parametrize(
    ("arguments", "advice"),
    [(["worker", "other_systems_program", "--processes", "2"], "use slots instead"), (["dev"], "in a container")],
)
@pytest.mark.long
def test_a_command_that_cannot_work_on_windows_says_what_to_do(hive_server, tmp_path, arguments, advice):
    done = run_on("windows", tmp_path, "hive_orchestration", *arguments)
    assert done.returncode != 0
    assert done.stderr.startswith("error: ")
    assert advice in done.stderr


def test_macos_refuses_what_it_lacks(macos, monkeypatch):
    monkeypatch.delenv("HIVED", raising=False)
    monkeypatch.setenv("PATH", "")
    with pytest.raises(NotFoundError, match="runs only on Linux"):
        Server()
    monkeypatch.delattr("select.poll")
    with pytest.raises(InvalidArgumentError, match=r"select\.poll"):
        Worker(processes=1)


@pytest.mark.parametrize("target", [r"C:\app\tasks.py", "C:/app/tasks.py:worker"])
def test_the_colon_of_a_drive_names_no_worker(windows, monkeypatch, target):
    monkeypatch.setattr(sys, "path", list(sys.path))
    with pytest.raises(InvalidArgumentError, match=r"there is no file C:.app.tasks\.py"):
        find_worker([target])


@pytest.mark.parametrize(
    "path", [r"..\x", "C:x", "a/C:/x", "a:stream", ".. /x", "a./b", "NUL", "a/com1.txt", "aux .c", "a?", "a\nb"]
)
def test_only_windows_refuses_its_special_names(monkeypatch, path):
    check_path(path)
    monkeypatch.setattr(system, "IS_WINDOWS", True)
    with pytest.raises(InvalidArgumentError, match="Windows does not allow"):
        check_path(path)


def test_windows_takes_ordinary_names(windows):
    for path in ("", ".git/config", "../up", "console/null.txt", "com10", "a b/größe 🐝"):
        check_path(path)
    check_path("**/a?.*", is_glob=True)


def test_a_refused_download_leaves_nothing(hive_server, windows, tmp_path):
    file = stored(tmp_path / "tree", "fine", r"..\outside")
    with pytest.raises(InvalidArgumentError, match="Windows does not allow"):
        file.save(tmp_path / "copy")
    assert os.listdir(tmp_path) == ["tree"]


def test_a_link_from_windows_is_stored_with_slashes(hive_server, windows, tmp_path):
    (tmp_path / "tree").mkdir()
    (tmp_path / "tree/link").symlink_to(r"a\b")
    assert os.readlink(File(tmp_path / "tree").save(tmp_path / "copy") / "link") == "a/b"


@task
def idle() -> None:
    pass


def test_declared_paths_stay_in_the_folder_of_the_task(hive_server, windows, tmp_path):
    file = stored(tmp_path / "tree", "fine")
    outputs = [r"C:\out", {"glob": r"..\../*"}]
    declarations = [{"files": {r"..\..\in": file}}, *({"outputs": {"o": one}} for one in outputs)]
    with Worker(tasks=[idle]):
        for options in declarations:
            with pytest.raises(TaskFailedError, match="Windows does not allow"):
                idle.with_options(**options).submit().result(timeout=60)


def test_names_that_differ_in_case_need_a_file_system_that_heeds_it(macos, tmp_path):
    entries = [{"path": "README"}, {"path": "readme"}]
    DownloadNames(tmp_path / "root").check(entries)
    (tmp_path / "ROOT").mkdir()  # as if the file system ignored case
    names = DownloadNames(tmp_path / "root")
    names.check(entries[:1])
    with pytest.raises(InvalidArgumentError, match="'README' and 'readme' are one path"):
        names.check(entries[1:])


def test_macos_refuses_two_spellings_of_one_letter(hive_server, macos, tmp_path):
    with pytest.raises(InvalidArgumentError, match="are one path"):
        stored(tmp_path / "tree", "\u00e9", "e\u0301").save(tmp_path / "copy")
