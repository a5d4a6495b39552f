"""Sample sheets and parameter files, from the file on disk to the values that a plan gets."""

import os
import subprocess

import pytest
from file_rig import Rig, program

from hive_orchestration.testing import Server

SAMPLES = int(os.environ.get("HIVE_SHEET_SAMPLES", "20"))
COLUMNS = "{id: string, r1: file, r2: {type: file, optional: true}, lane: integer}"
SHEET = 'id,r1,r2,lane,note\n007,a.fq,b.fq,1,Köln\n1e3,b.fq,,2,"x ""y"""\n'


def plan_with(params):
    return f"params: {params}\nsteps: [{{name: a, wait: 1ms}}]\n"


DECLARED = plan_with(f"{{samples: {{type: list, columns: {COLUMNS}}}}}")
UNDECLARED = plan_with("{samples: {type: list}}")


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    with Server() as node, Rig([node], tmp_path_factory.mktemp("sheets")) as rig:
        rig.write("in/a.fq", "a")
        rig.write("in/b.fq", "bb")
        yield rig


@pytest.fixture(scope="module")
def records(shared):
    a, b = ({**shared.json("file", "put", f"in/{name}.fq"), "name": f"{name}.fq"} for name in "ab")
    return [
        {"id": "007", "r1": a, "r2": b, "lane": 1, "note": "Köln"},
        {"id": "1e3", "r1": b, "r2": None, "lane": 2, "note": 'x "y"'},
    ]


def arguments_of(rig, plan):
    return rig.json("plan", "status", plan)["spec"]["arguments"]


def read_sheet(rig, sheet, plan=DECLARED):
    rig.write("in/sheet.csv", sheet)
    return arguments_of(rig, rig.submit(plan, "-p", "samples=@in/sheet.csv"))["samples"]


def refusal_of(rig, sheet, plan=DECLARED):
    rig.write("in/sheet.csv", sheet)
    ended = rig.try_submit(plan, "-p", "samples=@in/sheet.csv")
    assert ended.returncode != 0
    return ended.stderr


FORMS = {
    "plain": SHEET,
    "semicolons": SHEET.replace(",", ";"),
    "tabs": SHEET.replace(",", "\t"),
    "named separator": "sep=;\n" + SHEET.replace(",", ";"),
    "byte order mark": SHEET.encode("utf-8-sig"),
    "UTF-16": SHEET.replace(",", "\t").encode("utf-16"),
    "CRLF": SHEET.replace("\n", "\r\n"),
    "CR": SHEET.replace("\n", "\r"),
    "no final line end": SHEET.rstrip(),
    "empty rows": "\n" + SHEET.replace("\n", "\n\n,,,,\n"),
    "empty columns": "".join(f",{line},,\n" for line in SHEET.splitlines()),
    "title": "Run 12\n\n" + SHEET,
    "padded title": "Run 12, March;;;;\n" + SHEET.replace(",", ";"),
    "comment": "# made by a script, today\n" + SHEET,
    "spaces": SHEET.replace(",", " , "),
    "capital header": SHEET.replace("id,r1,r2", '"ID",R1,R2'),
    "integer with a fraction": SHEET.replace(",1,", ",1.0,"),
}


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.sampled
def test_every_form_of_a_sheet_gives_the_same_records(shared, records, form):
    assert read_sheet(shared, FORMS[form]) == records


