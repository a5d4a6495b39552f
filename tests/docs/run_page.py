"""Runs the examples of one page. sandbox.py starts it in namespaces of its own: run_page.py PAGE FOLDER."""

import ast
import json
import os
import re
import shlex
import subprocess
import sys
import time
import tomllib
from pathlib import Path

import yaml

from interpreters import Interpreter, Shell
from pages import Block, PageError, read_blocks
from transcripts import Command, match, split_last_command, split_transcript, with_real_ids

EVENTUALLY_S = 30
NOT_RUN = {"text", "ini", "nginx", "cmake", "cpp", "mermaid", "proto", "promql", "js", "ts", "sql"}
PRINTS = re.compile(r"# prints: (.*)")
START_NODE = """
hived --data-dir ../data >../hived.log 2>&1 &
disown
eventually test -s ../data/ports.json
hive-worker --name worker-1 --slots 4 >../worker.log 2>&1 &
disown
eventually hivectl worker get worker-1
"""


def check_tool(command: list[str], text: str) -> None:
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise ValueError(done.stdout + done.stderr)


def parse(block: Block) -> None:
    """Checks the syntax, and a plan as far as hivectl can without a node."""
    if block.language == "sh":
        check_tool(["bash", "-n"], block.text)
    elif block.language == "console":
        check_tool(["bash", "-n"], "".join(command.text for command in split_transcript(block.text)))
    elif block.language == "python":
        ast.parse(block.text)
    elif block.language == "json":
        json.loads(block.text)
    elif block.language == "toml":
        tomllib.loads(block.text)
    elif block.language == "yaml":
        if "steps" in yaml.safe_load(block.text) and "parse only" in block.markers:
            check_tool(["hivectl", "plan", "submit", "--dry-run", "-"], block.text)
    elif block.language not in NOT_RUN:
        raise ValueError(f"unknown language '{block.language}'")


class Session:
    """The state that the examples of a page share."""

    def __init__(self, folder: Path) -> None:
        self.scripts = folder / "scripts"
        self.scripts.mkdir()
        (folder / "examples").mkdir()
        self.shell = Shell(self.scripts, folder / "examples")
        self.python: Interpreter | None = None
        self.real_ids: dict[str, str] = {}

    def run(self, block: Block) -> None:
        if block.file_name:
            path = self.shell.folder() / block.file_name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(block.text)
            return
        end = time.monotonic() + (EVENTUALLY_S if "eventually" in block.markers else 0)
        while problem := self.try_once(block):
            if time.monotonic() >= end:
                raise ValueError(problem)
            time.sleep(0.1)  # sleep-allowed: the pause between two tries

    def try_once(self, block: Block) -> str | None:
        interpreter: Interpreter = self.shell
        if block.language == "python":
            interpreter = self.python = self.python or self.shell.start_python()
        commands = self.commands_of(block)
        ids_of_block: dict[str, str] = {}
        for command in commands:
            text = with_real_ids(command.text, self.real_ids)
            status, output = interpreter.run(f"{{ {text}\n}} &" if "background" in block.markers else text)
            must_fail = "fails" in block.markers and command is commands[-1]
            if (status != 0) != must_fail:
                return f"exit status {status} of:\n{text}\n--- output\n{output}"
            if command.shown.strip() and not block.markers & {"output varies", "background"}:
                ids = match(command.shown, output)
                if ids is None:
                    return f"unexpected output of:\n{text}\n--- the page shows\n{command.shown}--- actual\n{output}"
                if changed := [shown for shown in ids if ids_of_block.setdefault(shown, ids[shown]) != ids[shown]]:
                    return f"the block shows {changed[0]} twice, but the real ids differ:\n{output}"
                self.real_ids |= ids
        return None

    def commands_of(self, block: Block) -> list[Command]:
        if block.language == "console":
            return split_transcript(block.text)
        if block.language == "sh":
            return split_last_command(block.text) if "fails" in block.markers else [Command(block.text)]
        if block.language == "python":
            return [Command(block.text, "\n".join(PRINTS.findall(block.text)))]
        if block.language not in ("yaml", "toml"):
            return []
        path = self.scripts / f"example.{block.language}"
        path.write_text(block.text)
        file = shlex.quote(str(path))
        if block.language == "toml":
            return [Command(f"hived --config {file} --print-config")]
        return [Command(f"hivectl plan submit --dry-run {file}"), Command(f"hivectl plan submit --wait {file}")]


def check_runnable(block: Block, later: list[Block]) -> None:
    if block.language in ("sh", "console") and re.search(r"\bsudo\b", block.text):
        raise ValueError("an example with sudo must be marked 'parse only, needs root'")
    if block.file_name:
        name = Path(block.file_name)
        use = re.compile(rf"{re.escape(name.name)}|(from|import) (\"\./)?{re.escape(name.stem)}\b")
        if not any(use.search(one.text) for one in later if "parse only" not in one.markers):
            raise ValueError(f"no later example uses {name}")


def run_page(page: Path, folder: Path) -> None:
    blocks, has_node = read_blocks(page.read_text())
    if has_node and any("parse only" not in one.markers and one.language not in NOT_RUN for one in blocks):
        blocks.insert(0, Block(0, "sh", START_NODE))
    session = Session(folder)
    for index, block in enumerate(blocks):
        try:
            parse(block)
            if "parse only" not in block.markers:
                check_runnable(block, blocks[index + 1 :])
                session.run(block)
        except (ValueError, SyntaxError, RuntimeError, yaml.YAMLError) as error:
            raise PageError(block.line, str(error)) from error


if __name__ == "__main__":
    if os.getppid() != 1:
        sys.exit("run_page.py runs only inside sandbox.py; use scripts/dev/suites/test-docs")
    try:
        run_page(Path(sys.argv[1]), Path(sys.argv[2]))
    except PageError as failure:
        sys.exit(f"{sys.argv[1]}:{failure}")
