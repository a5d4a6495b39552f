"""The client's calls that tell what a deployment has broken."""

from unprefixed import new_app
from waiting_for import SECONDS, eventually


def test_a_failing_type_is_counted_and_its_tasks_are_found(hive_server):
    app, client = new_app("shop", version="v2"), hive_server.client
    invert = app.task("invert", backoff="1h")(lambda number: 1 / number)
    failing, fine = invert.map([0, 1])
    with app:
        fine.result(SECONDS)
    invert.submit(2)

    for found in (
        client.list_tasks(reasons=["retry_backoff"]),
        client.list_tasks(error_contains="BY ZERO"),
        client.list_tasks(min_failures=1),
    ):
        assert [one.id for one in found] == [failing.task_id]
    assert [one.id for one in client.list_tasks(ran_on_version="v2")] == [failing.task_id, fine.task_id]
    assert client.list_tasks(status="queued", slowest_first=True) == client.list_failure_groups() == []
    assert [group.retrying for group in client.list_failure_groups(with_retried=True)] == [1]

    def attempts():
        (stats,) = client.get_type_stats(period="5m", task_type="shop.invert").types
        return stats["current"]["attempts_ended"], stats["current"]["attempts_failed"]

    eventually(lambda: attempts() == (2, 1), "both attempts are counted")
    change = client.start_bulk_change(
        "cancel", reasons=["retry_backoff"], error_contains="zero", ran_on_version="v2", min_failures=1
    )
    eventually(lambda: client.get_bulk_change(change.id).get("ended_at"), "the change has ended")
    assert [one.state for one in client.list_tasks()] == ["canceled", "completed", "queued"]
