"""The verdict of scripts/dev/releases/test-release."""

from upgrade_steps import judge, read_steps

STEPS = {"docs/use/listed.md": "Rename it."}


def test_a_page_passes_if_it_works_or_is_listed():
    assert judge("docs/use/other.md", "", STEPS) == ""
    assert judge("docs/use/listed.md", "exit status 1", STEPS) == ""


def test_a_failing_page_must_be_listed():
    verdict = judge("docs/use/other.md", "exit status 1", STEPS)
    assert "exit status 1" in verdict
    assert "list `docs/use/other.md`" in verdict


def test_a_listed_page_must_fail():
    assert "Remove it" in judge("docs/use/listed.md", "", STEPS)


def test_only_rows_with_a_step_on_the_pages_of_later_releases_count(tmp_path):
    for name in ("1.3", "1.4", "1.10", "2.0", "notes"):
        (tmp_path / f"{name}.md").write_text(
            f"| Page | What to do |\n|---|---|\n| `docs/{name}.md` | Use `a`. |\n| `docs/no-step.md` | |\n"
            "| `--flag` | Remove it. |\n\nSee `docs/prose.md`.\n"
        )
    assert read_steps(tmp_path, "1.4.0") == {"docs/1.10.md": "Use `a`.", "docs/2.0.md": "Use `a`."}
    assert read_steps(tmp_path, "2.0.0") == {}
