"""Which changes of an input on a shared disk cause a cache miss, and which fail a step or a retry."""

import os
import re
import sqlite3
import sys
from contextlib import closing
from pathlib import Path

import pytest
from cluster import Cluster
from file_rig import Rig
from waiting_for import eventually

SMALL_BYTES_MAX = 16 << 20
READ = "echo read >> $RUNS; ls ${{ params.data }}"
SWAP = "cp -p $D $D.old; printf x | dd of=$D conv=notrunc; touch -r $D.old $D; rm $D.old"


def plan_of(run: str = READ, *, data: str = "data", by_content: bool = False) -> str:
    """A plan with one cached step, which has the input's path in $D."""
    option = ", fingerprint: content" if by_content else ""
    return f"""
        params: {{data: {{type: external, default: {data}{option}}}}}
        steps:
          - {{name: s, cache: true, retry: {{max_attempts: 1}}, env: {{D: "${{{{ params.data }}}}"}}, run: '{run}'}}
    """


def has_run(rig: Rig, text: str) -> bool:
    rig.ctl("plan", "submit", "--wait", rig.write_plan(text))
    return bool(rig.runs())


def sparse(rig: Rig, name: str, size: int, start: str = "1") -> Path:
    """A file whose time is always the same."""
    path: Path = rig.write(name, start)
    os.truncate(path, size)
    os.utime(path, ns=(0, 1_700_000_000_000_000_005))
    return path


def verdict(rig: Rig, text: str) -> str:
    entries = rig.totals().get("cache_entries", 0)
    step = rig.run(text)[1]["s"]
    if step["state"] == "completed":
        return "stored" if rig.totals().get("cache_entries", 0) > entries else "not stored"
    assert "has changed since the plan began" in step["reason_text"]
    return "failed"


@pytest.mark.parametrize(
    ("size", "run", "expected"),
    [
        (SMALL_BYTES_MAX, "touch $D", "not stored"),
        (1, SWAP, "failed"),
        (1, "mv $D $D-moved; ln -s $D-moved $D", "not stored"),
        (1, "cp -p $D old; cp -p old $D", "not stored"),
        (1, "echo > $D.fai", "not stored"),
        (1, "rm $D", "failed"),
        (1, "rm $D; mkfifo $D", "not stored"),
        (SMALL_BYTES_MAX, "echo >> $D", "failed"),
        (SMALL_BYTES_MAX + 1, "touch $D", "failed"),
        (SMALL_BYTES_MAX + 1, "chmod 600 $D; ln $D $D-link", "not stored"),
        (SMALL_BYTES_MAX + 1, "mv $D $D-moved; ln -s $D-moved $D", "not stored"),
    ],
)
def test_a_file_changes_during_its_step(rig: Rig, size: int, run: str, expected: str) -> None:
    sparse(rig, "data", size)
    assert verdict(rig, plan_of(run)) == expected


def test_a_folder_changes_during_its_step(rig: Rig) -> None:
    sparse(rig, "older", 1)
    sparse(rig, "data/a", 1)
    for run, expected in [
        ("touch $D/tmp; rm $D/tmp", "stored"),
        ("mv $D/../older $D", "not stored"),
        ("touch $D/new; chmod 600 $D/a", "not stored"),
        ("touch $D/newer; echo >> $D/a", "failed"),
        ("rm $D/new", "failed"),
    ]:
        assert verdict(rig, plan_of(run)) == expected, run
    assert verdict(rig, plan_of("touch $D/newest", by_content=True)) == "not stored"


def test_a_large_file_that_counts_by_content_changes_during_its_step(rig: Rig) -> None:
    sparse(rig, "data", SMALL_BYTES_MAX + 1)
    assert verdict(rig, plan_of("chmod 600 $D", by_content=True)) == "not stored"
    assert verdict(rig, plan_of(SWAP, by_content=True)) == "failed"


def test_a_swap_with_the_same_size_and_time_is_seen(rig: Rig) -> None:
    for name, size in [("small", 1), ("large", SMALL_BYTES_MAX + 1), ("folder/a", 1)]:
        text = plan_of(data=name.split("/")[0])
        sparse(rig, name, size)
        assert [has_run(rig, text), has_run(rig, text)] == [True, False]
        sparse(rig, name, size, "2")
        assert has_run(rig, text), name


