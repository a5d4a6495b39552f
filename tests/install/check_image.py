"""Checks that an image's bill of materials and licenses cover its files. scripts/dev/packaging/test-images calls it.

Usage: check_image.py IMAGE.tar BILL.spdx.json
"""

import json
import os
import subprocess
import sys
import tarfile
from pathlib import Path

with tarfile.open(sys.argv[1]) as image:
    entries = {entry.name: entry for entry in image}
    scripts = "".join(
        image.extractfile(entry).read().decode() for name, entry in entries.items() if name.endswith("/dashboard.txt")
    )
bill = json.loads(Path(sys.argv[2]).read_text())
packages = {package["SPDXID"]: package for package in bill["packages"]}


def has_text(folder, name):
    if folder in entries and entries[folder].issym():
        folder = os.path.normpath(f"{folder}/../{entries[folder].linkname}")
    return f"{folder}/{name}" in entries and entries[f"{folder}/{name}"].size > 0


for one in bill["relationships"]:
    if one["relationshipType"] == "DESCRIBES":
        continue
    whole, part = packages[one["spdxElementId"]], packages[one["relatedSpdxElement"]]
    if part["SPDXID"].startswith("SPDXRef-npm"):
        assert f"{part['name']} {part['versionInfo']}\n" in scripts, f"no license for {part['name']}"
    elif whole["SPDXID"].startswith("SPDXRef-image"):
        assert has_text(f"usr/share/doc/{part['name']}", "copyright"), f"no license for {part['name']}"
    elif whole["SPDXID"].startswith("SPDXRef-hive"):
        folder = f"usr/share/hive/licenses/{whole['name']}"
        assert has_text(folder, f"{part['name']}.txt"), f"no license for {part['name']} in {whole['name']}"
for name in ("LGPL-2.1", "LGPL-3", "GPL-3", "MPL-2.0"):
    assert has_text("usr/share/common-licenses", name), f"no text of {name}"

listed = {package["name"] for package in packages.values()}
expected = {"hive-client", "libcsv3", "libraft-dev", "libcli11-dev", "preact", "ca-certificates", "tzdata"}
assert expected <= listed, f"the bill lacks {expected - listed}"

# This machine has built the programs, so its dpkg knows the owners of their libraries.
names = {Path(name).name for name in entries}
owned = {}
for line in subprocess.check_output(["dpkg-query", "--search", "*/lib*.so.*"], text=True).splitlines():
    if Path(line).name in names:
        owned.setdefault(Path(line).name, set()).add(line.split(":")[0])
assert "libcsv.so.3" in owned
owned["libstdc++.so.6"] = {"gcc"}  # the programs bring the compiler's copy
for library, candidates in owned.items():
    assert candidates & listed, f"the bill lacks {candidates}, for {library}"
print(f"{len(listed)} packages, {len(owned)} shared libraries")
