"""Resource requests, from every way of creating a task to the worker that gets it."""

import json
import threading
import time
import urllib.request
from contextlib import closing, contextmanager

import pytest
from cluster import Cluster
from programs import hivectl, running
from unprefixed import new_app, new_plan, task, workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Client, Context, InvalidArgumentError, Worker
from hive_orchestration.testing import Server


@pytest.fixture
def node():
    with Server() as server:
        yield server


@contextmanager
def process_worker(node, name, *options):
    with running(node, "hive-worker", "--name", name, *options, WHO=name):
        eventually(lambda: f'"{name}"' in hivectl(node, "worker", "list", "-o", "json"), f"{name} registers")
        yield


def submit(node, folder, text, *options):
    (folder / "plan.yaml").write_text(text)
    return hivectl(node, "plan", "submit", str(folder / "plan.yaml"), *options)


@task(resources={"licences": 2, "variants": [{"fpgas": 2}, {"fpgas": 0.25}]})
def look(ctx: Context):
    return {name: [share.amount, *share.items] for name, share in ctx.resources.items()}


@workflow(resources={"licences": "all"})
def call_and_wait(ctx: Context):
    return [ctx.call(look), ctx.start(look.with_options(resources={"licences": 1})).result()]


def test_a_suspended_function_frees_its_resources_for_the_functions_that_it_calls(node):
    worker = Worker(url=node.url, slots=4, resources={"fpgas": ["a"], "licences": 3})
    worker.add(look, call_and_wait)
    with worker:
        created = node.client.create_task(call_and_wait.task_type, resources={"licences": "all"})
        ended = node.client.get_task(created, wait=SECONDS)
    assert ended.result == [{"fpgas": [0.25, "a"], "licences": [2]}, {"fpgas": [0.25, "a"], "licences": [1]}]
    assert not node.client.check().get("violations")


@pytest.mark.long
def test_a_request_that_fits_no_worker_is_reported_everywhere(node, tmp_path, caplog):
    with pytest.raises(InvalidArgumentError, match=r"resources\.memory"):
        node.client.create_task("process", resources={"memory": "4 gigs"})
    with process_worker(node, "small", "--resource", "cpus=2"):
        created = hivectl(
            node, "task", "create", "--variant", "cpus=4", "--resource", "fpgas=1", "--prefer", "a=b", "--", "true"
        )
        assert "warning: no known worker offers cpus=4, fpgas=1" in created
        explained = hivectl(node, "task", "explain", created.split()[0])
        assert "No matching worker offers cpus=4, fpgas=1." in explained
        assert "'small' offers only 2 cpus and offers no fpgas." in explained
    node.client.create_task("process", resources={"cpus": 2})  # the worker is gone, but known
    assert not caplog.records
    node.client.create_task("process", items=range(3), resources={"cpus": 3})
    assert "no known worker offers cpus=3" in caplog.text
    text = "name: p\nsteps:\n  - {name: big, run: 'true', resources: {cpus: 5}}\n"
    assert "warning: step big: no known worker offers cpus=5" in submit(node, tmp_path, text)
    assert node.client.submit_plan_file(tmp_path / "plan.yaml")["warnings"][0].startswith("step big: no known worker")
    plan = new_plan("p")
    plan.step("huge", "process", {"argv": ["true"]}, resources={"cpus": 6})
    plan.submit(client=node.client)
    assert "step huge: no known worker offers cpus=6" in caplog.text


def test_the_warning_for_a_request_of_nothing_names_what_is_missing(node):
    assert "no known worker offers resources;" in hivectl(node, "task", "create", "--resource", "gpus=0", "--", "true")


