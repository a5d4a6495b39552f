"""Downloads Debian's source packages from this machine's mirrors, without changing its apt configuration."""

import re
import tempfile
from pathlib import Path

from .debian import MaterialsError, run


def fetch_sources(sources: set[str], folder: Path) -> None:
    """Downloads each NAME=VERSION. Fails at the end if some are missing."""
    folder.mkdir(parents=True, exist_ok=True)
    query = ["apt-get", "indextargets", "--format", "deb-src $(REPO_URI) $(RELEASE) $(COMPONENT)"]
    suites = run(*query, "Origin: Debian") + run(*query, "Origin: Debian Backports")
    if not suites:
        raise MaterialsError("apt knows no Debian mirror; run apt-get update")
    missing = []
    with tempfile.TemporaryDirectory(prefix="hive-sources-") as name:
        state = Path(name)
        (state / "lists").mkdir()
        (state / "sources.list").write_text("\n".join(sorted(set(suites.splitlines()))) + "\n", encoding="utf-8")
        settings = {
            "Dir::Etc::SourceList": state / "sources.list",
            "Dir::Etc::SourceParts": "-",
            "Dir::State::Lists": state / "lists",
            "Dir::Cache": state,
        }
        apt = ["env", "-C", str(folder), "apt-get", *(f"-o{key}={value}" for key, value in settings.items())]
        run(*apt, "update", "--error-on=any")
        for source in sorted(sources):
            print(f"sbom: fetching {source}", flush=True)
            try:
                run(*apt, "source", "--download-only", "--only-source", source)
            except MaterialsError as error:
                reason = " ".join(re.findall(r"^E: (.*)", str(error), re.MULTILINE))
                missing.append(f"https://snapshot.debian.org/package/{source.replace('=', '/')}/ ({reason})")
    if missing:
        raise MaterialsError("\n  ".join(["some sources could not be fetched; download them by hand:", *missing]))
