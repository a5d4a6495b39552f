"""Gathered folders that exceed the limits of one tree. HIVE_GATHERED_ITEMS=300 gathers a million paths."""

import json
import os
import urllib.error
import urllib.request

import pytest
from file_rig import Rig

ITEMS = int(os.environ.get("HIVE_GATHERED_ITEMS", "3"))
FILES = 3400


@pytest.mark.long
def test_workers_hivectl_and_http_read_a_folder_with_parts(rig: Rig) -> None:
    plan = rig.submit(f"""
        steps:
          - name: split
            array: 1-{ITEMS}
            run: mkdir out; cd out; seq {FILES} | xargs touch; echo $HIVE_ITEM > z; chmod +x z; ln -s z 0
            outputs: {{out: out}}
          - name: join
            needs: split
            files: {{parts: "${{{{ steps.split.files.out }}}}"}}
            run: echo $(find parts -type f | wc -l) $(cat parts/*/0) >> $RUNS; test -x parts/0002/z
        """)
    rig.wait(plan, seconds=20 * ITEMS)
    numbers = [str(number + 1) for number in range(ITEMS)]
    assert rig.state(plan) == "completed"
    assert rig.runs() == [" ".join([str(ITEMS * (FILES + 1)), *numbers])]

    folder = f"{plan}/split/out"
    assert rig.content(folder).split() == numbers
    assert len(rig.ctl("file", "list", folder).splitlines()) == 1 + ITEMS * (FILES + 2)
    rig.ctl("file", "get", folder, "third", "--path", "0002")  # it spans two parts
    assert len(list((rig.folder / "third").iterdir())) == FILES + 2
    assert (rig.folder / "third" / "0").read_text() == "3\n"
    assert "has no path" in rig.try_ctl("file", "get", folder, "none", "--path", "000").stderr

    url = f"{rig.nodes[0].url}/api/v1/files/{rig.json('file', 'list', f'{plan}/split')[0]['$file']}"
    with urllib.request.urlopen(f"{url}/content?path=0002/z", timeout=30) as answer:
        assert answer.read() == b"3\n"
    with pytest.raises(urllib.error.HTTPError) as refusal:
        urllib.request.urlopen(url, timeout=30)  # as a client that knows no parts
    with refusal.value as answer:
        assert b"listed in parts" in answer.read()


def test_foreach_sees_the_files_and_links_of_all_parts(rig: Rig) -> None:
    def folder_with(command: str) -> str:
        split = {"name": "split", "array": "1-2", "run": f"mkdir o; cd o; touch $(seq 9999); {command}"}
        plan, _ = rig.run(f"steps: {json.dumps([{**split, 'outputs': {'out': 'o'}}])}")
        return "folder=" + json.dumps({"$file": rig.json("file", "list", f"{plan}/split")[0]["$file"]})

    text = "params: {folder: {type: object}}\nsteps: [{name: each, foreach: '${{ params.folder }}', type: idle}]\n"
    assert rig.steps(rig.submit(text, "-p", folder_with("true")))["each"]["items"]["total"] == 19_998
    assert "0001/link" in rig.try_submit(text, "-p", folder_with("ln -s 1 link")).stderr
