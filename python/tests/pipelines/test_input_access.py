"""Only a worker opens an external input, and it reads no data to take the fingerprint."""

from pathlib import Path

from file_rig import MIB, Rig
from test_external_inputs import SHEET, ran
from test_external_urls import Site


def test_inputs_are_first_opened_by_a_worker(bare_rig: Rig) -> None:
    rig = bare_rig
    with Site() as site:
        rig.write("sheet.csv", f"id,reads\npath,late\nurl,{site.url}/a\n")
        rig.ctl("plan", "submit", "--dry-run", rig.write_plan(SHEET), "-p", "samples=@sheet.csv")
        plan = rig.submit(SHEET.replace("wc -c <", "echo"), "-p", "samples=@sheet.csv")
        assert (rig.steps(plan)["hive.inputs"]["state"], site.requests) == ("queued", [])
        rig.write("late", "")
        rig.start_worker()
        assert (rig.wait(plan)["each"]["state"], rig.runs()) == ("completed", ["path", "url"])
        assert set(site.requests) == {("HEAD", "/a")}


def test_a_fully_cached_run_reads_no_data(rig: Rig) -> None:
    def bytes_read() -> int:
        return int(Path(f"/proc/{rig.workers[0].pid}/io").read_text().split()[1])

    for name in ("a.bam", "a.bam.bai", "b/part"):
        with rig.write(name, "").open("wb") as sparse:
            sparse.truncate(10**10)
    rig.write("sheet.csv", "id,reads\nfile,a.bam\nfolder,b\n")
    text = SHEET.replace("wc -c <", "test -e")
    assert ran(rig, text, "-p", "samples=@sheet.csv") == ["file", "folder"]
    before = bytes_read()
    assert ran(rig, text, "-p", "samples=@sheet.csv") == []
    assert bytes_read() - before < MIB
