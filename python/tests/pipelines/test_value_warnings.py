"""A plan without the edition is accepted, but gets a warning where only the edition would prevent a wrong result."""

import json
import re
from typing import Any
from urllib.request import Request, urlopen

from file_rig import Rig

STRICT = "strict: true\n"
PARAMS = "params: {rows: {type: list, columns: {id: string, n: integer, reads: file}}, data: {type: object}}\n"
EACH = {"foreach": "${{ params.rows }}"}


def warned_steps(rig: Rig, head: str, words: str, **steps: dict[str, Any]) -> list[str]:
    """The steps that submit warns of. Every warning must contain `words`."""
    rig.write("data/a.fq", "read")
    rig.write("sheet.csv", "id,n,status,reads\nA,2,1,data/a.fq\n")
    text = f"{PARAMS}steps: {json.dumps([{'name': name, **step} for name, step in steps.items()])}\n{head}"
    ended = rig.try_submit(text, "-p", "rows=@sheet.csv", "-p", "data=@data")
    assert ended.returncode == 0, ended.stderr
    assert ended.stderr.count("warning:") == ended.stderr.count(words), ended.stderr
    return sorted(re.findall(r"warning: step \W?([\w/]+)", ended.stderr))


def test_a_text_column_that_is_compared_with_a_number(bare_rig: Rig) -> None:
    steps = {
        "filter": {"foreach": "${{ params.rows.filter(r, r.status == 1) }}", "run": "true"},
        "if": {"if": "params.rows.exists(r, r.status == true)"},
        "item": {**EACH, "run": "echo ${{ item.status in [1] }}"},
        "right": {**EACH, "run": "echo ${{ item.status == '1' }} ${{ item.n == 2 }} ${{ int(item.status) == 1 }}"},
        "mixed": {"foreach": [{"n": "auto"}, {"n": 1}], "run": "echo ${{ item.n == 1 }}"},
        "skipped": {**EACH, "if": "false", "run": "echo ${{ item.status == 1 }}"},
    }
    assert warned_steps(bare_rig, STRICT, "compares text with a number", **steps) == ["filter", "if", "item"]


def test_a_plan_file_over_http_gets_the_warning_once(bare_rig: Rig) -> None:
    text = "params: {rows: {type: list, default: [{n: '1'}]}}\nsteps: [{name: a, if: 'params.rows[0].n == 1'}]"
    body = json.dumps({"file": {"text": text}}).encode()
    request = Request(f"{bare_rig.nodes[0].url}/api/v1/plan_files", body, {"Content-Type": "application/json"})
    with urlopen(request, timeout=60) as response:
        (warning,) = json.load(response)["warnings"]
    assert "compares text with a number" in warning


def test_a_file_in_shell_code(bare_rig: Rig) -> None:
    inner = {"strict": True, "params": {"f": {"type": "object"}}, "steps": [{"name": "a", "run": "wc ${{ params.f }}"}]}
    steps = {
        "make": {"run": "touch o", "outputs": {"o": "o"}},
        "column": {**EACH, "run": 'wc "${{ item.reads }}"'},
        "output": {"needs": "make", "script": "wc ${{ steps.make.files.o }}"},
        "sub": {**EACH, "params": {"f": "${{ item.reads }}"}, "plan": inner},
        "right": {**EACH, "files": {"in": "${{ item.reads }}"}, "run": "head -c ${{ item.reads.bytes }} in"},
        "json": {"run": "echo '${{ params.data }}' ${{ string(params.data) }}", "env": {"F": "=${{ params.data }}"}},
        "function": {"type": "count", "payload": {"script": "${{ params.data }}"}},
    }
    assert warned_steps(bare_rig, STRICT, "as JSON, not as a path", **steps) == ["column", "output", "sub/a"]
    assert warned_steps(bare_rig, "edition: 2027", "as JSON", **steps) == []


def test_hidden_files_in_foreach(bare_rig: Rig) -> None:
    each = {"foreach": "${{ params.data }}", "run": "echo ${{ item.path }}"}
    assert warned_steps(bare_rig, STRICT, "hidden", each=each) == []
    bare_rig.write("data/.copies/a.fq", "read")
    assert warned_steps(bare_rig, STRICT, ".copies/a.fq", each=each) == ["each"]
    assert warned_steps(bare_rig, "edition: 2027", "hidden", each=each) == []


def test_a_sub_plan_that_does_not_inherit_strict(bare_rig: Rig) -> None:
    lax = {"steps": [{"name": "a", "run": "true"}]}
    steps = {
        "chosen": {"plan": {**lax, "strict": False}},
        "no_shell": {"plan": {"steps": [{"name": "a", "argv": ["true"]}]}},
        "lax": {"plan": lax},
    }
    assert warned_steps(bare_rig, STRICT, "do not inherit 'strict'", **steps) == ["lax"]
    assert warned_steps(bare_rig, "", "inherit", **steps) == []
