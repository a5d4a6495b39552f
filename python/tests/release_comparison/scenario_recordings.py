"""Plays the durable conformance scenarios with the packages of any release, and records what each leaves behind."""

import re
import shutil
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from observations import Observation, anonymous
from release_packages import ROOT
from runner import scenarios
from runner.drivers import describe
from runner.stage import FAILED, Stage, group_by_stage

_DURABLE_FEATURES = {"journal", "digests", "workflows", "messages"}
_OTHER_SEED = re.compile(r"(?<=^effect )\w{17}(?=/)")  # in the step keys of a task that the scenario does not name
_LACKS = {"plain": {"branches"}, "async": set(), "typescript": {"step_arguments"}}


def durable_scenarios(language):
    durable = [one for one in scenarios.load() if one.needs & _DURABLE_FEATURES and not one.is_long]
    return [one for one in durable if not one.needs & {"edition_2028", *_LACKS[language]}]  # no release has it


def _driver(language, packages, folder):
    """The TypeScript driver imports the package by a relative path, so a copy of it runs beside a link."""
    drivers = shutil.copytree(ROOT / "tests/conformance/drivers", folder / "tests/conformance/drivers")
    (folder / "typescript").symlink_to(packages.checkout / "typescript")
    program = "typescript_driver" if language == "typescript" else "python_driver"
    command, variables = packages.invocation(drivers / program, language)
    mode = {"plain": ["threads"], "async": ["async"], "typescript": []}[language]
    return describe(language, ["env", *map("=".join, variables.items()), *command, *mode])


def _lines_of(subject):
    api, notes = subject.nodes.api, subject.folder / "notes"
    aliases = {str(subject.folder): "FOLDER", subject.folder.name: "SCENARIO"}
    lines = sorted(f"effect {note}" for note in notes.read_text().splitlines()) if notes.exists() else []
    for name, task_id in subject.tasks.items():
        seen = Observation(api, api.get(f"/tasks/{task_id}"))
        aliases |= seen.aliases(name)
        for child in api.get(f"/tasks?parent_task_id={task_id}").get("tasks", []):
            aliases |= Observation(api, child).aliases("child")
        for entry in seen.entries:
            entry.update(number=None, position=None)  # scenarios send signals while the function runs
            if entry["key"]["kind"] == "call" or "about_call" in entry:
                entry.pop("digest", None)  # it covers the temporary folder
        if seen.has_ended:
            lines += [f"{name} {line}" for line in (*seen.journal(), seen.state(), *seen.output())]
    return sorted(_OTHER_SEED.sub("other-seed", line) for line in anonymous(lines, aliases))


def record_scenarios(chosen, language, packages):
    """The lines of each scenario. `packages` has those of one worker."""
    lines = {one.title: [] for one in chosen}

    def observe(scenario, subject):
        lines[scenario.title] += _lines_of(subject)

    def report(scenario, verdicts, _seconds):
        verdict = verdicts[language]
        lines[scenario.title] += ["> stalled" if verdict.outcome == FAILED else verdict.outcome, verdict.reason]

    with tempfile.TemporaryDirectory(prefix="hive-comparison-") as folder, ThreadPoolExecutor(4) as threads:
        driver = _driver(language, *packages, Path(folder))
        list(threads.map(lambda group: Stage(group, [driver], observe).run(report), group_by_stage(chosen)))
    return list(lines.values())
