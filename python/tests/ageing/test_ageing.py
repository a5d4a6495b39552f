"""Nodes with default settings grow old on small disks. tests/README.md describes the test, under "Ageing"."""

import json
import os
import random
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from small_disks import PRIVATE_MOUNTS, why_unmountable

HERE = Path(__file__).parent


@pytest.mark.long
@pytest.mark.parametrize("shape", ["single", "cluster"])
def test_old_nodes_lose_nothing_and_every_operation_stays_possible(shape: str, tmp_path: Path) -> None:
    chosen = os.environ.get("HIVE_AGEING_FILE_SYSTEM")
    file_system = chosen or "tmpfs"
    if (why := why_unmountable(file_system, tmp_path / "disk")) is not None:
        (pytest.fail if chosen else pytest.skip)(f"cannot mount {file_system}: {why}")
    seed = int(os.environ.get("HIVE_AGEING_SEED") or random.randrange(1 << 30))
    minutes = int(os.environ.get("HIVE_AGEING_MINUTES", "0"))
    disk_mib = int(os.environ.get("HIVE_AGEING_DISK_MIB") or (256 if minutes else 48))
    settings = {"shape": shape, "seed": seed, "minutes": minutes, "file_system": file_system, "disk_mib": disk_mib}
    print(settings, flush=True)
    command = [*PRIVATE_MOUNTS, sys.executable, "-u", str(HERE / "ageing_program.py"), json.dumps(settings)]
    with tempfile.TemporaryDirectory() as folder:  # tmp_path is too long for the nodes' sockets
        variables = {**os.environ, "TMPDIR": folder, "PYTHONPATH": f"{HERE.parent}:{HERE.parents[1] / 'src'}"}
        status = subprocess.call(command, env=variables)
    assert status == 0, f"repeat with HIVE_AGEING_SEED={seed}"