FOLLOWING = """
name: follow
steps:
  - {name: first, run: 'test $WHO = fast', prefer: {disk: ssd}}
  - name: sized
    needs: [first]
    same_worker_as: first
    foreach: [1, 2, 3]
    resources:
      variants:
        - licences: ${{ item }}
    run: test $HIVE_RESOURCE_LICENCES = ${{ item }} -a $WHO = fast
  - {name: near, needs: [first, sized], same_worker_as: {step: first, soft: true}, run: 'test $WHO = fast'}
  - name: elsewhere
    needs: [first, near]
    same_worker_as: {step: first, soft: true}
    resources: {licences: 4}
    run: test $WHO = slow
  - name: alike
    needs: [elsewhere]
    foreach: [1, 2, 3, 4]
    resources: {licences: 1 + attempt}
    run: test $HIVE_RESOURCE_LICENCES = 2
defaults: {retry: {max_attempts: 1}}
"""


@pytest.mark.long
def test_steps_and_items_ask_for_resources_and_follow_a_worker(node, tmp_path):
    slow = process_worker(node, "slow", "--resource", "licences=4")
    with slow, process_worker(node, "fast", "--resource", "licences=3", "--label", "disk=ssd"):
        ended = json.loads(submit(node, tmp_path, FOLLOWING, "--wait", "-o", "json"))
        assert ended["status"]["state"] == "completed"
        again = hivectl(node, "plan", "rerun", ended["id"], "--from", "sized", "--wait", "-o", "json")
        assert json.loads(again)["status"]["state"] == "completed"
    assert not node.client.check().get("violations")


def test_the_plan_builder_keeps_a_step_on_the_worker_of_another():
    plan = new_plan("p")
    first = plan.step("first", "t")
    plan.step("hard", "t", same_worker_as=first)
    plan.call(look.with_options(same_worker_as={"step": "first", "soft": True}))
    _, hard, soft = plan.document()["steps"]
    assert (hard["needs"], hard["placement"]) == (["first"], {"same_worker_as": "first"})
    assert soft["placement"] == {"same_worker_as": "first", "is_same_worker_soft": True}
    assert soft["task"]["resources"] == {"licences": "2"}
    plan.step("wrong", "t", same_worker_as={"step": "first", "hard": True})
    with pytest.raises(InvalidArgumentError, match="same_worker_as"):
        plan.document()


def test_hivectl_sets_and_changes_the_request_of_a_schedule(node):
    def request():
        (made,) = node.client.trigger_schedule("sized")
        spec = json.loads(hivectl(node, "task", "get", made, "-o", "json"))["spec"]
        node.client.cancel_task(made)
        return spec["resources"], [one["resources"] for one in spec["resource_variants"]], spec["prefer"]

    line = "schedule create sized --every 9h --resource memory=1GiB --variant gpus=1 --prefer disk=ssd -- true"
    hivectl(node, *line.split())
    assert request() == ({"memory": "1GiB"}, [{"gpus": "1"}], {"disk": "ssd"})
    line = "schedule update sized --resource memory=2GiB --variant cpus=8 --prefer disk=hdd -- true"
    hivectl(node, *line.split())
    assert request() == ({"memory": "2GiB"}, [{"cpus": "8"}], {"disk": "hdd"})


def test_a_scheduled_task_has_the_request_of_its_schedule(node):
    node.client.set_schedule("nightly", "t", cron="0 3 * * *", resources={"cpus": 2})
    (made,) = node.client.trigger_schedule("nightly")
    assert "cpus=2" in hivectl(node, "task", "explain", made)


