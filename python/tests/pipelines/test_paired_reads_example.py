"""The pipeline in examples/paired_reads, on two workers."""

import csv
import os
import subprocess
import sys
from pathlib import Path

import pytest
from run_length import size
from waiting_for import eventually

EXAMPLE = Path(__file__).parents[3] / "examples/paired_reads"
SAMPLES = int(os.environ.get("HIVE_EXAMPLE_SAMPLES", size(short="4", full="20")))


def run_example(rig):
    """Returns the plan's own steps and items that ran on a worker."""
    client = rig.nodes[0].client
    earlier = {task.id for task in client.list_tasks(limit=sys.maxsize)}
    options = ["-p", "samples=@data/sheet.csv", "-p", "reference=data/reference.fa", "--output-dir", "results"]
    rig.ctl("plan", "submit", EXAMPLE / "plan.yaml", *options, seconds=1200)
    assert read_results(rig.folder / "results") == expected_results(rig.folder / "data")
    ran = (task for task in client.list_tasks(limit=sys.maxsize) if task.worker_id and task.id not in earlier)
    return [task for task in ran if task.step_name != "hive.inputs"]


def read_records(path):
    lines = path.read_text().splitlines(keepends=True)
    return [lines[start : start + 4] for start in range(0, len(lines), 4)]


def expected_results(data):
    reference = (data / "reference.fa").read_text()
    rows = csv.DictReader((data / "sheet.csv").read_text().splitlines())
    samples = {}
    for row in sorted(rows, key=lambda row: (row["sample"], row["lane"])):
        pairs = zip(read_records(data / row["r1"]), read_records(data / row["r2"]), strict=False)
        kept = samples.setdefault((row["sample"], row["group"]), [])
        kept += [(first, second) for first, second in pairs if "N" not in first[1] + second[1]]
    results = {"summary.tsv": "sample\tgroup\tpairs\tmatching_reads\n"}
    for (sample, group), kept in samples.items():
        for mate in (0, 1):
            results[f"reads/{sample}/{sample}_R{mate + 1}.fastq"] = "".join("".join(pair[mate]) for pair in kept)
        matching = sum(record[1].strip() in reference for pair in kept for record in pair)
        results["summary.tsv"] += f"{sample}\t{group}\t{len(kept)}\t{matching}\n"
    return results


def read_results(folder):
    paths = (path for path in folder.rglob("*") if path.is_file() and ".hive-outputs" not in path.parts)
    return {str(path.relative_to(folder)): path.read_text() for path in paths}


@pytest.mark.sized
def test_a_new_lane_runs_only_its_sample_and_the_join_and_reordered_rows_run_nothing(rig):
    rig.start_worker()
    eventually(lambda: len(rig.nodes[0].client.get_active_workers()) == 2, "both workers have registered")
    data = rig.folder / "data"
    subprocess.run([sys.executable, EXAMPLE / "make_samples.py", data, str(SAMPLES)], check=True)
    header, *rows = (data / "sheet.csv").read_text().splitlines()
    ran = run_example(rig)
    assert len(ran) == len(rows) + 2 * SAMPLES + 1
    assert len({task.worker_id for task in ran}) == 2
    others = (path for path in (rig.folder / "results/reads").rglob("*.fastq") if path.parent.name != "S001")
    written = {path: path.stat().st_mtime_ns for path in others}

    for mate in ("R1", "R2"):
        rig.write(f"data/new_{mate}.fastq", "@read\nACGT\n+\nIIII\n")
    rows.append("S001,treated,2,new_R1.fastq,new_R2.fastq")
    rig.write("data/sheet.csv", "\n".join([header, *rows]))
    assert sorted(task.step_name for task in run_example(rig)) == ["filter[2]", "join", "measure", "merge"]

    rig.write("data/sheet.csv", "\n".join([header, *reversed(rows)]))
    assert run_example(rig) == []
    assert {path: path.stat().st_mtime_ns for path in written} == written
