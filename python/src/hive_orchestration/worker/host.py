"""What a worker offers to its attempts."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

lazy from ..authoring.tasks import TaskFunction
lazy from ..durable.links.link import Services
lazy from ..transport.settings import Settings
lazy from .handlers import Handlers
lazy from .hooks import Around
lazy from .options import WorkerOptions

ReadInputs = Callable[[Any], list[Mapping[str, Any]]]
"""Fetches what the run of a step needs from the node."""

Tell = Callable[[Any, str, bytes], None]
"""Takes a report on its way: the run, what kind of report, and its JSON."""


class Host(NamedTuple):
    """What the runs of one worker or child process share. The defaults are for a run without a node."""

    tell: Tell = lambda *_: None
    read_inputs: ReadInputs = lambda _: []
    around: Sequence[Around] = ()
    services: Services | None = None
    settings: Settings | None = None
    """How the worker reaches its node, for files."""
    functions: Mapping[str, TaskFunction[Any, Any, Any]] = {}
    """All functions of the worker, by type."""
    uses_sentry: bool = True
    has_program_hooks: bool = False
    """Whether the program has added to ``around``. What its hooks give a function ends with the attempt."""
    handlers: Handlers | None = None
    options: WorkerOptions | None = None
