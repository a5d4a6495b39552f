"""Makes the bills of finished packages and images, from the records that they carry."""

import hashlib
import re
import subprocess
import tarfile
import zipfile
from pathlib import Path
from typing import IO

from .debian import MaterialsError, installed, parse_status, root_of, run
from .spdx import DOCUMENT, Bill

OWN_BILL = re.compile(r"usr/share/hive/sbom/[^/]+\.spdx\.json|[^/]+/(sboms/)?hive\.spdx\.json")
DPKG_STATUS = re.compile(r"var/lib/dpkg/status(\.d/[^/]+(?<!\.md5sums))?")


def _records(stream: IO[bytes]) -> dict[str, bytes]:
    """The bills and dpkg's status files in a tar archive, by path."""
    found = {}
    with tarfile.open(fileobj=stream, mode="r|*") as archive:
        for entry in archive:
            name = entry.name.removeprefix("./")
            is_record = entry.isfile() and (OWN_BILL.fullmatch(name) or DPKG_STATUS.fullmatch(name))
            if is_record and (file := archive.extractfile(entry)):
                found[name] = file.read()
    return found


def _add_deb(bill: Bill, path: Path, **fields: object) -> list[bytes]:
    shown = run("dpkg-deb", "-W", "--showformat=${Package}\t${Version}\t${Architecture}\t${Depends}", path)
    name, version, architecture, depends = shown.split("\t")
    key = bill.add_own("hive", name, version, **fields)
    names = re.findall(r"(?:^|, )([a-z0-9+.-]+)", depends)
    # The root folder of a cross build has only libraries, and lacks packages such as tzdata.
    for package in {*installed(names, root_of(architecture)), *installed(f"{name}:all" for name in names)}:
        bill.relate(key, "DEPENDS_ON", bill.add_debian(package))
    with subprocess.Popen(["dpkg-deb", "--fsys-tarfile", path], stdout=subprocess.PIPE) as unpacking:
        assert unpacking.stdout
        return list(_records(unpacking.stdout).values())


def _add_wheel(bill: Bill, path: Path, **fields: object) -> list[bytes]:
    name, version, *_ = path.name.split("-")
    bill.add_own("wheel", name.replace("_", "-"), version, **fields)
    with zipfile.ZipFile(path) as wheel:
        return [wheel.read(name) for name in wheel.namelist() if OWN_BILL.fullmatch(name)]


def _add_tarball(bill: Bill, path: Path, **fields: object) -> list[bytes]:
    name, version, *_ = path.name.split("-")
    bill.add_own("tarball", name, version, **fields)
    with path.open("rb") as stream:
        return list(_records(stream).values())


def bill_of_release(files: list[Path]) -> Bill:
    bill = Bill()
    for path in sorted(files):
        add = {".deb": _add_deb, ".whl": _add_wheel, ".gz": _add_tarball}.get(path.suffix)
        if not add:
            raise MaterialsError(f"{path} is not a Debian package, a wheel or a tarball")
        checksum = {"algorithm": "SHA256", "checksumValue": hashlib.sha256(path.read_bytes()).hexdigest()}
        for text in add(bill, path, packageFileName=path.name, checksums=[checksum]):
            bill.merge(text)
    return bill


def bill_of_image(name: str, files: IO[bytes]) -> Bill:
    """`files` is a tar archive of the image's root folder."""
    records = _records(files)
    bill = Bill()
    image = bill.add("image", name, "NOASSERTION", primaryPackagePurpose="CONTAINER")
    bill.relate(DOCUMENT, "DESCRIBES", image)
    own = [key for path, text in records.items() if OWN_BILL.fullmatch(path) for key in bill.merge(text)]
    if not own:
        raise MaterialsError("the archive has no /usr/share/hive/sbom; export a container of a hive image")
    own_names = {bill.packages[key]["name"] for key in own}
    status = b"\n".join(text for path, text in records.items() if DPKG_STATUS.fullmatch(path))
    others = [package for package in parse_status(status.decode()) if package.name not in own_names]
    for key in own + [bill.add_debian(package) for package in others]:
        bill.relate(image, "CONTAINS", key)
    return bill
