"""Bills of materials in the JSON form of SPDX 2.3."""

import datetime
import hashlib
import json
import os
import re
import time
from typing import Any
from urllib.parse import quote

from .build import Contents
from .debian import DebianPackage

DOCUMENT = "SPDXRef-DOCUMENT"
SOURCE_INFO = "built package from: "
GCC_LICENSE = "GPL-3.0-or-later WITH GCC-exception-3.1"


class Bill:
    """Packages and their relationships. A package has the same id in every bill, so that bills can be merged."""

    def __init__(self) -> None:
        self.packages: dict[str, dict[str, Any]] = {}
        self._relationships: set[tuple[str, str, str]] = set()

    def add(self, kind: str, name: str, version: str, purl: str = "", **fields: Any) -> str:
        """Adds a package, or more fields to it. Returns its id."""
        key = re.sub(r"[^A-Za-z0-9.-]", "-", f"SPDXRef-{kind}-{name}-{version}")
        unknown = dict.fromkeys(
            ("downloadLocation", "licenseConcluded", "licenseDeclared", "copyrightText"), "NOASSERTION"
        )
        entry = {"SPDXID": key, "name": name, "versionInfo": version, "filesAnalyzed": False, **unknown}
        if purl:
            fields["externalRefs"] = [
                {"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl", "referenceLocator": purl}
            ]
        self.packages.setdefault(key, entry).update(fields)
        return key

    def relate(self, one: str, relationship: str, other: str) -> None:
        self._relationships.add((one, relationship, other))

    def add_own(self, kind: str, name: str, version: str, **fields: Any) -> str:
        """Adds one of hive's own packages, which the bill describes."""
        key = self.add(kind, name, version, licenseDeclared="Apache-2.0", **fields)
        self.relate(DOCUMENT, "DESCRIBES", key)
        return key

    def add_debian(self, package: DebianPackage) -> str:
        name, version = quote(package.name), quote(package.version)
        upstream = quote(f"{package.source}@{package.source_version}")
        key = self.add(
            "deb",
            package.name,
            package.version,
            f"pkg:deb/debian/{name}@{version}?arch={package.architecture}&upstream={upstream}",
            sourceInfo=f"{SOURCE_INFO}{package.source} {package.source_version}",
            # That file also covers tests and build scripts, so no single expression follows from it.
            licenseComments=f"See Debian's /usr/share/doc/{package.name}/copyright.",
        )
        for source, source_version in package.built_using:
            purl = f"pkg:deb/debian/{quote(source)}@{quote(source_version)}?arch=source"
            linked = self.add("dsc", source, source_version, purl, sourceInfo=f"{SOURCE_INFO}{source} {source_version}")
            self.relate(key, "STATIC_LINK", linked)
        return key

    def add_contents(self, key: str, contents: Contents) -> None:
        for package in contents.compiled:
            self.relate(key, "STATIC_LINK", self.add_debian(package))
        for package in contents.bundled:
            self.relate(key, "CONTAINS", self.add_debian(package))
        purl = f"pkg:generic/gcc@{contents.gcc_version}"
        gcc = self.add("gcc", "gcc", contents.gcc_version, purl, licenseDeclared=GCC_LICENSE)
        self.relate(key, "CONTAINS" if contents.has_cxx_library else "STATIC_LINK", gcc)
        for script in contents.scripts:
            purl = f"pkg:npm/{quote(script.name)}@{script.version}"
            self.relate(
                key, "CONTAINS", self.add("npm", script.name, script.version, purl, licenseDeclared=script.license)
            )

    def merge(self, text: bytes) -> list[str]:
        """Adds the packages of another bill. Returns the ids of those that it describes."""
        document = json.loads(text)
        self.packages = {package["SPDXID"]: package for package in document["packages"]} | self.packages
        described = []
        for one in document["relationships"]:
            if one["spdxElementId"] == DOCUMENT:
                described.append(one["relatedSpdxElement"])
            else:
                self.relate(one["spdxElementId"], one["relationshipType"], one["relatedSpdxElement"])
        return described

    def versions_of(self, name: str) -> list[str]:
        return sorted(one["versionInfo"] for one in self.packages.values() if one["name"] == name)

    def shipped_sources(self) -> set[str]:
        """Debian's source packages, as NAME=VERSION, of the code that is inside something and not just needed by it."""
        shipped = (self.packages[other] for _, how, other in self._relationships if how in ("CONTAINS", "STATIC_LINK"))
        return {one["sourceInfo"].removeprefix(SOURCE_INFO).replace(" ", "=") for one in shipped if "sourceInfo" in one}

    def text(self, name: str) -> str:
        """With SOURCE_DATE_EPOCH set, the same packages give the same text."""
        created = datetime.datetime.fromtimestamp(int(os.environ.get("SOURCE_DATE_EPOCH", time.time())), datetime.UTC)
        packages = [self.packages[key] for key in sorted(self.packages)]
        digest = hashlib.sha256(json.dumps(packages, sort_keys=True).encode()).hexdigest()
        document = {
            "spdxVersion": "SPDX-2.3",
            "dataLicense": "CC0-1.0",
            "SPDXID": DOCUMENT,
            "name": name,
            "documentNamespace": f"https://spdx.org/spdxdocs/{quote(name, safe='')}-{digest[:32]}",
            "creationInfo": {"created": created.strftime("%Y-%m-%dT%H:%M:%SZ"), "creators": ["Tool: hive-sbom"]},
            "packages": packages,
            "relationships": [
                {"spdxElementId": one, "relationshipType": how, "relatedSpdxElement": other}
                for one, how, other in sorted(self._relationships)
            ],
        }
        return json.dumps(document, indent=1) + "\n"


def bill_of(kind: str, name: str, version: str, contents: Contents) -> str:
    """The bill that a package carries inside."""
    bill = Bill()
    bill.add_contents(bill.add_own(kind, name, version), contents)
    return bill.text(f"{name}-{version}")
