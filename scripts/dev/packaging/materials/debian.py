"""Asks dpkg about the packages of this machine or of a cross build, and reads its records from elsewhere."""

import re
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass, field
from email.parser import HeaderParser
from pathlib import Path

THIS_MACHINE = Path("/")


class MaterialsError(Exception):
    """The contents of something cannot be determined. The message says what to do."""


@dataclass(frozen=True, order=True)
class DebianPackage:
    name: str
    version: str
    architecture: str
    source: str
    source_version: str
    # The names and versions of other source packages whose code Debian has linked into this one.
    built_using: tuple[tuple[str, str], ...] = ()
    root: Path = field(default=THIS_MACHINE, compare=False)  # the folder that it is installed in


def run(*command: str | Path) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise MaterialsError(f"{' '.join(map(str, command[:4]))} failed:\n{done.stderr}")
    return done.stdout


def parse_status(text: str, root: Path = THIS_MACHINE) -> list[DebianPackage]:
    """The installed packages of a text in the format of /var/lib/dpkg/status."""
    packages = []
    for paragraph in filter(None, re.split(r"\n\n+", text.strip())):
        fields = HeaderParser().parsestr(paragraph)
        if not fields["Status"].endswith(" installed"):
            continue
        name, version = fields["Package"], fields["Version"]
        source, _, source_version = fields.get("Source", name).removesuffix(")").partition(" (")
        linked = " ".join(fields.get(key, "") for key in ("Built-Using", "Static-Built-Using"))
        built_using = tuple(re.findall(r"([\w.+-]+) \(= ([^)]+)\)", linked))
        packages.append(
            DebianPackage(name, version, fields["Architecture"], source, source_version or version, built_using, root)
        )
    return packages


def root_of(architecture: str) -> Path:
    """The folder with the libraries for packages of this architecture."""
    if architecture in ("all", _architecture(THIS_MACHINE)):
        return THIS_MACHINE
    return Path(run(Path(__file__).parents[2] / "setup/arm64-root", "--path").strip())


def _architecture(root: Path) -> str:
    return run("dpkg", "--print-architecture").strip() if root == THIS_MACHINE else "arm64"


def _query(root: Path) -> list[str]:
    return ["dpkg-query", f"--admindir={root / 'var/lib/dpkg'}"]


def installed(names: Iterable[str], root: Path = THIS_MACHINE) -> list[DebianPackage]:
    """Those of the named packages that are installed."""
    native = _architecture(root)
    wanted = [name if ":" in name else f"{name}:{kind}" for name in names for kind in (native, "all")]
    if not wanted:
        return []
    found = subprocess.run([*_query(root), "--status", *wanted], capture_output=True, text=True, check=False)
    return sorted(set(parse_status(found.stdout, root)))


def owners(patterns: Iterable[str], root: Path = THIS_MACHINE) -> list[DebianPackage]:
    """The packages that installed these files. Every file must have one, or its license would be unknown."""
    wanted = sorted(set(patterns))
    if not wanted:
        return []
    try:
        lines = run(*_query(root), "--search", *wanted).splitlines()
    except MaterialsError as error:
        raise MaterialsError(
            f"{error}Build with Debian's libraries only, as scripts/bootstrap installs them."
        ) from None
    names = (line.partition(": ")[0] for line in lines if not re.match("(local )?diversion ", line))
    return installed({name for several in names for name in several.split(", ")}, root)
