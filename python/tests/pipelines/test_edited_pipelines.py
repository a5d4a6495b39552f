"""After each edit of a generated pipeline, the cache and reruns give what a fresh run gives, and run nothing else.

HIVE_PROPERTY_SEED is the first seed, and HIVE_PROPERTY_SEQUENCES the number of pipelines of each kind.
"""

import collections
import functools
import json
import os
import shutil

import pytest
from guarded_generator import GuardedPipeline
from pipeline_generator import MACHINES, Pipeline, SheetPipeline
from waiting_for import SECONDS

FIRST_SEED = int(os.environ.get("HIVE_PROPERTY_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("HIVE_PROPERTY_SEQUENCES", "2")))
KINDS = {
    "list": Pipeline,
    "sheet": functools.partial(SheetPipeline, is_external=False),
    "external": functools.partial(SheetPipeline, is_external=True),
}


class History:
    """The successive runs of a pipeline in one manner. It has its own shared folder and cache keys."""

    def __init__(self, rig, name, *, is_cached=False, is_rerun=False):
        self.rig, self.name, self.is_cached, self.is_rerun = rig, name, is_cached, is_rerun
        self.plan = None
        (rig.folder / name).mkdir()

    def _command(self, pipeline):
        document = pipeline.document(self.rig.folder / self.name, is_cached=self.is_cached)
        path = self.rig.write_plan(json.dumps(document, indent=1), f"{self.name}.yaml")
        start = ["rerun", self.plan, "--failed", "--file"] if self.is_rerun and self.plan else ["submit"]
        return ["plan", *start, path, *(f"--param={name}={value}" for name, value in pipeline.arguments().items())]

    def forecast(self, pipeline):
        answer = self.rig.json(*self._command(pipeline), "--dry-run")
        if self.is_rerun:
            return [step["forecast"] for step in answer["steps"] if step.get("forecast")]
        return [step for step in answer.get("forecast", {}).get("steps", []) if step["name"] != "hive.inputs"]

    def run(self, pipeline):
        """The results by tag, and the lines "TAG ITEM" of all that ran."""
        self.plan = self.rig.ctl(*self._command(pipeline)).split()[0]
        ended = self.rig.nodes[0].client.get_task(self.plan, wait=SECONDS)
        assert ended.state == "completed", self.rig.ctl("plan", "status", "--steps", self.plan)
        return {step.tag: ended.result[index] for index, step in enumerate(pipeline.steps)}, self.rig.runs()


def write_inputs(rig, pipeline):
    shutil.rmtree(rig.folder / "items", ignore_errors=True)
    for name, content in pipeline.files().items():
        path = rig.folder / name
        if not path.exists() or path.read_text() != content:  # the time of an external input counts
            rig.write(name, content)


def find_faults(pipeline, edit, fresh, histories):
    # These come first, so that they meet files that have not been uploaded.
    forecasts = {history: history.forecast(pipeline) for history in histories if history.is_cached}
    expected, _ = fresh.run(pipeline)
    for history in histories:
        results, runs = history.run(pipeline)
        if wrong := [tag for tag in expected if results[tag] != expected[tag]]:
            yield f"{history.name}: wrong results of {wrong}"
        reached = pipeline.may_run(edit, is_cached=history.is_cached)
        if needless := [line for line in runs if line not in reached and line.split()[0] not in reached]:
            yield f"{history.name}: needless runs of {needless}"
        for step in forecasts.get(history, ()):
            count = sum(line.split()[0] == pipeline.named(step["name"]).tag for line in runs)
            missing = (step.get("items") or pipeline.size_of(step["name"])) - step.get("items_cached", 0)
            if count != {"cached": 0, "run": missing, "unknown": count}[step["outcome"]]:
                yield f"{history.name}: {count} runs after the forecast {step}"


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.long
def test_the_cache_and_reruns_equal_a_fresh_run_after_every_edit(bare_rig, kind, seed):
    for machine in MACHINES:
        bare_rig.environment["MACHINE"] = machine
        bare_rig.start_worker("--label", f"machine={machine}")
    pipeline = KINDS[kind](seed)
    fresh = History(bare_rig, "fresh")
    histories = [
        History(bare_rig, "cache", is_cached=True),
        History(bare_rig, "rerun", is_cached=seed % 2 == 0, is_rerun=True),
    ]
    write_inputs(bare_rig, pipeline)
    for history in histories:
        history.run(pipeline)
    for edit in pipeline.edits():
        write_inputs(bare_rig, pipeline)
        faults = list(find_faults(pipeline, edit, fresh, histories))
        assert not faults, f"HIVE_PROPERTY_SEED={seed}, edit '{edit.name}': {faults}; plans in {bare_rig.folder}"


def find_exact_faults(pipeline, edit, fresh, cache):
    forecast = cache.forecast(pipeline)
    (expected, _), (results, runs) = fresh.run(pipeline), cache.run(pipeline)
    for history, found in ((fresh, expected), (cache, results)):
        found.update((path.name, path.read_text()) for path in (history.rig.folder / history.name).iterdir())
    if wrong := [name for name in expected if results.get(name) != expected[name]]:
        yield f"wrong results of {wrong}"
    required = collections.Counter(pipeline.must_run(edit))
    if needless := collections.Counter(runs) - required:
        yield f"needless runs of {list(needless)}"
    if stale := required - collections.Counter(runs):
        yield f"stale hits of {list(stale)}"
    for step in forecast:
        has_run = any(line.split()[0] == step["name"] for line in runs)
        if has_run != {"cached": False, "run": True, "unknown": has_run}[step["outcome"]]:
            yield f"wrong forecast {step}"


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.long
def test_the_cache_runs_exactly_what_an_edit_reaches(rig, seed):
    pipeline = GuardedPipeline(seed, rig.folder)
    fresh, cache = History(rig, "fresh"), History(rig, "cache", is_cached=True)
    cache.run(pipeline)
    for edit in pipeline.edits():
        faults = list(find_exact_faults(pipeline, edit, fresh, cache))
        assert not faults, f"HIVE_PROPERTY_SEED={seed}, edit '{edit.name}': {faults}; plans in {rig.folder}"
