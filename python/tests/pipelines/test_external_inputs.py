"""Inputs on a shared disk: their paths, fingerprints and cache keys."""

import json
import os
from contextlib import closing

import pytest
from file_rig import Rig
from unprefixed import new_app
from waiting_for import eventually

from hive_orchestration import Client
from hive_orchestration.errors import HiveError

SHEET = """
failure_policy: continue
params:
  samples: {type: list, columns: {id: string, reads: external, spare: {type: external, optional: true}}}
steps:
  - name: each
    foreach: ${{ params.samples }}
    name_by: id
    run: echo ${{ item.id }} >> "$RUNS"; wc -c < ${{ item.reads }}
    cache: true
"""
ONE = "params: {data: {type: external, default: data}}\nsteps:\n"
READ = ONE + """- {name: read, run: 'echo read >> "$RUNS"; ls ${{ params.data }}', cache: true}\n"""


def ran(rig: Rig, text: str, *arguments: str) -> list[str]:
    """What a plan that completes has written to $RUNS."""
    rig.submit(text, "--wait", *arguments)
    return rig.runs()


def rerun(rig: Rig, plan: str, *arguments: str) -> str:
    return rig.json("plan", "rerun", plan, "--wait", *arguments)["id"]


def test_each_item_covers_only_the_inputs_that_it_gets(rig):
    names = ["a.fq", "a.fq2", 'it\'s $a "b"\\n.fq', "größe 😀.fq"]
    for name in [*names, "spare"]:
        rig.write(name, "1")
    rows = "samples=" + json.dumps([{"id": str(i), "reads": name, "spare": "spare"} for i, name in enumerate(names)])
    assert ran(rig, SHEET, "-p", rows) == ["0", "1", "2", "3"]
    rig.write("spare", "22")
    for i, name in enumerate(names):
        rig.write(name, "22")
        assert ran(rig, SHEET, "-p", rows) == [str(i)]


@pytest.mark.long
def test_paths_start_at_the_sheet_or_the_current_folder(rig):
    rig.write("config/a", "1")
    rig.write("reads/b", "1")
    rig.write("config/sheet.csv", "id,reads,spare\nA,a,NA\nB,reads/b,\nC,../reads/b,\n")
    assert ran(rig, SHEET, "-p", "samples=@config/sheet.csv") == ["A", "B", "C"]
    rig.write("a", "2")
    assert "samples[0].reads: the path can mean" in rig.try_submit(SHEET, "-p", "samples=@config/sheet.csv").stderr


def test_missing_inputs_are_named_before_any_work_and_a_retry_finds_them(rig):
    rig.write("sheet.csv", "id,reads\nA,a\n")
    inner = "  - {name: sub, plan: {steps: [{name: s, files: [{external: inner}], run: 'cat inner >> $RUNS'}]}}\n"
    plan, steps = rig.run(SHEET + inner + "  - {name: free, run: echo free >> $RUNS}", "-p", "samples=@sheet.csv")
    message = steps["hive.inputs"]["reason_text"]
    assert f"cannot read 2 inputs: {rig.folder}/a (No such file or directory); {rig.folder}/inner" in message
    assert (rig.state(plan), rig.runs()) == ("failed", [])
    rig.write("a", "")
    rig.write("inner", "inner\n")
    rig.ctl("plan", "retry", plan)
    rig.wait(plan)
    assert (rig.state(plan), rig.runs()) == ("completed", ["A", "free", "inner"])


@pytest.mark.long
def test_a_folder_covers_its_files_and_the_targets_of_its_links(rig):
    rig.write("data/deep/a", "1")
    (rig.folder / "data/link").symlink_to(rig.write("outside", "1"))
    (rig.folder / "data/loop").symlink_to(".")
    (rig.folder / "data/broken").symlink_to("nothing")
    assert [ran(rig, READ), ran(rig, READ)] == [["read"], []]
    for name in ("data/deep/a", "outside"):
        rig.write(name, "22")
        assert ran(rig, READ) == ["read"]
    (rig.folder / "data/empty").mkdir()
    assert ran(rig, READ) == ["read"]


@pytest.mark.long
def test_a_fingerprint_of_the_content_ignores_the_time(rig):
    text = READ.replace("external,", "external, fingerprint: content,")
    os.utime(rig.write("data", "1"), (1, 1))
    assert ran(rig, text) == ["read"]
    os.utime(rig.folder / "data", (2, 2))
    assert ran(rig, text) == []
    os.utime(rig.write("data", "2"), (2, 2))
    assert ran(rig, text) == ["read"]


