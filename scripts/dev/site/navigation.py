"""Reads the site's navigation from the manual's index."""

from collections.abc import Container
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any

from commonmark import Document, plain_text

INDEX = "README.md"


@dataclass
class Entry:
    """A page, a group of pages, or a page with pages below it."""

    title: str
    page: str = ""
    children: list[Entry] = field(default_factory=list)
    note: str = ""  # what the index says after the link, beginning with a colon

    def for_mkdocs(self) -> dict[str, Any]:
        if not self.children:
            return {self.title: self.page}
        own = [{self.title: self.page}] if self.page else []
        return {self.title: own + [child.for_mkdocs() for child in self.children]}


def read_index(index: Document, pages: Container[str], below: dict[str, list[Entry]]) -> list[Entry]:
    """One section per `##` and one group per `###`, with the page that begins each list item.

    `below` has a page's generated pages.
    """
    sections: list[Entry] = []
    group = None
    for token, following in pairwise(index.tokens):
        if token.type == "heading_open" and token.tag in ("h2", "h3"):
            group = Entry(plain_text(following.children))
            (sections if token.tag == "h2" else sections[-1].children).append(group)
        elif token.type == "paragraph_open" and token.level and group:
            link, *rest = following.children
            if (page := link.attrs.get("href", "")) in pages:
                end = [part.type for part in rest].index("link_close")
                note = plain_text(rest[end:]).lstrip(":, ")
                group.children.append(Entry(plain_text(rest[:end]), page, below.get(page, []), note and f": {note}"))
    return [section for section in sections if section.children]
