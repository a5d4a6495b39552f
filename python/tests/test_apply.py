"""hivectl apply, against a real node."""

import json
import os

import pytest
from outgoing_peers import hivectl

from hive_orchestration.testing import Server

PLAN = "params: {day: {required: true}}\nsteps: [{name: a}]\nresult: params.day\n"
SETTINGS = """\
queues:
  night: {max_running: 2, rate: 10/1m, burst: 3, max_attempts: 5, run_timeout: 1h}
limits:
  api: {max_running: 4, keys: {zeta: {max_running: 1}, acme: {rate: 5/1s}}}
schedules:
  daily: {cron: "@yearly", time_zone: Europe/Berlin, definition: report, params: {day: "${{ schedule.name }}"}}
  sweep:
    every: 1000h
    overlap: Allow
    task: {run: echo hi, queue: night, labels: {b: "1", a: "2"}, timeouts: {total: 2h}}
webhooks:
  chat: {url: "http://127.0.0.1:9/", events: [my.never], secret_env: CHAT_SECRET}
"""
EVERYTHING = ["night", "api", "chat", "report", "daily", "sweep"]


class Folder:
    def __init__(self, node, path):
        self.node = node
        self.path = path
        (path / "plans").mkdir()
        (path / "plans/report.yaml").write_text(PLAN)
        (path / "settings.yml").write_text(SETTINGS)
        (path / "_ignored.yaml").write_text("not: [valid")
        (path / "README.md").write_text("not YAML")

    def run(self, *words):
        return hivectl(self.node, *words, environment={**os.environ, "CHAT_SECRET": "s" * 16})

    def changes(self, *options):
        """The names of what is not unchanged, with the change."""
        ended = self.run("apply", "-f", str(self.path), "-o", "json", *options)
        assert ended.returncode == 0, ended.stderr
        return {
            one["name"]: one["change"] for one in json.loads(ended.stdout)["changes"] if one["change"] != "unchanged"
        }

    def events(self):
        return self.run("events", "tail", "--no-follow").stdout

    def edit(self, name, old, new):
        text = (self.path / name).read_text()
        assert old in text
        (self.path / name).write_text(text.replace(old, new))


@pytest.fixture
def folder(tmp_path):
    with Server(["--set", "webhooks.allow_private_addresses=true"]) as node:
        yield Folder(node, tmp_path)


def test_a_key_that_loses_a_setting_warns(folder: Folder) -> None:
    command = ("apply", "-f", str(folder.path), "-o", "json")
    warning = "settings.yml:4: limits.api: key acme has no max_running,"
    assert warning in json.loads(folder.run(*command, "--dry-run").stdout)["advice"][0]
    assert warning in json.loads(folder.run(*command).stdout)["advice"][0]
    folder.edit("settings.yml", "rate: 5/1s", "rate: 5/1s, max_running: 2")
    assert "advice" not in json.loads(folder.run(*command).stdout)


def test_applying_twice_changes_nothing(folder):
    assert "queue night  would be created\n" in folder.run("apply", "--file", str(folder.path), "--dry-run").stdout
    assert folder.events() == ""
    assert list(folder.changes().items()) == [(name, "created") for name in EVERYTHING]
    client = folder.node.client
    assert client.get_task(client.trigger_schedule("daily")[0], wait=30).result == "daily"
    assert folder.run("queue", "pause", "night").returncode == 0
    events = folder.events()
    assert folder.changes("--prune") == {}
    assert folder.events() == events


@pytest.mark.long
def test_files_replace_settings_and_a_definition_changes_together_with_its_schedule(folder):
    folder.changes()
    folder.run("queue", "update", "night", "--weight", "3")
    folder.edit("plans/report.yaml", "day", "date")
    assert "no such parameter" in folder.run("apply", "-f", str(folder.path)).stderr
    folder.edit("settings.yml", "day:", "date:")
    folder.edit("settings.yml", "echo hi", "echo ho")
    folder.edit("settings.yml", "my.never", "my.other")
    folder.edit("settings.yml", "5/1s", "6/1s")
    assert folder.changes() == dict.fromkeys(EVERYTHING, "updated")
    assert folder.changes() == {}


