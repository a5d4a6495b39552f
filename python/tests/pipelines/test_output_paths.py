"""Expressions and globs in the paths of outputs."""

import fnmatch
import json
import random

import pytest

NAMED = """
params: {suffix: {default: txt}}
steps:
  - name: each
    foreach: ["a*", "a[1]", "ab"]
    run: echo each >> $RUNS; for name in 'a*' 'a[1]' ab a1; do echo "$name" | tee "$name.txt" > "$name.csv"; done
    outputs:
      one: ${{ item }}.${{ params.suffix }}
      all: {glob: "${{ item }}.*"}
    cache: true
  - name: plain
    run: echo plain >> $RUNS; echo text > x.txt; echo table > x.csv
    outputs: {one: "x.${{ params.suffix }}"}
"""


def paths_of(rig, output):
    return [entry["path"] for entry in rig.json("file", "list", output)["entries"]]


@pytest.mark.long
def test_values_are_literal_and_keep_their_names_in_cached_runs_and_reruns(rig):
    for expected_runs in (["each"] * 3 + ["plain"], ["plain"]):
        plan, _ = rig.run(NAMED)
        assert rig.runs() == expected_runs
        assert paths_of(rig, f"{plan}/each/one") == ["0000/a*.txt", "0001/a[1].txt", "0002/ab.txt"]
        assert rig.content(f"{plan}/each/all").split() == ["a*", "a*", "a[1]", "a[1]", "ab", "ab"]
    same = rig.json("plan", "rerun", plan, "--from", "each", "--wait")["id"]
    assert "plain" not in rig.runs()
    other = rig.json("plan", "rerun", same, "--from", "each", "-p", "suffix=csv", "--wait")["id"]
    assert paths_of(rig, f"{other}/each/one") == ["0000/a*.csv", "0001/a[1].csv", "0002/ab.csv"]
    assert rig.content(f"{other}/plain/one") == "table\n"


@pytest.mark.long
def test_items_keep_their_file_names_when_only_the_failed_ones_run_again(rig):
    plan, _ = rig.run("""
        failure_policy: continue
        steps:
          - name: each
            foreach: [a, b]
            run: touch ${{ item }}.txt; test ${{ item }} = a -o -e $RUNS
            retry: {max_attempts: 1}
            outputs: {out: "${{ item }}.txt"}""")
    rig.write("runs", "")
    again = rig.json("plan", "rerun", plan, "--failed", "--wait")["id"]
    rig.ctl("plan", "retry", plan)
    rig.wait(plan)
    assert paths_of(rig, f"{again}/each/out") == paths_of(rig, f"{plan}/each/out") == ["0000/a.txt", "0001/b.txt"]


@pytest.mark.long
def test_an_unfit_value_fails_its_step_before_it_starts(bare_rig):
    cases = {"'../x'": "contains '..'", "'/x'": "is absolute", "''": "is empty", "null": "got null", "[1]": "a list"}
    for value, message in cases.items():
        _, steps = bare_rig.run("steps: [{name: a, run: 'true', outputs: {out: \"${{ " + value + ' }}"}}]')
        assert steps["a"]["state"] == "failed"
        assert steps["a"]["reason_text"].startswith(('outputs.out: "', "outputs.out: a value"))
        assert message in steps["a"]["reason_text"]


def test_submit_refuses_an_unfit_path_or_pattern(bare_rig):
    for output, message in {
        "{glob: '../*'}": "contains '..'",
        "{glob: 'a[bc'}": "without a ']'",
        "{glob: '[^a]'}": "write [!...]",
        "{glob: '[[:digit:]]'}": "named class",
        "{glob: a, path: a}": "either path or glob",
        "'/x/${{ 1 }}'": "is absolute",
        "'${{ params.absent }}'": "absent",
    }.items():
        ended = bare_rig.try_submit("steps: [{name: a, run: 'true', outputs: {out: " + output + "}}]")
        assert ended.returncode != 0
        assert message in ended.stderr
        assert ".yaml:2: steps[0].outputs" in ended.stderr


@pytest.mark.long
def test_a_glob_stores_links_as_their_targets_and_does_not_loop(rig):
    plan, _ = rig.run("""
        steps:
          - name: a
            run: mkdir -p d/empty.txt; echo real > data; ln -s ../data d/link.txt; ln -s .. d/loop
            outputs: {out: {glob: "**/*.txt"}}""")
    assert paths_of(rig, f"{plan}/a/out") == ["d/empty.txt", "d/link.txt"]
    assert rig.content(f"{plan}/a/out") == "real\n"


def test_a_plain_path_with_a_star_stays_literal_and_gives_a_hint(rig):
    _, steps = rig.run("steps: [{name: a, run: touch a.txt, outputs: {out: '*.txt'}}]")
    assert "did not create *.txt; for a pattern, write {glob: PATTERN}" in steps["a"]["reason_text"]


@pytest.mark.long
def test_random_patterns_match_as_in_python(rig):
    choose = random.Random(1).choices
    names = sorted({"".join(choose("abé]-\\", k=length)) for length in (1, 2, 3, 4) for _ in range(40)})
    tokens = ["*", "*", "*", "?", "a", "é", "\\", "[ab]", "[!a]", "[]a]", "[!]]", "[b-ü]", "[a-]"]
    patterns = {f"p{index}": "".join(choose(tokens, k=2 + index % 4)) for index in range(32)}
    outputs = {name: {"glob": pattern, "optional": True} for name, pattern in patterns.items()}
    plan, _ = rig.run(
        "steps: " + json.dumps([{"name": "a", "argv": ["touch", *[f"./{one}" for one in names]], "outputs": outputs}])
    )
    stored = {one["name"]: one["$file"] for one in rig.json("file", "list", plan)}
    for name, pattern in patterns.items():
        assert (paths_of(rig, stored[name]) if name in stored else []) == fnmatch.filter(names, pattern), pattern


@pytest.mark.long
def test_a_glob_does_not_reach_inputs_through_their_links(rig):
    rig.write("ref/v1/old", "").parents[1].joinpath("latest").symlink_to("v1")
    plan, _ = rig.run("""
        steps:
          - name: a
            files: {ref: {local: ref}}
            run: touch ref/v1/new
            outputs: {out: {glob: "ref/*/*"}}""")
    assert paths_of(rig, f"{plan}/a/out") == ["v1/new"]
