"""Plan files, which the node reads, and definitions, which are plans stored under a name."""

import codecs
import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

from ..context.creates import check_create
from ..context.tracing import traced
from ..errors import InvalidArgumentError
from ..messages.exchange import QueryValue, Steps, change, get, in_path, once, text_of, texts_of
from ..messages.forecasts import FORECAST_SECONDS, CacheForecast
from ..messages.records import Items
from ..messages.specs import unique_key
from .core import ClientCore
from .definition_answers import Definition, DefinitionRun, PlanChecked, PlanStarted
from .plan_document import PlanLike, PlanSource, plan_document

FilePath = str | os.PathLike[str]
Includes = Iterable[FilePath] | Mapping[str, str]
"""The files that a plan file names as sub-plans: their paths, or their texts by path."""

_PAGE = 1000


class DefinitionCalls(ClientCore):
    """The part of :class:`Client` that deals with plan files and definitions.

    A definition is named ``NAME`` for its newest version, or ``NAME@VERSION``.
    """

    def submit_plan_file(
        self,
        path: FilePath,
        params: Mapping[str, Any] | None = None,
        *,
        text: str | None = None,
        includes: Includes = (),
        targets: Sequence[str] = (),
        title: str = "",
        idempotency_key: str = "",
        no_cache: bool | Sequence[str] = False,
    ) -> PlanStarted:
        """Submits a YAML or JSON plan file with the values ``params``.

        With ``text``, the file is not read, and ``path`` only names it. ``targets`` runs only these steps and their
        dependencies. ``no_cache`` runs these steps, or with True all, although the cache has their results. A mistake
        raises :class:`InvalidArgumentError` with the file, line and path.
        """
        body = {"file": _plan_file(path, text, includes), **_arguments(params), **_no_cache(no_cache)}
        return self._start("/plan_files", body, targets, title, idempotency_key)

    def check_plan_file(
        self,
        path: FilePath,
        params: Mapping[str, Any] | None = None,
        *,
        text: str | None = None,
        includes: Includes = (),
    ) -> PlanChecked:
        """A dry run of :meth:`submit_plan_file`. Without ``params``, required parameters may be missing."""
        values = {"skip_arguments": True} if params is None else _arguments(params)
        body = {"file": _plan_file(path, text, includes), "is_dry_run": True, **values}
        return self.ask(
            change("POST", "/plan_files", body, is_repeatable=True),
            lambda answer: PlanChecked({key: answer[key] for key in ("step_count", "warnings", "document")}),
        )

    def forecast_plan(
        self,
        plan: FilePath | PlanLike | PlanSource,
        params: Mapping[str, Any] | None = None,
        *,
        text: str | None = None,
        includes: Includes = (),
        targets: Sequence[str] = (),
        no_cache: bool | Sequence[str] = False,
    ) -> CacheForecast:
        """Says which steps would hit the cache if the plan were submitted now. Starts nothing.
        The forecast is empty if no step uses the cache.

        ``plan`` is as in :meth:`define_plan`, and the options are those of :meth:`submit_plan_file`.
        """
        choices = {**_arguments(params), **_no_cache(no_cache)}
        if targets:
            choices["targets"] = [targets] if isinstance(targets, str) else list(targets)
        body: dict[str, Any] = {"with_forecast": True, "is_dry_run": True}
        if isinstance(plan, (str, os.PathLike)):
            body.update(choices, file=_plan_file(plan, text, includes))
        else:
            body["document"] = {**(plan.document() if hasattr(plan, "document") else plan_document(plan)), **choices}
        request = replace(change("POST", "/plan_files", body, is_repeatable=True), wait=FORECAST_SECONDS)
        return self.ask(request, lambda answer: CacheForecast.of(answer["forecast"]))

    def define_plan(
        self,
        plan: FilePath | PlanLike | PlanSource,
        *,
        name: str = "",
        text: str | None = None,
        includes: Includes = (),
        dry_run: bool = False,
    ) -> Definition:
        """Stores a plan as the next version of a definition, unless the newest version has the same content.

        ``plan`` is the path of a plan file, as in :meth:`submit_plan_file`, or a plan as in :meth:`submit_plan`.
        ``name`` defaults to the plan's name.
        """
        body: dict[str, Any] = {"is_dry_run": dry_run, **texts_of(name=name)}
        if isinstance(plan, (str, os.PathLike)):
            body["file"] = _plan_file(plan, text, includes)
        else:
            body["document"] = plan.document() if hasattr(plan, "document") else plan_document(plan)
        return self.ask(change("POST", "/definitions", body, is_repeatable=True), Definition.of)

    def run_definition(
        self,
        name: str,
        params: Mapping[str, Any] | None = None,
        *,
        targets: Sequence[str] = (),
        title: str = "",
        idempotency_key: str = "",
        no_cache: bool | Sequence[str] = False,
    ) -> PlanStarted:
        """Starts a plan from a definition with the values ``params``. See :meth:`submit_plan_file` for the options."""
        path, version = _locate(name)
        body = {"version": version, **_arguments(params), **_no_cache(no_cache)}
        return self._start(f"{path}/runs", body, targets, title, idempotency_key)

    def get_definition(self, name: str) -> Definition:
        """One version of a definition, with its plan file, parameters and history."""
        path, version = _locate(name)
        return self.ask(get(path, {"version": version}), Definition.of)

    def list_definitions(self, *, limit: int = _PAGE) -> Items[Definition]:
        """The newest version of each definition with its last run, by name."""
        pages = _pages("/definitions", {}, "definitions", "after_name", limit)
        return self.run(_converted(pages, lambda one: Definition.of({"definition": one})))

    def list_definition_runs(self, name: str, *, limit: int = 100) -> Items[DefinitionRun]:
        """The runs of a definition, or of one version, newest first."""
        path, version = _locate(name)
        pages = _pages(f"{path}/runs", {"version": version}, "runs", "before_id", limit)
        return self.run(_converted(pages, DefinitionRun.of))

    def delete_definition(self, name: str) -> Definition:
        """Deletes all versions; the runs remain. FailedPreconditionError while a schedule starts the definition."""
        path, version = _locate(name)
        if version:
            raise InvalidArgumentError("a single version cannot be deleted", field="name")
        return self.ask(change("DELETE", path), Definition.of)

    def _start(
        self,
        path: str,
        body: Mapping[str, Any],
        targets: Sequence[str],
        title: str,
        idempotency_key: str,
    ) -> PlanStarted:
        check_create("a plan", idempotency_key)
        names = [targets] if isinstance(targets, str) else list(targets)
        whole: dict[str, Any] = {**body, "targets": names, "idempotency_key": idempotency_key or unique_key()}
        if parent := traced(texts_of(title=title)):
            whole["parent_spec"] = parent

        def started(answer: Mapping[str, Any]) -> PlanStarted:
            plan = cast("PlanStarted", PlanStarted.of(answer, self, {"steps": [], "targets": names}, {}))
            plan["version"] = answer.get("version", 0)
            return plan

        return self.ask(change("POST", path, whole, is_repeatable=True), started)