def test_prune_deletes_only_kinds_that_the_files_mention(folder):
    folder.changes()
    (folder.path / "plans/report.yaml").rename(folder.path / "plans/other.yaml")
    (folder.path / "settings.yml").write_text("limits: {}\n")
    refused = folder.run("apply", "-f", str(folder.path), "--prune")
    assert "cannot prune the definition report, because the schedule daily starts it" in refused.stderr
    (folder.path / "settings.yml").write_text("limits: {}\nschedules:\nwebhooks: {}\n")
    assert folder.changes() == {"other": "created"}
    pruned = dict.fromkeys(EVERYTHING[1:], "deleted")
    assert folder.changes("--prune", "--dry-run") == pruned
    assert folder.changes("--prune") == pruned
    assert folder.changes("--prune") == {}
    assert "night" in folder.run("queue", "list").stdout


@pytest.mark.long
def test_a_mistake_names_its_line_and_nothing_is_changed(folder):
    for old, new, message in [
        ("max_running: 2", "max_runing: 2", "settings.yml:2: queues.night.max_runing: "),
        ("10/1m", "fast", "settings.yml:2: queues.night.rate: "),
        ("@yearly", "61 * * * *", "settings.yml:6: schedules.daily: "),
        ("definition: report", "definition: gone", "settings.yml:6: schedules.daily: there is no definition 'gone'"),
        ("overlap: Allow", "overlap: never", "settings.yml:9: schedules.sweep.overlap: must be one of skip, "),
        ("http://", "ftp://", "settings.yml:12: webhooks.chat.url: "),
        ("CHAT_SECRET", "NO_SUCH_SECRET", "NO_SUCH_SECRET is not set"),
    ]:
        folder.edit("settings.yml", old, new)
        ended = folder.run("apply", "-f", str(folder.path))
        assert (ended.returncode != 0, ended.stdout) == (True, "")
        assert message in ended.stderr
        folder.edit("settings.yml", new, old)
    (folder.path / "twice.json").write_text('{"queues": {"night": {}}}')
    assert "twice.json:1: 'night' is already set in " in folder.run("apply", "-f", str(folder.path)).stderr
    (folder.path / "empty").mkdir()
    assert "has no .yaml" in folder.run("apply", "-f", str(folder.path / "empty"), "--prune").stderr
    assert folder.events() == ""


def test_an_included_file_changes_the_definition_and_its_diff(folder):
    (folder.path / "settings.yml").unlink()
    (folder.path / "plans/_part.yaml").write_text("steps: [{name: before}]\n")
    (folder.path / "plans/all.yaml").write_text(
        "steps: [{name: a, plan: _part.yaml}, {name: b, plan: {definition: report}, params: {day: x}}]\n"
    )
    assert folder.changes() == {"all": "created", "report": "created"}
    assert folder.run("plan", "run", "all", "--wait").returncode == 0
    assert len(folder.node.client.list_definition_runs("report")) == 1
    folder.edit("plans/_part.yaml", "before", "after")
    assert folder.changes() == {"all": "updated"}
    assert [line[0] for line in folder.run("plan", "diff", "all").stdout.splitlines() if "after" in line] == ["+"]


@pytest.mark.long
def test_prune_keeps_a_definition_that_a_kept_one_includes(folder):
    def refusal():
        ended = folder.run("apply", "-f", str(folder.path), "--prune")
        assert (ended.returncode != 0, ended.stdout) == (True, "")
        return ended.stderr

    (folder.path / "settings.yml").unlink()
    plans = folder.path / "plans"
    (plans / "_part.yaml").write_text("steps: [{name: a, plan: {definition: report}, params: {day: x}}]\n")
    (plans / "middle.yaml").write_text("steps: [{name: a, plan: _part.yaml}]\n")
    folder.changes()
    (plans / "report.yaml").unlink()
    assert "cannot prune the definition report, because the definition middle includes it" in refusal()
    (plans / "middle.yaml").write_text("steps: [{name: a}]\n")
    (plans / "top.yaml").write_text("steps: [{name: a, plan: {definition: middle, version: 1}}]\n")
    assert "because the definition middle@1 includes it" in refusal()
    (plans / "top.yaml").unlink()
    scheduled = folder.run("schedule", "create", "nightly", "--every", "1000h", "--plan", str(plans / "_part.yaml"))
    assert scheduled.returncode == 0, scheduled.stderr
    assert "because the schedule nightly includes it" in refusal()
    folder.node.client.delete_schedule("nightly")
    assert folder.changes("--prune") == {"middle": "updated", "report": "deleted"}
