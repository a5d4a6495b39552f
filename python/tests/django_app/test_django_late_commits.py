"""A step that has timed out runs again, so its transaction must not commit."""

import pytest
from django_project import SECONDS, Project, wait_for
from postgres_server import PostgresServer
from test_django_worker import result_of, use_postgres

from hive_orchestration import get_client

PROCESSES = "--processes=1", "--cgroup=none", "--kill-grace=60"


@pytest.fixture(params=["sqlite", "postgresql"])
def project(request, hive_server, tmp_path):
    project = Project(tmp_path)
    if request.param == "sqlite":
        yield project
        return
    with PostgresServer() as server:
        use_postgres(project, server, CONN_MAX_AGE=None)
        yield project


def counts_after(project, task_type, state="completed", *, awaits_cleanup=True, **options):
    """How often the step's transaction, its on_commit callback and its cleanup have written."""
    result_of("plain_query", sql="CREATE TABLE words (word text)")
    task_id = get_client().create_task(task_type, max_attempts=10, backoff=0.001, **options)
    if state == "canceled":
        wait_for((project.folder / "waiting").exists)
        get_client().cancel_task(task_id)
    assert get_client().get_task(task_id, wait=SECONDS).state == state
    if awaits_cleanup:
        wait_for((project.folder / "ended").exists)
    query = "SELECT count(*) FROM words WHERE word = '{}'"
    counts = [result_of("plain_query", sql=query.format(word)) for word in ("charge", "receipt", "cleanup")]
    result_of("plain_query", sql="DROP TABLE words")
    for name in ("waiting", "ended"):
        (project.folder / name).unlink(missing_ok=True)
    return counts


@pytest.mark.parametrize("flags", [(), PROCESSES], ids=["threads", "processes"])
@pytest.mark.sampled
def test_a_timeout_rolls_back_a_plain_step_but_a_cancel_does_not(project, flags):
    with project.worker(*flags):
        assert counts_after(project, "inline_charge", run_timeout=2) == [1, 1, 1]
        assert counts_after(project, "thread_charge", run_timeout=2) == [1, 1, 1]
        # The journal keeps this step's result, so that the workflow can compensate.
        assert counts_after(project, "inline_charge", "canceled") == [1, 1, 1]
        # An abandoned try ends with its child process, perhaps before its cleanup.
        counts = counts_after(project, "limited_charge", awaits_cleanup=not flags)
        assert counts == [1, 1, 1] or (flags and counts == [1, 1, 0])
