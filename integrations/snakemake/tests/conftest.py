"""A node, a hive-worker and Snakemake in a temporary folder."""

import os
import signal
import subprocess
import sys
import textwrap

import pytest
import waiting_for
from file_rig import Rig
from hive_orchestration.testing import Server


@pytest.fixture
def node():
    with Server() as started:
        yield started


@pytest.fixture
def rig(node, tmp_path):
    with Rig([node], tmp_path) as made:
        made.environment["XDG_CACHE_HOME"] = str(tmp_path / "cache")
        made.start_worker("--resource=cpus=4", "--resource=memory=8GB", "--resource=gpus=[5]", "--capability=big")
        yield made


@pytest.fixture
def snakemake(node, rig, monkeypatch):
    """Starts Snakemake with the text of a Snakefile, and returns its process."""
    monkeypatch.setattr(waiting_for, "SECONDS", 120)  # Snakemake starts slowly
    processes = []

    def start(text, *options, folder=rig.folder, **variables):
        (folder / "Snakefile").write_text(textwrap.dedent(text))
        command = [sys.executable, "-m", "snakemake", "--executor=hive", f"--hive-url={node.url}", "--jobs=10"]
        processes.append(
            subprocess.Popen(
                [*command, "--scheduler=greedy", *options],
                cwd=folder,
                env={**os.environ, **rig.environment, **variables},
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            )
        )
        return processes[-1]

    # A shell's background jobs ignore SIGINT, and Snakemake would inherit that.
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield start
    signal.signal(signal.SIGINT, handler)
    for process in processes:
        with process:
            process.kill()