def test_a_small_file_counts_only_by_its_content(rig: Rig) -> None:
    sparse(rig, "data", 1)
    assert has_run(rig, plan_of())
    (rig.folder / "data").unlink()
    (rig.folder / "data").symlink_to(rig.write("elsewhere", "1"))
    assert not has_run(rig, plan_of())


def test_a_retry_goes_on_unless_the_data_has_changed(rig: Rig) -> None:
    sparse(rig, "data/a", 1)
    plan, _ = rig.run(plan_of("false"))
    (rig.folder / "data").rename(rig.folder / "moved")
    (rig.folder / "data").symlink_to("moved")
    (rig.folder / "data/a").chmod(0o600)
    rig.ctl("plan", "retry", plan)
    assert rig.wait(plan)["s"]["attempt"] == 2
    rig.write("data/b", "")
    rig.ctl("plan", "retry", plan)
    assert "a retry would mix" in rig.wait(plan)["hive.inputs"]["reason_text"]


@pytest.mark.parametrize("is_written", [False, True])
def test_a_sub_plan_sees_a_swap_with_the_same_size_and_time(rig: Rig, is_written: bool) -> None:
    written = "steps: [{name: s, cache: true, files: {d: {external: data}}, run: 'echo read >> $RUNS'}]"
    inner = rig.write_plan(written if is_written else plan_of())
    text = f"steps: [{{name: call, plan: {inner.name}}}]"
    for content, expected in [("1", True), ("1", False), ("2", True)]:
        sparse(rig, "data", 1, content)
        assert has_run(rig, text) == expected


def test_only_known_formats_replace_the_extension(rig: Rig) -> None:
    text = plan_of(data="x.fa.gz")
    rig.write("x.fa.gz", "")
    assert has_run(rig, text)
    for name in ("x.fa.gz.anything", "x.dict", "x.alt", "x.rev.1.bt2", "x.HDR.gz"):
        rig.write(name, "")
        assert has_run(rig, text), name
    rig.write("x.yaml", "")
    assert not has_run(rig, text)
    reader = plan_of(f"cat {rig.folder}/x.dict {rig.folder}/x.yaml", data="x.fa.gz")
    warned = re.findall(r"does not notice changes to (.*);", rig.try_submit(reader, "--wait").stderr)
    assert warned == [f"{rig.folder}/x.yaml"]


def test_what_belongs_to_a_file(rig: Rig) -> None:
    target = rig.write("store/ref.fa", "")
    (rig.folder / "x.fa").symlink_to(target)
    rig.write("x.gtf", "")
    text = plan_of(data="x.fa")
    assert has_run(rig, text)
    for name in ("x.fa-wal", "store/ref.fa.fai", "store/ref.dict", "x.fa.idx/part"):
        rig.write(name, "")
        assert has_run(rig, text), name
    for name in ("x.fasta", "x.gtf.tbi", "x.fa.out/part", "store/ref.log"):
        rig.write(name, "")
        assert not has_run(rig, text), name
    target.chmod(0o755)
    assert has_run(rig, text)


def steps_of(*steps: str) -> str:
    """A plan whose steps are cached, unless they say otherwise."""
    head = "params: {data: {type: external, default: data}}\nsteps:\n"
    return head + "".join(f"  - {{{step}{'' if 'cache:' in step else ', cache: true'}}}\n" for step in steps)


COPY = 'files: {own: "${{ params.data }}"}'


def test_a_sidecar_that_has_changed_before_a_retry_is_not_stored(rig: Rig) -> None:
    rig.write("data", "")
    rig.write("data.fai", "old")
    text = plan_of(f"grep -q . {rig.folder}/ready; {READ}")
    plan, _ = rig.run(text)
    rig.write("ready", "1")
    rig.write("data.fai", "new")
    rig.ctl("plan", "retry", plan)
    assert rig.wait(plan)["s"]["state"] == "completed"
    assert rig.totals().get("cache_entries", 0) == 0


def test_a_copy_of_other_data_fails_its_step_before_the_command(rig: Rig) -> None:
    rig.write("data", "A")
    edit = 'name: edit, cache: false, run: "echo B > ${{ params.data }}"'
    _, steps = rig.run(steps_of(edit, f"name: s, needs: edit, {COPY}, run: 'echo s >> $RUNS'"))
    assert "give it a private copy" in steps["s"]["reason_text"]
    assert rig.runs() == []


