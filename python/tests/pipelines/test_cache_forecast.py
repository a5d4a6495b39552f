"""What dry runs say about the cache."""

import socket

import pytest

PLAN = """
max_parallel: 1
params: {texts: {type: object}, word: a}
steps:
  - {name: each, foreach: "${{ params.texts }}", max_parallel: 1, files: {in: "${{ item }}"}, run: cat in, cache: true}
  - {name: join, needs: each, run: "echo ${{ params.word }}", cache: true}
  - {name: inner, plan: {steps: [{name: a, run: echo inner, cache: true}]}}
  - {name: never, if: "false", run: echo never, cache: true}
  - {name: plain, run: echo plain}
"""
TEXTS = ("-p", "texts=@texts")


def forecast(rig, *command):
    ended = rig.try_ctl(*command)
    assert (ended.returncode, ended.stdout) == (0, "test  5 steps, 1 needs: valid; nothing was submitted\n")
    return ended.stderr


def actions(output):
    rows = output[output.index("STEP") :].splitlines()[1:-1]
    return dict(row.split()[:2] for row in rows)


def test_a_dry_run_says_which_steps_would_hit_the_cache_and_changes_nothing(bare_rig):
    rig = bare_rig  # its node has not applied any command yet
    for name in "bc":
        rig.write(f"texts/{name}", name)
    command = ["plan", "submit", "--dry-run", rig.write_plan(PLAN), *TEXTS]
    cold = {"each": "run", "join": "unknown", "inner": "run", "never": "skip", "plain": "run"}
    warm = {**cold, "each": "cached", "join": "cached", "inner": "cached"}
    assert actions(forecast(rig, *command)) == cold
    rig.start_worker()
    rig.run(PLAN, *TEXTS)
    before = rig.totals(), rig.json("plan", "list")
    assert actions(forecast(rig, *command)) == warm
    assert actions(forecast(rig, *command, "-p", "word=b")) == {**warm, "join": "run"}
    assert actions(forecast(rig, *command, "--no-cache=inner")) == {**warm, "inner": "run"}
    rig.write("texts/a", "new")
    output = forecast(rig, *command)
    assert "2 of 3 items are cached" in output
    assert output.endswith("1 cached, 2 to run, 1 unknown\n")
    assert (rig.totals(), rig.json("plan", "list")) == before


@pytest.mark.long
def test_a_dry_rerun_does_not_list_cached_steps_as_running(rig):
    rig.write("texts/a", "a")
    rig.run(PLAN, *TEXTS, "-p", "word=b")
    plan, _ = rig.run(PLAN, *TEXTS)
    output = rig.ctl("plan", "rerun", plan, "--dry-run", "--from", "each")
    assert (actions(output)["each"], actions(output)["join"]) == ("run", "unknown")
    output = rig.ctl("plan", "rerun", plan, "--dry-run", "--from", "plain", "-p", "word=b")
    assert actions(output)["join"] == "cached"
    assert output.endswith("3 reused, 1 cached, 1 to run; nothing was submitted\n")


def test_a_dry_run_without_a_node_still_validates(bare_rig):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        endpoint = f"127.0.0.1:{closed.getsockname()[1]}"
        ended = bare_rig.try_submit(PLAN, "--dry-run", "--endpoint", endpoint, "--timeout", "100ms")
    assert (ended.returncode, ended.stdout) == (0, "test  5 steps, 1 needs: valid; nothing was submitted\n")
    assert "cannot tell which steps would hit the cache" in ended.stderr


@pytest.mark.long
def test_a_dry_run_of_a_definition_predicts_cache_hits(rig):
    rig.write("texts/a", "a")
    rig.ctl("plan", "define", rig.write_plan(PLAN))
    rig.ctl("plan", "run", "test", "--wait", *TEXTS)
    command = ["plan", "run", "test", "--dry-run", *TEXTS]
    assert rig.json(*command)["forecast"]["cached_count"] == 3
    assert rig.json(*command, "-p", "word=b", "--no-cache=inner")["forecast"]["cached_count"] == 1
    rig.write("texts/b", "new")
    assert "1 of 2 items are cached" in rig.try_ctl(*command).stderr


@pytest.mark.long
def test_a_plan_that_exceeds_the_usual_size_of_a_request_gets_a_forecast(bare_rig):
    steps = "".join(f"- {{name: s{n}, type: t{n}, payload: {'x' * 60_000}, cache: true}}\n" for n in range(40))
    answer = bare_rig.json("plan", "submit", "--dry-run", bare_rig.write_plan("steps:\n" + steps))
    assert answer["forecast"]["run_count"] == 40
