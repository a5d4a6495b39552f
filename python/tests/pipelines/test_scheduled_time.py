"""Sub-plans and reruns get the name and the time of their schedule, but are not its runs."""

import json

import pytest
from unprefixed import workflow

from hive_orchestration import Context, Worker
from hive_orchestration.messages.exchange import get

DAYS = ["2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"]
NESTED = """
steps:
  - name: outer
    foreach: [1]
    plan:
      steps:
        - name: middle
          plan:
            steps:
              - {name: inner, foreach: [1], cache: CACHE, run: echo inner $HIVE_SCHEDULE $HIVE_FIRE_TIME >> $RUNS}
  - {name: top, needs: outer, cache: CACHE, run: echo top $HIVE_SCHEDULE $HIVE_FIRE_TIME >> $RUNS}
"""


def backfill(rig, *work):
    rig.ctl("schedule", "create", "s", "--cron", "0 0 1,2 1 *", *work)
    rig.ctl("schedule", "pause", "s")
    return rig.ctl("schedule", "backfill", "s", "--from", DAYS[0], "--to", "2026-01-03T00:00:00Z").split()


@pytest.mark.parametrize("cache", ["true", "false"])
@pytest.mark.sampled
def test_sub_plans_and_reruns_get_the_scheduled_time(rig, cache):
    path = rig.write_plan(NESTED.replace("CACHE", cache))
    plans = backfill(rig, "--plan", path)
    rig.ctl("task", "wait", *plans)
    assert rig.runs() == [f"{step} s {day}" for step in ("inner", "top") for day in DAYS]
    plan = plans[0]
    for options, steps in (
        (["--failed"], []),
        (["--from", "top", "--file", path], ["top"]),
        (["--all"], ["inner", "top"]),
    ):
        plan = rig.json("plan", "rerun", plan, "--wait", *options)["id"]
        assert rig.runs() == [f"{step} s {DAYS[0]}" for step in steps]


def test_the_forecast_of_a_rerun_uses_the_scheduled_time(rig):
    text = "steps: [{name: %s, cache: true, run: echo $HIVE_FIRE_TIME}]"
    plans = backfill(rig, "--plan", rig.write_plan(text % "old"))
    rig.ctl("task", "wait", *plans)
    assert "1 cached" in rig.ctl(
        "plan", "rerun", plans[0], "--failed", "--dry-run", "--file", rig.write_plan(text % "new")
    )


@pytest.mark.long
def test_a_rerun_is_not_a_run_of_the_schedule(bare_rig):
    rig = bare_rig
    rig.ctl("plan", "define", rig.write_plan(NESTED.replace("CACHE", "false")))
    plans = backfill(rig, "--definition", "test")
    for plan in plans:
        rig.ctl("plan", "cancel", plan)
        rig.wait(plan)
    before = rig.json("schedule", "show", "s")["schedule"]["status"]
    again = rig.nodes[0].client.rerun_plan(plans[0], failed=True).plan_id
    assert rig.state(again) == "running"
    assert rig.json("schedule", "show", "s")["schedule"]["status"] == before
    runs = rig.nodes[0].client.ask(get("/definitions/test/runs?schedule=s"), dict)["runs"]
    assert sorted(run["plan_id"] for run in runs) == plans


def test_the_rerun_of_a_workflow_keeps_the_scheduled_time(bare_rig):
    @workflow
    def daily(ctx: Context) -> int:
        return ctx.step("one", lambda: 1)

    client = bare_rig.nodes[0].client
    with Worker(tasks=[daily], url=bare_rig.nodes[0].url):
        tasks = backfill(bare_rig, "--type", "daily", "--payload", "{}")
        bare_rig.ctl("task", "wait", *tasks)
    again = client.rerun_task(tasks[0], "one").task_id
    time = bare_rig.json("task", "get", again)["spec"]["made_for"]
    assert (time["schedule"], time["fire_time"], bare_rig.state(again)) == ("s", DAYS[0], "queued")


def test_a_backfill_prints_its_times_and_warns_of_dates_that_are_not_local(bare_rig):
    rig = bare_rig
    for name, zone in (("east", "Asia/Shanghai"), ("utc", "UTC")):
        rig.ctl("schedule", "create", name, "--cron", "@daily", "--time-zone", zone, "--", "true")
    dates = ("--from", "2024-07-13", "--to", "2024-07-14")

    def warnings(time, *arguments):
        ended = rig.try_ctl("-o", "json", "schedule", "backfill", *arguments)
        fired = json.loads(ended.stdout)
        assert fired["advice"] == [f"{fired['task_ids'][0]} runs for {time}"]
        return ended.stderr.splitlines()

    start, end = warnings("2024-07-14T00:00:00+08:00", "east", *dates)
    assert start.startswith("warning: --from 2024-07-13 is in UTC")
    assert warnings("2024-07-13T00:00:00+08:00", "east", "--from", start.split()[-1], "--to", end.split()[-1]) == []
    assert warnings("2024-07-13T00:00:00Z", "utc", *dates) == []


def test_a_backfill_warns_of_a_date_that_is_the_day_before_in_the_schedules_zone(bare_rig):
    bare_rig.ctl("schedule", "create", "west", "--cron", "@daily", "--time-zone", "America/New_York", "--", "true")
    ended = bare_rig.try_ctl("-o", "json", "schedule", "backfill", "west", "--from", "2024-07-13", "--to", "2024-07-14")
    assert len(json.loads(ended.stdout)["task_ids"]) == 1
    assert "--from 2024-07-13 is in UTC, which is 2024-07-12T20:00:00-04:00" in ended.stderr
