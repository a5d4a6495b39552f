#!/usr/bin/env python3
"""check-layers must find a cycle through each kind of import. scripts/check runs this, because it has the tools."""

import shutil
import subprocess
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PYTHON = "python/src/hive_orchestration"
TYPESCRIPT = "typescript/src/base"

# No case breaks this contract, so only the search for cycles can fail.
CONTRACT = """
[tool.importlinter]
root_package = "hive_orchestration"
contracts = [{ name = "Layers", type = "layers", layers = ["hive_orchestration.top", "hive_orchestration.high"] }]
"""
WITHOUT_CYCLES = {
    "python/pyproject.toml": CONTRACT,
    f"{PYTHON}/__init__.py": "from .high import High\n",
    f"{PYTHON}/top.py": "",
    f"{PYTHON}/high.py": "from .low import Low\n",
    f"{PYTHON}/low.py": "",
    f"{TYPESCRIPT}/high.ts": 'import type { Low } from "./low.js";\nexport type High = Low[];\n',
    f"{TYPESCRIPT}/low.ts": "export type Low = string;\n",
}
# The file, the lines that close a cycle there, and what the check must say.
CYCLES = [
    (f"{PYTHON}/low.py", "if TYPE_CHECKING:\n    from . import High\n", "import cycle: hive_orchestration"),
    (f"{PYTHON}/low.py", "def late():\n    from .high import High\n", "import cycle: hive_orchestration"),
    (f"{TYPESCRIPT}/low.ts", 'import type { High } from "./high.js";\n', "noImportCycles"),
    (f"{TYPESCRIPT}/low.ts", 'export type Both = import("./high.js").High;\n', "use `import type`"),
]


def check(files: dict[str, str]) -> tuple[int, str]:
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            path = Path(folder, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        shutil.copy(ROOT / "typescript/layers.biome.json", Path(folder, "typescript"))
        command = [ROOT / "scripts/dev/checks/check-layers", folder]
        ended = subprocess.run(command, capture_output=True, text=True, check=False)
    return ended.returncode, ended.stdout + ended.stderr


def main() -> None:
    status, output = check(WITHOUT_CYCLES)
    assert status == 0, output
    for name, lines, message in CYCLES:
        status, output = check({**WITHOUT_CYCLES, name: WITHOUT_CYCLES[name] + lines})
        assert (status, message in output) == (1, True), f"not found: {lines}{output}"


if __name__ == "__main__":
    main()