FAULTS = {
    "is empty; a sheet needs": "",
    "is a spreadsheet workbook": b"PK\3\4\0",
    "line 2: is not UTF-8": SHEET.encode("latin-1"),
    'line 1: the header has no column "r1"': SHEET.replace("r1", "read1"),
    'line 1: two columns are named "id"': SHEET.replace("note", "ID"),
    "line 1: is above the header in line 2": "006,a.fq,,1,\n" + SHEET,
    "line 2: has 6 cells": SHEET.replace("Köln", "Köln, DE"),
    "line 2: has a value in column 2": "id,,r1,lane\n0,a,a.fq,1\n",
    'line 2: column "lane": "1.000" is not an integer': SHEET.replace(",1,", ",1.000,"),
    'line 2: column "r1": is empty': SHEET.replace("a.fq", ""),
    'line 2: column "r1": cannot read in/c.fq': SHEET.replace("a.fq", "c.fq"),
    "line 2: begins with '#'": SHEET.replace("007", "#007"),
    "line 2: a quote is misplaced": SHEET.replace("Köln", '5" disk'),
    "line 4: a quote is never closed": SHEET + '"x\n\n',
    "line 4: has 2 cells": SHEET + "Total,2\n",
    "line 4: repeats the header": SHEET + SHEET,
    "line 4: is a second header": SHEET + "note,R2,R1,lane,ID\n",
    "line 2: is a second header": "id,r1,lane,note\nlane,id,r1,remark\n",
    "line 2: has 3 cells": "id,r1,r2,lane\n7,a.fq,b.fq\n",
}


@pytest.mark.parametrize("message", FAULTS)
@pytest.mark.sampled
def test_a_faulty_sheet_is_refused_with_its_line_and_cause(shared, message):
    assert f"in/sheet.csv: {message}" in refusal_of(shared, FAULTS[message])


@pytest.mark.long
def test_without_declared_columns_cells_are_text_and_a_title_is_refused(shared):
    assert read_sheet(shared, 'a;b\r\n007;" 1,5\r\nx"\r\n', UNDECLARED) == [{"a": "007", "b": " 1,5\nx"}]
    assert read_sheet(shared, "a\n1\n2\n", UNDECLARED) == [{"a": "1"}, {"a": "2"}]
    for title in ("Run 12", "Run 12;"):
        assert "line 1: looks like a title" in refusal_of(shared, f"{title}\na;b\n1;2\n", UNDECLARED)


def test_numbers_are_never_guessed(shared):
    plan = plan_with("{samples: {columns: {x: number, ok: boolean}}}")
    assert read_sheet(shared, "x,ok\n1.234,TRUE\n3,no\n", plan) == [{"x": 1.234, "ok": True}, {"x": 3, "ok": False}]
    assert '"1.234" is ambiguous' in refusal_of(shared, "x;ok\n1.234;1\n", plan)
    assert '"1.234,5" is not a number' in refusal_of(shared, "x;ok\n1.234,5;1\n", plan)
    assert [row["x"] for row in read_sheet(shared, "x;ok\n1,234;1\n1,5;1\n", plan)] == [1.234, 1.5]
    for other in ("2", "1.5"):
        assert 'line 2: "1,234" is ambiguous' in refusal_of(shared, f"x;ok\n1,234;1\n{other};1\n", plan)
    assert 'line 2: "1.234" is ambiguous' in refusal_of(shared, "x\tok\n1.234\t1\n1,5\t1\n", plan)


IDS = plan_with("{samples: {columns: {id: string}}}")
WRITTEN_BY = {
    "Illumina": ("[Header],\r\n" + "Date,today\r\n" * 60 + ",\r\n[Data],\r\nid,x\r\nA,1\r\nB,\r\n", ""),
    "Illumina 2": (
        "[Header]\nVersion,2\n[Cloud_Data]\nid\nC\n[BCLConvert_Data]\nid,x\nA,1\nB,\n\n[Cloud_Settings]\na,b\n",
        'read only "[BCLConvert_Data]"',
    ),
    "write.csv": ('"","id","x"\n"1","A",1\n"2","B",""\n', "left out the first column"),
    "write.table": ('"id" "x"\n"1" "A" 1\n"2" "B" ""\n', "left out the first column"),
    "pandas": (",id,x\n0,A,1\n1,B,\n", "left out the first column"),
    "QIIME": ("id\tx\n#q2:types\tnumeric\nA\t1\n#C\t3\nB\t\n", "line 4: skipped as a comment"),
    "an editor": ('# the "new" ones\nid\tx\nA\t1\nB\n', "line 4: fewer cells than the header"),
    "a commenter": ("id,x\n  #cases\nA,1\n# C,3\nB,\n", "lines 2, 4: skipped as a comment"),
}


