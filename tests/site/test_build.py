"""The site shows the manual as GitHub does, has every public name, and does not build with a broken link."""

import ast
import html
import json
import re
import subprocess
from urllib.parse import unquote

import pytest
from markdown_it import MarkdownIt

from pages import DOCS, MOVED, REPOSITORY, anchors, broken_links, current_pages, tokens

PACKAGE = REPOSITORY / "python/src/hive_orchestration"
TYPESCRIPT = REPOSITORY / "typescript/src"
API_PAGES = ("python-api.md", "typescript-api.md")  # the site appends the names to these


def article(path):
    return re.search(r"<article[^>]*>(.*)</article>", path.read_text(), re.DOTALL)[1]


def outline(text):
    """The nesting of blocks, and the words."""
    text = re.sub(r"<!--.*?-->|&para;", "", text, flags=re.DOTALL)
    blocks = re.findall(r"<(/?(?:h\d|p|ul|ol|li|pre|table|tr|td|blockquote))[ >]", text)
    return blocks, html.unescape(re.sub(r"<[^>]*>", "", text)).split()


def test_every_page_has_the_blocks_words_and_anchors_of_commonmark(site):
    parser = MarkdownIt("commonmark").enable("table")
    for page in current_pages():
        if page.name not in API_PAGES:
            shown = article(site / page.relative_to(DOCS).with_name(f"{page.stem.replace('README', 'index')}.html"))
            assert outline(shown) == outline(parser.render(page.read_text())), page
            assert set(re.findall(r'<(?:h\d|a) (?:id|name)="([^"]+)"', shown)) == anchors(page.read_text()), page
            assert "<!--" not in shown, page


def test_every_link_and_resource_is_a_file_of_the_site(site):
    targets = set()
    for page in set(site.rglob("*.html")) - {site / "404.html"}:
        text = page.read_text()
        assert not re.findall(r'<(?!a )\w[^<>]* (?:href|src|srcset)="(?:\w+:)?//[^"]*', text), page
        targets |= {(page.parent, link) for link in re.findall(r'<\w[^<>]* (?:href|src)="([^"#:]+)["#]', text)}
    assert not [(folder, link) for folder, link in targets if not (folder / unquote(link)).exists()]


def test_the_search_leaves_out_the_pages_for_contributors(site):
    sections = json.loads((site / "search/search_index.json").read_text())["docs"]
    folders = {section["location"].partition("/")[0] for section in sections}
    assert folders == {"start", "use", "clients", "operate", "upgrade", "reference"}


def test_llms_txt_has_the_format_and_lists_every_page_of_the_menu(site):
    text = (site / "llms.txt").read_text()
    assert text.startswith("# hive\n\n> hive is a durable task queue")
    introduction, *lists = re.split(r"^## .+\n\n", text, flags=re.MULTILINE)
    assert [token.tag for token in tokens(introduction) if token.type == "heading_open"] == ["h1"]
    entries = [line for part in lists for line in part.strip().splitlines()]
    listed = {re.fullmatch(r"- \[[^]]+\]\((\S+)\)(: .+)?", entry)[1] for entry in entries}
    in_menu = {str(page.relative_to(DOCS)) for page in current_pages() if page.parent.name != "internals"}
    assert listed == in_menu - {"README.md"}


def test_llms_txt_begins_with_what_a_right_program_needs(site):
    introduction = (site / "llms.txt").read_text().partition("\n## ")[0]
    facts = ["on PyPI and npm are not", "safe to repeat", "ctx.now()", "step_key", "A race takes the signal"]
    assert not [fact for fact in facts if fact not in introduction]
    assert "<!--" not in introduction


def test_the_markdown_versions_keep_their_code_and_their_links_work(site):
    def code(page):
        return [token.content for token in tokens(page.read_text()) if token.type == "fence"]

    versions = {site / str(page.relative_to(DOCS)).replace("README", "index"): page for page in current_pages()}
    for version, page in versions.items():
        assert code(version) == code(page), page
        assert "<!-- test:" not in version.read_text(), page
    assert not [(page, link) for page in [site / "llms.txt", *versions] for link in broken_links(page)]


