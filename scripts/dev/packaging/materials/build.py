"""Reads from a build folder which third-party code is compiled into a program or static library."""

import functools
import json
import os
import platform
import re
import shlex
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from .debian import THIS_MACHINE, DebianPackage, MaterialsError, owners, run

# The kernel's headers only declare what it provides.
WITHOUT_CODE = "linux-libc-dev"
# The headers of the compiler and its C++ library, which no Debian package needs to own.
COMPILER_FILE = re.compile(r"/(include/c\+\+|lib/gcc|lib/clang)/")
IMPORT = re.compile(r"""\b(?:from|import)\s*\(?["']((?:@[\w.-]+/)?\w[\w.-]*)""")


@dataclass(frozen=True)
class NpmPackage:
    name: str
    version: str
    license: str
    folder: Path


@dataclass(frozen=True)
class Contents:
    """The third-party code in a package."""

    compiled: list[DebianPackage]  # static libraries, and templates and inline functions from headers
    scripts: list[NpmPackage]  # in the dashboard
    bundled: list[DebianPackage]  # shared libraries beside the programs
    gcc_version: str  # code from the headers of its C++ library is compiled in
    has_cxx_library: bool  # whether that library is also beside the programs


class Build:
    def __init__(self, folder: Path) -> None:
        self.folder = folder.resolve()
        if not (self.folder / "build.ninja").exists():
            raise MaterialsError(f"{folder} has no build.ninja; build with scripts/build")
        cache = (self.folder / "CMakeCache.txt").read_text(encoding="utf-8")
        settings = dict(re.findall(r"^(\w+):\w+=(.*)", cache, re.MULTILINE))
        self._own = (f"{self.folder}/", f"{os.path.realpath(settings['CMAKE_HOME_DIRECTORY'])}/")
        self._gcc_version = settings["HIVE_GCC_VERSION"]
        self.cxx_library = Path(settings["HIVE_CXX_LIBRARY"])
        self.strip = settings["CMAKE_STRIP"]
        # A cross build takes its libraries from a root folder.
        sysroot = settings.get("CMAKE_SYSROOT")
        self.root = Path(sysroot) if sysroot else THIS_MACHINE
        self.machine = "aarch64" if sysroot else platform.machine()

    def contents(self, targets: Iterable[str], libraries: Iterable[str] = (), *, has_cxx_library: bool) -> Contents:
        """Describes CMake targets, and the shared libraries with these file names that are shipped with them."""
        inputs = set(shlex.split(self._ninja("inputs", *targets)))
        files = {name for name in inputs if name.endswith(".a")}
        for name in inputs:
            if name.endswith(".o") and name not in self._headers:
                raise MaterialsError(f"{name} has not been compiled in {self.folder}; build first")
            files.update(self._headers.get(name, ()))
        # Only the project's own files have relative paths.
        paths = {os.path.realpath(name) for name in files if name.startswith("/")}
        paths = {path for path in paths if not path.startswith(self._own) and not COMPILER_FILE.search(path)}
        return Contents(
            compiled=[package for package in owners(paths, self.root) if package.name != WITHOUT_CODE],
            scripts=self._npm_packages() if "dashboard/libhive_dashboard.a" in inputs else [],
            bundled=owners((f"*/{name}" for name in libraries), self.root),
            gcc_version=self._gcc_version,
            has_cxx_library=has_cxx_library,
        )

    def _ninja(self, *tool: str) -> str:
        # With -n, ninja does not open its logs for writing.
        return run("ninja", "-C", self.folder, "-n", "-t", *tool)

    @functools.cached_property
    def _headers(self) -> dict[str, list[str]]:
        """The files that the compiler read, for each object file and precompiled header."""
        records = (record.split("\n    ") for record in self._ninja("deps").strip().split("\n\n"))
        return {title.partition(": #deps")[0]: files for title, *files in records}

    def _npm_packages(self) -> list[NpmPackage]:
        """The packages that the dashboard imports, and their dependencies. None if it was built without npm."""
        page = self.folder / "dashboard/page"
        if not (page / "dist").exists():
            return []
        entries = json.loads((page / "package-lock.json").read_text(encoding="utf-8"))["packages"]
        sources = (page / "src").rglob("*.ts*")
        wanted = [("", name) for source in sources for name in IMPORT.findall(source.read_text(encoding="utf-8"))]
        found = {}
        while wanted:
            parent, name = wanted.pop()
            # A package has its own copy of a dependency when it needs another version.
            path = next(filter(entries.get, (f"{parent}/node_modules/{name}", f"node_modules/{name}")), None)
            if path and path not in found:
                entry = entries[path]
                found[path] = NpmPackage(name, entry["version"], entry.get("license", "NOASSERTION"), page / path)
                wanted += [(path, dependency) for dependency in entry.get("dependencies", {})]
        return [found[path] for path in sorted(found)]
