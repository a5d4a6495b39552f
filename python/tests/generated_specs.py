"""Generates the requests of calls whose options are near the limits of a node, on either side.

As a program, it prints the requests of COUNT seeds from FIRST on, one in each line: generated_specs.py FIRST COUNT
"""

import random
import sys
from collections.abc import Iterator
from typing import Any

from unprefixed import new_app

from hive_orchestration import File, InvalidArgumentError
from hive_orchestration.messages.exchange import encode

TRACE = f"00-{'a' * 32}-{'b' * 16}-01"


@new_app("generated").task
def call(payload: Any = None) -> None: ...


def nested(levels: int) -> Any:
    value: Any = 1
    for level in range(levels):
        value = [value] if level % 2 else {"a": value}
    return value


class Generator:
    """Each method of OPTIONS returns a few related options. Most values are valid, so that one fault hides no other."""

    def __init__(self, seed: int, file: Any) -> None:
        self.chance = random.Random(seed)
        self.seed = seed
        self.file = file

    def pick(self, *choices: Any) -> Any:
        return self.chance.choice(choices)

    def mostly(self, usual: Any, *others: Any) -> Any:
        return usual if self.chance.random() < 0.7 else self.pick(*others)

    def some(self, **options: Any) -> dict[str, Any]:
        return {name: value for name, value in options.items() if self.chance.random() < 0.6}

    def text(self, bytes_max: int) -> Any:
        sized = "é" * (bytes_max // 2) + self.pick("", "x")
        return self.mostly(self.pick("a", "b", "c d"), sized, sized, "", "a\nb", "\x7f", "${{ x }}", 7, None)

    def number(self, most: int) -> Any:
        return self.mostly(self.pick(1, 2), 0, -1, most, most + 1, 2.0, 1.5, "1", True, 2**64)

    def texts(self, count_max: int, value_bytes_max: int) -> dict[Any, Any]:
        if self.chance.random() < 0.2:
            return {f"k{index}": "v" for index in range(count_max + self.pick(0, 1))}
        return {self.text(128): self.text(value_bytes_max) for _ in range(self.pick(1, 2))}

    def mutated(self, text: str, letters: str) -> str:
        while self.chance.random() < 0.4:
            at = self.chance.randrange(len(text) + 1)
            text = text[:at] + self.pick("", *letters) + text[at + self.pick(0, 1) :]
        return text

    def duration(self) -> Any:
        return self.mostly(self.pick(1, 60, 300), 0.5, "3650d", "3651d", -1)

    def names(self) -> dict[str, Any]:
        name, size = self.pick(("title", 256), ("description", 65536), ("stage", 128), ("queue", 128))
        return {name: self.text(size), **self.some(priority=self.number(2**31 - 1))}

    def maps(self) -> dict[str, Any]:
        name, count = self.pick(("labels", 32), ("worker_selector", 32), ("prefer", 8), ("annotations", 64))
        halves = {"a": "x" * 32767, "b": "x" * self.pick(32767, 32768)}
        return self.mostly({name: self.texts(count, 256)}, {"annotations": halves})

    def capabilities(self) -> dict[str, Any]:
        return {"required_capabilities": self.mostly([self.text(128), self.text(128)], ["a"] * 32, ["a"] * 33)}

    def retries(self) -> dict[str, Any]:
        options = {"backoff": self.duration(), "backoff_max": self.duration(), "max_attempts": self.number(1000)}
        return self.some(**options, backoff_multiplier=self.pick(1, 100), backoff_jitter=self.pick(0.5, 1))

    def times(self) -> dict[str, Any]:
        names = "run_timeout", "queue_timeout", "total_timeout", "delay", "retention"
        return {self.pick(*names): self.duration() for _ in range(2)}

    def start(self) -> dict[str, Any]:
        day = self.pick(
            "2030-01-31", "2030-04-30", "2032-02-29", "2100-02-29", "2400-02-29", "1971-01-01", "1968-01-01"
        )
        clock = self.pick("T09:00", " 23:59:60", "t00:00:00.1234") + self.pick("Z", " z", "+01:00", "-0130", "+23")
        return {"start_at": self.mutated(day + clock, "012369-: ")}

    def keys(self) -> dict[str, Any]:
        unique = self.some(
            lasting=self.mostly("waiting", "active", "ALWAYS", "ever", "", 1),
            on_conflict=self.mostly("return", "reject", "ignore"),
            for_ms=self.number(3650 * 86_400_000),
            is_serial=self.mostly(False, True, 1),
        )
        fairness = {"fair_key": self.text(128), "fair_weight": self.number(1000)}
        return self.pick(fairness, {"unique": {**unique, **self.mostly({"key": str(self.seed)}, {}, {"keys": "1"})}})

    def limits(self) -> dict[str, Any]:
        uses = [{"name": self.text(128), **self.some(key=self.text(256), units=self.number(10**6))} for _ in range(2)]
        short = [self.pick("a", "a:", "a:1", "a:1=2", "b") for _ in range(2)]
        return {"limits": self.pick(uses, short, short, list("abcdefghi"[: self.pick(8, 9)]))}

    def amount(self) -> str:
        def term() -> str:
            number = self.mostly(self.pick("1", "0.5"), "1.", "0.1234", "0.12345", "90", "91", "100", "101", "0")
            unit = self.mostly(self.pick("", "Gi", "MB"), "m", " K", "TiB", "TB", "kB", "KB", "b")
            return self.mostly(number + unit, "attempt", "2 ^ attempt", "0^attempt", str(10**14 + self.pick(0, 1)))

        total = "".join(term() + self.pick(" + ", "*") for _ in range(self.pick(0, 0, 1, 2))) + term()
        text = self.mostly(total, f"min({total}, {term()})", "all", "${{ 1 }}", "1" + " " * self.pick(1023, 1024))
        return self.mostly(text, self.mutated(text, " .,()^m1"))

    def resources(self) -> dict[str, Any]:
        name = self.mostly(self.pick("cpus", "memory"), "a/b.c-d_", "a b", "é", "x" * 64, "x" * 65, "")
        amounts = {name: self.amount()}
        if self.chance.random() < 0.1:
            amounts = {f"r{index}": "1" for index in range(self.pick(16, 17))}
        return {"resources": self.mostly(amounts, {"variants": [amounts] * self.pick(1, 2, 8, 9)})}

    def trace(self) -> dict[str, Any]:
        state = self.mostly("a=b,c=d e", ",".join(["a=b"] * self.pick(32, 33)), "a=" + "b" * self.pick(510, 511))
        parent = self.mostly(TRACE, self.mutated(TRACE, "0gA-"), TRACE.replace(self.pick("a", "b"), "0"), "")
        return {"trace_parent": parent, "trace_state": self.mutated(state, " ,=\té")}

    def path(self) -> str:
        long = "x" * self.pick(255, 256), "./" + "abc/" * 255 + self.pick("abcd/", "abcde")
        return self.mutated(self.mostly(self.pick("a", "a/b", "./c/", "a-b"), *long, "../a", "${{ x }}"), "./\0")

    def files(self) -> dict[str, Any]:
        source = self.mostly(self.file, self.file, "${{ x }}", {"external": "/data"})
        return {"files": {self.path(): source for _ in range(self.pick(1, 2))}}

    def outputs(self) -> dict[str, Any]:
        glob = {"glob": self.mutated(self.pick("*.txt", "[ab]/[!c]", "[]]", "[[]x", "[[:alpha:]]"), "[]!^:/")}
        output = self.mostly(self.pick(self.path(), glob, glob), {}, {"path_template": "a"}, {"path": "a", "always": 1})
        return {"outputs": self.mostly({self.text(128): output}, {str(n): "a" for n in range(self.pick(32, 33))})}

    def payload(self) -> dict[str, Any]:
        value = self.pick(
            "text", b"\xff", {"a": 1}, None, {"base64": self.pick("?", "YQ")}, nested(self.pick(200, 201))
        )
        return {"payload": value, **self.some(content_type=self.pick("text/plain", "a+json", self.text(128)))}

    def array(self) -> dict[str, Any]:
        def records() -> list[Any]:
            return [{"a": self.mostly(self.pick("x", "y", 1), True, 1.5, ".x", "x/y", None, [])} for _ in range(2)]

        deep = [nested(self.pick(62, 63, 64, 199, 200))]
        axes = {self.mostly("a", ""): self.mostly(["x", 1], [], "x", deep), **self.some(b=[1])}
        many = {str(n): [1] for n in range(self.pick(16, 17))}, range(10**6 + 1), range(2**63 - 1, 2**63 + 1)
        options = {"items": self.mostly(self.pick(records(), axes, range(3)), [], {}, "${{ x }}", deep, *many)}
        further = {
            "exclude": self.pick([], [{"a": "x"}], [{"a": "x"}, {"a": 1.0}], [{"b": True}], [{}], [1], "x"),
            "include": self.pick([], records(), deep, 1),
            "name_by": self.mostly("a", "b"),
            "max_parallel": self.number(2**32 - 1),
            "max_failures": self.pick(self.number(2**32 - 1), "100%", "101%"),
            "queue_timeout": 60,
        }
        return options | {name: value for name, value in further.items() if self.chance.random() < 0.2}

    OPTIONS = (names, maps, capabilities, retries, times, start, keys, limits, trace, files, outputs, payload)
    OPTIONS += (resources, resources, array, array)


def requests_of(seeds: range, file: Any) -> Iterator[tuple[int, bytes]]:
    """The request of each seed whose options the SDK itself accepts. ``file`` is a reference to a file on the node."""
    for seed in seeds:
        generator, options = Generator(seed, file), {}
        for _ in range(generator.pick(1, 1, 2)):
            options.update(generator.pick(*Generator.OPTIONS)(generator))
        payload = options.pop("payload", "text")
        try:
            yield seed, encode(call.with_options(**options).spec_of((payload,), {}))
        except InvalidArgumentError, TypeError:
            continue


def uploaded_file() -> Any:
    """A reference to a file on the default client's node."""
    return File(__file__).reference()


if __name__ == "__main__":
    first, count = map(int, sys.argv[1:])
    for _, request in requests_of(range(first, first + count), uploaded_file()):
        sys.stdout.buffer.write(request + b"\n")
