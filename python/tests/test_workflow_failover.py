"""The state of a workflow's run outlasts the leader of a cluster."""

from contextlib import closing

import pytest
from api_document import Connection
from cluster import Cluster
from file_rig import Rig
from journal_session import Session, entry_key
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import Context, TaskFailedError

WORKFLOWS = [{"type": "order", "is_structured": True, "keeps_limits": True, "is_guarded": True}]


def worker_of(api, version):
    return Session(api, "order", name=version, version=version, journal_level=23, workflows=WORKFLOWS)


def test_a_parked_run_keeps_its_version_and_its_limit_when_the_leader_is_killed(tmp_path):
    with Cluster({"HIVE_WORKERS_GRACE_MS": "600000"}) as cluster:  # the sessions send no heartbeats
        leader = cluster.leader()
        others = [node for node in cluster.nodes if node is not leader]
        rig = Rig(others, tmp_path)
        rig.ctl("limit", "set", "account", "--max-running", "1")
        with closing(Connection(leader.url)) as api:
            old = worker_of(api, "v1")
            api.ask("CreateTasks", {"type": "order", "limits": [{"name": "account"}]})
            before = old.claim()
            run = before["task_id"]
            old.record(entry_key("step", "charge"), step={"outcome": "completed", "value": 1})
            old.report(parked={"message": "KeyError: 'id'"})
            api.ask("CloseSession", session_id=old.id)
        second = rig.ctl("task", "create", "--type", "order", "--limit", "account").split()[0]

        leader.kill()
        free = rig.ctl("task", "create", "--type", "order", "--priority", "-1").split()[0]
        assert "KeyError: 'id'" in rig.ctl("task", "list", "--parked")
        assert run in rig.ctl("task", "list", "--version", "v1")
        assert f"{run} (kept)" in rig.ctl("limit", "show", "account")
        rig.ctl("task", "retry", run)
        with closing(Connection(others[0].url)) as api:
            new = worker_of(api, "v2")
            assert new.claim()["task_id"] == free  # the pin and the limit hold back the two that come before it
            new.report(completed={})
            rig.ctl("task", "move", run, "--to-version", "v2")
            after = new.claim()
            assert (after["task_id"], after["step_key_prefix"]) == (run, before["step_key_prefix"])
            assert [entry["key"]["name"] for entry in after["journal"]["entries"]] == ["charge"]
            new.report(completed={})
            assert new.claim()["task_id"] == second
        rig.check_tables()


@pytest.mark.long
def test_a_retry_of_a_failed_cleanup_stays_canceled_when_the_leader_is_killed(tmp_path):
    refund = entry_key("step", "refund")
    with Cluster({"HIVE_WORKERS_GRACE_MS": "600000"}) as cluster:
        leader = cluster.leader()
        others = [node for node in cluster.nodes if node is not leader]
        rig = Rig(others, tmp_path)
        with closing(Connection(leader.url)) as api:
            old = worker_of(api, "v1")
            api.ask("CreateTasks", {"type": "order"})
            before = old.claim()
            run = before["task_id"]
            old.record(entry_key("step", "charge"), step={"outcome": "completed", "value": 1})
            rig.ctl("task", "cancel", run)
            old.record(entry_key("step", "pack"), open={}, seen_number=1)
            old.record(refund, step={"outcome": "failed"}, seen_number=2, is_shielded=True)
            failure = {"message": "the bank is down", "error": {"type": "StepFailed"}}  # a crash has no error
            old.report(failed=failure, journal={"failed_number": 3})
            api.ask("CloseSession", session_id=old.id)
        rig.ctl("task", "retry", run)

        leader.kill()
        rig.ctl("task", "create", "--type", "other")  # waits for the next leader
        with closing(Connection(others[0].url)) as api:
            new = worker_of(api, "v1")
            assert new.claim()["step_key_prefix"] == before["step_key_prefix"]
            new.record(refund, step={"outcome": "completed", "value": 1}, seen_number=2, is_shielded=True)
            new.record(entry_key("step", "ship"), open={}, seen_number=4)
            new.report(completed={})
        assert run in rig.ctl("task", "list", "--state", "canceled")
        entries = rig.json("task", "journal", run)["journal"]["entries"]
        outcomes = {entry["key"]["name"]: entry["outcome"] for entry in entries}
        assert outcomes == {"charge": "completed", "pack": "canceled", "refund": "completed", "ship": "canceled"}
        rig.check_tables()


@pytest.mark.long
def test_steps_are_resolved_before_and_after_the_leader_is_killed(tmp_path):
    with Cluster() as cluster:
        leader = cluster.leader()
        others = [node for node in cluster.nodes if node is not leader]
        rig = Rig(others, tmp_path)
        app = new_app("shop", url=[node.url for node in others])
        paid = []

        def pay(name):
            paid.append(name)
            raise ConnectionError("the response was lost")

        @app.workflow
        def order(ctx: Context, name: str):
            return ctx.step("pay", pay, name, max_attempts=1), ctx.signal("ship")

        with app:
            runs = {name: order.submit(name) for name in ("before", "after")}
            for run in runs.values():
                with pytest.raises(TaskFailedError, match="the response was lost"):
                    run.result(SECONDS)
            rig.ctl("task", "resolve", runs["before"].task_id, "--step", "pay", "--result", '"receipt before"')
            leader.kill()
            rig.ctl("task", "resolve", runs["after"].task_id, "--step", "pay", "--result", '"receipt after"')
            for name, run in runs.items():
                run.signal("ship", "shipped")
                assert run.result(SECONDS) == [f"receipt {name}", "shipped"]
                assert [entry.name for entry in run.journal() if entry.get("is_resolved")] == ["pay"]
        assert sorted(paid) == ["after", "before"]
        rig.check_tables()


@pytest.mark.long
def test_a_held_end_and_the_next_step_outlast_the_leader():
    with Cluster({"HIVE_WORKERS_GRACE_MS": "60000"}) as cluster:
        leader = cluster.leader()
        app = new_app("shop", url=[node.url for node in cluster.nodes if node is not leader])
        done = []

        def work(name):
            done.append(name)
            if name == "charge":
                leader.kill()
            return name

        @app.workflow
        def order(ctx: Context):
            return [ctx.step(name, work, name) for name in ("charge", "ship")]

        with app:
            run = order.submit()
            assert run.result(SECONDS) == done == [entry.value for entry in run.journal()] == ["charge", "ship"]