def test_a_step_with_an_intact_copy_completes_although_the_original_changes(rig: Rig) -> None:
    rig.write("data", "A")
    edit = rig.write("edit.sh", f"echo B >> {rig.folder}/data")
    assert verdict(rig, steps_of(f"name: s, {COPY}, run: 'sh {edit}'")) == "not stored"
    assert verdict(rig, steps_of(f"name: s, {COPY}, run: 'echo B >> ${{{{ params.data }}}}'")) == "failed"


MANY = 201  # more tasks than the node searches for carried paths
LIST = 'name: list, run: "echo ${{ params.data }} > l", outputs: {l: l}'
LIST_MANY = f"{LIST}, foreach: {list(range(MANY))}"
# The outer plan does not declare this path, so the sub-plan takes its fingerprint.
LIST_BELOW = (
    "name: list, cache: false, params: {data: FOLDER/data}, plan: {params: {data: {type: external}}, "
    f'steps: [{{{LIST_MANY}, cache: true}}], outputs: {{l: "${{{{ steps.list.files.l }}}}"}}}}'
)


@pytest.mark.parametrize(
    "lister", [LIST, f"{LIST}, foreach: [1, 2]", LIST_MANY, LIST_BELOW], ids=["step", "items", "many", "sub-plan"]
)
def test_a_step_that_opens_a_carried_path_is_not_stored_after_a_change(rig: Rig, lister: str) -> None:
    edit = rig.write("edit.sh", f"echo B > {rig.folder}/data")
    text = steps_of(
        lister.replace("FOLDER", str(rig.folder)),
        'name: pass, needs: list, run: "grep -rh . ${{ steps.list.files.l }} > l", outputs: {l: l}',
        f'name: use, needs: pass, run: "sh {edit}; cat $(head -1 ${{{{ steps.pass.files.l }}}}) >> $RUNS"',
    )
    if lister == LIST_BELOW:
        text = text.replace("params: {data: {type: external, default: data}}\n", "")
    for script, expected in [(edit.read_text(), ["B"]), ("", ["A"]), ("", [])]:
        rig.write("data", "A\n")
        edit.write_text(script)
        rig.ctl("plan", "submit", "--wait", rig.write_plan(text))
        assert rig.runs() == expected


def test_a_step_that_inherits_too_many_paths_is_not_stored_and_warns(rig: Rig) -> None:
    rig.write("data", "")
    folder = "/".join(["x" * 250] * 12)
    rig.write("rows.csv", "path\n" + "".join(f"{rig.write(f'{folder}/{number}', '')}\n" for number in range(400)))
    text = steps_of(LIST_MANY, "name: s, needs: list, run: 'true'")
    text = text.replace("params: {", "params: {rows: {type: list, columns: {path: external}}, ")
    plan, steps = rig.run(text, "-p", "rows=@rows.csv")
    assert (steps["s"]["state"], rig.totals()["cache_entries"]) == ("completed", MANY)
    (warning,) = rig.json("plan", "status", plan)["status"]["cache_warnings"]
    assert (warning["step_name"], "too many external inputs" in warning["message"]) == ("s", True)


def test_a_check_and_a_private_copy_outlast_the_leader(tmp_path: Path) -> None:
    run = "echo edited >> own; echo s >> $RUNS; until test -e $RUNS.go; do sleep 0.05; done; cp own o"
    text = steps_of(f"name: s, {COPY}, run: '{run}', outputs: {{o: o}}")
    with Cluster({"HIVE_FILES_STORE": str(tmp_path / "store")}) as cluster, Rig(cluster.nodes, tmp_path) as rig:
        data = rig.write("data", "A\n")
        rig.start_worker()
        plan = rig.submit(text)
        eventually((tmp_path / "runs").exists, "the step has edited its copy")
        cluster.kill_leader()
        rig.write("runs.go", "")
        assert rig.wait(plan)["s"]["state"] == "completed"
        assert (rig.content(f"{plan}/s/o"), data.read_text()) == ("A\nedited\n", "A\n")
        rig.runs()
        for content, runs in [("A\n", []), ("B\n", ["s"])]:
            data.write_text(content)
            plan, _ = rig.run(text)
            assert (rig.runs(), rig.content(f"{plan}/s/o")) == (runs, f"{content}edited\n")
        rig.check_tables()


