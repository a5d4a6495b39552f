"""Files between steps, with hivectl and hive-worker."""

import hashlib
import os
import shutil
import socket

import pytest
from cluster import Cluster
from file_rig import MIB, Rig, objects_in
from raw_http import ask
from waiting_for import eventually

from hive_orchestration.testing import Server

DATA_LOSS = 20
BRIEF_HOLD = {"HIVE_FILES_HOLD_MS": "1000"}


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    with Server() as node, Rig([node], tmp_path_factory.mktemp("files")) as rig:
        rig.start_worker("--label", "zone=eu")
        rig.start_worker("--capability", "ssd")
        yield rig
        rig.check_tables()


def states(steps):
    return {name: step["state"] for name, step in steps.items()}


def make_folder(root):
    (root / "bin").mkdir(parents=True)
    (root / "empty folder").mkdir()
    (root / "empty").touch()
    (root / "bin" / "tool").write_text("#!/bin/sh\necho works\n")
    (root / "bin" / "tool").chmod(0o755)
    (root / "bin" / "grüße").symlink_to("../large")
    (root / "large").write_bytes(bytes(range(256)) * (4 * MIB // 256) + b"tail")


def test_a_file_passes_between_workers_that_share_no_folder(shared):
    plan, steps = shared.run("""steps:
      - {name: make, worker_labels: {zone: eu}, run: echo data > data.bin, outputs: {data: data.bin}}
      - {name: use, needs: make, requires: ssd, run: cat in/x, files: {in/x: "${{ steps.make.files.data }}"}}""")
    assert states(steps) == {"make": "completed", "use": "completed"}
    assert shared.ctl("task", "outputs", f"{plan}/use") == "data\n"
    assert shared.ctl("file", "get", f"{plan}/make/data", "-") == "data\n"
    listed = [(one["step_name"], one["role"], one["name"], one["bytes"]) for one in shared.json("file", "list", plan)]
    assert sorted(listed) == [("make", "output", "data", 5), ("use", "input", "in/x", 5)]


def test_a_folder_comes_back_whole_and_equal_content_has_one_reference(shared, tmp_path):
    make_folder(tmp_path / "one")
    make_folder(tmp_path / "other")
    os.utime(tmp_path / "other" / "large", (1, 1))
    (tmp_path / "other" / "empty").chmod(0o600)
    tree = shared.ctl("file", "put", tmp_path / "one").strip()
    assert shared.ctl("file", "put", f"{tmp_path}/other/").strip() == tree
    back = tmp_path / "back"
    shared.ctl("file", "get", tree, back)
    assert (back / "large").read_bytes() == (tmp_path / "one" / "large").read_bytes()
    assert (back / "empty").read_bytes() == b""
    assert (back / "empty folder").is_dir()
    assert os.readlink(back / "bin" / "grüße") == "../large"
    assert os.access(back / "bin" / "tool", os.X_OK)
    assert not (back / "large").stat().st_mode & 0o111
    assert "already exists" in shared.try_ctl("file", "get", tree, back).stderr
    assert shared.ctl("file", "get", tree, "-", "--path", "bin/tool").endswith("echo works\n")
    assert "link to ../large" in shared.ctl("file", "list", tree)


def test_sockets_and_links_that_leave_the_folder_are_refused(shared, tmp_path, monkeypatch):
    (tmp_path / "a").mkdir()
    (tmp_path / "a" / "out").symlink_to("../b")
    assert "'out' is a link that leads out of the tree" in shared.try_ctl("file", "put", tmp_path / "a").stderr
    (tmp_path / "b").mkdir()
    monkeypatch.chdir(tmp_path)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind("b/s")
        assert "not devices, sockets or pipes" in shared.try_ctl("file", "put", tmp_path / "b").stderr


@pytest.mark.parametrize(
    ("entries", "fault"),
    [
        ([{"path": "/a"}], "is absolute"),
        ([{"path": "a/../../b"}], "contains '..'"),
        ([{"path": "a"}, {"path": "a"}], "is listed twice"),
        ([{"path": "a", "kind": "link", "target": "."}, {"path": "a/b"}], "leads through a link"),
        ([{"path": "a/b", "kind": "link", "target": "../../c"}], "leads out of the tree"),
        ([{"path": "a", "kind": "link", "target": "."}, {"path": "b", "kind": "link", "target": "a/.."}], "'..' after"),
        ([{"path": "a", "kind": "link", "target": "/b"}], "is absolute"),
        ([{"path": "a", "bytes": 1}], "must have 1 pieces"),
        ([{"path": "a", "bytes": 1, "pieces": ["0" * 64]}], "is not stored"),
        ([{"path": "a", "bytes": (100 << 30) + 1}], "100 GiB"),
        ([{"path": str(number)} for number in range(10_001)], "10000"),
    ],
)
def test_the_node_refuses_an_unfit_tree(shared, entries, fault):
    answer = ask(shared.nodes[0], "POST", "/files", {"entries": entries})
    assert answer.status in (400, 412)
    assert fault in answer.content.decode()


def test_the_node_checks_the_hash_of_a_piece_and_takes_only_announced_ones(shared):
    node, name = shared.nodes[0], hashlib.sha256(b"piece").hexdigest()
    assert b"has not been announced" in ask(node, "PUT", f"/pieces/{name}", "piece").content
    wanted = {"pieces": [{"hash": name, "bytes": 5}]}
    assert name.encode() in ask(node, "POST", "/pieces", wanted).content
    assert b"does not have this SHA-256" in ask(node, "PUT", f"/pieces/{name}", "other").content
    assert ask(node, "PUT", f"/pieces/{name}", "piece").status == 200
    assert name.encode() not in ask(node, "POST", "/pieces", wanted).content


def test_a_missing_output_fails_the_step_and_a_failed_step_keeps_only_outputs_marked_always(shared):
    plan, steps = shared.run("""failure_policy: continue
defaults: {retry: {max_attempts: 1}}
steps:
  - {name: lacks, run: "true", outputs: {app: dist/app}}
  - {name: may, run: "true", outputs: {app: {path: dist/app, optional: true}}}
  - {name: after, needs: may, run: test ! -e app, files: {app: "${{ steps.may.files.app }}"}}
  - {name: fails, run: "echo why > log; touch app; exit 1", outputs: {app: app, log: {path: log, always: true}}}""")
    assert states(steps) == {"lacks": "failed", "may": "completed", "after": "completed", "fails": "failed"}
    assert steps["lacks"]["reason_text"] == "output 'app': the step did not create dist/app"
    assert [one["name"] for one in shared.json("file", "list", f"{plan}/fails")] == ["log"]


@pytest.mark.parametrize("timeout", ["run", "total"])
@pytest.mark.long
def test_a_step_that_times_out_keeps_its_outputs_marked_always(shared, timeout):
    for seconds in (1, 5, 25):  # on a busy machine, the step may time out before it has written its files
        plan, steps = shared.run(f"""steps:
  - name: slow
    run: echo part > log; touch app; echo written >> $RUNS; exec sleep 600
    timeouts: {{{timeout}: {seconds}s}}
    retry: {{max_attempts: 1}}
    outputs: {{app: app, log: {{path: log, always: true}}}}""")
        if "written" in shared.runs():
            break
    assert (steps["slow"]["state"], steps["slow"]["reason"]) == ("failed", f"{timeout}_timeout")
    assert [one["name"] for one in shared.json("file", "list", f"{plan}/slow")] == ["log"]
    assert shared.ctl("file", "get", f"{plan}/slow/log", "-") == "part\n"


def test_a_step_has_an_empty_folder_and_its_own_copies(shared, tmp_path):
    (tmp_path / "source").write_text("original\n")
    plan, _ = shared.run(
        f"""params: {{source: {{required: true}}, note: {{type: string}}}}
defaults: {{requires: ssd}}
steps:
  - {{name: spoil, run: "ls -A; echo spoilt > in", files: {{in: "${{{{ params.source }}}}"}}}}
  - {{name: read, needs: spoil, cwd: {tmp_path}, argv: [sh, -c, 'cat in; echo "$0"', "${{{{ params.note }}}}"],
      files: {{in: "${{{{ params.source }}}}"}}}}""",
        *("-p", f"source=@{tmp_path}/source", "-p", "note=@someone"),
    )
    assert shared.ctl("task", "outputs", f"{plan}/spoil") == "in\n"
    assert shared.ctl("task", "outputs", f"{plan}/read") == "original\n@someone\n"
    assert [path.name for path in tmp_path.iterdir()] == ["source"]
    piece = hashlib.sha256(b"original\n").hexdigest()
    assert len(list(shared.folder.glob(f"worker-1/*/pieces/{piece}"))) == 1


def test_items_are_the_files_of_a_folder_and_their_outputs_are_gathered_in_order(shared):
    plan, steps = shared.run("""steps:
      - {name: make, run: "mkdir -p d/s; echo b > d/s/b; echo a > d/a; echo c > d/t", outputs: {all: d}}
      - name: each
        needs: make
        foreach: ${{ steps.make.files.all }}
        files: {in: "${{ item }}"}
        run: tr a-z A-Z < in > up.txt; echo ${{ item.path }}
        outputs: {up: up.txt}
      - name: join
        needs: each
        files: {p: "${{ steps.each.files.up }}"}
        run: ls p/*/*; wc -l < $HIVE_INPUTS_DIR/each.jsonl""")
    assert set(states(steps).values()) == {"completed"}
    assert shared.ctl("task", "outputs", f"{plan}/each") == "a\ns/b\nt\n"
    assert shared.ctl("task", "outputs", f"{plan}/each", "--file", "up") == "A\nB\nC\n"
    assert shared.ctl("task", "outputs", f"{plan}/join") == "p/0000/up.txt\np/0001/up.txt\np/0002/up.txt\n3\n"


@pytest.mark.parametrize(
    ("step", "fault"),
    [
        ("run: x, outputs: {a: ../a}", ':4: steps[1].outputs.a: "../a" contains'),
        ("run: x, files: {a: ./local}", "with -p NAME=@PATH"),
        ('run: x, needs: first, files: {a: "${{ steps.first.files.ap }}"}', "has no output 'ap'"),
        ('run: x, files: {a: "${{ steps.first.files.app }}"}', "add it to needs"),
        ("wait: 1s, outputs: {a: a}", "only to a step that runs on a worker"),
        ("run: x, cache: true, repeat: {until: 'true', max: 2}", "cannot have a cache"),
        ("run: x, outputs: {" + ", ".join(f"o{n}: o{n}" for n in range(33)) + "}", "must be 0 to 32"),
    ],
)
def test_a_plan_file_with_unfit_files_is_refused(shared, step, fault):
    plan = shared.write_plan(f"steps:\n- {{name: first, run: x, outputs: {{app: a}}}}\n- {{name: second, {step}}}")
    assert fault in shared.try_ctl("plan", "submit", "--dry-run", plan).stderr


def test_a_browser_downloads_one_file_of_a_tree(shared, tmp_path):
    make_folder(tmp_path / "one")
    tree = shared.ctl("file", "put", tmp_path / "one").strip()
    answer = ask(shared.nodes[0], "GET", f"/files/{tree}/content?path=large&name=a%20b")
    assert answer.content == (tmp_path / "one" / "large").read_bytes()
    assert answer.headers["content-disposition"] == "attachment; filename*=UTF-8''a%20b"
    assert ask(shared.nodes[0], "GET", f"/files/{tree}/content?path=empty").content == b""
    assert ask(shared.nodes[0], "GET", f"/files/{tree}/content?path=bin").status == 404


@pytest.mark.long
def test_a_damaged_piece_is_data_loss_that_names_its_maker_and_a_rerun_stores_it_anew(shared):
    text = "steps:\n- {name: make, run: mkdir d; echo fragile > d/f; echo make >> $RUNS, outputs: {d: d}, cache: true}"
    plan, _ = shared.run(text)
    (piece,) = shared.store.glob("*/" + hashlib.sha256(b"fragile\n").hexdigest() + "-*")
    piece.write_text("changed\n")
    ended = shared.try_ctl("file", "get", f"{plan}/make/d", "-")
    assert ended.returncode == DATA_LOSS
    assert 'a piece of "f"' in ended.stderr
    assert "rerun make (" in ended.stderr
    assert shared.try_ctl("file", "check").returncode == DATA_LOSS
    assert shared.json("cache", "list", "--step", "make") == []
    shared.run(text)
    assert shared.runs() == ["make", "make"]
    assert shared.ctl("file", "get", f"{plan}/make/d", "-") == "fragile\n"
    assert "missing or damaged: 0" in shared.ctl("file", "check")


def test_an_interrupted_download_continues_and_an_upload_sends_only_what_is_missing(shared, tmp_path):
    first, second = b"1" * 4 * MIB, b"second"
    tree = shared.put("resumed", first + second)
    stored = [next(shared.store.glob(f"*/{hashlib.sha256(part).hexdigest()}-*")) for part in (first, second)]
    stored[1].unlink()
    assert shared.try_ctl("file", "get", tree, tmp_path / "out").returncode == DATA_LOSS
    written_at = stored[0].stat().st_mtime_ns
    assert shared.put("resumed", first + second) == tree
    assert stored[0].stat().st_mtime_ns == written_at
    stored[0].rename(tmp_path / "aside")  # the download has this piece already
    shared.ctl("file", "get", tree, tmp_path / "out")
    (tmp_path / "aside").rename(stored[0])
    assert [path.name for path in tmp_path.iterdir()] == ["out"]
    assert (tmp_path / "out").read_bytes() == first + second


@pytest.mark.long
def test_a_store_that_is_away_holds_up_only_tasks_with_files(tmp_path):
    store = tmp_path / "store"
    with Server(environment={"HIVE_FILES_STORE": str(store), **BRIEF_HOLD}) as node, Rig([node], tmp_path) as rig:
        rig.start_worker()
        old, _ = rig.run("steps:\n- {name: a, run: echo old > f, outputs: {f: f}}")
        store.rename(tmp_path / "away")
        plan = rig.submit("steps:\n- {name: a, run: echo new > f, outputs: {f: f}, retry: {max_attempts: 1}}")
        eventually(lambda: "check that it is mounted" in rig.explain(plan, "a"), "explain says why")
        assert "\nhive_file_store_ok 0" in rig.metrics()
        assert rig.run("steps:\n- {name: a, run: 'true'}")[1]["a"]["state"] == "completed"
        rig.ctl("task", "purge", old)
        rig.wait_for_total("pieces_to_remove", 1)
        (tmp_path / "away").rename(store)
        assert rig.wait(plan)["a"]["state"] == "completed"
        rig.wait_for_total("pieces_to_remove", 0)
        assert [path.read_text() for path in objects_in(store)] == ["new\n"]
        assert "\nhive_file_store_ok 1" in rig.metrics()


def test_a_full_store_refuses_an_upload_and_names_the_setting(tmp_path):
    with Server(environment={"HIVE_FILES_BYTES_MAX": str(MIB)}) as node, Rig([node], tmp_path) as rig:
        rig.put("fits", b"x" * MIB)
        (tmp_path / "more").write_text("y")
        ended = rig.try_ctl("file", "put", "more")
        assert ended.returncode == 15
        assert "raise files.bytes_max" in ended.stderr


def test_a_cluster_without_a_store_refuses_files(tmp_path):
    with Cluster() as cluster, Rig(cluster.nodes, tmp_path) as rig:
        (tmp_path / "f").write_text("x")
        assert "set files.store on every member" in rig.try_ctl("file", "put", "f").stderr


@pytest.mark.long
def test_a_restored_copy_lacks_the_bytes_and_removes_nothing_until_it_adopts_the_store(tmp_path):
    store = tmp_path / "store"
    settings = {"HIVE_FILES_STORE": str(store), **BRIEF_HOLD}
    with Server(environment=settings) as node, Rig([node], tmp_path) as rig:
        rig.start_worker()
        plan, _ = rig.run("steps:\n- {name: make, run: echo kept > f, outputs: {f: f}}")
        assert "does not contain them" in rig.ctl("backup", "copy")
    bare, copy = Server(), Server(environment=settings)
    rig.ctl("restore", "copy", "--data-dir", bare.folder / "data")
    shutil.copytree(bare.folder / "data", copy.folder / "data")
    with bare, Rig([bare], tmp_path) as rig:
        assert "1 file is missing" in rig.ctl("file", "adopt")
        ended = rig.try_ctl("file", "check")
        assert ended.returncode == DATA_LOSS
        assert "make (" in ended.stdout
    with copy, Rig([copy], tmp_path) as rig:
        assert rig.ctl("file", "get", f"{plan}/make/f", "-") == "kept\n"
        rig.ctl("task", "purge", plan)
        rig.wait_for_total("pieces_to_remove", 1)
        eventually(lambda: "hivectl file adopt" in rig.totals().get("trouble", ""), "the mark is noticed")
        assert len(objects_in(store)) == 1
        rig.ctl("file", "adopt")
        eventually(lambda: not objects_in(store), "the store is empty")


@pytest.mark.long
def test_a_definition_and_a_schedule_take_a_file_as_a_parameter(shared, tmp_path):
    (tmp_path / "source").write_text("given\n")
    plan = shared.write_plan("""params: {source: {required: true}}
steps:
  - {name: show, run: cat in, files: {in: "${{ params.source }}"}}""")
    parameter = ("-p", f"source=@{tmp_path}/source")
    shared.ctl("plan", "define", plan)
    run = shared.ctl("plan", "run", "test", *parameter).split()[0]
    shared.wait(run)
    assert shared.ctl("task", "outputs", f"{run}/show") == "given\n"
    shared.ctl("schedule", "create", "files", "--every", "1d", "--plan", plan, *parameter)
    tree = shared.ctl("file", "put", tmp_path / "source").strip()
    assert tree in shared.ctl("-o", "json", "schedule", "show", "files")


@pytest.mark.long
def test_files_go_into_a_sub_plan_come_out_of_it_and_are_reused_by_a_rerun(shared):
    plan, _ = shared.run("""steps:
      - {name: make, run: echo make >> $RUNS; echo a > f, outputs: {f: f}}
      - name: child
        needs: make
        params: {source: "${{ steps.make.files.f }}"}
        plan:
          params: {source: {type: object, required: true}}
          steps: [{name: twice, run: cat in in > g, files: {in: "${{ params.source }}"}, outputs: {g: g}}]
          outputs: {g: "${{ steps.twice.files.g }}"}
      - {name: show, needs: child, run: cat in, files: {in: "${{ steps.child.files.g }}"}}""")
    assert shared.ctl("task", "outputs", f"{plan}/show") == "a\na\n"
    again = shared.json("plan", "rerun", plan, "--from", "child")["plan_id"]
    shared.wait(again)
    shared.ctl("task", "purge", plan)
    assert shared.ctl("task", "outputs", f"{again}/show") == "a\na\n"
    assert shared.ctl("file", "get", f"{again}/make/f", "-") == "a\n"
    assert shared.runs() == ["make"]


@pytest.mark.long
def test_a_large_output_that_does_not_fit_after_a_timeout_costs_no_small_one(tmp_path):
    with Server(["--set", f"files.bytes_max={MIB}"]) as node, Rig([node], tmp_path) as rig:
        rig.start_worker()
        for seconds in (1, 5, 25):  # on a busy machine, the step may time out before it has written its files
            plan, _ = rig.run(f"""steps:
  - name: slow
    run: head -c {2 * MIB} /dev/zero > big; echo part > log; echo written >> $RUNS; exec sleep 600
    timeouts: {{run: {seconds}s}}
    retry: {{max_attempts: 1}}
    outputs: {{big: {{path: big, always: true}}, log: {{path: log, always: true}}}}""")
            if "written" in rig.runs():
                break
        assert rig.ctl("file", "get", f"{plan}/slow/log", "-") == "part\n"
        logs = rig.try_ctl("task", "logs", rig.steps(plan)["slow"]["task_id"])
        assert "output 'big' could not be stored" in logs.stdout + logs.stderr