def records_and_notices(rig, sheet, plan):
    ended = rig.try_submit(plan, "-p", f"samples=@{rig.write('in/sheet.csv', sheet)}")
    assert ended.returncode == 0, ended.stderr
    return arguments_of(rig, ended.stdout.split()[0])["samples"], ended.stderr


@pytest.mark.parametrize("plan", [IDS, pytest.param(UNDECLARED, marks=pytest.mark.long)], ids=["declared", "not"])
@pytest.mark.parametrize("writer", WRITTEN_BY)
def test_sheets_are_read_as_other_programs_write_them(shared, writer, plan):
    sheet, warning = WRITTEN_BY[writer]
    found, notices = records_and_notices(shared, sheet, plan)
    assert found == [{"id": "A", "x": "1"}, {"id": "B", "x": ""}]
    assert warning in notices if warning else "warning" not in notices


def test_a_warning_names_only_the_first_short_rows(shared):
    found, notices = records_and_notices(shared, "id,x\n" + "A\n" * 12, IDS)
    assert found == [{"id": "A", "x": ""}] * 12
    assert "lines 2, 3, 4, 5, 6, 7, 8, 9, 10, 11 and 2 more: fewer cells" in notices


def test_rows_that_may_have_shifted_are_refused(shared):
    for sheet, message in {
        "id,x\nA 1\n": "line 2: has 1 cell",
        ",id,x\nA,1\n": "line 2: has 2 cells",
        "id,x\n1,1,5\n2,2,5\n": "line 2: has 3 cells",
        "[Header]\r\na,b\r\n[Data]\r\nid,x\r\nA,1,2\r\n": "line 5: has 3 cells",
        "#id\tx\nA\t1\n#x\tid\n2\tB\n": "line 3: is a second header",
    }.items():
        assert message in refusal_of(shared, sheet, IDS)


def test_quotes_within_a_cell_of_a_tab_separated_sheet_are_text(shared):
    assert [row["x"] for row in read_sheet(shared, 'id\tx\nA\t-a "T"\nB\t"a\tb"\n', IDS)] == ['-a "T"', "a\tb"]


def test_na_is_null_in_an_optional_column_unless_it_is_text_or_a_file(shared):
    columns = ", ".join(f"{kind}: {{type: {kind}, optional: true}}" for kind in ("string", "file", "integer"))
    plan = plan_with(f"{{samples: {{columns: {{{columns}}}}}}}")
    found = read_sheet(shared, "string,file,integer\nNA,NA,NA\nx,,1e+05\n", plan)
    assert found[0] == {"string": "NA", "file": None, "integer": None}
    assert found[1]["integer"] == 100_000
    assert "cannot read in/NA" in refusal_of(shared, SHEET.replace("a.fq", "NA"))
    file = shared.write("in/NA", "abc")
    assert read_sheet(shared, "file\nNA\n", plan)[0]["file"]["bytes"] == 3
    file.unlink()


def test_a_header_that_no_declared_column_confirms_is_named(shared):
    for sheet, kind, expected in (
        ("A\nB\n", "warning", {"A": "B"}),
        ("# new, all\nid,x\n", "warning", {"# new": "id", "all": "x"}),
        ("A,1\nB,2\n", "note", {"A": "B", "1": "2"}),
    ):
        found, notices = records_and_notices(shared, sheet, UNDECLARED)
        assert found == [expected]
        assert f'{kind}: {shared.folder}/in/sheet.csv: line 1: took "{", ".join(expected)}" as the header' in notices
    assert 'line 1: skipped the comment "#7, a"' in records_and_notices(shared, "#7,a\nid,x\n8,b\n", IDS)[1]


@pytest.mark.long
def test_an_oversized_sheet_is_refused(shared):
    assert "exceed 8 MiB" in refusal_of(shared, "x" * 100_000 + "\n1" * 100, UNDECLARED)


def test_paths_in_a_piped_sheet_start_in_the_working_directory(shared, records):
    command = [program("hivectl"), "plan", "submit", shared.write_plan(DECLARED), "-p", "samples=@/dev/stdin"]
    output = subprocess.check_output(command, input=SHEET.encode(), cwd=shared.folder / "in", env=shared.environment)
    assert arguments_of(shared, output.decode().split()[0])["samples"] == records


