"""Every operation of the schema and every other route, for each role with a scope, inside and outside that scope."""

import json
import re
from pathlib import Path
from typing import Any, Dict, Iterator, List, Set, Tuple

import pytest
from raw_http import ask, port_of, request
from scope_cases import CASES, Case, a_wait_for_an_ended_task, a_wait_for_any_ended_task, an_ended_task
from scope_scene import Node, Team, accepted, as_plan, as_task, refused
from waiting_for import eventually

ROOT = Path(__file__).parents[3]
ROLES = ("reader", "submitter", "worker")

# The routes that only HTTP has, and the operation whose rights each needs.
EXTRA_ROUTES = {
    "GetPayload": "GetTasks",
    "GetResult": "GetTasks",
    "WaitForTasks": "GetTasks",
    "GetFileContent": "GetPiece",
    "WhoAmI": "Ping",
    "OpenSession": "RegisterWorker",
    "ClaimTasks": "Heartbeat",
    "HeartbeatOfSession": "Heartbeat",
    "ReportOverHttp": "ReportTasks",
    "DrainSession": "DrainWorker",
    "CloseSession": "DeregisterWorker",
}
DOCUMENTS = ["/", "/openapi.json", "/openapi-portable.json", "/page.css", "/page.js"]
# No worker holds an ended task, so a worker is refused inside its scope too.
ENDED = (an_ended_task, a_wait_for_an_ended_task, a_wait_for_any_ended_task)


def read_schema() -> Iterator[Tuple[str, bool, Set[str]]]:
    """Each operation's name, whether it has a route, and the roles that may do it with a scope."""
    for path in sorted((ROOT / "proto/hive/v1/services").glob("*.proto")):
        for block in re.split(r"^\s*rpc ", path.read_text(), flags=re.MULTILINE)[1:]:
            listed = "".join(re.findall(r"scoped_roles: \[(.*?)\]", block))
            is_open = {
                "reader": "CLIENT" in listed and "kind: CHANGE" not in block,
                "submitter": "CLIENT" in listed,
                "worker": "WORKER" in listed,
            }
            yield block.partition("(")[0], 'http: "' in block, {role for role in ROLES if is_open[role]}


SCHEMA = {name: roles for name, _, roles in read_schema()}
OPEN_TO: Dict[str, Set[str]] = {
    **{name: roles for name, has_route, roles in read_schema() if has_route},
    **{name: SCHEMA[like] for name, like in EXTRA_ROUTES.items()},
}
OPEN_CASES = [
    pytest.param(name, case, id=f"{name}-{case.__name__}")
    for name, roles in OPEN_TO.items()
    if roles
    for case in CASES.get(name, [])
]
# The short run tries each case with one kind of neighbor.
OUTSIDE_CASES = [
    pytest.param(kind, *case.values, id=f"{kind}-{case.id}", marks=pytest.mark.long if index % 2 else ())
    for first, kind in enumerate(("type", "queue"))
    for index, case in enumerate(OPEN_CASES, first)
]


def test_every_route_is_known_and_every_open_one_has_a_case(node: Node) -> None:
    assert set(node.operations) == set(OPEN_TO)
    assert set(CASES) == {name for name, roles in OPEN_TO.items() if roles}

    def shape(route: str) -> str:
        return re.sub(r"\{\w+\}", "{}", route)

    sources = "".join(path.read_text() for path in (ROOT / "http_api").rglob("*.cpp"))
    in_code = re.findall(r'"((?:GET|POST|PUT|PATCH|DELETE) /[^" ]*)"', sources)
    described = {shape(f"{one.method} {one.path}") for one in node.operations.values()}
    assert set(map(shape, in_code)) - described == {f"GET {path}" for path in DOCUMENTS}


@pytest.mark.parametrize("role", ROLES)
def test_whoami_lists_the_open_operations(team: Team, role: str) -> None:
    listed = set(getattr(team, role).ask("WhoAmI")["operations"]) - set(EXTRA_ROUTES)
    assert listed == {name for name, roles in OPEN_TO.items() if role in roles} - set(EXTRA_ROUTES)


@pytest.mark.parametrize("role", ROLES)
def test_every_other_operation_is_closed(team: Team, role: str) -> None:
    caller = getattr(team, role)
    statuses = {
        name: ask(team.node.server, one.method, re.sub(r"\{\w+\}", "1", one.path), headers=caller.headers).status
        for name, one in team.node.operations.items()
        if role not in OPEN_TO[name]
    }
    assert statuses == dict.fromkeys(statuses, 403)


@pytest.mark.parametrize(("operation", "case"), OPEN_CASES)
def test_inside_the_scope_an_operation_works(node: Node, operation: str, case: Case) -> None:
    for role in sorted(OPEN_TO[operation]):
        team = Team(node)
        prepared = case(team)
        answer = prepared.send(getattr(team, role), operation)
        if role == "worker" and case in ENDED:
            assert team.secret not in refused(answer)
        else:
            accepted(answer)
            assert prepared.shows in answer.content.decode(), role
    node.close_workers()


def snapshot(team: Team) -> List[Any]:
    """The team's tasks, schedules and workers, once no task is about to be leased."""
    workers = team.admin.ask("ListWorkers", active_only="true", limit=1000)["workers"]
    workers = [one for one in workers if one.get("owner") == f"token {team.worker.name}"]
    if any(one.get("is_connected") for one in workers):
        eventually(lambda: all(one["status"]["state"] != "queued" for one in team.tasks()), "the tasks are leased")
    schedules = team.admin.ask("ListSchedules", limit=1000)["schedules"]
    return [
        team.tasks(),
        [one for one in schedules if team.secret in json.dumps(one)],
        [(one["id"], one["revision"]) for one in workers],
    ]


@pytest.mark.parametrize(("outside", "operation", "case"), OUTSIDE_CASES, indirect=["outside"])
def test_outside_the_scope_it_shows_and_changes_nothing(team: Team, outside: Team, operation: str, case: Case) -> None:
    prepared = case(outside)
    callers = [getattr(team, role) for role in sorted(OPEN_TO[operation])]
    before, cursor = snapshot(outside), team.admin.cursor()
    private = [outside.secret, *(spell(task["id"]) for task in before[0] for spell in (as_task, as_plan))]
    private += [] if prepared.may_name_place else [outside.name]
    for caller in callers:
        answer = prepared.send(caller, operation)
        if prepared.refusal:
            refused(answer, prepared.refusal)
        else:
            accepted(answer)
        sent = repr((prepared.body, prepared.fields, prepared.event_stream))
        assert [one for one in private if one in answer.content.decode() and one not in sent] == [], answer.content
    assert snapshot(outside) == before
    assert not {f"token {one.name}" for one in callers} & {one.get("by") for one in team.admin.events(cursor)}


@pytest.mark.parametrize("role", ROLES)
def test_the_documents_are_open_and_the_other_pages_closed(team: Team, role: str) -> None:
    headers = getattr(team, role).headers
    for path in DOCUMENTS:
        assert ask(team.node.server, "GET", path, headers=headers).status == 200, path
    port = port_of(team.node.server.url)
    for path in ("/metrics", "/ready"):
        assert request(port, "GET", path).status == 200, path
        assert request(port, "GET", path, headers=headers).status == 403, path