def test_every_old_address_is_a_redirect(site):
    for old in MOVED:
        assert "location.replace" in (site / old).with_suffix(".html").read_text(), old


def python_exports(path):
    for node in ast.parse(path.read_text()).body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            return ast.literal_eval(node.value)
    return []


def test_the_python_reference_has_every_export(site):
    shown = set(re.findall(r'<h\d id="([\w.]+)"', "".join(map(article, site.glob("reference/python/*.html")))))
    expected = {"hive_orchestration.pytest_plugin.hive_server", "hive_orchestration.Client.create_task"}
    for path in {*PACKAGE.glob("*.py"), *PACKAGE.rglob("__init__.py"), PACKAGE / "django/outbox.py"}:
        module = ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts).removesuffix(".__init__")
        expected |= {f"{module}.{name}" for name in python_exports(path)}
    assert "hive_orchestration.Hive" in expected
    assert not expected - shown


def test_no_markup_of_docstrings_shows(site):
    for page in site.glob("reference/python/*.html"):
        assert not re.findall(r":(?:attr|class|data|exc|func|meth|mod):|``|::</p>|<autoref", article(page)), page


def typescript_exports(path):
    text = path.read_text()
    lists = re.findall(r"^export (?:type )?\{(.*?)\}", text, re.MULTILINE | re.DOTALL)
    listed = {part.split()[-1] for names in lists for part in names.split(",") if part.strip()}
    declared = r"^export (?:async )?(?:class|const|enum|function|interface|type|(?:type )?\* as) (\w+)"
    assert "export * from" not in text
    deleted = {"task", "workflow"}  # they only throw their upgrade step
    return (listed - deleted) | set(re.findall(declared, text, re.MULTILINE))


@pytest.mark.parametrize(
    ("source", "folder"),
    [("index.ts", "index"), ("testing.ts", "testing"), ("outbox/index.ts", "index/namespaces/outbox")],
)
def test_the_typescript_reference_has_every_export(site, source, folder):
    reference = site / "reference/typescript"
    shown = {path.stem for path in [*(reference / folder).glob("*/*"), *reference.glob("*.html")]}
    exports = typescript_exports(TYPESCRIPT / source)
    assert exports
    assert not exports - shown


def build(folder, pages):
    """Builds another manual with the site's configuration."""
    (folder / "docs").mkdir()
    for name, text in pages.items():
        (folder / "docs" / name).write_text(text)
    source = REPOSITORY / "scripts/dev/site"
    (folder / "mkdocs.yml").write_text(
        f"INHERIT: {source}/mkdocs.yml\ndocs_dir: docs\nsite_dir: html\nwatch: []\nhooks: [{source}/hooks.py]\n"
        f"theme: {{custom_dir: {source}/theme}}\n"
    )
    command = [REPOSITORY / "scripts/dev/setup/tool", "mkdocs", "build", "--strict"]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def test_broken_links_and_anchors_fail_the_build(tmp_path):
    broken = ["gone.md", "../gone.py", "../.git/config", "#nowhere", "other.md#elsewhere", "../LICENSE#never"]
    index = "# Manual\n" + "".join(f"[a]({link})\n" for link in [*broken, "other.md#c-and-x_y"])
    done = build(tmp_path, {"README.md": index, "other.md": "# C++ and `x_y`\n"})
    assert done.returncode != 0
    assert f"Aborted with {len(broken)} warnings" in done.stdout + done.stderr
    assert not [link for link in broken if link.split("#")[-1] not in done.stderr]


def test_a_page_that_the_index_lacks_is_built(tmp_path):
    done = build(tmp_path, {"README.md": "# Manual\n## Use\n- [A](a.md)\n", "a.md": "# A\n", "new.md": "# New\n"})
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "html/new.html").exists()
