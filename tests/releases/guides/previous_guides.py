"""The examples of the previous release's guides run with today's code, unless the upgrade page lists their page.

scripts/dev/releases/test-release runs this file. It puts the manual's test runner into a tree with the release's pages,
so REPOSITORY is that tree.
"""

import os
import subprocess
from pathlib import Path

import pytest
from upgrade_steps import judge, read_steps

import sandbox
from pages import DOCS, REPOSITORY, manual
from test_pages import CPP_SOURCES

PAGES = [str(page.relative_to(REPOSITORY)) for page in manual()]
STEPS = read_steps(Path(__file__).parents[3] / "docs/upgrade", os.environ["HIVE_RELEASE"])
PATTERNS = {(DOCS / page).resolve(): patterns for page, patterns in CPP_SOURCES.items()}


def compile_programs(page):
    """Builds the C++ programs that the page shows. Returns the compiler's errors; empty if there are none."""
    sources = [path for pattern in PATTERNS.get(page, ()) for path in REPOSITORY.glob(pattern)]
    targets = [path.stem for path in sources if path.suffix == ".cpp"]
    if not targets:
        return ""
    build = REPOSITORY / "build"
    command = ["flock", build, "ninja", "-C", build, "-j", "2", "-k", "0", *targets]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr if done.returncode != 0 else ""


@pytest.mark.parametrize("page", sorted({*PAGES, *STEPS}))
def test_the_examples_run_or_the_page_has_an_upgrade_step(page):
    assert page in PAGES, "the upgrade page lists a page that the release does not have"
    assert not sandbox.refusal(), "the examples need user namespaces"
    problem = compile_programs(REPOSITORY / page) or sandbox.run(REPOSITORY / page)
    if verdict := judge(page, problem, STEPS):
        pytest.fail(verdict, pytrace=False)
    if problem:
        pytest.xfail(STEPS[page])
