"""An index is not older than its data."""

from unprefixed import task

from hive_orchestration import Context, Worker

PLAN = """
steps:
  - {name: a, run: "echo i > x.bai; seq 500000 > x.bam", outputs: {index: x.bai, both: {glob: "x.*"}}}
  - name: process
    needs: a
    files: &files {a.bai: "${{ steps.a.files.index }}", both: "${{ steps.a.files.both }}"}
    run: stat -c %y a.bai both/* | uniq | wc -l
  - {name: function, needs: a, type: count_times, files: *files}
outputs: {a.bai: steps.a.files.index, both: steps.a.files.both}
result: "[steps.process.json, steps['function'].json]"
"""


def times_in(folder):
    return len({path.stat().st_mtime_ns for path in folder.rglob("*.ba?")})


@task
def count_times(ctx: Context) -> int:
    return times_in(ctx.folder)


def test_files_that_are_staged_or_written_together_have_one_time(rig):
    with Worker(tasks=[count_times], url=rig.nodes[0].url):
        plan = rig.json("plan", "submit", rig.write_plan(PLAN), "--output-dir", "results")["id"]
    assert rig.nodes[0].client.get_task(plan).result == [1, 1]
    rig.ctl("file", "get", f"{plan}/a/both", "copy")
    assert times_in(rig.folder / "results") == times_in(rig.folder / "copy") == 1
