"""Writes the licenses of the third-party code in a package."""

import re
import shutil
from pathlib import Path

from .build import Contents, NpmPackage
from .debian import DebianPackage

COMMON_LICENSES = Path("/usr/share/common-licenses")
GCC_EXCEPTION = Path(__file__).parents[4] / "deploy/licenses/GCC-exception-3.1.txt"
INTRODUCTION = """\
hive is licensed under Apache-2.0, and uses libraries that have licenses of their own. Some of them, and their use, are
covered by the GNU Lesser General Public License (LGPL). You may modify or replace those libraries, and reverse engineer
the programs to debug such changes.

Each line below names a Debian package, then its source package and version. PACKAGE.txt has its copyright and license.
https://snapshot.debian.org/package/SOURCE/VERSION/ has its source code.
"""
BUNDLED = """
Bundled as shared libraries. auditwheel has changed only their names and the names and paths of their dependencies. To
replace one, keep its file name:
"""
NOT_BUNDLED = """
Other shared libraries come from separate Debian packages, whose licenses are in /usr/share/doc/PACKAGE/copyright and
/usr/share/common-licenses.
"""
GCC = """\
libstdc++, the C++ library of GCC {version}, is copyright Free Software Foundation, Inc. It is licensed under version 3
or later of the GNU General Public License (see GPL-3), with the exception below.
https://ftp.gnu.org/gnu/gcc/ has its source code.

"""


def _common_licenses(text: str) -> set[str]:
    """The licenses whose full text a copyright file leaves out. Most files give the path, but some only the name."""
    mentioned = re.findall(r"(?:^License: |common-licenses/)([\w.-]*\w)", text, re.MULTILINE)
    names = {name for name in mentioned if (COMMON_LICENSES / name).exists()}
    # Version 3 of the LGPL consists of additions to the GPL, and requires a copy of both.
    return names | {"GPL-3"} if names & {"LGPL", "LGPL-3"} else names


def _npm_notice(package: NpmPackage) -> str:
    files = sorted(
        path for path in package.folder.iterdir() if re.match("licen[cs]e|copying|notice", path.name.lower())
    )
    text = "\n\n".join(path.read_text(encoding="utf-8").strip() for path in files)
    return f"{package.name} {package.version}\n\n{text or f'Its package.json says: {package.license}'}\n\n\n"


def _lines(packages: list[DebianPackage]) -> str:
    return "\n" + "".join(f"{package.name}: {package.source} {package.source_version}\n" for package in packages)


def write_notices(folder: Path, contents: Contents) -> None:
    folder.mkdir(parents=True)
    for package in contents.compiled + contents.bundled:
        text = (package.root / "usr/share/doc" / package.name / "copyright").read_text(encoding="utf-8")
        (folder / f"{package.name}.txt").write_text(text, encoding="utf-8")
        for name in _common_licenses(text):
            shutil.copyfile(COMMON_LICENSES / name, folder / name)
    readme = f"{INTRODUCTION}\nCompiled in, from static libraries or headers:\n{_lines(contents.compiled)}"
    gcc = GCC.format(version=contents.gcc_version) + GCC_EXCEPTION.read_text(encoding="utf-8")
    (folder / "gcc.txt").write_text(gcc, encoding="utf-8")
    shutil.copyfile(COMMON_LICENSES / "GPL-3", folder / "GPL-3")
    readme += "\ngcc.txt has the license of GCC's C++ library.\n"
    readme += BUNDLED + _lines(contents.bundled) if contents.bundled else NOT_BUNDLED
    if contents.scripts:
        (folder / "dashboard.txt").write_text("".join(map(_npm_notice, contents.scripts)), encoding="utf-8")
        readme += "\ndashboard.txt has the licenses of the JavaScript libraries in the dashboard.\n"
    (folder / "README.txt").write_text(readme, encoding="utf-8")