def test_edited_paths_links_and_manifests_never_give_stale_results(rig):
    text = """
        params: {ref: {type: external, default: db/ref.fa}}
        defaults: {cache: true}
        steps:
          - {name: prefix, cache: true, run: "cat ${{ params.ref.replace('.fa', '') }}.f? >> $RUNS"}
          - name: inner
            params: {stem: "${{ params.ref.split('.fa')[0] }}"}
            plan: {steps: [{name: s, run: "cat ${{ params.stem }}.?a >> $RUNS", cache: true}]}
          - {name: link, cache: true, files: ["${{ params.ref }}"], run: "test -L ref.fa; cat ref.fa >> $RUNS"}
          - {name: folder, cache: true, files: {in/d: {external: db}}, run: "cat in/d/ref.fa >> $RUNS"}
          - {name: list, run: "echo ${{ params.ref }} > l", outputs: {l: l}}
          - {name: copy, needs: list, run: "cp ${{ steps.list.files.l }} m", outputs: {m: m}}
          - {name: read, needs: copy, cache: true, run: "xargs cat < ${{ steps.copy.files.m }} >> $RUNS"}
          - {name: split, foreach: [a], name_by: "${{ item }}", run: "echo ${{ params.ref }} > p", outputs: {parts: p}}
          - {name: each, needs: split, foreach: "${{ steps.split.files.parts }}", run: "cat $(<${{ item }}) >> $RUNS"}
        result: steps.each.results
    """
    for content in ("old", "newer"):
        rig.write("db/ref.fa", content + "\n")
        assert ran(rig, text) == [content] * 6
    assert ran(rig, text) == []


def test_a_manifest_covers_inputs_that_only_sub_plans_declare(rig):
    text = """
        defaults: {cache: true}
        steps:
          - name: sub
            foreach: [FOLDER/data]
            params: {data: "${{ item }}"}
            plan:
              params: {data: {type: external}}
              steps: [{name: s, run: "echo ${{ params.data }} > l", outputs: {l: l}}]
              outputs: {l: steps.s.files.l}
          - {name: copy, needs: sub, run: "cat ${{ steps.sub.files.l }}/*/l > m", outputs: {m: m}}
          - {name: read, needs: copy, cache: true, run: "xargs cat < ${{ steps.copy.files.m }} >> $RUNS"}
    """.replace("FOLDER", str(rig.folder))
    for content in ("old", "newer"):
        rig.write("data", content)
        assert ran(rig, text) == [content]
    assert ran(rig, text) == []


def test_foreach_over_an_external_folder_says_how_to_list_it(rig):
    for name in "ab":
        rig.write(f"data/{name}", name + "\n")
    steps = """
      - {name: list, run: "find -L ${{ params.data }} -type f | sort"}
      - name: each
        needs: list
        foreach: ITEMS
        run: cat ${{ item }} >> $RUNS
        cache: true
    """
    listed = "${{ steps.list.output.split('\\n') }}"
    refused = rig.run(ONE + steps.replace("ITEMS", "{file: '${{ params.data }}'}"))[1]["each"]
    assert "`foreach: ${{ params.NAME }}`" in refused["reason_text"]
    assert ran(rig, ONE + steps.replace("ITEMS", listed)) == ["a", "b"]


def test_items_and_results_cannot_hide_an_input_behind_an_edited_path(rig):
    rig.write("data", "1")
    stem = "params.data.substring(0, size(params.data) - 1)"
    for step, is_refused in [
        ({"foreach": "${{ [{'stem': " + stem + "}] }}", "run": "true"}, True),
        ({"params": {"data": "${{ params.data }}"}, "plan": {"steps": [{"name": "a"}], "result": stem}}, True),
        ({"foreach": "${{ [params.data.split('/')[1], params.data] }}", "run": "true"}, False),
    ]:
        ended = rig.try_submit(f"{READ}- {json.dumps({'name': 's', **step})}", "--wait")
        assert ended.returncode == (3 if is_refused else 0)
        assert ("edits the path of an external input" in ended.stderr) == is_refused


