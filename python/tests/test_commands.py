"""python -m hive_orchestration"""

import os
import re
import signal
import subprocess
import sys
import urllib.request
from contextlib import contextmanager

import pytest
from waiting_for import SECONDS, START_SECONDS, eventually

from hive_orchestration import Client, create_task, get_client, get_task
from hive_orchestration.testing import Server

TASKS = """
from hive_orchestration import Hive

app = Hive("shop")

@app.task(prefix=False)
def version():
    print("asked")
    return {version}

urgent = version.with_options(priority=5)
"""

WORKERS = """
from hive_orchestration import Hive

first, second = Hive("first", slots=9, capabilities=["own"]), Hive("second")

@first.task
def version():
    return 1
"""


@contextmanager
def command(folder, *arguments):
    """The running command, and a function that reads its output."""
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    path = folder / "output"
    with path.open("wb") as output:
        process = subprocess.Popen(
            [sys.executable, "-m", "hive_orchestration", *arguments],
            cwd=folder,
            env=environment,
            stdout=output,
            stderr=output,
        )
    try:
        yield process, path.read_text
    finally:
        process.terminate()
        process.wait(SECONDS)


def test_worker_runs_the_task_functions_of_a_module(hive_server, tmp_path):
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop/jobs.py").write_text(TASKS.format(version=1))
    flags = "--processes 2 --queue night --name w --label zone=eu --process-memory-max 1G --capture-output"
    with command(tmp_path, "worker", "shop.jobs", *flags.split()) as (process, output):
        task_id = create_task("version", queue="night", worker_selector={"zone": "eu"})
        assert get_task(task_id, wait=START_SECONDS).result == 1
        assert get_client().get_task_logs(task_id) == "asked\n"
        assert get_client().get_worker("w").slots == 2
        assert get_task(create_task("version"), wait=0.2).state == "queued"
    assert process.returncode == 0
    assert re.findall(r"INFO hive_orchestration.worker: the worker \w+ (\w+)", output()) == [
        "started",
        "draining",
        "stopped",
    ]


@pytest.mark.long
def test_flags_override_the_options_of_the_modules_worker(hive_server, tmp_path):
    (tmp_path / "app.py").write_text(WORKERS)
    with command(tmp_path, "worker", "app.py:first", "--slots", "3"):
        (worker,) = eventually(get_client().get_active_workers, "the worker is there")
    assert (worker.slots, worker.capabilities) == (3, ["own"])


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("worker nothing", "there is no module nothing"),
        ("worker app", "write app:first or app:second"),
        ("worker app:third", "no Worker named 'third'"),
        ("worker json", "no Worker and no task functions"),
        ("worker app:first --slots 0", "must be 1 to 4096"),
        ("dev nothing.py --listen 127.0.0.1:0 --http-listen 127.0.0.1:0", "there is no file nothing.py"),
    ],
)
@pytest.mark.long
def test_a_wrong_command_line_is_explained(hive_server, tmp_path, arguments, message):
    (tmp_path / "app.py").write_text(WORKERS)
    with command(tmp_path, *arguments.split()) as (process, output):
        assert process.wait(START_SECONDS) == 2
    assert message in output()
    assert "Traceback" not in output()


def test_dev_serves_the_dashboard_and_reloads_the_worker(tmp_path, request):
    source = tmp_path / "app.py"
    source.write_text(TASKS.format(version=1))
    flags = "--listen 127.0.0.1:0 --http-listen 127.0.0.1:0 --data-dir data"
    with command(tmp_path, "dev", "app", *flags.split()) as (process, output):
        url = eventually(lambda: re.search(r"http://[\d.:]+", output()), "the node is there", START_SECONDS)[0]
        client = Client(url, token="")
        request.addfinalizer(client.close)  # after a failure, an open socket would fail a later test too
        with urllib.request.urlopen(url, timeout=SECONDS) as page:
            assert page.headers.get_content_type() == "text/html"
        first = client.create_task("version")
        assert client.get_task(first, wait=START_SECONDS).result == 1

        source.write_text(TASKS.format(version="("))
        eventually(lambda: "Waiting for a change" in output(), "the broken source is reported", START_SECONDS)
        assert "SyntaxError" in output()
        source.write_text(TASKS.format(version=2))
        assert client.get_task(client.create_task("version"), wait=START_SECONDS).result == 2
        process.send_signal(signal.SIGINT)
        assert process.wait(SECONDS) == 0
    with Server(data_dir=tmp_path / "data") as server:  # the first node has let go of the directory
        assert server.client.get_task(first).result == 1
