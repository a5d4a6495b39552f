"""What a plan keeps from a command: an external file's original, a null in a path, and a withheld variable."""

import json
import os
from typing import Any

from file_rig import Rig

PARAMS = "params: {x: {type: string}, data: {type: external}}"
DATA = "${{ params.data }}"
NULL = "${{ params.x }}"


def run_steps(rig: Rig, steps: list[dict[str, Any]], *arguments: str) -> list[tuple[str, str]]:
    """The state of each step, and its log and error."""
    named = [{"name": f"s{index}", "allow_failure": True, **step} for index, step in enumerate(steps)]
    _, ended = rig.run(f"{PARAMS}\nsteps: {json.dumps(named)}", *arguments)
    tasks = [ended[step["name"]]["task_id"] for step in named]
    logs = [rig.try_ctl("task", "logs", task) for task in tasks]
    statuses = [rig.read(f"/tasks/{task}")["status"] for task in tasks]
    return [
        (status["state"], log.stdout + log.stderr + json.dumps(status))
        for status, log in zip(statuses, logs, strict=False)
    ]


def test_a_step_changes_only_its_copy_of_an_external_file(rig: Rig) -> None:
    content = b"a\n" + bytes(3 << 20) + b"b\n" + bytes(2 << 20)
    original = rig.write("data", content)
    original.chmod(0o555)
    os.utime(original, (1_000_000, 1_000_000))
    plan, _ = rig.run(
        """
        params: {data: {type: external}}
        steps:
          - name: edit
            files: {own: "${{ params.data }}", out/same: {external: data}, out/edited: {external: data}}
            run: |
              cmp own ${{ params.data }}
              test -x own
              stat -c %Y own >> $RUNS
              echo new | tee own out/edited out/made
            outputs: {own: own, out: out}
          - name: list
            needs: edit
            files: {out: "${{ steps.edit.files.out }}"}
            run: echo out/* >> $RUNS
        """,
        "-p",
        "data=data",
    )
    assert rig.runs() == ["1000000", "out/edited out/made"]
    assert rig.content(f"{plan}/edit/own") == "new\n"
    assert original.read_bytes() == content


def test_folders_and_lists_stay_links(rig: Rig) -> None:
    rig.write("folder/data", "a")
    steps: list[dict[str, Any]] = [
        {"files": [DATA], "run": "test -L data"},
        {"files": {"all": {"external": "folder"}}, "run": "test -L all"},
        {"files": [DATA], "run": "true", "outputs": {"o": "data"}},
    ]
    ended = run_steps(rig, steps, "-p", "data=folder/data")
    assert [state for state, _ in ended] == ["completed", "completed", "failed"]
    assert "For a single file, files: {PATH: FILE} gives a copy" in ended[2][1]


# These commands only print their words.
JOINED: list[dict[str, Any]] = [
    {"run": f"echo {NULL}/old"},
    {"run": f'echo "{NULL}"/old'},
    {"run": f"echo 'in {NULL}/old'"},
    {"run": f"echo --in={NULL}"},
    {"run": f"echo DESTDIR={NULL}"},
    {"run": f"A={NULL}/old; echo $A"},
    {"run": f"echo {NULL}${{{{ 'old' }}}}"},
    {"run": f"echo {NULL}$PWD"},
    {"run": "echo ${{ raw(params.x) }}/old"},
    {"run": f'echo "$(echo {NULL}/old)"'},
    {"run": f"echo `echo {NULL}/old`"},
    {"argv": ["echo", f"{NULL}/old"]},
    {"argv": ["${{ 'echo' }}", f"{NULL}/old"]},
    {"run": "echo $A", "env": {"A": f"{NULL}/old"}},
    {"run": "pwd", "cwd": f"{NULL}/"},
    {"run": f"A={NULL}; echo $A/old"},
    {"run": f"cat <<END\n{NULL}/old\nEND"},
    {"argv": ["cat"], "stdin": f"{NULL}/old"},
    {"run": "echo ${{ [params.x, 'old'].join('/') }}"},
    {"run": "echo ${{ string(params.x) + '/old' }}"},
    {"run": "echo ${{ quote(params.x) }}/old"},
    {"run": "echo ${{ item }}", "foreach": [f"{NULL}/old"]},
    {"params": {"d": f"{NULL}/old"}, "plan": {"params": {"d": ""}, "steps": [{"name": "a", "run": "true"}]}},
]
ALONE: list[dict[str, Any]] = [
    {"run": f"echo {NULL} \"{NULL}\" '{NULL}';echo {NULL}|cat"},
    {"run": f'echo "got {NULL} here" "$(echo {NULL})"'},
    {"run": "echo ${A:-/tmp}/old", "env": {"A": NULL}},
    {"run": "A=${{ params.x == null ? '' : params.x }}; echo $A ${{ raw(params.x) }}"},
    {"run": "echo ${{ ['a', params.x].filter(v, v != null).join('/') }}"},
    {"run": "echo ${{ 1 }}", "title": f"in {NULL}/old", "if": "string(params.x) == ''"},
    {"run": "echo ${{ params.x == null ? [] : ['--in=' + params.x] }}"},
    {"argv": ["echo", f"got {NULL} here"]},
]


def test_a_null_that_is_joined_to_text_fails_its_step(rig: Rig) -> None:
    found = [(state, "a null becomes empty text" in text) for state, text in run_steps(rig, JOINED + ALONE)]
    assert found == [("failed", True)] * len(JOINED) + [("completed", False)] * len(ALONE)


def test_a_skipped_steps_folder_is_no_empty_path(rig: Rig) -> None:
    steps: list[dict[str, Any]] = [
        {"if": "false", "run": "mkdir out", "outputs": {"out": "out"}},
        {"needs": "s0", "when": "none_failed", "run": "echo ${{ steps.s0.files.out }}/old"},
    ]
    state, text = run_steps(rig, steps)[1]
    assert state == "failed"
    assert "a null becomes empty text at" in text
    assert "steps.s0.files.out" in text


def test_a_variable_that_a_null_leaves_unset_is_no_empty_path(rig: Rig) -> None:
    code = "echo $A/old >> $RUNS"
    steps: list[dict[str, Any]] = [{"run": code}, {"script": code}, {"argv": ["sh", "-c", code]}]
    ended = run_steps(rig, [{**step, "env": {"A": NULL}, "retry": {"max_attempts": 1}} for step in steps])
    assert [state for state, _ in ended] == ["failed"] * 3
    assert rig.runs() == []


def test_a_function_gets_no_argument_with_a_joined_null(rig: Rig) -> None:
    [(state, text)] = run_steps(rig, [{"type": "clean", "payload": {"folder": f"{NULL}/old"}}])
    assert state == "failed"
    assert "a null becomes empty text at" in text


def test_a_withheld_variable_gives_no_default(rig: Rig) -> None:
    printed = rig.write("printed.sh", 'echo "${HIVE_STEP:-other}"')
    parsed = rig.write("parsed.sh", 'date -d "${HIVE_STEP:-today}"')
    commands = [f"sh {printed}", f"sh {parsed}", f"sh {parsed} || true", "env | grep _STEP= || true"]
    steps = [{"run": code, "cache": True} for code in [*commands, f"sh {printed} $HIVE_STEP"]]
    found = [(state, "the step used HIVE_STEP" in text) for state, text in run_steps(rig, steps)]
    assert found == [("failed", True)] * 3 + [("completed", False)] * 2
