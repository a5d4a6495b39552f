"""Generated workflows do what their code says, once, while that code is edited and their workers are killed.

HIVE_PROPERTY_SEED is the first seed, and HIVE_PROPERTY_SEQUENCES the number of programs for each language. A seed fixes
the program and its edits, but not the timing. So repeat a failing seed together with its neighbors.
"""

import os

import pytest
from program_generator import generate
from program_oracle import describe, problems_of
from program_scene import Scene

FIRST_SEED = int(os.environ.get("HIVE_PROPERTY_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("HIVE_PROPERTY_SEQUENCES", "80")))
RUNS_PER_NODE = 80
HANGS_EVERY = 3  # it has no factor in common with the number of edits, and leaves a worker some free slots
FAILURES_SHOWN = 3
EDITS = ("free", "free", "none", "guarded", "free", "none", "guarded")


def assert_sound(runs):
    failed = [(run, problems) for run in runs if (problems := problems_of(run))]
    if failed:
        summary = [f"seed {run.case.seed}: {problems[0][:200]}" for run, problems in failed]
        shortest = sorted((describe(*one) for one in failed), key=len)[:FAILURES_SHOWN]
        pytest.fail("\n\n".join(["\n".join(summary), *shortest]), pytrace=False)


@pytest.mark.parametrize("language", ["plain", "async", "typescript"])
@pytest.mark.parametrize("first", SEEDS[::RUNS_PER_NODE])
@pytest.mark.long
def test_no_effect_is_doubled_lost_or_swapped(language, first, tmp_path):
    seeds = range(first, min(first + RUNS_PER_NODE, SEEDS.stop))
    cases = [generate(seed, EDITS[seed % len(EDITS)], hangs=seed % HANGS_EVERY == 0) for seed in seeds]
    runs = Scene(language, tmp_path).play(cases, kills=2)
    assert_sound(runs)
    if len(runs) == RUNS_PER_NODE:
        edited = [run for run in runs if run.case.edit == "free"]
        assert any(run.parkings for run in edited), "no edit has parked a run"
        assert any(run.parkings for run in edited if run.has_hung), "no edit has met a lost step"
        assert any(run.task["result"]["payload"]["revision"] == "new" for run in edited if not run.was_canceled)
        assert any(run.task["status"]["state"] == "canceled" for run in runs)