def test_a_parameter_file_gives_typed_values_and_paths_relative_to_itself(shared, records):
    sheet = f"{{columns: {COLUMNS}}}"
    plan = plan_with(f"{{v: x, n: 1, kept: 5, any: {{}}, steps: [], f: {{type: object}}, s: {sheet}, t: {sheet}}}")
    shared.write("in/sheet.csv", SHEET)
    values = "v: 3.10\nn: 2\nkept:\nany: [1]\nsteps: [a, b]\nf: '@a.fq'\ns: '@sheet.csv'\n"
    shared.write("in/values.yaml", values + "t: [{id: 7, r1: a.fq, lane: 1}]")
    a = records[0]["r1"]
    assert arguments_of(shared, shared.submit(plan, "--params-file", "in/values.yaml", "-p", "n=3")) == {
        "v": "3.10",
        "n": 3,
        "kept": 5,
        "any": [1],
        "steps": ["a", "b"],
        "f": a,
        "s": records,
        "t": [{"id": "7", "r1": a, "r2": None, "lane": 1}],
    }
    shared.write("values.json", '{"n": 1,\n"kpet": 2}')
    assert "values.json:2" in shared.try_submit(plan, "--params-file", "values.json").stderr
    shared.write("none.yaml", "# n: 2\n")
    assert arguments_of(shared, shared.submit(plan, "--params-file", "none.yaml"))["n"] == 1


def test_records_name_their_columns_as_a_sheet_does(shared, records):
    def submit(text):
        return shared.try_submit(DECLARED, "--params-file", shared.write("in/records.yaml", f"samples: [{text}]"))

    ended = submit("{ID: 007, r1: a.fq, R2: b.fq, Lane: 1, note: Köln}, {id: b, r1: a.fq, lane: 1, note: x}")
    assert arguments_of(shared, ended.stdout.split()[0])["samples"][0] == records[0]
    assert "warning" not in ended.stderr
    assert 'samples[0]: two columns are named "id"' in submit("{id: a, ID: b, r1: a.fq, lane: 1}").stderr
    assert 'with "read2" have no column "r2"' in submit("{id: a, r1: a.fq, read2: b.fq, lane: 1}").stderr


def test_a_faulty_parameter_file_is_not_called_a_plan(shared):
    aliases = "x-0: &a0 [1]\n" + "".join(f"x-{i + 1}: &a{i + 1} [*a{i}, *a{i}]\n" for i in range(25))
    for text, message in {
        "n: 2\n---\nn: 3": "a parameter file can hold only one mapping",
        '{"n": 2},': "unexpected text after the parameters",
        "null": "a parameter file must be a mapping",
        aliases: "the parameters are too large",
    }.items():
        assert message in shared.try_submit(plan_with("{n: 1}"), "--params-file", shared.write("v.yaml", text)).stderr


def test_an_empty_value_in_a_parameter_file_replaces_the_default_unless_it_is_null(shared):
    shared.write("empty.json", '{"text": "", "list": [], "n": null}')
    ended = shared.try_submit(plan_with("{text: x, list: [1], n: 1}"), "--params-file", "empty.json")
    assert arguments_of(shared, ended.stdout.split()[0]) == {"text": "", "list": [], "n": 1}
    assert "warning: empty.json: n has no value" in ended.stderr


def test_a_path_that_is_passed_as_text_gets_a_warning(shared):
    plan = plan_with("{x: {}, y: {type: string}}")
    for value, is_accepted in [("x", False), ("y", True)]:
        ended = shared.try_submit(plan, "-p", f"{value}=@in/a.fq")
        assert "is passed as text" in ended.stderr
        assert (ended.returncode == 0) == is_accepted
    assert "warning" not in shared.try_submit(plan, "-p", "x=@carol").stderr


