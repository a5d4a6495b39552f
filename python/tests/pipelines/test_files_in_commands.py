"""A file in a command is its path, and `files` takes lists."""

import json
import subprocess
from typing import Any

from file_rig import Rig

HEAD = """
params:
  rows: {type: list, columns: {r1: file, r2: {type: file, optional: true}}}
  odd: {type: file}
"""
ODD_NAME = "-it's $(a) b.txt"
R1 = "params.rows.map(r, r.r1)"
R2 = "params.rows.map(r, r.r2)"


def run_steps(rig: Rig, steps: list[dict[str, Any]]) -> subprocess.CompletedProcess[str]:
    """Both files in the column r1 are named a.fq, and the second row has no r2."""
    for path, content in {"one/a.fq": "1", "one/b.fq": "2", "two/a.fq": "3", ODD_NAME: "odd"}.items():
        rig.write(path, content)
    rig.write("sheet.csv", "r1,r2\none/a.fq,one/b.fq\ntwo/a.fq,\n")
    named = [{"name": f"s{index}", **step} for index, step in enumerate(steps)]
    outputs = ", ".join(f"steps.{step['name']}.output" for step in named)
    text = f"{HEAD}steps: {json.dumps(named)}\nresult: '[{outputs}]'"
    return rig.try_submit(text, "-p", "rows=@sheet.csv", "-p", f"odd=@{ODD_NAME}", "--wait")


def check_outputs(rig: Rig, cases: list[tuple[dict[str, Any], str]]) -> None:
    ended = run_steps(rig, [step for step, _ in cases])
    assert ended.returncode == 0, ended.stdout + ended.stderr
    assert json.loads(rig.ctl("task", "result", ended.stdout.split()[1])) == [output for _, output in cases]


def template(expression: str) -> str:
    return "${{ " + expression + " }}"


def test_a_file_in_a_command_is_its_path(rig: Rig) -> None:
    twice = {"until": "round == 1", "max": 2, "every": "1ms"}
    cases = [
        ({"run": "cat ${{ params.odd }} > out; cat out", "outputs": {"o": "out"}}, "odd"),
        ({"needs": "s0", "run": "cat ${{ steps.s0.files.o }} > out; cat out", "outputs": {"o": "out"}}, "odd"),
        ({"run": "basename ${{ params.odd }}; echo ${{ params.odd.name }}"}, f"{ODD_NAME}\n{ODD_NAME}"),
        ({"run": 'cat "${{ params.odd }}" ${{ quote(params.odd) }} ${{ string(params.odd) }}'}, "odd" * 3),
        ({"run": 'cat "$IN"', "env": {"IN": "${{ params.odd }}"}}, "odd"),
        ({"argv": ["cat", "${{ params.odd }}", "./${{ params.odd }}"]}, "oddodd"),
        ({"run": f"cat {template(R1)}"}, "13"),
        ({"run": "cat $(tr , ' ' <<< ${{ params.rows.map(r, r.r1).join(',') }})"}, "13"),
        ({"run": "cat $(cut -d '\"' -f 4 <<< ${{ params.rows[1] }})"}, "3"),
        ({"run": "cat ${{ params.rows[round].r1 }} .hive-files/*/*", "repeat": twice}, "33"),
    ]
    check_outputs(rig, cases)


def test_a_list_that_is_a_whole_argument_gives_a_word_for_each_element(rig: Rig) -> None:
    words = template("['a b', '$(c)']")
    as_json = '["a b","$(c)"]'
    cases = {
        f"printf '<%s>' {words}": "<a b><$(c)>",
        f'for word in {words}; do printf "<$word>"; done': "<a b><$(c)>",
        f"all=({template(R2)}); echo ${{#all[@]}}": "2",
        "set -- ${{ [] }}; echo $#": "0",
        f'echo "{words}"': as_json,
        f'all={words}; echo "$all"': as_json,
        f"echo x{words} {words}x": f"x{as_json} {as_json}x",
        f"cat <<< {words}": as_json,
    }
    check_outputs(rig, [({"run": code}, output) for code, output in cases.items()])


def test_listed_files_keep_their_names(rig: Rig) -> None:
    cwd = rig.write("checkout/own", "").parent
    cases = [
        ({"files": [{"local": "two/a.fq"}, template(R2), "${{ params.rows[1].r2 }}"], "run": "echo *"}, "b.fq two"),
        ({"files": [{"local": "one/"}], "run": "cat one/*"}, "12"),
        ({"files": {"in": "${{ [params.rows[0].r2, params.rows[1].r1] }}"}, "run": "echo */*"}, "in/a.fq in/b.fq"),
        ({"files": "${{ params.odd }}", "run": "echo ${{ params.odd }}"}, f"./{ODD_NAME}"),
        ({"files": [template(R2)], "cwd": str(cwd), "run": "cat b.fq own ${{ params.odd }}"}, "2odd"),
    ]
    check_outputs(rig, cases)
    assert [path.name for path in cwd.rglob("*") if path.is_file()] == ["own"]


def test_files_that_cannot_be_placed_fail_the_step(bare_rig: Rig) -> None:
    renamed = "{'$file': params.odd['$file'], 'name': %s}"
    for step, message in [
        ({"files": [template(R1)]}, "two files are named"),
        ({"files": {"in": template(R1)}}, "two files are named"),
        ({"files": [{"local": ODD_NAME}, "${{ params.odd }}"]}, "two files are named"),
        ({"files": [template(R2)], "outputs": {"out": "b.fq"}}, "is also the path of the output"),
        ({"files": ["${{ params.rows }}"]}, "must be a file"),
        ({"files": [template(renamed % "null")]}, "a file has no name"),
        ({"files": [template(renamed % "'..'")]}, "rename the file"),
        ({"files": [template(f"range(4096).map(n, {renamed % 'string(n)'})")]}, "at most 4096 input files"),
        ({"stdin": "${{ params.odd }}"}, "not its content"),
        ({"run": "echo ${{ ['\\x01'] }}"}, "control character"),
    ]:
        ended = run_steps(bare_rig, [{"run": "true", **step}])
        assert ended.returncode == 3, ended.stderr
        assert message in ended.stdout


def test_explain_shows_the_arguments_that_the_command_got(rig: Rig) -> None:
    rig.write("a.fq", "read")
    text = "params: {f: {type: file}}\nsteps: [{name: a, run: 'cat ${{ [params.f, params.f] }}'}]"
    plan, _ = rig.run(text, "-p", "f=@a.fq")
    assert rig.explain(plan, "a").split("->")[-1].count(".hive-files/") == 2