@pytest.mark.parametrize(("files", "path"), [("files: {}", "${{ params.data }}"), (COPY, "own")])
def test_a_database_is_read_with_its_write_ahead_log(rig: Rig, files: str, path: str) -> None:
    code = "import sqlite3, sys; print(*sqlite3.connect(sys.argv[1]).execute('select count(*) from t').fetchone())"
    text = steps_of(f'name: s, {files}, run: "{sys.executable} {rig.write("count.py", code)} {path} >> $RUNS"')
    with closing(sqlite3.connect(rig.folder / "data", isolation_level=None)) as database:
        database.executescript("pragma journal_mode=wal; create table t(x); pragma wal_checkpoint")
        for count in ("1", "2"):
            database.execute("insert into t values (0)")
            rig.ctl("plan", "submit", "--wait", rig.write_plan(text))
            assert rig.runs() == [count]


def test_an_output_leaves_out_only_unchanged_copies(rig: Rig) -> None:
    rig.write("data", "A\n")
    rig.write("data.fai", "")
    files = ", ".join(f"w/{name}: {{external: data}}" for name in ("same", "edited", "chmod", "index"))
    edit = "touch -r w/edited t; echo B > w/edited; touch -r t w/edited; chmod +x w/chmod; echo > w/index.fai"
    rig.run(
        steps_of(
            f"name: s, files: {{{files}}}, run: '{edit}', outputs: {{w: w}}",
            'name: list, needs: s, files: {w: "${{ steps.s.files.w }}"}, run: "ls w >> $RUNS"',
        )
    )
    assert sorted(rig.runs()) == ["chmod", "edited", "index.fai"]


def test_large_inputs_are_never_read(rig: Rig) -> None:
    for name in ("data", "data.fai", "folder/a"):
        sparse(rig, name, 10**10)
    for name in ("data", "folder"):
        assert [has_run(rig, plan_of(data=name)) for _ in range(2)] == [True, False]
    read_bytes = int(Path(f"/proc/{rig.workers[0].pid}/io").read_text().split()[1])
    assert read_bytes < SMALL_BYTES_MAX


def list_folder(rig: Rig, location: object) -> str:
    """The result or error of the task that a node creates for `foreach` over this location."""
    client = rig.nodes[0].client
    payload = f"{location}\t\t\t\n= - guarded listed\n".encode()
    task = client.create_task("process", payload, content_type="text/vnd.hive.external-inputs")
    ended = rig.try_ctl("task", "wait", task)
    return str(rig.ctl("task", "result" if ended.returncode == 0 else "get", task))


def test_a_listed_folder_gives_its_visible_files_with_their_sidecars(rig: Rig) -> None:
    def fingerprints() -> dict[str, str]:
        return dict(
            re.findall(r"/in/(.*)\t\t(\w{16})\t\w{8}\n= \w{8} guarded\n", list_folder(rig, f"{rig.folder}/in/"))
        )

    for name in ("b.bam", "b.bai", "a/deep", ".hidden", ".git/file", "a/.hidden"):
        rig.write(f"in/{name}", "1")
    (rig.folder / "in/link").symlink_to(rig.write("outside", "1"))
    before = fingerprints()
    assert list(before) == ["a/deep", "b.bai", "b.bam", "link"]
    rig.write("in/b.bai", "22")
    assert [name for name, now in fingerprints().items() if now != before[name]] == ["b.bai", "b.bam"]


def test_a_listing_that_would_lack_a_file_is_refused(rig: Rig) -> None:
    rig.write("tab/a\tb", "")
    rig.write(os.fsdecode(b"latin/\xe9"), "")
    rig.write("links/a", "")
    for number in range(2_000):
        rig.write(f"many/{'x' * 250}/{number:0250}", "")
    for name, message in {
        "links/a": "foreach needs a folder",
        "tab": "cannot contain a control character",
        "latin": "must be UTF-8",
        "many": "cannot take its 2000 files",
    }.items():
        assert message in list_folder(rig, rig.folder / name)