def test_explain_and_the_metrics_show_a_reservation(node):
    client = node.client
    client.set_queue("default", reserve_after=0.001)
    sleep = {"argv": ["sleep", "600"]}
    with process_worker(node, "w", "--resource", "licences=2", "--slots", "4"):
        first = client.create_task("process", sleep, resources={"licences": 1})
        large = client.create_task("process", {"argv": ["true"]}, resources={"licences": 2})
        assert "Worker 'w' has 1 of 2 licences free." in hivectl(node, "task", "explain", large)
        small = client.create_task("process", {"argv": ["true"]}, resources={"licences": 1})
        assert "Worker 'w' is reserved for it." in hivectl(node, "task", "explain", large)
        assert f"Worker 'w' is reserved for {large}." in hivectl(node, "task", "explain", small)
        port = json.loads((node.folder / "data" / "ports.json").read_text())["metrics"]
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as page:
            lines = page.read().decode().splitlines()
        assert "hive_workers_reserved 1" in lines
        assert 'hive_demand_tasks{needs="licences",queue="default"} 3' in lines
        assert 'hive_resources{resource="licences",state="free"} 1' in lines
        client.cancel_task(first)
        assert [client.get_task(one, wait=SECONDS).state for one in (large, small)] == ["completed"] * 2


@pytest.mark.long
def test_no_item_is_given_out_twice_across_a_failover():
    guard, in_use, clashes = threading.Lock(), set(), []
    with Cluster() as cluster, closing(Client(cluster.url)) as client:
        app = new_app(url=cluster.url, slots=8, grace=30, resources={"fpgas": range(3)})

        @app.task("hold", prefix=False)
        def hold(ctx: Context):
            own = set(ctx.resources["fpgas"].items)
            with guard:
                clashes.extend(own & in_use)
                in_use.update(own)
            time.sleep(0.05)
            with guard:
                in_use.difference_update(own)

        tasks = [client.create_task("hold", resources={"fpgas": 1 + number % 3}) for number in range(30)]
        with app:
            client.get_task(tasks[4], wait=SECONDS)
            cluster.kill_leader()
            assert {client.get_task(one, wait=SECONDS).state for one in tasks} == {"completed"}
        assert not client.check().get("violations")
    assert clashes == []


def test_every_keyword_of_get_demand_changes_the_count(node):
    client = node.client
    client.create_task("picky", required_capabilities=["fpga"], worker_selector={"rack": "7"}, prefer={"disk": "ssd"})
    assert client.get_demand(capabilities=["fpga"])["tasks"] == 0
    assert client.get_demand(capabilities=["fpga"], labels={"rack": "7"})["tasks"] == 1
    assert [one["type"] for one in client.get_demand(with_unmatched=True)["unmatched"]] == ["picky"]
    for _ in range(4):
        client.create_task("sized", queue="sized", resources={"cpus": 1}, run_timeout=600)
    sized = {"resources": {"cpus": 4}}
    assert client.get_demand(queues=["other"], **sized)["tasks"] == 0
    assert client.get_demand(queues=["sized"], slots=2, **sized)["workers"] == 2
    assert client.get_demand(grants_max=4, **sized)["workers"] == 1
    assert client.get_demand(lifetime=60, **sized)["tasks"] == 0
    client.create_task("later", delay=600)
    assert (client.get_demand()["due_soon"], client.get_demand(due_within=700)["due_soon"]) == (0, 1)


def test_a_python_worker_ends_by_itself_and_leaves_what_outlasts_its_lifetime(node):
    @task
    def double(number):
        return 2 * number

    long = node.client.create_task("double", {"number": 1}, run_timeout=7200)
    short = node.client.create_task("double", {"number": 2})
    Worker(url=node.url, tasks=[double], idle_exit=1, lifetime=3600).run()
    assert [node.client.get_task(one).state for one in (long, short)] == ["queued", "completed"]


def test_explain_shows_the_templates_of_every_map_that_selects_workers(node, tmp_path):
    maps = "worker_labels: {zone: '${{ 1 }}'}, prefer: {disk: '${{ 2 }}'}, resources: {fpgas: '${{ 3 }}'}"
    plan = submit(node, tmp_path, f"steps: [{{name: a, type: t, {maps}}}]").split()[0]
    shown = node.client.explain_step(plan, "a").expressions
    assert {one["field"]: one["value"] for one in shown} == {"worker_labels": "1", "prefer": "2", "resources": "3"}