@pytest.mark.long
def test_a_changed_lane_runs_only_its_sample_and_the_join(rig):
    text = """
        params: {rows: {type: list, columns: {id: string, reads: external}}}
        defaults: {cache: true}
        steps:
          - name: sample
            foreach: ${{ params.rows }}
            group_by: [id]
            params: {id: "${{ item.id }}", lanes: "${{ item.rows.map(r, r.reads) }}"}
            plan:
              steps: [{name: s, run: "echo ${{ params.id }} >> $RUNS; ls ${{ params.lanes }} > l", outputs: {l: l}}]
              outputs: {l: steps.s.files.l}
          - {name: join, needs: sample, cache: true, run: "cat ${{ steps.sample.files.l }}/*/l | xargs cat >> $RUNS"}
    """
    rows = [f"{name[0].upper()},{rig.write(name, name)}\n" for name in ("a1", "a2", "b1")]
    for order, expected in [(rows, ["A", "B", "a1a2b1"]), (rows[::-1], [])]:
        rig.write("sheet.csv", "id,reads\n" + "".join(order))
        assert ran(rig, text, "-p", "rows=@sheet.csv") == expected
    rig.write("a2", "-")
    assert ran(rig, text, "-p", "rows=@sheet.csv") == ["A", "a1-b1"]


@pytest.mark.long
def test_a_function_gets_the_path_and_can_pass_it_on(rig):
    text = """
        params: {data: {type: external}}
        defaults: {cache: true}
        steps:
          - {name: list, type: listed, payload: {path: "${{ params.data }}"}}
          - {name: read, needs: list, foreach: "${{ steps.list.json }}", run: 'cat "$HIVE_ITEM" >> $RUNS', cache: true}
    """
    seen = []
    app = new_app(url=rig.nodes[0].url)

    @app.task(prefix=False)
    def listed(path: str) -> list[str]:
        seen.append(path)
        return [path]

    with app:
        for content in ("old", "newer"):
            path = rig.write("größe", content)
            assert ran(rig, text, "-p", "data=größe") == [content]
        assert ran(rig, text, "-p", "data=@größe") == []
    assert seen == [str(path)] * 2


def test_a_command_fails_if_its_input_changed_and_is_not_cached_if_a_folder_grew(rig):
    rig.write("data/old", "1")
    plan, steps = rig.run(READ.replace("ls ${{ params.data }}", "touch ${{ params.data }}/new"))
    assert steps["read"]["state"] == "completed"
    assert f"{rig.folder}/data changed meanwhile" in rig.explain(plan, "read")
    assert f"while the plan ran: {rig.folder}/data\n" in rig.try_ctl("plan", "status", plan).stderr
    touch = READ.replace("ls ${{ params.data }}", "touch -d @TIME ${{ params.data }}/old")
    assert "has changed since the plan began" in rig.run(touch.replace("TIME", "1"))[1]["read"]["reason_text"]
    assert rig.totals().get("cache_entries", 0) == 0
    ran(rig, touch.replace("TIME", "2").replace("external,", "external, fingerprint: content,"))
    assert rig.totals().get("cache_entries", 0) == 0


def test_no_hit_follows_an_uncached_command_whose_input_changed(rig):
    steps = """
      - {name: list, run: "cat FOLDER/more >> ${{ params.data }}; echo ${{ params.data }} > l", outputs: {l: l}}
      - {name: read, needs: list, run: "xargs cat < ${{ steps.list.files.l }} >> $RUNS", cache: true}
    """.replace("FOLDER", str(rig.folder))
    for more, expected in [("2", ["12"]), ("", ["1"]), ("", [])]:
        os.utime(rig.write("data", "1"), (1, 1))
        rig.write("more", more)
        assert ran(rig, ONE + steps) == expected


def test_a_file_covers_its_sidecars_but_not_those_of_other_inputs(rig):
    rig.write("sheet.csv", f"id,reads\nA,{rig.write('r.1', '')}\nB,{rig.write('r.2', '')}\n")
    for name, expected in [("other", "AB"), ("r.2.fai", "B"), ("r.dict", "AB"), ("r.dict", ""), ("r.2", "B")]:
        rig.write(name, "1")
        assert ran(rig, SHEET, "-p", "samples=@sheet.csv") == list(expected)


