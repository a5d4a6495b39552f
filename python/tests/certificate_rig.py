"""A node with TLS, and hivectl and hive-worker with its certificates."""

import copy
import subprocess
from pathlib import Path

from file_rig import Rig, program


def tls(folder: Path, *words: str) -> str:
    command = [program("hivectl"), "tls", *words, "--dir", str(folder)]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def make_authority(folder: Path) -> dict[str, str]:
    """Also issues the certificates n1 and admin. Returns the node's environment."""
    tls(folder, "init", "demo")
    tls(folder, "issue", "node", "n1", "--host", "127.0.0.1")
    tls(folder, "issue", "admin", "admin")
    return variables(folder, "n1", "HIVE_TLS_")


def variables(folder: Path, name: str, prefix: str = "HIVE_CLIENT_TLS_") -> dict[str, str]:
    files = {"CERTIFICATE": f"{name}.crt", "KEY": f"{name}.key", "AUTHORITY": "authority.crt"}
    return {prefix + key: str(folder / file) for key, file in files.items()}


def holding(rig: Rig, folder: Path, name: str) -> Rig:
    """The same rig, whose programs use this certificate."""
    made = copy.copy(rig)
    made.environment = {**rig.environment, **variables(folder, name)}
    return made
