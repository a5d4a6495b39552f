"""hivectl apply --set, and what --prune then deletes."""

import pytest
from file_rig import Rig

from hive_orchestration.testing import Server

KINDS = ("queue", "limit", "webhook", "definition", "schedule")
SETTINGS = """\
queues: {NAME: {max_running: 1}}
limits: {NAME: {max_running: 1}}
webhooks: {NAME: {url: "URL/hook-1", events: [my.never]}}
schedules: {NAME: {every: 1000h, definition: NAME}}
"""


@pytest.fixture
def rig(tmp_path):
    with Server(["--set", "webhooks.allow_private_addresses=true"]) as node, Rig([node], tmp_path) as made:
        yield made
        made.check_tables()


def write_team(rig, name, revision=1):
    """A folder with one entry of each kind, which all have its name."""
    settings = SETTINGS.replace("1", str(revision)).replace("NAME", name).replace("URL", rig.nodes[0].url)
    rig.write(f"{name}/settings.yaml", settings)
    rig.write_plan(f"steps: [{{name: s{revision}}}]", f"{name}/{name}.yaml")


def apply(rig, folder, *options):
    changes = rig.json("apply", "-f", folder, *options)["changes"]
    return {(one["kind"], one["name"], one["change"]) for one in changes if one["change"] != "unchanged"}


def refusal(rig, folder, *options):
    ended = rig.try_ctl("apply", "-f", folder, *options)
    assert (ended.returncode != 0, ended.stdout) == (True, "")
    return ended.stderr


def every_kind(name, change):
    return {(kind, name, change) for kind in KINDS}


def test_prune_deletes_only_within_its_set_and_also_the_last_entries(rig):
    for name, options in (("a", ["--set=a"]), ("b", ["--set=b"]), ("loose", [])):
        write_team(rig, name)
        assert apply(rig, name, "--prune", *options) == every_kind(name, "created")
    assert apply(rig, "a", "--set=a", "--prune") == set()
    (rig.folder / "empty").mkdir()
    assert apply(rig, "empty", "--set=a") == set()
    assert "missing" in refusal(rig, "missing", "--set=a", "--prune")
    assert apply(rig, "empty", "--set=a", "--prune", "--dry-run") == every_kind("a", "deleted")
    assert apply(rig, "empty", "--set=a", "--prune") == every_kind("a", "deleted")
    assert apply(rig, "a", "--prune") == every_kind("a", "created") | every_kind("loose", "deleted")
    assert apply(rig, "empty", "--set=a", "--prune") == set(), "a deleted entry forgets its set"


def test_a_change_without_a_set_keeps_the_set(rig):
    write_team(rig, "a")
    apply(rig, "a", "--set=a")
    assert apply(rig, "a") == set()
    write_team(rig, "a", revision=2)
    assert apply(rig, "a") == every_kind("a", "updated")
    assert apply(rig, "a", "--set=a") == set()


@pytest.mark.long
def test_a_set_adopts_entries_without_a_set_and_takes_others_only_on_request(rig):
    write_team(rig, "a")
    apply(rig, "a")
    assert apply(rig, "a", "--set=old") == every_kind("a", "updated")
    for index, line in enumerate((rig.folder / "a/settings.yaml").read_text().splitlines()):
        assert "a belongs to the set old" in refusal(rig, rig.write(f"{index}.yaml", line), "--set=new")
    assert "--take-over" in refusal(rig, "a/a.yaml", "--set=new")
    assert apply(rig, "a", "--set=new", "--take-over") == every_kind("a", "updated")
    assert apply(rig, "a", "--set=new") == set()
    (definition,) = rig.json("plan", "definitions")["definitions"]
    assert (definition["version"], definition["apply_set"]) == (1, "new")


@pytest.mark.parametrize("options", [["--set=a"], []])
@pytest.mark.sampled
def test_a_definition_that_another_set_uses_is_not_pruned(rig, options):
    apply(rig, rig.write_plan("steps: [{name: s}]", "shared.yaml"), *options)
    write_team(rig, "a")
    for text, user in (
        ("schedules: {b: {every: 1000h, definition: shared}}", "the schedule b starts it"),
        ("steps: [{name: s, plan: {definition: shared}}]", "the definition b@1 includes it"),
    ):
        apply(rig, rig.write("b.yaml", text), "--set=b", "--prune")
        assert user in refusal(rig, "a", "--prune", *options)


def test_a_set_needs_a_valid_name(rig):
    write_team(rig, "a")
    for name in ("", "x" * 129, "a\nb"):
        assert "--set" in refusal(rig, "a", "--prune", "--set", name)
    assert "--set" in refusal(rig, "a", "--take-over")


def test_a_file_with_only_comments_asks_for_nothing(rig):
    write_team(rig, "a")
    for index, text in enumerate(["# queues: {}\n", "", "---\n# later\n...\n", "\ufeff# later\r\n"]):
        rig.write(f"a/{index}.yaml", text.encode())
    assert apply(rig, "a") == every_kind("a", "created")
    assert apply(rig, "a/0.yaml", "--prune") == set()
    assert "second.yaml" in refusal(rig, rig.write("second.yaml", "---\n# nothing\n---\nqueues: {}\n"))
