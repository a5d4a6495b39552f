"""Runs a small sample of scripts/dev/releases/compare-workflows."""

import shutil
import subprocess

import pytest
from observations import have_same_outcome
from release_packages import ROOT, released
from run_length import size


def compare(*arguments):
    released("1.2.0")  # skips the test in a shallow clone
    command = [ROOT / "scripts/dev/releases/compare-workflows", *arguments]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


@pytest.mark.sampled
@pytest.mark.sized
@pytest.mark.parametrize("language", ["plain", "async", "typescript"])
def test_runs_that_move_between_the_releases_do_what_they_did_before(language):
    ended = compare("--language", language, "--part", "moves", "--count", size(short="2", full="8"))
    assert ended.returncode == 0, ended.stdout


@pytest.mark.parametrize(
    ("lines", "is_same"),
    [
        (["main effect pay key", "main log hive: a warning", 'main completed {"result": 0}'], True),
        (["main effect pay key", "main effect pay key", 'main completed {"result": 0}'], False),
        (["main effect pay key", 'main completed {"result": null}'], False),
        (["main effect pay key", 'main failed {"result": 0}'], False),
    ],
)
def test_effects_and_results_make_an_outcome(lines, is_same):
    assert have_same_outcome(lines, ["main effect pay key", 'main completed {"result": 0}']) is is_same


@pytest.mark.long
def test_a_package_that_records_other_positions_is_noticed(tmp_path):
    sources = shutil.copytree(released("1.2.0").checkout / "python/src", tmp_path / "python/src")
    recorder = sources / "hive_orchestration/durable/recorder.py"
    recorder.write_text(recorder.read_text().replace('record["position"] = call.position', 'record["position"] = 0'))
    ended = compare("--language", "plain", "--seed", "1", "--repeats", "0", "--checkout", tmp_path)
    assert ended.returncode == 1
    assert ended.stdout.endswith("plain programs: 1 different\n")
    assert any(line.startswith("    -main entry") and '"position"' in line for line in ended.stdout.splitlines())
