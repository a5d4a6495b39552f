"""Runs the scenarios of tests/conformance against all of hive's workers, and tests the command that does so."""

import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from run_length import long_case, size
from subjects import ROOT

# What each kind of worker lacks. A driver that stops declaring a feature must not go unnoticed.
PYTHON_LACKS = {"commands", "cpu_slots", "failure_results"}
WORKFLOW_EXTRAS = {"branches", "finally", "journal_cache", "messages", "parallel_steps", "typed_errors"}
WORKFLOW_EXTRAS |= {"workflow_retries"}
JOURNALS = {"digests", "journal", "step_arguments", "workflows", *WORKFLOW_EXTRAS}
PROCESSES = {"hidden_gpus", "memory_limits"}
LACKS = {
    "cpp": {"commands", "cpu_slots", "default_name", "http", "hung_handlers", "output_globs", "tokens"}
    | PROCESSES
    | JOURNALS,
    "cpp-app": {"client", "commands", "cpu_slots", "failure_results", "files", "http", "output_globs", "resources"}
    | {"tokens", *PROCESSES, *WORKFLOW_EXTRAS},
    "hive-worker": {"client", "file_values", "functions", "http", "hung_handlers", "progress", "retry_hints", "tokens"}
    | JOURNALS,
    "python-threads": PYTHON_LACKS | PROCESSES | {"branches"},
    "python-async": PYTHON_LACKS | PROCESSES,
    "python-processes": PYTHON_LACKS | {"branches", "hung_handlers"},
    "typescript": PYTHON_LACKS | PROCESSES | {"nohup", "step_arguments"},
}
HTTP_HAS = {"cluster", "default_name", "drain", "functions", "http", "tokens"}


def conformance(*arguments):
    command = [ROOT / "scripts/conformance", *map(str, arguments)]
    environment = {**os.environ, "PYTHON": sys.executable}
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


NEEDS = {one["name"]: set(one["needs"]) for one in json.loads(conformance("--list", "-o", "json").stdout)}
FEATURES = set().union(*NEEDS.values())
LACKS["http"] = FEATURES - HTTP_HAS

# The files of scenarios that the short run plays, by the kinds of worker. The long run plays all files with all kinds.
SHORT_RUN = {
    tuple(LACKS): {"files", "tasks"},
    ("cpp", "hive-worker"): {"broken_links", "containers", "credentials", "file_store", "markers"}
    | {"refusals", "resources", "restarts", "signals"},
    ("cpp-app", "python-async", "typescript"): {"journals", "undo_and_outages"},
    ("python-async",): {"changed_code", "journal_cache", "messages", "responses", "streams", "typed_errors"}
    | {"entities", "workflow_bugs", "workflow_cancels", "workflow_ends"},
}


def kinds_for(name):
    short = next((kinds for kinds, files in SHORT_RUN.items() if name.partition(":")[0] in files), ())
    return size(short=short, full=tuple(LACKS))


def supporting(name):
    return {kind for kind in kinds_for(name) if not NEEDS[name] & LACKS[kind]}


@pytest.fixture(scope="module")
def verdicts(request):
    """One run for all selected scenarios with the same kinds, because they share nodes and workers."""
    tests = [item for item in request.session.items if getattr(item, "function", None) is test_scenario]
    names = [test.callspec.params["name"] for test in tests]

    def play(kinds):
        scenarios = [f"-k{name}" for name in names if kinds_for(name) == kinds]
        ended = conformance("-j", 2, "-o", "json", *scenarios, *(f"--worker={kind}" for kind in kinds))
        assert ended.returncode in (0, 1), ended.stderr
        assert ended.stdout, ended.stderr
        return json.loads(ended.stdout)["scenarios"]

    with ThreadPoolExecutor() as threads:
        return {one["name"]: one["workers"] for run in threads.map(play, set(map(kinds_for, names))) for one in run}


@pytest.mark.sized
@pytest.mark.parametrize("name", [name if supporting(name) else long_case(name) for name in NEEDS])
def test_scenario(verdicts, name):
    supported = {kind: one for kind, one in verdicts[name].items() if one["outcome"] != "not supported"}
    assert set(supported) == supporting(name)
    assert supported, "no worker has all the features that this scenario needs"
    failed = {kind: one for kind, one in supported.items() if one["outcome"] == "failed"}
    if failed:
        pytest.fail("\n\n".join(f"{kind}: {one['reason']}\n{one['worker_log']}" for kind, one in failed.items()), False)
    for one in supported.values():
        if one["outcome"] != "passed":
            pytest.skip(one["reason"])


def write_driver(folder, description, run="pass"):
    path = folder / "driver.py"
    path.write_text(f"import sys\nif sys.argv[1] == 'describe':\n    print({description!r})\nelse:\n    {run}\n")
    return sys.executable, path


def test_a_wrong_result_fails_and_a_missing_feature_is_not_a_pass(tmp_path):
    app = "import hive_orchestration as h; app = h.Hive('app')"
    run = f"{app}; app.task('t', prefix=False)(lambda payload: ['wrong']); app.run()"
    driver = write_driver(tmp_path, '{"task_type": "t", "features": []}', run)
    ended = conformance("-k", "a task completes with its result", "-k", "a result can name a file", *driver)
    assert ended.returncode == 1
    assert 'result is ["wrong"], expected [{"list"' in ended.stdout
    assert "not supported (needs file_values)" in ended.stdout
    assert ended.stdout.endswith("worker: 1 failed, 1 not supported\n")
    assert "[2/2]" in ended.stderr


@pytest.mark.long
def test_a_driver_that_exits_fails_with_its_output(tmp_path):
    driver = write_driver(tmp_path, '{"task_type": "t", "features": []}', "sys.exit('no licence')")
    ended = conformance("-o", "json", "-k", "a task completes with its result", *driver)
    verdict = json.loads(ended.stdout)["scenarios"][0]["workers"]["worker"]
    assert (ended.returncode, verdict["outcome"], verdict["worker_log"]) == (1, "failed", "no licence")
    assert "the worker has exited with status 1" in verdict["reason"]


@pytest.mark.parametrize(
    ("description", "message"),
    [
        ("hello", 'must print {"task_type"'),
        ('{"task_type": "t", "features": "files"}', 'must print {"task_type"'),
        ('{"task_type": "t", "features": ["file"]}', "there is no feature 'file'"),
        ('{"task_type": "t", "features": ["commands"]}', 'must print "command"'),
    ],
)
@pytest.mark.long
def test_a_wrong_description_is_a_usage_error(tmp_path, description, message):
    ended = conformance(*write_driver(tmp_path, description))
    assert (ended.returncode, ended.stdout) == (2, "")
    assert message in ended.stderr


def test_every_two_features_of_a_report_meet_unless_both_end_the_task():
    pairs = {frozenset(name[len("pairs: ") :].split(" with ")) for name in NEEDS if name.startswith("pairs: ")}
    features = set().union(*pairs)
    missing = {frozenset((one, other)) for one in features for other in features if one != other} - pairs
    assert set().union(*missing) == {"a final failure", "a failed step", "a retry delay", "a hold"}
    assert len(missing) == 5  # a retry delay goes with a hold
