"""Feeds scripts/dev/checks/check-log-messages a small tree with violations and compares what it says."""

import pathlib
import subprocess
import sys
import tempfile

FILES = {
    "docs/reference/log-messages.md": "| message | what it means |\n|---|---|\n| `peer lost` | - |\n| `the disk is full` | - |\n"
    "| `one of several lines` | - |\n| `nobody says this` | - |\n\nOf `another text` nothing is said.\n",
    "actors/good.cpp": 'void f() {\n  log->warn("peer lost node={} by=\\"{}\\" ahead_s={:.1f}: {}; trying on", 1, who, 0.5, why);\n'
    '  log\n      ->error("the disk is full");\n  log->info("anything {} goes", 1);\n'
    '  log->warn(\n      "one of several "\n      "lines node={}",\n      1);\n}\n',
    "actors/missing.cpp": '\nvoid f() { log->error("another text: {}", why); }\n',
    "actors/value_first.hpp": 'void f() { log->critical("{} is lost", node); }\n',
    "actors/value_within.cpp": 'void f() { log->warn("node {} is lost", node); }\n',
    "actors/field_of_each_line.cpp": 'void f() { log->warn("peer lost time={}", now); }\n',
    "apps/made_up.cpp": 'void f() { log->warn(text); }\nvoid g() { log->warn("peer lost " + text); }\n',
    "tests/free.cpp": 'void f() { log->warn("{}", text); }\n',
    "build-quick/copy.cpp": 'void f() { log->warn("{}", text); }\n',
}

FORM = 'the message must be "fixed beginning name={} name={}: text"'
EXPECTED = {
    "actors/missing.cpp:2: docs/reference/log-messages.md does not explain `another text`",
    f"actors/value_first.hpp:1: {FORM}",
    f"actors/value_within.cpp:1: {FORM}",
    f"actors/field_of_each_line.cpp:1: {FORM}",
    "apps/made_up.cpp:1: the message must be a literal",
    "apps/made_up.cpp:2: the message must be a literal",
    "docs/reference/log-messages.md:6: nothing logs `nobody says this`",
}


def main():
    with tempfile.TemporaryDirectory() as folder:
        for name, text in FILES.items():
            path = pathlib.Path(folder) / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        done = subprocess.run([sys.executable, sys.argv[1], folder], capture_output=True, text=True)
    found = set(done.stdout.splitlines()[:-1])
    assert found == EXPECTED, f"missing {EXPECTED - found}, unexpected {found - EXPECTED}"
    assert done.returncode == 1, done.returncode


main()
