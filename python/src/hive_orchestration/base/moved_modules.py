"""Keeps the module paths of earlier releases importable, for the programs and pickles that name them.

An old path gives the same module object as the new one, so patching either patches both.
"""

from __future__ import annotations

import importlib
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType

PACKAGE = __name__.partition(".")[0]

_MOVES = {
    "answers": "messages.answers",
    "asynchronous": "transport.asynchronous",
    "blocking": "transport.blocking",
    "bulk_calls": "client.bulk_calls",
    "calls": "transport.calls",
    "cluster_calls": "client.cluster_calls",
    "codec": "values.codec",
    "conversion": "values.conversion",
    "creating": "client.creating",
    "credentials": "transport.credentials",
    "definition_answers": "client.definition_answers",
    "definition_calls": "client.definition_calls",
    "durable.calls": "context.durable_calls",
    "durable.client_calls": "client.journal_calls",
    "durable.entries": "messages.entries",
    "durable.front": "durable.api.context_calls",
    "durable.journal": "durable.drivers.replayer",
    "durable.ledger": "durable.machine.journal_copy",
    "durable.machine.ledger": "durable.machine.journal_copy",
    "durable.waits": "durable.machine.waits",
    "eager": "worker.eager",
    "event_models": "messages.event_models",
    "event_stream": "transport.event_stream",
    "events": "client.events",
    "exchange": "messages.exchange",
    "executor": "authoring.executor",
    "files.file": "authoring.file",
    "files.references": "values.references",
    "forks": "base.forks",
    "functions": "client.functions",
    "handles": "client.handles",
    "hints": "values.hints",
    "http_connection": "transport.http_connection",
    "lazy_call": "base.lazy_call",
    "limit_calls": "client.limit_calls",
    "list_filters": "messages.list_filters",
    "loop_part": "client.loop_part",
    "loop_thread": "base.loop_thread",
    "node_warnings": "messages.node_warnings",
    "plan_builder": "authoring.plan_builder",
    "plan_calls": "client.plan_calls",
    "plan_document": "client.plan_document",
    "plan_results": "client.plan_results",
    "planner_document": "messages.planner_document",
    "platform_calls": "client.platform_calls",
    "platform_fields": "messages.platform_fields",
    "records": "messages.records",
    "rerun_calls": "client.rerun_calls",
    "retries": "transport.retries",
    "schedule_calls": "client.schedule_calls",
    "settings": "transport.settings",
    "signatures": "authoring.signatures",
    "specs": "messages.specs",
    "states": "messages.states",
    "statuses": "messages.statuses",
    "step_refs": "values.step_refs",
    "task_calls": "client.task_calls",
    "task_options": "authoring.task_options",
    "tasks": "authoring.tasks",
    "tracing": "context.tracing",
    "value_types": "values.value_types",
    "waiting": "client.waiting",
    "webhook_calls": "client.webhook_calls",
    "worker_calls": "client.worker_calls",
    "worker_capture": "worker.capture",
    "worker_child": "worker.child",
    "worker_engine": "worker.engine",
    "worker_failures": "reports.failures",
    "worker_forker": "worker.forker",
    "worker_hooks": "worker.hooks",
    "worker_options": "worker.options",
    "worker_outbox": "worker.outbox",
    "worker_processes": "worker.processes",
    "worker_reports": "reports.encoding",
    "worker_run": "worker.run",
    "worker_session": "worker.session",
    "worker_signals": "worker.signals",
    "worker_slots": "worker.slots",
}
_DURABLE_FOLDERS = {
    "api": "caller changed_arguments children direct groups handles messages step_options undo",
    "checks": "bugs creates outside outside_waits stalls",
    "drivers": "blocking function_end places restarts shields steps streaming",
    "event_loop": "activity branches joins leftovers looping pausing pending turns unwinding",
    "links": "cache dry_run link local relay saved",
    "results": "renames seen typed_errors values",
}
_MOVES |= {f"durable.{one}": f"durable.{to}.{one}" for to, names in _DURABLE_FOLDERS.items() for one in names.split()}
# These went into modules that have a released path of their own.
_MERGES = {
    "client.keyed": "client",
    "durable.replaying": "durable.links.dry_run",
    "durable.requests": "durable.outcomes",
    "durable.spellings": "durable.api.caller",
}
_NEW_PATHS = {f"{PACKAGE}.{old}": f"{PACKAGE}.{new}" for old, new in {**_MOVES, **_MERGES}.items()}
_OLD_PATHS = {f"{PACKAGE}.{new}": f"{PACKAGE}.{old}" for old, new in _MOVES.items()}


def released_path(module: str) -> str:
    """The path under which a module was first released. Stored names, such as error types, keep using it."""
    return _OLD_PATHS.get(module, module)


def keep_old_paths() -> None:
    """Gives the imported modules their old paths too, and lets the import system find the others on demand."""
    for old, new in _NEW_PATHS.items():
        parent, _, name = old.rpartition(".")
        if new in sys.modules and parent in sys.modules:
            sys.modules[old] = sys.modules[new]
            setattr(sys.modules[parent], name, sys.modules[new])
    sys.meta_path.append(_OldPathImporter())


class _OldPathImporter:
    """A finder and loader for the old paths."""

    def find_spec(self, name: str, _path: object = None, _target: object = None) -> ModuleSpec | None:
        # The import system needs only the two methods below, and importlib.abc is slow to import.
        return ModuleSpec(name, self) if name in _NEW_PATHS else None  # type: ignore[arg-type]

    def create_module(self, _spec: ModuleSpec) -> None:
        """Asks for an empty module, which :meth:`exec_module` replaces."""

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = importlib.import_module(_NEW_PATHS[module.__name__])
