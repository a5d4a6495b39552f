"""The files that a program uploads keep their names in the plans of an app."""

import pytest
from file_rig import Rig
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import File
from hive_orchestration.values.references import naming_files


def test_a_file_keeps_its_name_as_an_argument_an_item_a_parameter_and_a_result(rig: Rig) -> None:
    app = new_app("names", url=rig.nodes[0].url)
    for name in ("a.csv", "b.csv", "c.csv"):
        rig.write(name, "equal content")

    @app.task(cache=True)
    def name_of(file: File) -> str:
        return file.path().name

    @app.task
    def add_one(file: File) -> list[File]:
        return [file, File(rig.folder / "c.csv")]

    first, second = File(rig.folder / "a.csv"), File(rig.folder / "b.csv")
    plan = app.plan(parameters=[{"name": "given"}], arguments={"given": first})
    names = plan.call(name_of.with_options(items=[first, second]))
    files = ["${{ params.given }}", "${{ steps.add_one.json }}"]
    plan.step("list", "process", {"argv": ["ls"]}, needs=plan.call(add_one, second), files=files, has_templates=True)
    with app:
        run = plan.submit()
        assert run.result(SECONDS)["stdout"].split() == ["a.csv", "b.csv", "c.csv"]
        assert run.result(step=names) == ["a.csv", "b.csv"]
    assert set(first.reference()) == {"$file", "bytes"}


@pytest.mark.usefixtures("hive_server")
def test_a_download_takes_only_a_safe_name_and_only_in_the_plans_of_an_app() -> None:
    reference = File(__file__).reference()
    assert File.of({**reference, "name": "a.csv"}).path().name == "content"
    with naming_files():
        for name in ("..", ".", "a\0", "a" * 256, "\udc80", "${{ 1 }}", 7):
            assert File.of({**reference, "name": name}).path().name == "content"
        path = File.of({**reference, "name": "../up"}).path()
    assert path.name == "up"
    assert ".." not in path.parts
