"""One node for each file of tests, and for each test a team with a scope of its own."""

from typing import Iterator

import pytest

pytest.register_assert_rewrite("scope_scene", "scope_cases")

from scope_scene import SETTINGS, Node, Team  # noqa: E402

from hive_orchestration.testing import Server  # noqa: E402


@pytest.fixture(scope="module")
def node() -> Iterator[Node]:
    with Server(environment=SETTINGS) as server:
        made = Node(server)
        yield made
        assert made.admin.ask("Check")["violations"] == []


@pytest.fixture
def team(node: Node) -> Iterator[Team]:
    yield Team(node)
    node.close_workers()


@pytest.fixture(params=["type", "queue"])
def outside(request: pytest.FixtureRequest, team: Team) -> Team:
    """Another team, whose tasks differ from those of `team` only in their type, or only in their queue."""
    return team.neighbor(request.param)
