"""Inspects what scripts/package --arm64 has made, and runs the programs in it."""

import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from upgrade.cluster import CheckError, report
from upgrade.releases import ROOT

DEBIAN_PACKAGES = ("hive-server", "hive-worker", "hive-client", "libhive-dev")
RUNTIMES = (
    "ld-linux-aarch64.so.1",
    "libc.so.6",
    "libm.so.6",
    "libpthread.so.0",
    "libdl.so.2",
    "librt.so.1",
    "libgcc_s.so.1",
    "libz.so.1",
    "libresolv.so.2",
)


def only(folder: Path, pattern: str) -> Path:
    found = list(folder.glob(pattern))
    if len(found) != 1:
        raise CheckError(f"{folder} has {len(found)} files named {pattern}")
    return found[0]


def check_processor(folder: Path) -> None:
    count = 0
    for path in folder.rglob("*"):
        if not path.is_file() or not path.read_bytes().startswith((b"\x7fELF", b"!<arch>")):
            continue
        headers = subprocess.check_output(["readelf", "--file-header", path], text=True).splitlines()
        if (machines := {line.split()[-1] for line in headers if "Machine:" in line}) != {"AArch64"}:
            raise CheckError(f"{path} has code for {machines}")
        count += 1
    if count == 0:
        raise CheckError(f"{folder} has no programs or libraries")
    report(f"{folder.name}: {count} programs and libraries, all for ARM64")


def check_bill(path: Path) -> None:
    packages = json.loads(path.read_text(encoding="utf-8"))["packages"]
    addresses = [reference["referenceLocator"] for one in packages for reference in one.get("externalRefs", [])]
    for name in ("libraft-dev", "liblmdb0", "libc6"):
        if not any(f"/{name}@" in address and "arch=arm64" in address for address in addresses):
            raise CheckError(f"{path} lacks {name} for arm64")
    if foreign := [address for address in addresses if "arch=amd64" in address]:
        raise CheckError(f"{path} lists {foreign}")


def make_bare_system(folder: Path, root: Path) -> None:
    """It has only the libraries that every manylinux system has."""
    (folder / "lib").mkdir(parents=True)
    for name in RUNTIMES:
        shutil.copy(next(root.glob(f"**/aarch64-linux-gnu/{name}")), folder / "lib")


def run_example(programs: Path, system: Path) -> None:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
    environment |= {"QEMU_LD_PREFIX": str(system), "HIVE_HTTP_LISTEN": "127.0.0.1:0"}
    command = [str(ROOT / "scripts/run"), "--once", "--bin", str(programs)]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise CheckError(f"scripts/run failed with {programs}:\n{done.stdout}{done.stderr}")
    report(f"scripts/run has completed its plan with {programs}")


def check_packages(packages: Path) -> None:
    check_bill(only(packages, "hive-*.spdx.json"))
    with tempfile.TemporaryDirectory(prefix="hive-arm64-") as name:
        debs, tarball, wheel = (Path(name, kind) for kind in ("debs", "tarball", "wheel"))
        for package in DEBIAN_PACKAGES:
            subprocess.run(["dpkg-deb", "--extract", only(packages, f"{package}_*_arm64.deb"), debs], check=True)
        shutil.unpack_archive(only(packages, "hive-*-linux-aarch64.tar.gz"), tarball)
        # pip refuses a wheel whose tag does not fit the platform.
        install = ["pip", "install", "--quiet", "--no-index", "--no-deps"]
        install += [f"--platform=manylinux_2_{glibc}_aarch64" for glibc in (34, 35)]
        server = only(packages, "hive_orchestration_server-*_aarch64.whl")
        subprocess.run([ROOT / "scripts/dev/setup/tool", *install, "--target", wheel, server], check=True)
        for folder in (debs, tarball, wheel):
            check_processor(folder)
        root, bare = Path(os.environ["QEMU_LD_PREFIX"]), Path(name, "bare")
        make_bare_system(bare, root)
        run_example(debs / "usr/bin", root)
        run_example(only(tarball, "*/bin"), bare)
        run_example(wheel / "hive_orchestration_server/bin", bare)
