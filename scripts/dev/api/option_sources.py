"""Reads the names and defaults of options from the packages, the programs and a node, for generate-options."""

import inspect
import json
import math
import re
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from hive_orchestration import Client, Context, Hive, Worker
from hive_orchestration.authoring import defaults, durable_options, task_options
from hive_orchestration.commands import flags
from hive_orchestration.durable.api import children, step_options
from hive_orchestration.transport.settings import DEFAULT_URL

from api_tools import ROOT, TIMEOUT_S, read_document

# The default of each option, which is false if it has none. A name that begins with a dot is a field of a stored task.
Options = dict[str, Any]

TYPESCRIPT_SUBMIT = """import { Hive } from "hive-orchestration";
await new Hive("probe").task("ts").submit(undefined, { unique: "k", fairKey: "k" });"""
PLAN = "{steps: [{name: a, type: probe.plan, payload: {}, %s}]}"


def run(*command: str | Path, given: str = "", status: int = 0) -> str:
    done = subprocess.run(
        command, input=given, cwd=ROOT / "typescript", capture_output=True, text=True, timeout=TIMEOUT_S, check=False
    )
    if done.returncode != status:
        raise SystemExit(f"{command} exited with {done.returncode}: {done.stderr}")
    return done.stderr if status else done.stdout


def search(pattern: str, text: str) -> str:
    if not (found := re.search(pattern, text)):
        raise SystemExit(f"{__file__}: nothing matches {pattern}")
    return found[1]


def constant(path: str, before: str) -> int:
    """The positive number, product or shift that follows `before` in a source file."""
    text = search(rf"{before} ([1-9][\d_'L *<]*)", (ROOT / path).read_text())
    product, _, shift = re.sub("['L]", "", text).partition("<<")
    return math.prod(map(int, product.split("*"))) << int(shift or 0)


def leaves(tree: dict[str, Any], prefix: str = "") -> Options:
    """The values by their dotted paths, with seconds for milliseconds and fractions for thousandths."""
    found: Options = {}
    for name, value in tree.items():
        if isinstance(value, dict):
            found |= leaves(value, f"{prefix}{name}.")
        else:
            found[prefix + name] = value / 1000 if name.endswith(("_ms", "_permille")) else value
    return found


def keywords(function: Callable[..., Any]) -> Options:
    parameters = inspect.signature(function).parameters.values()
    required = {one.name: None for one in parameters if one.kind is one.KEYWORD_ONLY}
    return required | {one.name: one.default for one in parameters if one.default is not one.empty}


def popped_keywords(module: Any) -> Options:
    found = re.findall(r'kwargs\.pop\("(\w+)", (\w*)', inspect.getsource(module))
    return {name: default == "True" for name, default in found}


def interfaces(path: str, *names: str) -> Options:
    """The own fields of TypeScript interfaces. A default is what their file has as `name = 1` or `name ?? "1m"`."""
    source = (ROOT / "typescript/src" / path).read_text()
    bodies = "".join(search(rf"(?s)\binterface {name}\b(.*?)\n\}}", source) for name in names)
    defaults = dict(re.findall(r'(\w+) (?:=|\?\?) (?:\(env\.\w+ \|\| )?(\d+|true|"[^"\n]*")', source))
    return {name: json.loads(defaults.get(name, "0")) for name in re.findall(r"\n  (?:readonly )?(\w+)\??[:(]", bodies)}


def help_flags(*command: str | Path) -> Options:
    """CLI11 prints a default as `TEXT=2s` or as `TEXT [2s]`, and descriptions name one in three ways."""
    found = {}
    for name, text in re.findall(r"\n  (?:-\w,)?(--(?!help)[\w-]+)(.*(?:\n   .*)*)", run(*command, "--help")):
        default = re.search(
            r"^ \S+(?: in \[.*?\])?(?:=| \[)([^\s\]]+)|(?:\(default|hive\.toml,|none for(?= \d)) ([^\s)]+)", text
        )
        value = default[1] or default[2] if default else ""
        found[name] = int(value) if value.isdigit() else value
    return found


def plan_keys(hivectl: Path, parent: str = "") -> Options:
    """The keys of a step, or of one of its mappings, as the error for an unknown key lists them."""
    unknown = f"{parent}: {{zzzzzz: 1}}" if parent else "zzzzzz: 1"
    error = run(hivectl, "plan", "graph", "-", given=PLAN % unknown, status=11)
    return dict.fromkeys(search(r"valid keys: ([\w, ]+\w)", error).split(", "))


def nested(parent: str, options: Options) -> Options:
    return {f"{parent}.{name}": default for name, default in options.items()}