def test_other_lanes_and_years_are_no_sidecars_even_if_the_plan_does_not_name_them(rig):
    inputs = {"lane": "s1.L001.fq.gz", "scan": "scan.img.gz", "year": "data.2024.csv"}
    rig.write("sheet.csv", "id,reads\n" + "".join(f"{key},{rig.write(name, '')}\n" for key, name in inputs.items()))
    assert ran(rig, SHEET, "-p", "samples=@sheet.csv") == list(inputs)
    for name in ("s1.L002.fq.gz", "s1.bam", "scan.hdr.gz", "data.2025.csv", "data.csv"):
        rig.write(name, "1")
    assert ran(rig, SHEET, "-p", "samples=@sheet.csv") == ["scan"]


def test_a_compressed_file_covers_its_sidecars_even_a_declared_index(rig):
    text = READ.replace("default: data}", "default: ref.fa.gz}, index: {type: external, default: ref.fa.gz.fai}")
    rig.write("ref.fa.gz.fai", "")
    for name in ("ref.fa.gz", "ref.dict", "ref.fa.gz.fai"):
        rig.write(name, "1")
        assert ran(rig, text) == ["read"]
    assert ran(rig, text) == []


@pytest.mark.long
def test_a_step_can_write_an_index_beside_an_input_or_its_link(rig):
    rig.write("data", "1")
    text = READ.replace("ls ${{ params.data }}", "echo index > ${{ params.data }}.fai")
    assert [ran(rig, text) for _ in range(3)] == [["read"]] * 3, "a step that writes a sidecar is not cached"
    plan, _ = rig.run(ONE + "- {name: s, files: {d/ref: {external: data}}, run: cp d/ref d/index, outputs: {d: d}}")
    rig.ctl("file", "get", f"{plan}/s/d", "got")
    assert [path.name for path in (rig.folder / "got").iterdir()] == ["index"]


def test_a_rerun_says_that_it_uses_the_earlier_sheet(rig):
    rig.write("sheet.csv", f"id,reads\nA,{rig.write('a', '')}\n")
    plan, _ = rig.run(SHEET, "-p", "samples=@sheet.csv")
    assert 'for parameter "samples"; after an edit' in rig.try_ctl("plan", "rerun", plan, "--failed", "--wait").stderr


@pytest.mark.parametrize("other_type", ["string", "external"], ids=["first input", "second input"])
@pytest.mark.sampled
def test_a_rerun_that_declares_an_input_repeats_its_readers(rig: Rig, other_type: str) -> None:
    head = ONE.replace("params: {", f"params: {{other: {{type: {other_type}, default: {rig.write('other', '')}}}, ")
    steps = """
      - {name: free, run: "echo free >> $RUNS; cat ${{ params.other }}; printf kept"}
      - {name: read, run: "cat ${{ params.data }} >> $RUNS", cache: true}
      - {name: after, needs: [free, read], run: "echo ${{ steps.free.output }} >> $RUNS"}
    """
    path = rig.write("data", "old\n")
    plan, _ = rig.run(head.replace("data: {type: external", "data: {type: string") + steps, "-p", f"data={path}")
    assert rig.runs() == ["free", "kept", "old"]
    rig.write("data", "newer\n")
    plan = rerun(rig, plan, "--failed", "--file", rig.write_plan(head + steps))
    assert rig.runs() == ["kept", "newer"]
    assert list(rig.steps(plan)) == ["hive.inputs", "free", "read", "after"]
    plan = rerun(rig, plan, "--failed")
    assert rig.runs() == []


def test_a_retry_refuses_changed_inputs_and_a_rerun_repeats_their_readers(rig):
    steps = """
      - {name: free, run: echo free >> $RUNS}
      - {name: read, foreach: [1], run: "cat ${{ params.data }} | tee o >> $RUNS", outputs: {o: o}}
      - {name: after, needs: [read, free], run: echo after >> $RUNS}
      - {name: last, needs: after, run: "grep -q good ${{ params.data }}", retry: {max_attempts: 1}}
    """
    rig.write("data", "bad\n")
    plan, _ = rig.run(ONE + steps)
    assert rig.runs() == ["after", "bad", "free"]
    rig.ctl("plan", "retry", plan)
    assert (rig.wait(plan)["last"]["attempt"], rig.runs()) == (2, [])
    rig.write("data", "good\n")
    rig.ctl("plan", "retry", plan)
    assert "use hivectl plan rerun --failed" in rig.wait(plan)["hive.inputs"]["reason_text"]
    plan = rerun(rig, plan, "--failed")
    assert rig.runs() == ["after", "good"]
    plan = rerun(rig, plan, "--failed")
    assert rig.runs() == []
    rig.write("data", "good too\n")
    plan = rerun(rig, plan, "--only", "last")
    assert rig.runs() == []
    rerun(rig, plan, "--failed")
    assert rig.runs() == ["after", "good too"]


