"""Random pipelines over external inputs, and a model that says exactly which commands an edit runs.

Every command writes a checksum of all that it was given, so a stale result has other bytes. No edit returns to an
earlier state, so every command that an edit reaches must run.
"""

import itertools
import os
import random
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pipeline_generator import template

Document = dict[str, Any]
CONTROLS = {"t1": "c1", "t2": "c2", "c1": "", "c2": ""}
ARRAYS = ("rows", "sub-plans", "inbox", "stage", "pairs")
OUT = {"out": "out"}


@dataclass(eq=False)
class Step:
    """A step declares its result as a file, or leaves it in a shared folder.

    Later steps find that one by the name that the step prints ("value"), or know where it is ("order").
    """

    tag: str
    kind: str
    hands: str
    needs: list[Step] = field(default_factory=list)
    source: Step | None = None  # the array whose single items a stage or a pair reads
    reads: str = ""  # "ref.fa", which is external, or "feed", which is not declared
    is_cached: bool = True
    is_nested: bool = False  # its sub-plan runs another one


@dataclass
class Command:
    """One run of a step, an item or a step of a sub-plan."""

    tag: str
    item: str
    inputs: list[str]  # the paths that it reads
    sources: list[Command]  # whose work it reads
    follows: list[Command]  # whose every run makes it run
    is_cached: bool = True

    @property
    def line(self) -> str:
        return f"{self.tag} {self.item}"


@dataclass
class Edit:
    name: str
    changed: str = ""  # the path or tag whose content is new
    commented: str = ""  # the tag of a command that has another text, and the same result


