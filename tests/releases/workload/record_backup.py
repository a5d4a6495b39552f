"""Backs up the work that record.py has left. scripts/dev/releases/record-release runs it: record_backup.py FOLDER.

HIVED and PYTHONPATH must name the release's node and Python package. FOLDER gets `backup.mdb`.
"""

import sys
from pathlib import Path

from hive_orchestration.testing import Server
from scene import Scene

if __name__ == "__main__":
    folder = Path(sys.argv[1]).resolve()
    with Server(data_dir=folder / "data") as node:
        Scene(node, folder).run("backup", "backup.mdb")