@pytest.mark.long
def test_a_large_sheet_reaches_definitions_schedules_sub_plans_and_reruns(bare_rig):
    rig = bare_rig
    note = "x" * max(500, 2_300_000 // SAMPLES)  # more than an ordinary request holds
    rows = "".join(f"{i:05},{note}\n" for i in range(SAMPLES - 1))
    rig.write("ops/sheet.csv", "id,note\n" + "first,${{ text }}\n" + rows)
    rig.write_plan(
        """
        params: {samples: {columns: {id: string}}, at: 0}
        steps:
          - name: inner
            params: {all: "${{ params.samples }}", at: "${{ params.at }}"}
            plan:
              params: {all: {type: list}, at: 0}
              steps: [{name: a, wait: 1ms}]
              result: params.all[params.at]
        result: "[size(params.samples), steps.inner.json]"
        """,
        "ops/big.yaml",
    )
    rig.write("ops/times.yaml", "schedules: {applied: {every: 300d, definition: big, params: {samples: '@sheet.csv'}}}")
    given = ("-p", "samples=@ops/sheet.csv")
    rig.ctl("apply", "-f", "ops")
    rig.ctl("schedule", "create", "own", "--every", "300d", "--plan", "ops/big.yaml", *given)
    first = rig.ctl("plan", "submit", "ops/big.yaml", *given).split()[0]
    client = rig.nodes[0].client

    def result_of(output):
        plan = output.split()[0]
        rig.wait(plan)
        return client.get_task(plan).result

    expected = [SAMPLES, {"id": "first", "note": "${{ text }}"}]
    assert result_of(first) == expected
    assert result_of(rig.ctl("plan", "run", "big", *given)) == expected
    assert result_of(rig.ctl("schedule", "trigger", "applied")) == expected
    assert result_of(rig.ctl("schedule", "trigger", "own")) == expected
    assert result_of(rig.ctl("plan", "rerun", first, "--failed", "-p", "at=7"))[1]["id"] == "00006"
    rig.write("ops/sheet.csv", "id,note\n" + "other,\n" + rows)
    assert result_of(rig.ctl("plan", "rerun", first, "--failed", *given))[1]["id"] == "other"
    assert (
        result_of(client.submit_plan_file(rig.folder / "ops/big.yaml", {"samples": [{"id": note}] * SAMPLES}).plan_id)[
            0
        ]
        == SAMPLES
    )
    assert arguments_of(rig, first) == {"at": 0}
    assert len(rig.ctl("-o", "json", "plan", "list") + rig.ctl("-o", "json", "schedule", "list")) < 50_000


def test_each_sample_gets_its_own_pair_of_files(rig):
    """HIVE_SHEET_SAMPLES=10000 runs this at full size. The notes make even a short sheet a large argument."""
    count = SAMPLES
    for i in range(count):
        for end in "ab":
            rig.write(f"reads/{i}{end}", f"{i}{end} ")
    note = "x" * (100_000 // count)
    rig.write("sheet.csv", "id,r1,r2,note\n" + "".join(f"{i:05},reads/{i}a,reads/{i}b,{note}\n" for i in range(count)))
    text = """
        params: {samples: {columns: {id: string, r1: file, r2: file}}}
        steps:
          - name: pair
            foreach: ${{ params.samples }}
            name_by: id
            files: {a: "${{ item.r1 }}", b: "${{ item.r2 }}"}
            run: echo $(<a) $(<b) ${{ params.samples[item_index].id }} > out; echo pair >> $RUNS
            outputs: {out: out}
            cache: true
          - name: join
            needs: pair
            files: {parts: "${{ steps.pair.files.out }}"}
            run: cat parts/*/out > all; echo join >> $RUNS
            outputs: {all: all}
            cache: true
        """
    rig.submit(text, "-p", "samples=@sheet.csv", "--dry-run")
    assert rig.totals().get("pieces", 0) == 0
    for runs in (count + 1, 0):
        plan = rig.submit(text, "-p", "samples=@sheet.csv")
        rig.wait(plan, seconds=60 + count)
        assert rig.content(f"{plan}/join/all") == "".join(f"{i}a {i}b {i:05}\n" for i in range(count))
        assert len(rig.runs()) == runs
