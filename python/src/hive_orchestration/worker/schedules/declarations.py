"""What the code declares, and how workers recognize a declaration on the node.

A stored schedule carries a :class:`Mark` among its task's annotations. A worker lists the digests of its declarations
in its labels, so other workers can tell which declarations still belong to running code.
"""

import hashlib
import json
import sys
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

from ...authoring.schedule_options import ScheduleOptions
from ...authoring.tasks import TaskFunction
from ...client.schedule_calls import schedule_spec, scheduled_task
from ...errors import InvalidArgumentError
from ...messages.answers import WorkerInfo
from ...messages.exchange import encode

Function = TaskFunction[Any, Any, Any]

APPLY_SET = "declared-in-code"
"""``hivectl apply --prune`` deletes only the schedules of its own set."""

ANNOTATION = "hive.declared"
_LABEL = "hive.schedules."
_DIGEST_LENGTH = 10
_DIGESTS_PER_LABEL = 23  # a label's value has at most 256 bytes
_HISTORY_MAX = 10
_NAME_BYTES_MAX = 128


@dataclass(frozen=True)
class Mark:
    """Which code has declared a schedule."""

    name: str
    app: str
    module: str
    task_type: str
    queue: str
    digest: str
    history: Sequence[str] = ()
    """The digests of the schedule's recent declarations, in the order in which they first appeared."""
    project: str = ""
    """The project of the worker that has stored it, if a framework has found its functions. It is set only with
    ``app``, because unrelated projects often have the same name."""

    @classmethod
    def of(cls, spec: Mapping[str, Any]) -> Mark | None:
        """None for a schedule that was made or copied by hand, or that ``hivectl apply`` has taken over."""
        try:
            stored = json.loads(spec["task"]["annotations"][ANNOTATION])
            name, app, module, task_type, queue, digest = (
                str(stored[key]) for key in ("name", "app", "module", "task_type", "queue", "digest")
            )
            history = [str(one) for one in stored["history"]]
        except KeyError, TypeError, ValueError:
            return None
        if name != spec["name"] or spec.get("apply_set", "") not in ("", APPLY_SET):
            return None
        return cls(name, app, module, task_type, queue, digest, history, str(stored.get("project", "")))

    @property
    def origin(self) -> str:
        """The function, as the log names it. Two declarations of one origin are versions of the same code."""
        return f"{self.module}:{self.task_type}" + (f" in the queue {self.queue}" if self.queue else "")

    def history_with(self, digest: str, *, is_newest: bool) -> list[str]:
        """The history, with ``digest`` added at one end if it is not there yet."""
        if digest in self.history:
            return list(self.history)
        recent = list(self.history[1 - _HISTORY_MAX :])
        return [*recent, digest] if is_newest else [digest, *recent]


@dataclass(frozen=True)
class Declaration:
    """One schedule, as the code wants it."""

    mark: Mark
    spec: Mapping[str, Any]
    earlier_name: str = ""
    """The schedule's name if the function has run outside an app before."""

    def continuing(self, earlier: Mark | None) -> Declaration:
        """This declaration under the name of the ``earlier`` schedule, if that creates the same tasks."""
        own = self.mark
        if earlier is None or earlier.task_type != own.task_type:
            return self
        if earlier.app != own.app and (earlier.app or earlier.queue != own.queue):  # it is another application's
            return self
        return Declaration(replace(own, name=earlier.name), {**self.spec, "name": earlier.name})

    def marked_spec(self, history: Sequence[str]) -> dict[str, Any]:
        """The ScheduleSpec to store."""
        fields = asdict(replace(self.mark, history=history))
        if not self.mark.project:
            del fields["project"]  # a worker of release 1.2.0 would take it for an edit
        task, mark = self.spec["task"], json.dumps(fields)
        return {**self.spec, "task": {**task, "annotations": {**task.get("annotations", {}), ANNOTATION: mark}}}


def declarations_of(functions: Collection[Function], app: str, project: str = "") -> list[Declaration]:
    """Raises InvalidArgumentError, which names the function, for a schedule that could never be stored or run."""
    found: dict[str, Declaration] = {}
    for function in functions:
        if function.schedule is None:
            continue
        if not app:  # only an app's name tells whose schedule is to be paused when its function is deleted
            raise InvalidArgumentError(
                f"{function.task_type} is periodic, but the worker has functions of several apps",
                field="tasks",
                next_step="run one of the apps itself, and give it the other functions with app.add",
            )
        declaration = _declaration_of(function, function.schedule, app)
        mark = replace(declaration.mark, project=project)
        if mark.name in found:
            raise InvalidArgumentError(
                f"{found[mark.name].mark.origin} and {mark.origin} both declare the schedule {mark.name!r}",
                field="schedule.name",
                next_step="rename one of them",
            )
        earlier_name = "" if function._has_prefix else function.schedule.name or function._name
        found[mark.name] = replace(declaration, mark=mark, earlier_name=earlier_name)
    return list(found.values())


def schedule_name(function: Function, app: str) -> str:
    """The name of the function's schedule; empty if it declares none."""
    return "" if function.schedule is None else full_name(function, function.schedule.name, app)


def full_name(function: Function, chosen_name: str | None, app: str) -> str:
    """The name under which a schedule of the function is stored."""
    name = chosen_name or function._name
    app = function._app.name if function._app else app
    return f"{app}.{name}" if app else name


def module_name(module: str) -> str:
    """The name by which a module is imported, even if it runs as the main script."""
    if module != "__main__":
        return module
    main = sys.modules[module]
    spec = getattr(main, "__spec__", None)
    return str(spec.name) if spec else Path(getattr(main, "__file__", module)).stem


def labels_of(declarations: Sequence[Declaration]) -> dict[str, str]:
    """The labels by which a worker shows its declarations."""
    digests = sorted(one.mark.digest for one in declarations)
    starts = range(0, len(digests), _DIGESTS_PER_LABEL)
    return {f"{_LABEL}{index}": " ".join(digests[at : at + _DIGESTS_PER_LABEL]) for index, at in enumerate(starts)}


def workers_by_digest(workers: Iterable[WorkerInfo]) -> dict[str, str]:
    """For each declaration that these workers show, the name of one that does."""
    return {
        digest: worker.name
        for worker in workers
        for key, value in worker.labels.items()
        if key.startswith(_LABEL)
        for digest in value.split()
    }


def _declaration_of(function: Function, options: ScheduleOptions, app: str) -> Declaration:
    name, module = schedule_name(function, app), module_name(function.__module__)
    subject = f"the schedule of {module}:{function.task_type}"
    if "/" in name or not name.isprintable() or len(name.encode()) > _NAME_BYTES_MAX:
        raise InvalidArgumentError(
            f"{subject} needs a printable name of at most {_NAME_BYTES_MAX} bytes without '/', got {name!r:.200}",
            field="schedule.name",
            next_step='choose one with schedule={"name": ...}',
        )
    try:
        task = scheduled_task(function, options.arguments, {})
        spec = json.loads(encode({**schedule_spec(name, **options.settings), "task": task}))
    except (InvalidArgumentError, TypeError) as failure:
        raise InvalidArgumentError(
            f"{subject} is invalid: {failure}",
            field="schedule",
            next_step='a function with parameters needs schedule={"arguments": {...}}',
        ) from None
    digest = hashlib.sha256(json.dumps([module, spec], sort_keys=True).encode()).hexdigest()[:_DIGEST_LENGTH]
    return Declaration(Mark(name, app, module, function.task_type, task.get("queue", ""), digest), spec)
