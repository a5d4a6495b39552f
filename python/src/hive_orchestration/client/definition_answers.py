"""What the node says about plan files, definitions and their runs."""

from collections.abc import Mapping
from typing import Any

from ..messages.exchange import Steps, get, once
from ..messages.node_warnings import log_warnings
from ..messages.records import Id, Record
from .plan_results import PlanCreated


class PlanStarted(PlanCreated):
    """A plan that was started from a plan file or a definition."""

    version: int
    """The definition's version; 0 for a plan file."""

    def _default_step(self) -> Steps[str]:
        return self._last_step or (yield from _result_step(self.plan_id))


class PlanChecked(Record):
    """A valid plan file that was not submitted."""

    step_count: int
    """The number of steps that the plan would have. An array or a sub-plan counts as one."""
    warnings: list[str]
    """Likely mistakes in the plan."""
    document: dict[str, Any]
    """The plan as the node read it."""


class DefinitionRun(Record):
    """A plan that was started from a definition."""

    plan_id: Id
    """Pass it to :meth:`Client.get_execution_plan_status` to see how far the run has come."""
    version: int
    """The version of the definition that it was started from. Later versions do not affect it."""
    state: str
    """One of the words of :attr:`Plan.status`, such as ``running``."""
    created_at: str
    """When the plan was submitted, in ISO 8601 and UTC."""
    finished_at: str
    """Empty until the plan has ended."""
    created_by: str
    """The caller who started it, such as ``user carol`` or ``token ci``; empty if the node does not know."""

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> DefinitionRun:
        """The record for the node's JSON."""
        texts = {key: answer.get(key, "") for key in ("state", "created_at", "finished_at", "created_by")}
        return cls(plan_id=Id(answer["plan_id"]), version=answer["version"], **texts)


class Definition(Record):
    """One version of a stored plan."""

    name: str
    """Shared by all versions. :meth:`Client.run_definition`, schedules and sub-plans refer to the plan by it."""
    version: int
    """Counts from 1, and grows whenever other content is stored under the name."""
    description: str
    """The text under ``description`` in the plan; empty if it has none."""
    step_count: int
    """The number of steps in this version. An array or a sub-plan counts as one."""
    created_at: str
    """When this version was stored, in ISO 8601 and UTC."""
    created_by: str
    """The caller who stored this version, such as ``token ci``; empty if the node does not know."""
    last_run: DefinitionRun | None
    """From :meth:`Client.list_definitions`: the newest run of any version."""
    is_unchanged: bool
    """From :meth:`Client.define_plan`: the newest version already had this content."""
    warnings: list[str]
    """From :meth:`Client.define_plan`: likely mistakes, and schedules that cannot start this version."""
    source: str
    """From :meth:`Client.get_definition`, like the rest: the plan file, or empty if there was none."""
    document: dict[str, Any]
    """From :meth:`Client.get_definition`: the plan as the node read it, with the field names of the HTTP API."""
    parameters: list[dict[str, Any]]
    """From :meth:`Client.get_definition`: the ``params`` that a run takes, each with its ``name`` and ``type``."""
    versions: list[int]
    """All stored versions, newest first."""
    schedules: list[str]
    """The names of the schedules that start the definition."""

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Definition:
        """The record for a response that has a ``definition``."""
        definition = answer["definition"]
        log_warnings(f"definition {definition.get('name', '')}", answer)
        return cls(
            **{key: definition.get(key, "") for key in ("name", "description", "created_at", "created_by")},
            **{key: answer.get(key, []) for key in ("warnings", "parameters", "schedules")},
            version=definition["version"],
            step_count=definition["step_count"],
            last_run=DefinitionRun.of(definition["last_run"]) if definition.get("last_run") else None,
            is_unchanged=answer.get("is_unchanged", False),
            source=answer.get("source", ""),
            document=answer.get("document", {}),
            versions=[one["version"] for one in answer.get("versions", [])],
        )


def _result_step(plan_id: str) -> Steps[str]:
    """The last step of the plan's file that is no ``finally`` step; empty if the plan has a ``result`` expression."""
    last, offset = (-1, ""), 0
    while True:
        page = yield from once(get(f"/plans/{plan_id}", {"with_steps": True, "steps_offset": offset}))
        if page["plan"]["spec"].get("result"):
            return ""
        last = max([last, *((one["position"], one["name"]) for one in page["steps"] if not one.get("is_finally"))])
        offset = page.get("next_steps_offset", 0)
        if not offset:
            return last[1]
