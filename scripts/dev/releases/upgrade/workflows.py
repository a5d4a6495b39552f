"""Workflows that the release's package begins and today's finishes after the upgrade."""

from .cluster import CheckError, Cluster, report
from .releases import ROOT, Release
from .suspended import start_python_worker, steps_run


def _wait_for(cluster: Cluster, task: str, field: str, value: str) -> None:
    def has_value() -> bool:
        return bool(cluster.ask("task", "get", task)["status"].get(field) == value)

    cluster.wait_until(f"{task} is {value}", has_value, is_reported=False)


def _step_results(cluster: Cluster, task: str) -> list[int]:
    entries = cluster.ask("--linearizable", "task", "journal", task)["journal"]["entries"]
    return [entry["value"] for entry in entries if entry["key"]["kind"] == "step"]


class HeldWorkflows:
    def __init__(self, cluster: Cluster) -> None:
        """The release's package must be in the cluster's folder."""
        self._cluster = cluster
        start_python_worker(cluster, "old-workflows", cluster.folder, "workflows.py", "bare")
        create = ("task", "create", "--type", "python_trip")
        self._suspended, parked = (cluster.ask(*create, "--key", f"trip-{n}")["task_id"] for n in range(2))
        self._signal(parked)
        _wait_for(cluster, parked, "reason", "parked")
        _wait_for(cluster, self._suspended, "reason", "suspended")
        self._booked = {task: _step_results(cluster, task) for task in (self._suspended, parked)}

    def _signal(self, task: str) -> None:
        self._cluster.ask("task", "signal", "--idempotency-key", "once", task, "go", '"go"')

    def finish(self) -> None:
        """Call once the worker `old-workflows` has stopped."""
        cluster = self._cluster
        (cluster.folder / "fixed-python").touch()
        start_python_worker(cluster, "new-workflows", ROOT, "workflows.py", "app")
        cluster.ask("task", "retry", "--parked")
        self._signal(self._suspended)
        for task, (flight, hotel) in self._booked.items():
            _wait_for(cluster, task, "state", "completed")
            result, steps = cluster.ask("task", "result", task), steps_run(cluster, task)
            if (result, steps) != ([flight, hotel, -flight, "go"], ["flight", "hotel", "taxi"]):
                raise CheckError(f"{task} had booked {flight} and {hotel}, but has run {steps} and returned {result}")
        report("a suspended and a parked workflow from before the upgrade repeated no step")


class HeldApp:
    """An order that waits inside two undo blocks, and a buyer with an open ask."""

    def __init__(self, cluster: Cluster, release: Release) -> None:
        """The release's package must be in the cluster's folder."""
        self._cluster = cluster
        start_python_worker(
            cluster, "old-app", cluster.folder, "app.py", "2028" if release.has_edition_2028 else "2027"
        )
        self._order = self._suspend("order", "{}")
        self._buyer = self._suspend("buyer", '{"count": 2}')

    def _suspend(self, name: str, payload: str) -> str:
        created = self._cluster.ask("task", "create", "--type", f"python.{name}", "--key", name, "--payload", payload)
        _wait_for(self._cluster, created["task_id"], "reason", "suspended")
        return str(created["task_id"])

    def finish(self) -> None:
        """Has today's package reply to the ask, and undo the order. Call once the worker `old-app` has stopped."""
        cluster = self._cluster
        start_python_worker(cluster, "new-app", ROOT, "app.py", "2028")
        (stock,) = cluster.ask("task", "list", "--type", "python.stock")["tasks"]
        cluster.ask("task", "signal", "--idempotency-key", "once", stock["id"], "confirm")
        _wait_for(cluster, self._buyer, "state", "completed")
        for task in (self._order, stock["id"]):
            cluster.ask("task", "cancel", task)
            _wait_for(cluster, task, "state", "canceled")
        reply = cluster.ask("task", "result", self._buyer)
        steps = [step.partition("-")[0] for step in steps_run(cluster, self._order)]
        if (reply, steps) != (2, ["offer", "charge", "reserve", "release", "refund"]):
            raise CheckError(f"the buyer has got {reply}, and the order has run {steps}")
        report("an ask from before the upgrade got its reply, and open undo blocks were undone")