def definition_call(name: str, params: Mapping[str, Any] | None) -> dict[str, Any]:
    """The API's DefinitionCall for ``NAME`` or ``NAME@VERSION``."""
    plain, at, version = text_of(name, "name").partition("@")
    if at and not (version.isascii() and version.isdigit() and int(version) > 0):
        raise InvalidArgumentError(f"the version in {name!r} must be a number from 1", field="name")
    return {"name": plain, "version": int(version or 0), **_arguments(params)}


def _arguments(params: Mapping[str, Any] | None) -> dict[str, Any]:
    if params is not None and not isinstance(params, Mapping):
        raise InvalidArgumentError(f"must be a dict, got {params!r}", field="params")
    return {"arguments": dict(params)} if params else {}


def _no_cache(steps: bool | Sequence[str]) -> dict[str, Any]:
    if not steps:
        return {}
    return {"no_cache": ["*"] if steps is True else [steps] if isinstance(steps, str) else list(steps)}


def _locate(name: str) -> tuple[str, int]:
    call = definition_call(name, None)
    return f"/definitions/{in_path(call['name'], 'name')}", call["version"]


def _read_text(path: FilePath, field: str) -> str:
    try:
        data = Path(path).read_bytes()
        return data.decode("utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig")
    except (OSError, ValueError) as failure:
        hint = "pass a path; for the text of a plan, use text=" if "\n" in str(path) else "check the file"
        raise InvalidArgumentError(f"cannot be read: {failure}", field=field, next_step=hint) from None


def _plan_file(path: FilePath, text: str | None, includes: Includes) -> dict[str, Any]:
    if not isinstance(includes, Mapping):
        paths = [includes] if isinstance(includes, (str, os.PathLike)) else includes
        includes = {os.fspath(one): _read_text(one, "includes") for one in paths}
    return {
        "name": os.fspath(path),
        "text": _read_text(path, "path") if text is None else text,
        "includes": [{"path": name, "text": content} for name, content in includes.items()],
    }


def _pages(path: str, query: Mapping[str, QueryValue], key: str, cursor: str, limit: int) -> Steps[list[Any]]:
    found: list[Any] = []
    position = ""
    while len(found) < limit:
        page = yield from once(get(path, {**query, "limit": min(limit - len(found), _PAGE), cursor: position}))
        found += page[key]
        position = page.get(f"next_{cursor}", "")
        if not position:
            break
    return found


def _converted(pages: Steps[list[Any]], convert: Any) -> Steps[Items[Any]]:
    return Items(map(convert, (yield from pages)))
