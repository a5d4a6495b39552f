"""The pipeline in examples/paired_reads, on two workers."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from run_length import size
from waiting_for import eventually

EXAMPLE = Path(__file__).parents[3] / "examples/paired_reads"
SAMPLES = int(os.environ.get("HIVE_EXAMPLE_SAMPLES", size(short="8", full="20")))
NEW = f"S{SAMPLES + 1:03}"


def run_example(rig, count):
    """Returns the steps and items that ran on a worker."""
    subprocess.run([sys.executable, EXAMPLE / "make_samples.py", "data", str(count)], cwd=rig.folder, check=True)
    client = rig.nodes[0].client
    earlier = {task.id for task in client.list_tasks(limit=sys.maxsize)}
    options = ["-p", "samples=@data/sheet.csv", "--output-dir", "results"]
    rig.ctl("plan", "submit", "--wait", EXAMPLE / "plan.yaml", *options, seconds=600)
    return [task for task in client.list_tasks(limit=sys.maxsize) if task.worker_id and task.id not in earlier]


def read_records(path):
    lines = path.read_text().splitlines(keepends=True)
    return [lines[start : start + 4] for start in range(0, len(lines), 4)]


def expected_results(data, count):
    results = {"summary": "sample\tgroup\tpairs\tgc_bases\n"}
    for number in range(1, count + 1):
        sample = f"S{number:03}"
        names = [f"{sample}_R1.fastq", f"{sample}_R2.fastq"]
        pairs = zip(*(read_records(data / name) for name in names))
        kept = [(first, second) for first, second in pairs if "N" not in first[1] + second[1]]
        for mate, name in enumerate(names):
            results[f"reads/{sample}/{name}"] = "".join(line for pair in kept for line in pair[mate])
        gc_bases = sum(base in "GC" for pair in kept for record in pair for base in record[1])
        results["summary"] += f"{sample}\t{'treated' if number % 2 else 'control'}\t{len(kept)}\t{gc_bases}\n"
    return results


def read_results(folder):
    paths = (path for path in folder.rglob("*") if path.is_file() and ".hive-outputs" not in path.parts)
    return {str(path.relative_to(folder)): path.read_text() for path in paths}


@pytest.mark.sized
def test_a_new_first_sample_runs_only_its_own_items_and_the_join(rig):
    rig.start_worker()
    eventually(lambda: len(rig.nodes[0].client.get_active_workers()) == 2, "both workers have registered")
    results = rig.folder / "results"
    ran = run_example(rig, SAMPLES)
    assert len(ran) == 2 * SAMPLES + 1
    assert len({task.worker_id for task in ran}) == 2
    assert read_results(results) == expected_results(rig.folder / "data", SAMPLES)
    written = {path: path.stat().st_mtime_ns for path in results.rglob("*.fastq")}

    ran = run_example(rig, SAMPLES + 1)
    assert (rig.folder / "data/sheet.csv").read_text().splitlines()[1].startswith(f"{NEW},")
    assert sorted(task.step_name for task in ran) == [f"filter[{NEW}]", "join", f"measure[{NEW}]"]
    assert read_results(results) == expected_results(rig.folder / "data", SAMPLES + 1)
    assert {path: path.stat().st_mtime_ns for path in written} == written