def task_forms(hivectl: Path, api: str) -> dict[str, Options]:
    """Also submits a task in each form, to see what the node stores. The keys make it fill in their settings."""
    app = Hive("probe")
    function = app.task("python")(lambda: None)
    function.with_options(unique="k", fair_key="k").submit()
    run("node", "--input-type=module", given=TYPESCRIPT_SUBMIT)
    run(hivectl, "plan", "submit", "-", given=PLAN % "fairness: k")
    run(hivectl, "task", "create", "--type=probe.hivectl", "--payload={}", "--unique=k", "--fair-key=k")

    workflow = search(r"WORKFLOW_DEFAULTS = (\{.*\})", (ROOT / "typescript/src/authoring/task.ts").read_text())
    forms: dict[str, Options] = {
        "python": {
            **dict.fromkeys(task_options._KNOWN),
            **keywords(Client.create_task),
            **defaults.FUNCTION_DEFAULTS,
            **durable_options.WORKFLOW_DEFAULTS,
            "prefix": function._has_prefix,
        },
        "ts": {
            **interfaces("base/options.ts", "RetryOptions", "TaskOptions", "ArrayOptions"),
            **interfaces("base/target.ts", "TaskConfig", "WorkflowOptions"),
            **interfaces("authoring/plan_builder.ts", "StepOptions"),
            **json.loads(re.sub(r"(\w+):", r'"\1":', workflow)),
        },
        "plan": plan_keys(hivectl),
        "hivectl": help_flags(hivectl, "task", "create"),
    }
    for parent in ("retry", "timeouts", "fairness"):
        forms["plan"] |= nested(parent, plan_keys(hivectl, parent))
    for form, options in forms.items():
        (task,) = app.client.list_tasks(task_type=f"probe.{form}")
        spec = json.loads(read_document(api, f"tasks/{task.id}"))["spec"]
        options.update({path: value for path, value in leaves(spec, ".").items() if value})
        if form in ("python", "ts"):  # both pass these settings on in the API's form
            options.update(nested("unique", dict.fromkeys(spec["unique"])))
    return forms


def read_sources(programs: Path, api: str) -> dict[str, dict[str, Options]]:
    """The options by group and form. HIVE_URL and HIVE_ENDPOINT must name a new node, whose API is at `api`."""
    hivectl = programs / "hivectl"
    task = task_forms(hivectl, api)
    retry = interfaces("base/options.ts", "RetryOptions")
    timeouts = search("type TimeoutOptions = (.*)", (ROOT / "typescript/src/base/options.ts").read_text())
    schedule_flags = help_flags(hivectl, "schedule", "create")
    return {
        "task": task,
        "cache": {
            "ts": interfaces("client/cache.ts", "CacheOptions"),
            "plan": plan_keys(hivectl, "cache")
            | {"ttl": constant("core/files/cache_entries.cpp", "ttl_ms_default =") / 1000},
        },
        "step": {
            "python": dict.fromkeys([*step_options._RETRY_OPTIONS, "step_timeout", "raises"])
            | popped_keywords(step_options)
            | {"max_attempts": step_options._DEFAULT_ATTEMPTS},
            "ts": retry
            | interfaces("durable/api/step_calls.ts", "DurableStepOptions", "StepArguments")
            | {"maxAttempts": constant("typescript/src/durable/rules.ts", "STEP_ATTEMPTS =")},
        },
        "child": {"python": popped_keywords(children), "ts": interfaces("durable/api/children.ts", "ChildOptions")},
        "entity": {
            "python": keywords(Context.serve),
            "ts": interfaces("durable/extensions/entities.ts", "ServeOptions"),
        },
        "worker": {
            "python": keywords(Worker) | keywords(Hive) | {"edition": None},
            "ts": interfaces("worker/worker.ts", "WorkerOptions")
            | interfaces("worker/app.ts", "HiveOptions")
            | {"submitTimeout": constant("typescript/src/worker/app.ts", "SUBMIT_TIMEOUT_MS =") / 1000}
            | {"journalCacheBytes": constant("typescript/src/worker/journal_cache.ts", "JOURNAL_CACHE_BYTES =")},
            "flag": {flag.option_strings[0]: None for flag in flags._worker_flags()},
            "hive-worker": help_flags(programs / "hive-worker"),
        },
        "client": {
            "python": keywords(Client) | {"url": DEFAULT_URL},
            "ts": interfaces("http/settings.ts", "ClientOptions")
            | nested("tls", interfaces("http/settings.ts", "TlsOptions")),
            "hivectl": help_flags(hivectl),
        },
        "schedule": {
            "python": keywords(Client.set_schedule),
            "ts": interfaces("client/specs.ts", "ScheduleOptions"),
            "hivectl": {name: default for name, default in schedule_flags.items() if name not in task["hivectl"]},
        },
        "limit": {
            "python": keywords(Client.set_limit),
            "ts": interfaces("client/specs.ts", "Throttle", "LimitOptions"),
            "hivectl": help_flags(hivectl, "limit", "set"),
        },
        "queue": {
            "python": keywords(Client.set_queue),
            "ts": interfaces("client/specs.ts", "Throttle", "QueueOptions")
            | retry
            | dict.fromkeys(re.findall(r'"(\w+)"', timeouts)),
            "hivectl": help_flags(hivectl, "queue", "create"),
        },
        "events": {"ts": interfaces("client/events.ts", "EventOptions")},
        "invoke": {"ts": interfaces("authoring/direct.ts", "DirectOptions")},
    }