class GuardedPipeline:
    def __init__(self, seed: int, folder: Path) -> None:
        self.random, self.folder = random.Random(seed), folder
        self._words = (f"w{number}" for number in itertools.count(99_999, -1))  # a later one sorts first
        self.controls = dict(CONTROLS)
        self.inbox = [self.word(), self.word()]
        self.words: dict[str, str] = {}
        self.comments: dict[str, str] = {}
        self.steps: list[Step] = []
        index = self._add("single", "file", reads="ref.fa")
        load = self._add("single", self.random.choice(["value", "order"]), reads="feed", is_cached=False)
        self._add("single", "file", needs=[load])
        self._add("single", "file", reads="feed", is_cached=False)
        self._add("single", "value", needs=self._some(1), reads=self.random.choice(["", "ref.fa"]))
        samples = self._add("sub-plans", "file", needs=[index, *self._some(1)], is_nested=seed % 2 == 0)
        rows = self._add("rows", self._any_way(), needs=self._some(1), is_cached=self.random.random() < 0.75)
        self._add("inbox", "file", needs=self._some(1))
        stage = self._add("stage", self._any_way(), source=self.random.choice([rows, rows, samples]))
        self._add("pairs", "file", source=self.random.choice([s for s in (samples, rows, stage) if s.hands == "file"]))
        for _ in range(2):
            self._add("single", self._any_way(), needs=self.random.sample(self.steps, 2))
        for path in ("ref.fa", "ref.fa.fai", "feed", *self._data_paths()):
            self._write(path)
        self._write_sheet()

    def word(self) -> str:
        return next(self._words)

    def _any_way(self) -> str:
        return self.random.choice(["file", "file", "value", "order"])

    def _some(self, most: int) -> list[Step]:
        singles = [step for step in self.steps if step.kind == "single"]
        return self.random.sample(singles, self.random.randint(0, most))

    def _add(self, kind: str, hands: str, **more: Any) -> Step:
        step = Step(f"s{len(self.steps)}", kind, hands, **more)
        step.needs = list(dict.fromkeys(step.needs))
        self.steps.append(step)
        for tag in (f"{step.tag}-trim", step.tag) if kind == "sub-plans" else (step.tag,):
            self.words[tag] = self.word()
        return step

    def _data_paths(self) -> list[str]:
        return [*(f"data/{name}.fq" for name in self.controls), *(f"inbox/{name}" for name in self.inbox)]

    def _write(self, path: str) -> None:
        """Every content has the same size."""
        (self.folder / path).parent.mkdir(exist_ok=True)
        (self.folder / path).write_text(self.word() + "\n")

    def _write_sheet(self) -> None:
        rows = "".join(f"{name},data/{name}.fq,{control}\n" for name, control in self.controls.items())
        (self.folder / "sheet.csv").write_text(f"id,reads,control\n{rows}")

    def arguments(self) -> dict[str, str]:
        return {"sheet": "@sheet.csv", "ref": "ref.fa", "inbox": "inbox"}

    def document(self, shared: Path, *, is_cached: bool) -> Document:
        """The plan. Its result lists every step's file, or null."""
        columns = {"id": "string", "reads": "external", "control": {"type": "string", "optional": True}}
        external = {"type": "external"}
        results = [f"steps.{step.tag}.files.out" if step.hands == "file" else "null" for step in self.steps]
        return {
            "name": "generated",
            "params": {"sheet": {"type": "list", "columns": columns}, "ref": external, "inbox": external},
            "defaults": {"retry": {"max_attempts": 1}},
            "steps": [self._written(step, shared, is_cached=is_cached and step.is_cached) for step in self.steps],
            "result": f"[{', '.join(results)}]",
        }

    def _written(self, step: Step, shared: Path, *, is_cached: bool) -> Document:
        written: Document = {"name": step.tag, "needs": [need.tag for need in step.needs]}
        # The values that the step takes, and the command that prints what each stands for. `%` is the value.
        reads = [self._read_whole(need, shared) for need in step.needs]
        item = template("item.id") if step.kind in ARRAYS else "-"
        if step.reads:
            reads.append(("params.ref", "cat % %.fai") if step.reads == "ref.fa" else ("", f"cat {self.folder}/feed"))
        if step.kind in ("rows", "sub-plans"):
            written.update(foreach=template("params.sheet"), name_by="id")
        if step.kind == "sub-plans":
            return {**written, **self._sub_plan(step, reads, shared, is_cached=is_cached)}
        if step.kind == "rows":
            reads.append(("item.reads", "cat %"))
        elif step.kind == "inbox":
            written["foreach"], item = template("params.inbox"), f"$(basename {template('item')})"
            reads.append(("item", "cat %"))
        elif step.source and step.kind == "stage":
            written["items_of"], earlier = step.source.tag, f"steps.{step.source.tag}.item"
            ways = {
                "file": (f"{earlier}.files.out", "cat %"),
                "value": (f"{earlier}.output", f"cat {shared}/%"),
                "order": ("item.id", f"cat {shared}/{step.source.tag}.%"),
            }
            reads.append(ways[step.source.hands])
        elif step.source:
            written["needs"].append(step.source.tag)
            written.update(foreach=template("params.sheet.filter(row, row.control != null)"), name_by="id")
            reads += [(f"steps.{step.source.tag}.item_files[item.{one}].out", "cat %") for one in ("id", "control")]
        return {**written, **self._command(step.tag, item, reads, step.hands, shared), "cache": is_cached}

    @staticmethod
    def _read_whole(need: Step, shared: Path) -> tuple[str, str]:
        is_array = need.kind in ARRAYS
        if need.hands == "file":
            return f"steps.{need.tag}.files.out", "cat %/*/out" if is_array else "cat %"
        if need.hands == "order":
            return "", f"cat {shared}/{need.tag}.*"
        return f"steps.{need.tag}." + ("results[0].output" if is_array else "output"), f": %; cat {shared}/{need.tag}.*"

    def _command(self, tag: str, item: str, reads: list[tuple[str, str]], hands: str, shared: Path) -> Document:
        lines = [f"echo {self.words[tag]} $item", *(line.replace("%", template(value)) for value, line in reads)]
        # Naming the shared folder also keeps the keys of different histories apart.
        run = f"test -d {shared}; item={item}; echo {tag} $item >> $RUNS; {{ {'; '.join(lines)}; }} | cksum > "
        comment = self.comments.get(tag, "")
        if hands == "file":
            return {"run": f"{run}out{comment}", "outputs": OUT}
        return {"run": f"{run}{shared}/{tag}.$item; echo {tag}.$item{comment}"}

    def _sub_plan(self, step: Step, reads: list[tuple[str, str]], shared: Path, *, is_cached: bool) -> Document:
        """Its first step reads only the sample. The second reads that step's file, and all needs of the caller."""
        passed = {"id": "item.id", "reads": "item.reads", **{f"p{i}": one for i, (one, _) in enumerate(reads) if one}}
        inner = [("steps.trim.files.out", "cat %"), *((one and f"params.p{i}", x) for i, (one, x) in enumerate(reads))]
        item = template("params.id")
        trim = self._command(f"{step.tag}-trim", item, [("params.reads", "cat %")], "file", shared)
        last = self._command(step.tag, item, inner, "file", shared)
        outputs = {"out": "steps.last.files.out"}
        steps = [{"name": "trim", **trim}, {"name": "last", "needs": "trim", **last}]
        plan = {"steps": [{**one, "cache": is_cached} for one in steps], "outputs": outputs}
        if step.is_nested:
            again = {name: template(f"params.{name}") for name in passed}
            plan = {"steps": [{"name": "last", "params": again, "plan": plan}], "outputs": outputs}
        return {"params": {name: template(value) for name, value in passed.items()}, "plan": plan}

    def _items(self, step: Step) -> list[str]:
        if step.kind == "pairs":
            return [name for name, control in self.controls.items() if control]
        return {"single": ["-"], "inbox": self.inbox}.get(step.kind, list(self.controls))

    def _commands(self) -> Iterator[Command]:
        """All commands, each after its sources."""
        made: dict[Step, dict[str, Command]] = {}
        for step in self.steps:
            made[step] = {}
            for item in self._items(step):
                taken = [(need, one) for need in step.needs for one in made[need].values()]
                if step.source:
                    names = [item, self.controls[item]] if step.kind == "pairs" else [item]
                    taken += [(step.source, made[step.source][name]) for name in names]
                sources = [one for _, one in taken]
                follows = [one for need, one in taken if need.hands != "file"]
                own = {"rows": f"data/{item}.fq", "inbox": f"inbox/{item}"}.get(step.kind, step.reads)
                if step.kind == "sub-plans":
                    sources.append(Command(f"{step.tag}-trim", item, [f"data/{item}.fq"], [], follows))
                    yield sources[-1]
                made[step][item] = Command(step.tag, item, [own] if own else [], sources, follows, step.is_cached)
                yield made[step][item]

    def must_run(self, edit: Edit) -> list[str]:
        """The sorted lines "TAG ITEM" of exactly the commands that run after the edit."""
        changed: set[str] = set()
        ran: set[str] = set()
        for one in self._commands():
            if edit.changed in (one.tag, *one.inputs) or any(source.line in changed for source in one.sources):
                changed.add(one.line)
            is_forced = not one.is_cached or any(need.line in ran for need in one.follows)
            if one.line in changed or is_forced or one.tag == edit.commented:
                ran.add(one.line)
        return sorted(ran)

    def edits(self) -> Iterator[Edit]:
        """Makes one edit of each kind, in random order."""
        kinds = [getattr(self, name) for name in dir(self) if name.startswith("_edit_")]
        self.random.shuffle(kinds)
        return (make() for make in kinds)

    def _rewrite(self, name: str, path: str) -> Edit:
        self._write(path)
        return Edit(name, changed=path)

    def _edit_command(self) -> Edit:
        tag = self.random.choice(list(self.words))
        self.words[tag] = self.word()
        return Edit(f"command of {tag}", changed=tag)

    def _edit_comment(self) -> Edit:
        tag = self.random.choice(list(self.words))
        self.comments[tag] = f" # {self.word()}"
        return Edit(f"comment of {tag}", commented=tag)

    def _edit_sample(self) -> Edit:
        return self._rewrite("one sample of a pair", f"data/{self.random.choice(list(CONTROLS))}.fq")

    def _edit_new_sample(self) -> Edit:
        name = self.word()
        self.controls = {name: "c1", **self.controls}
        self._write_sheet()
        return self._rewrite("new sample", f"data/{name}.fq")

    def _edit_reference(self) -> Edit:
        self._write(self.random.choice(["ref.fa", "ref.fa.fai"]))
        return Edit("reference or its index", changed="ref.fa")

    def _edit_swap(self) -> Edit:
        path = self.random.choice(["ref.fa", *self._data_paths()])
        before = (self.folder / path).stat()
        edit = self._rewrite(f"{path} with the same size and time", path)
        os.utime(self.folder / path, ns=(before.st_atime_ns, before.st_mtime_ns))
        return edit

    def _edit_time(self) -> Edit:
        for path in ("ref.fa", *self._data_paths()):
            os.utime(self.folder / path)
        return Edit("only the times")

    def _edit_neighbor(self) -> Edit:
        for path in ("ref.log", "data/t1.yaml"):
            self._write(path)
        return Edit("neighbors with the same stem")

    def _edit_inbox(self) -> Edit:
        self.inbox.append(self.word())
        return self._rewrite("new file in the listed folder", f"inbox/{self.inbox[-1]}")

    def _edit_feed(self) -> Edit:
        return self._rewrite("data of the uncached loads", "feed")
