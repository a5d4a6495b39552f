# mypy: disable-error-code=import
"""Makes pages of the files and folders outside docs/ that the manual links to, so that the site needs no Git host."""

import posixpath
import re
import sys
from pathlib import Path
from urllib.parse import quote

sys.path.append(str(Path(__file__).parents[1] / "checks"))
from project_files import all_files

ROOT = Path(__file__).resolve().parents[3]
FOLDER = "repository"
IMAGES = (".png", ".svg", ".jpg", ".gif")
LANGUAGES = {".hpp": "cpp", ".mjs": "js", ".yml": "yaml"}
HIGHLIGHTED_SIZE_MAX = 100_000


class Repository:
    """Paths are relative to the checkout. Files that Git ignores do not count, so they are never published."""

    def __init__(self) -> None:
        paths = all_files(ROOT)
        self.files = {path.as_posix() for path in paths}
        self.folders = {parent.as_posix() for path in paths for parent in path.parents}

    def name_in_site(self, path: str) -> str | None:
        """The name of the path's page or image, as if it were in docs/. None if there is no such path."""
        if path in self.folders:
            readme = posixpath.normpath(f"{path}/README.md")
            return self.name_in_site(readme) if readme in self.files else f"{FOLDER}/{visible(path)}/index.md"
        if path not in self.files:
            return None
        name = path.removeprefix("docs/") if path.startswith("docs/") else f"{FOLDER}/{visible(path)}"
        return name if path.endswith((".md", *IMAGES)) else f"{name}.md"

    def page(self, path: str) -> tuple[str, str]:
        """The Markdown that shows a path, and the folder in which its links start."""
        if path in self.folders:
            if f"{path}/README.md" in self.files:
                return self.page(f"{path}/README.md")
            inside = sorted(name for name in self.files | self.folders if posixpath.dirname(name) == path)
            names = [posixpath.basename(name) + ("/" if name in self.folders else "") for name in inside]
            return f"# `{path}/`\n\n" + "".join(f"- [`{name}`]({quote(name)})\n" for name in names), path
        text = (ROOT / path).read_text(encoding="utf-8", errors="replace")
        if not path.endswith(".md"):
            suffix = Path(path).suffix
            language = LANGUAGES.get(suffix, suffix[1:]) if len(text) < HIGHLIGHTED_SIZE_MAX else "text"
            fence = "```" + max(re.findall("`+", text), key=len, default="")
            text = f"# `{path}`\n\n{fence}{language}\n{text.rstrip()}\n{fence}\n"
        return text, posixpath.dirname(path)


def visible(path: str) -> str:
    """MkDocs and many web servers leave out names that begin with a dot."""
    return re.sub(r"(^|/)\.", r"\1_", path)
