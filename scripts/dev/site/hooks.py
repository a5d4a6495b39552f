# mypy: disable-error-code=import
"""The MkDocs hooks that make a site of the manual, whose pages are written to be read in the repository."""

import html
import logging
import posixpath
import re
import tomllib
from collections.abc import Callable
from functools import partial
from importlib import resources
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from mkdocs.structure.files import File
from mkdocs.structure.toc import get_toc

import llms
from commonmark import Document
from navigation import INDEX, Entry, read_index
from redirects import in_site, moved_pages, redirect
from references import PYTHON_FOLDER, Reference, python_reference, typescript_reference
from repository import IMAGES, ROOT, Repository

log = logging.getLogger("mkdocs.hooks")  # with --strict, a warning fails the build
pages: dict[str, llms.Page] = {}  # all but those of mkdocstrings
menu: list[Entry] = []
synonyms: dict[str, str] = {}


def as_markdown(url: str) -> str:
    """The address of a page's Markdown version, if it has one."""
    return url if url.startswith(f"{PYTHON_FOLDER}/") else re.sub(r"\.html$", ".md", url)


class Collector:
    """Parses pages, and adds what they link to outside docs/."""

    def __init__(self, files: Any, config: Any) -> None:
        self.files = files
        self.config = config
        self.repository = Repository()

    def generate(self, name: str, content: str | bytes) -> None:
        self.files.append(File.generated(self.config, name, content=content))

    def read(self, name: str, text: str, folder: str) -> None:
        url = self.files.src_uris[name].url
        page = pages[name] = llms.Page(as_markdown(url), text, Document(text), {})

        def change(link: str) -> str:
            address = self.resolve(name, folder, link)
            parts = urlsplit(address)
            if not (parts.scheme or parts.netloc):
                anchor = f"#{parts.fragment}" if parts.fragment else ""
                page.targets[link] = as_markdown(target_of(url, parts.path)) + anchor
            return address

        page.document.change_links(change)

    def resolve(self, page: str, folder: str, link: str) -> str:
        """The address in the site of a link that starts in a folder of the repository."""
        parts = urlsplit(link)
        if parts.scheme or parts.netloc or not parts.path:
            return link
        path = posixpath.normpath(posixpath.join(folder, unquote(parts.path)))
        name: str | None = path.removeprefix("docs/")
        if not path.startswith("docs/") or name not in self.files.src_uris:
            name = self.repository.name_in_site(path)
        if name is None:
            log.warning("%s: broken link: %s", page, link)
            return "#"
        if name not in self.files.src_uris:
            self.add(name, path)
        address: str = self.files.src_uris[name].url_relative_to(self.files.src_uris[page])
        return f"{address}#{parts.fragment}" if parts.fragment else address

    def add(self, name: str, path: str) -> None:
        if name.endswith(IMAGES):
            self.generate(name, (ROOT / path).read_bytes())
        else:
            self.generate(name, "")
            self.read(name, *self.repository.page(path))


def on_files(files: Any, config: Any) -> None:
    pages.clear()
    synonyms.clear()
    if (table := Path(config.docs_dir, "synonyms.toml")).exists():
        synonyms.update(tomllib.loads(table.read_text()))
    collector = Collector(files, config)
    collector.generate("lunr.js", (resources.files("mkdocs.contrib.search") / "templates/search/lunr.js").read_bytes())
    for old, new in moved_pages(Path(config.docs_dir)).items():
        if old in files.src_uris:
            files.remove(files.src_uris[old])
        collector.generate(in_site(old), redirect(old, new))
    texts = {file.src_uri: file.content_string for file in files.documentation_pages()}
    below = {}
    references: dict[str, Callable[[], Reference]] = {
        "reference/python-api.md": partial(python_reference, config.plugins["mkdocstrings"].get_handler("python")),
        "reference/typescript-api.md": typescript_reference,
    }
    for page in sorted(references.keys() & texts.keys()):
        reference = references[page]()
        texts[page] += f"\n## All names\n{reference.contents}"
        below[page] = reference.entries
        for name, text in reference.pages.items():
            collector.generate(name, text)
        texts |= reference.pages
    for name, text in texts.items():
        if not name.startswith(f"{PYTHON_FOLDER}/"):
            collector.read(name, text, posixpath.dirname(f"docs/{name}"))

    menu[:] = read_index(Document(texts[INDEX]), pages, below)
    config.nav = [{"Contents": INDEX}, *(section.for_mkdocs() for section in menu)]


def target_of(url: str, path: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(url), path)) if path else url


def search_settings(page: Any) -> dict[str, Any]:
    """The search covers the sections of the menu. Questions and general guides come first, and API names last."""
    if page.parent is None:
        return {"exclude": True}
    if page.file.generated_by or page.file.src_uri == "reference/compatibility.md":
        return {"boost": 0.5}
    if page.file.src_uri == "start/questions.md":
        return {"boost": 1.15}
    if page.file.src_uri.startswith("reference/"):
        return {"boost": 0.85}
    return {"boost": 0.9} if page.file.src_uri.startswith(("clients/", "operate/", "start/tutorial")) else {}


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    """Leaves only the pages of mkdocstrings to Python-Markdown."""
    name = page.file.src_uri
    page.meta["search"] = search_settings(page)
    if page.parent and not page.file.generated_by:  # the theme copies tags into the search's index
        page.meta["tags"] = [page.title, *filter(None, synonyms.get(name, "").split(", "))]
    if name.startswith(f"{PYTHON_FOLDER}/"):
        return markdown
    page.meta["title"] = html.escape(pages[name].document.title, quote=False)
    return ""


def on_page_content(content: str, page: Any, **_: Any) -> str:
    if source := pages.get(page.file.src_uri):
        content, headings = source.document.render()
        page.toc = get_toc(headings)
    return content


def on_post_page(output: str, **_: Any) -> str:
    return re.sub(r"assets/javascripts/workers/search\.\w+\.min\.js", "search_worker.js", output)


def on_env(_environment: Any, files: Any, **_: Any) -> None:
    """Checks the anchors, now that all pages are rendered."""
    rendered = {file.url: file.page for file in files.documentation_pages()}
    anchors = {
        url: {quote(name) for name in re.findall(r'<\w[^<>]* (?:id|name)="([^"]+)"', page.content)}
        for url, page in rendered.items()
    }
    for url, page in rendered.items():
        for path, anchor in re.findall(r'<a [^<>]*href="([^":#]*)#([^"]+)"', page.content):
            if quote(unquote(anchor)) not in anchors.get(target_of(url, path), ()):
                log.warning("%s: broken anchor: %s#%s", page.file.src_uri, path, anchor)


def on_post_build(config: Any) -> None:
    llms.write(Path(config.site_dir), pages, menu)
