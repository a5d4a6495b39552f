"""Small file systems, which exist only in a private mount namespace and go away with it."""

import os
import subprocess
from pathlib import Path

PRIVATE_MOUNTS = ["unshare", "--mount", *([] if os.getuid() == 0 else ["--map-root-user"])]

# $1 is the folder, and $2 the size in MiB.
_MOUNT = {
    "tmpfs": 'mount -t tmpfs -o "size=$2m" none "$1"',
    "ext4": 'truncate -s "$2M" "$1.img" && mkfs.ext4 -q -b 4096 -m 0 "$1.img" && mount -o loop "$1.img" "$1"',
}


def _mount_command(file_system: str, folder: Path, mib: int) -> list[str]:
    return ["sh", "-c", f'mkdir "$1" && {_MOUNT[file_system]}', "-", str(folder), str(mib)]


def mount(file_system: str, folder: Path, mib: int) -> None:
    """Call this only in a program that was started with PRIVATE_MOUNTS."""
    subprocess.run(_mount_command(file_system, folder, mib), check=True)


def why_unmountable(file_system: str, folder: Path) -> str | None:
    """Tries to mount a disk on a new folder."""
    command = ["env", *PRIVATE_MOUNTS, *_mount_command(file_system, folder, 16)]
    tried = subprocess.run(command, capture_output=True, text=True, check=False)
    return tried.stderr.strip() if tried.returncode else None
