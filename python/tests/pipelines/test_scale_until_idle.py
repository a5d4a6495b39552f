"""hivectl scale --until-idle stays for the waits of plans."""

from file_rig import program
from waiting_for import eventually

WAITS = {
    "wait: 10m": 1,
    "wait: 10m, foreach: [1, 2]": 2,
    "wait: {signal: go, timeout: 10m}": 1,
    "wait: {approval: {prompt: Ready}, timeout: 10m}": 1,
    "plan: {steps: [{name: inner}]}, repeat: {until: 'false', every: 10m, max: 2}": 1,
    "plan: {steps: [{name: inner, wait: 10m}]}": 1,
}


def scale(rig):
    rig.ctl("scale", "--max=1", "--interval=20ms", "--until-idle", "--", program("hive-worker"), "--idle-exit=200ms")


def test_scale_stays_for_a_wait_that_ends_soon_but_not_for_a_later_one(bare_rig):
    steps = "steps: [{name: pause, wait: TIME}, {name: last, needs: pause, run: 'true'}]"
    later, soon = (bare_rig.submit(steps.replace("TIME", time)) for time in ("1h", "1s"))
    scale(bare_rig)
    assert (bare_rig.state(soon), bare_rig.state(later)) == ("completed", "running")


def test_demand_counts_the_waits_of_running_plans_but_no_workers_for_them(bare_rig):
    client = bare_rig.nodes[0].client

    def expect(count, seconds, what):
        eventually(lambda: client.get_demand(due_within=seconds)["waits_ending_soon"] == count, f"{count} for {what}")

    for keys, count in WAITS.items():
        plan = bare_rig.submit(f"steps: [{{name: pause, {keys}}}, {{name: last, needs: pause, run: 'true'}}]")
        expect(count, 700, keys)
        expect(0, 30, keys)
        assert client.get_demand(task_types=["process"], due_within=700)["workers"] == 0
        for change, left in ((client.pause_plan, 0), (client.resume_plan, count), (client.cancel_plan, 0)):
            change(plan)
            expect(left, 700, f"{keys} after {change.__name__}")
