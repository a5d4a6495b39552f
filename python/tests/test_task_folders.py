"""A task gets a folder only if it uses files."""

import tempfile
from pathlib import Path

from unprefixed import task

from hive_orchestration import Worker


@task
def count_folders(parent: str) -> int:
    return len(list(Path(parent).glob("hive-task-*")))


def test_a_task_without_files_gets_no_folder(hive_server, tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    with Worker(tasks=[count_folders]):
        assert count_folders.submit(str(tmp_path)).result(20) == 0