@pytest.mark.long
def test_schedules_and_definitions_take_fingerprints_for_each_run(rig):
    rig.ctl("plan", "define", rig.write_plan(READ))
    rig.ctl("schedule", "create", "s", "--cron", "0 0 29 2 *", "--plan", rig.write_plan(READ))
    caller = "steps: [{name: sub, plan: {definition: test}}]"
    for content in ("1", "22"):
        rig.write("data", content)
        rig.wait(rig.ctl("schedule", "trigger", "s").split()[0])
        assert rig.runs() == ["read"]
    rig.ctl("plan", "run", "test", "--wait")
    assert ran(rig, caller) == []
    rig.write("data", "333")
    assert ran(rig, caller) == ["read"]


def test_a_sub_plan_takes_the_fingerprint_of_a_computed_path(rig):
    rig.write_plan(READ, "inner.yaml")
    text = """steps: [{name: sub, plan: inner.yaml, params: {data: "${{ 'FOLDER' + '/found' }}"}}]"""
    text = text.replace("FOLDER", str(rig.folder))
    rig.write("found", "1")
    assert ran(rig, text) == ["read"]
    plan, steps = rig.run(text)
    assert rig.runs() == []
    assert list(json.loads(rig.ctl("task", "result", steps["sub"]["task_id"]))) == ["read"]
    rig.write("found", "22")
    rerun(rig, plan, "--failed")
    assert rig.runs() == ["read"]


@pytest.mark.long
def test_the_rerun_of_a_sub_plan_checks_the_inputs_of_the_plan_above(rig):
    inner = """{steps: [{name: s, run: "cat ${{ params.p }} >> $RUNS", cache: true}]}"""
    rig.write("data", "old\n")
    _, steps = rig.run(ONE + '- {name: sub, params: {p: "${{ params.data }}"}, plan: ' + inner + "}")
    assert list(rig.steps(steps["sub"]["sub_plan_id"])) == ["s"]
    rig.write("data", "newer\n")
    rerun(rig, steps["sub"]["sub_plan_id"], "--failed")
    assert rig.runs() == ["newer", "old"]


@pytest.mark.long
def test_the_check_runs_where_the_first_reader_does(bare_rig):
    rig = bare_rig
    rig.write("data", "1")
    text = READ.replace("cache: true", """cache: true, requires: [disk], queue: "${{ 'la' + 'b' }}" """)
    text = text.replace("params.data", 'params["data"]').replace(ONE, ONE + "- {name: a, run: echo params.data}\n")
    plan = rig.submit(text)
    assert "Waiting for the step 'hive.inputs'" in rig.explain(plan, "read")
    assert "does not check the plan's external inputs" in rig.try_submit(text, "--dry-run").stderr
    spec = rig.json("task", "get", rig.steps(plan)["hive.inputs"]["task_id"])["spec"]
    assert (spec["queue"], spec["required_capabilities"]) == ("lab", ["disk"])
    rig.check_tables()
    rig.ctl("plan", "pause", plan)
    rig.start_worker("--queue", "lab", "--queue", "default", "--capability", "disk")
    rig.ctl("plan", "resume", plan)
    eventually(lambda: rig.state(plan) == "completed", "the plan has completed")


def test_the_check_needs_the_permission_for_process(bare_rig):
    token = bare_rig.json("token", "create", "app", "--role", "submitter", "--type", "count")["secret"]
    plan = bare_rig.write_plan("params: {data: {type: external, default: /data}}\nsteps: [{name: s, type: count}]")
    inner = "{params: {data: {type: external}}, steps: [{name: s}]}"
    caller = bare_rig.write_plan(f"steps: [{{name: sub, params: {{data: /data}}, plan: {inner}}}]")
    with closing(Client(bare_rig.nodes[0].url, token=token)) as client:
        for path in (plan, caller):
            with pytest.raises(HiveError, match=r"hive\.inputs.*process"):
                client.submit_plan_file(path)


