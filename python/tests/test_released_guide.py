"""The examples of the guide to durable functions of release 1.1.0 run unchanged."""

import re
import runpy
from pathlib import Path

import pytest

PROGRAM = Path(__file__).with_name("released_guide_1.1.0.txt")


@pytest.mark.long
def test_the_examples_print_what_the_guide_showed(hive_server, capsys):
    runpy.run_path(str(PROGRAM), run_name="__main__")
    shown = re.findall("# prints: (.*)", PROGRAM.read_text())
    assert len(shown) == 3
    assert capsys.readouterr().out.splitlines() == shown
