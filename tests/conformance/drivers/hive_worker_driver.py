"""The conformance driver of hive-worker. Usage: hive_worker_driver.py PROGRAM describe|run [SETTINGS]

With the argument `task`, this script is the command of a task, and reads its payload from stdin.
"""

import json
import os
import signal
import sys
import time

FEATURES = [
    *("certificates", "cluster", "commands", "cpu_slots", "default_name", "drain", "failure_results", "files", "logs"),
    *("hidden_gpus", "memory_limits", "nohup", "output_globs", "resources"),
]
POLL_SECONDS = 0.02
EXIT_RETRYABLE, EXIT_FINAL = 1, 65


def perform(values: list, folder: str, actions: list[dict]) -> None:
    def note(text: str) -> None:
        with open(f"{folder}/notes", "a") as notes:
            notes.write(f"{text}\n")

    def wait(gate: str, *, heeds_stop: bool) -> None:
        while not os.path.exists(f"{folder}/{gate}"):
            if heeds_stop and signal.SIGTERM in signal.sigpending():
                note("stopped")
                sys.exit(EXIT_RETRYABLE)
            time.sleep(POLL_SECONDS)  # sleep-allowed: polls for the gate

    def fail(how: dict) -> None:
        print(how["message"], file=sys.stderr)
        sys.exit(EXIT_RETRYABLE if how.get("is_retryable") else EXIT_FINAL)

    def read(path: str) -> str:
        with open(path) as file:
            return file.read()

    def write(what: dict) -> None:
        os.makedirs(os.path.dirname(what["path"]) or ".", exist_ok=True)
        with open(what["path"], "w") as file:
            file.write(what["text"] * what.get("times", 1))

    handlers = {
        "note": note,
        "wait": lambda gate: wait(gate, heeds_stop=True),
        "block": lambda gate: wait(gate, heeds_stop=False),
        "value": lambda value: value,
        "repeat": lambda what: what["text"] * what["times"],
        "fail": fail,
        # The log mixes both streams, so this text can follow an unfinished line of stdout.
        "log": lambda line: print(f"\n{line}\n", end="", file=sys.stderr, flush=True),
        "items": lambda pool: os.environ[f"HIVE_RESOURCE_{pool.upper()}_ITEMS"].split(","),
        "variable": lambda name: os.environ.get(name, "unset"),
        "read": read,
        "write": write,
    }
    for action in actions:
        ((name, argument),) = action.items()
        if (value := handlers[name](argument)) is not None:
            values.append(value)


def run_task() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    values: list = []
    try:
        perform(values, **json.load(sys.stdin))
    finally:
        print(json.dumps(values))


def run(program: str, settings: dict) -> None:
    options = ["--cgroup", settings.get("cgroup", "none")]
    options += ["--slots", str(settings["slots"])] if "slots" in settings else []
    options += [f"--resource={name}={pool}" for name, pool in settings.get("resources", {}).items()]
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, and exec would pass that on
        signal.signal(number, signal.SIG_DFL)
    os.execv(program, [program, *options])


if sys.argv[1] == "task":
    run_task()
elif sys.argv[2] == "describe":
    command = [sys.executable, "-IS", os.path.abspath(__file__), "task"]
    print(json.dumps({"task_type": "process", "features": FEATURES, "command": command}))
else:
    run(sys.argv[1], json.loads(sys.argv[3]))