def test_a_path_as_text_gets_a_warning(rig):
    path = rig.write("a", "1")
    rig.write("sheet.csv", f"id,reads,unused\nA,{path},{path}\n")
    as_text = SHEET.replace("reads: external", "reads: string")
    for text, count in [(as_text, 1), (SHEET, 0)]:
        submitted = rig.try_submit(text, "-p", "samples=@sheet.csv")
        assert submitted.stderr.count("as text, so the cache does not notice") == count
    warning = rig.try_submit(READ.replace("external", "string"), "-p", f"data={rig.folder}", "--wait").stderr
    assert "if the plan writes there, set `cache: false`" in warning
    rig.write("data", "1")
    rig.write("data_2.csv", "1")
    ended = rig.try_submit(READ.replace("}}'", "}} ${{ params.data }}_2.csv'"), "--wait")
    assert f"does not notice changes to {rig.folder}/data_2.csv;" in ended.stderr


def test_hivectl_warns_of_the_paths_that_a_worker_misses(rig: Rig) -> None:
    in_command = SHEET.replace("reads: external", "reads: string")
    in_variable = in_command.replace("wc -c < ${{ item.reads }}", "echo $HIVE_ITEM")
    for text, name in [(in_command, "two words"), (in_variable, "a")]:
        rows = json.dumps([{"id": "A", "reads": str(rig.write(name, "1"))}])
        ended = rig.try_submit(text, "-p", f"samples={rows}", "--wait")
        assert (ended.returncode, ended.stderr.count("does not notice"), ended.stderr.count("as text")) == (0, 1, 1)


def test_mistakes_are_named(rig):
    rig.write("data", "1")
    for text, message in {
        READ.replace("default: data", "default: 'ftp://127.0.0.1/a'"): "must be an absolute path, or an https://",
        READ.replace("default: data", 'default: "/a\\tb"'): "cannot contain a control character",
        READ.replace("default: data", "default: " + "/a" * 65): "at most 4096 bytes and 64 slashes",
        READ.replace("external,", "string, fingerprint: content,"): "applies only to the type `external`",
        READ.replace("external,", "external, secret: true,"): "strings that are not secret",
        ONE + "- {name: s, run: ls, files: [{external: 'http://127.0.0.1/a'}]}": "also write it in the command",
        ONE + "- {name: s, type: f, files: {a: {external: data}}}": "only a command gets links",
        ONE + "- {name: s, run: ls, files: {a: {external: '${{ 1 }}'}}}": "cannot contain an expression",
        ONE + "- {name: s, run: ls, files: {a: '${{ params.data }}.fai'}}": "is only text",
        ONE + f"- {{name: s, run: ls, cwd: {rig.folder}, files: {{a: {{external: data}}}}}}": "gets no links",
    }.items():
        ended = rig.try_submit(text, "--wait")
        assert ended.returncode != 0
        assert message in ended.stdout + ended.stderr


@pytest.mark.long
def test_a_sub_plan_that_is_created_in_parts_keeps_its_order(rig):
    chain = "".join(f"- {{name: s{i + 1}, needs: s{i}}}\n" for i in range(1100))
    last = "- {name: last, needs: s1100, run: 'cat ${{ params.data }} >> $RUNS'}"
    rig.write_plan(ONE + "- {name: s0}\n" + chain + last, "inner.yaml")
    _, steps = rig.run(f"steps: [{{name: sub, plan: inner.yaml, params: {{data: {rig.write('found', 'read')}}}}}]")
    inner = rig.steps(steps["sub"]["sub_plan_id"])
    assert (inner["s1"]["needs"], inner["last"]["needs"], rig.runs()) == (["s0"], ["s1100"], ["read"])


@pytest.mark.long
def test_the_largest_number_of_inputs(rig):
    rows = [f"{i},{rig.write(f'reads/{i}', '')}\n" for i in range(40_001)]
    text = SHEET.replace("params.samples }}", "[params.samples[0], params.samples[39999]] }}")
    rig.write("sheet.csv", "id,reads\n" + "".join(rows[:-1]))
    assert ran(rig, text, "-p", "samples=@sheet.csv") == ["0", "39999"]
    rig.write("reads/39999", "1")
    assert ran(rig, text, "-p", "samples=@sheet.csv") == ["39999"]
    rig.write("sheet.csv", "id,reads\n" + "".join(rows))
    assert "at most 40000" in rig.run(text, "-p", "samples=@sheet.csv")[1]["hive.inputs"]["reason_text"]
