"""Random pipelines of shell steps, and random edits that know which steps they reach.

Every step writes all that it was given into its result, so a stale result has other bytes.
"""

import itertools
import json
import random
from dataclasses import dataclass, field

MACHINES = ("arm", "x86")
ARRAYS = ("list", "folder", "stage")
POSITIONS = ("HIVE_ITEM_INDEX", "HIVE_ITEM_COUNT")


@dataclass(eq=False)
class Step:
    """A step hands its result over by its kind: it prints it, declares a file, or writes it into a shared folder.

    Arrays declare a file. They run over a list, a folder, or the files of their ``source``.
    """

    tag: str  # stands for the step in $RUNS, and survives a new name
    name: str
    kind: str
    word: str
    needs: list = field(default_factory=list)
    source: str = ""
    parameter: str = ""
    machine: str = ""
    variable: str = ""
    reads_input: bool = False
    reads_by_template: bool = False
    priority: int = 0
    comment: str = ""
    lists_paths: bool = False  # it passes on the paths of external inputs, instead of their content


@dataclass
class Edit:
    name: str
    steps: list = field(default_factory=list)  # that may run as a whole
    renamed: list = field(default_factory=list)
    arrays: list = field(default_factory=list)  # whose items have changed
    new_item: str = ""


class Pipeline:
    def __init__(self, seed):
        self.seed = seed
        self.random = random.Random(seed)
        self._words = (f"w{number}" for number in itertools.count(99_999, -1))  # a later one sorts first
        self.parameters = {"p": self.word(), "q": self.word(), "machine": MACHINES[0]}
        self.input = self.word()
        self.items = {kind: sorted(self.word() for _ in range(2)) for kind in ("list", "folder")}
        self.steps = []
        for kind in ("print", "print", "shared"):
            self._add(kind, [])
        self._add("file", self.steps)
        self._add(self.random.choice(ARRAYS[:2]), self._some(0, 1))
        for kind in ["stage", *self.random.choices(["print", "file", *ARRAYS], k=self.random.randint(0, 2))]:
            self._add(kind, self._some(0, 1 if kind in ARRAYS else 3))
        self._add("file", self.steps[-2:])
        self._order = list(self.steps)

    def word(self):
        return next(self._words)

    def _some(self, least, most):
        return self.random.sample(self.steps, self.random.randint(least, most))

    def _add(self, kind, needs):
        choice = self.random.choice
        step = Step(f"t{len(self.steps)}", f"s{len(self.steps)}", kind, self.word())
        if kind == "stage":
            step.source = choice([one.name for one in self.steps if one.kind in ARRAYS])
        step.needs = [one.name for one in needs if one.name != step.source]
        step.parameter = choice(["", "", "p", "q"])
        step.reads_input = choice([False, False, True])
        step.reads_by_template = kind == "stage" or choice([False, False, True])
        # The cache cannot restore a shared folder, so such a step must never return to an earlier key.
        if kind != "shared":
            step.machine = choice(["", "", *MACHINES, "${{ params.machine }}"])
            step.variable = choice(["", "", "", "HIVE_STEP", *(POSITIONS if kind in ARRAYS else ())])
        self.steps.append(step)

    def named(self, name):
        return next(step for step in self.steps if step.name == name)

    def size_of(self, name):
        """How many commands the step stands for."""
        step = self.named(name)
        return self.size_of(step.source) if step.source else len(self.items.get(step.kind, [step]))

    def arguments(self):
        return {**self.parameters, "list": json.dumps(self.items["list"]), "folder": "@items", "input": "@in"}

    def files(self):
        """The content of the files that the arguments name, by path."""
        return {"in": self.input, **{f"items/{item}": f"{item}\n" for item in self.items["folder"]}}

    def document(self, shared, *, is_cached):
        """The plan. Its result lists every step's output, or the SHA-256 of its files."""
        parameters = {name: {"type": "string"} for name in self.parameters}
        parameters.update(list={"type": "list"}, folder={"type": "object"}, input={"type": "object"})
        results = [
            f"steps.{step.name}." + ("output" if step.kind in ("print", "shared") else "files.out")
            for step in self.steps
        ]
        return {
            "name": "generated",
            "params": parameters,
            "defaults": {"retry": {"max_attempts": 1}},
            "steps": [{**self._written(step, shared), "cache": is_cached} for step in self._order],
            "result": f"[{', '.join(results)}]",
        }

    def _written(self, step, shared):
        files, lines = self._inputs(step, shared)
        written = {"name": step.name, "needs": list(step.needs), "priority": step.priority, "files": files}
        item = "item=-"
        if step.kind == "list":
            written["foreach"], item = "${{ params.list }}", "item=${{ item }}"
        elif step.kind in ARRAYS:
            written["foreach"] = template(f"steps.{step.source}.files.out" if step.source else "params.folder")
            written["needs"] += [step.source] if step.source else []
            files["item"], item = "${{ item }}", "read item < item"
            lines.append("cat item")
        if step.machine:
            written["worker_labels"] = {"machine": step.machine}
            lines.append("echo $MACHINE")
        target = {"print": "| cksum", "shared": f"> {shared}/{step.tag}"}.get(step.kind, "> out")
        if target == "> out":
            written["outputs"] = {"out": "out"}
        # Naming the shared folder also keeps the keys of different histories apart.
        start = f"set -e; test -d {shared}; {item}; echo {step.tag} $item >> $RUNS"
        return {**written, "run": f"{start}; {{ echo $item; {'; '.join(lines)}; }} {target}"}

    def _inputs(self, step, shared):
        """The step's input files, and the commands that print all its inputs."""
        files, lines = {}, [f"echo {step.word}"]
        if step.parameter:
            lines.append("echo " + template(f"params.{step.parameter}"))
        if step.variable:
            lines.append(f"echo ${step.variable}")
        if step.reads_input:
            files["input"] = "${{ params.input }}"
            lines.append("cat input")
        if step.needs and not step.reads_by_template:
            lines.append("cat $HIVE_INPUTS_INDEX")
        for need in map(self.named, step.needs):
            if need.kind == "shared":
                lines.append(f"cat {shared}/{need.tag}")
            elif need.kind != "print":
                files[need.tag] = template(f"steps.{need.name}.files.out")
                lines.append(f"cksum {need.tag}" + ("/*/out" if need.kind in ARRAYS else ""))
            elif step.reads_by_template:
                lines.append("echo " + template(f"steps.{need.name}.output"))
            else:
                lines.append(f"cat $HIVE_INPUTS_DIR/{need.name}")
        return files, lines

    def may_run(self, edit, *, is_cached):
        """The tags of the steps that the edit reaches, and "TAG ITEM" where it reaches only one item."""
        whole, partly = set(), set()
        for step in self.steps:
            needs = set(map(self.named, step.needs))
            source = self.named(step.source) if step.source else None
            has_new_items = step in edit.arrays or source in partly
            if (
                step in edit.steps
                or source in whole
                or needs & {*whole, *partly, *edit.renamed}
                or (step in edit.renamed and (not is_cached or step.variable == "HIVE_STEP"))
                or (has_new_items and (not is_cached or step.variable in POSITIONS))
            ):
                whole.add(step)
            elif has_new_items:
                partly.add(step)
        return {step.tag for step in whole} | {f"{step.tag} {edit.new_item}" for step in partly}

    def edits(self):
        """Makes one edit of each kind, in random order."""
        kinds = [getattr(self, name) for name in dir(self) if name.startswith("_edit_")]
        self.random.shuffle(kinds)
        return (make() for make in kinds)

    def _edit_command(self):
        step = self.random.choice(self.steps)
        step.word = self.word()
        return Edit("command", [step])

    def _edit_input(self):
        self.input = self.word()
        return Edit("input", [step for step in self.steps if step.reads_input])

    def _edit_parameter(self):
        name = self.random.choice("pq")
        self.parameters[name] = self.word()
        return Edit("parameter", [step for step in self.steps if step.parameter == name])

    def _edit_label(self):
        step = self.random.choice([step for step in self.steps if step.machine] or self.steps[:1])
        if "params" not in step.machine:
            step.machine = other_machine(step.machine)
            return Edit("label", [step])
        self.parameters["machine"] = other_machine(self.parameters["machine"])
        return Edit("label by parameter", [step for step in self.steps if "params" in step.machine])

    def _edit_name(self):
        renamed = self.random.choice(self.steps)
        old, renamed.name = renamed.name, self.word()
        for step in self.steps:
            step.needs = [renamed.name if name == old else name for name in step.needs]
            step.source = renamed.name if step.source == old else step.source
        return Edit("name", renamed=[renamed])

    def _edit_two_names(self):
        first, second = self.steps[:2]
        first.name, second.name = second.name, first.name
        return Edit("swapped names", renamed=[first, second])

    def _edit_first_item(self):
        return self._change_items("new first item", lambda items, new: [new, *items])

    def _edit_other_items(self):
        changes = {
            "removed item": lambda items, _: items[1:],
            "replaced item": lambda items, new: [*items[:-1], new],
            "reversed items": lambda items, _: items[::-1],
        }
        return self._change_items(*self.random.choice(list(changes.items())))

    def _change_items(self, name, change):
        kind, new = self.random.choice([step.kind for step in self.steps if step.kind in self.items]), self.word()
        self.items[kind] = change(self.items[kind], new)
        return Edit(name, arrays=[step for step in self.steps if step.kind == kind], new_item=new)

    def _edit_priority(self):
        self.random.choice(self.steps).priority += 1
        return Edit("priority")

    def _edit_order(self):
        """A step gets its inputs in the plan's order."""
        self.random.shuffle(self._order)
        return Edit("order", [step for step in self.steps if len(step.needs) + bool(step.source) > 1])


class SheetPipeline(Pipeline):
    """The list is a sheet with a column that no step reads. Each row names a file, which is uploaded or external."""

    def __init__(self, seed, *, is_external):
        super().__init__(seed)
        self.is_external = is_external
        self.note = self.word()
        self.data = {}  # by item, once it has been edited
        if not self._lists():
            next(step for step in self.steps if step.kind == "folder").kind = "list"
        for step in self._with_outputs():
            step.lists_paths = is_external and self.random.choice([False, True])

    def _with_outputs(self):
        return [step for step in self.steps if step.kind in ("file", *ARRAYS)]

    def _lists(self):
        return [step for step in self.steps if step.kind == "list"]

    def arguments(self):
        return {**super().arguments(), "list": "@sheet.csv", "input": "in" if self.is_external else "@in"}

    def files(self):
        rows = "".join(f"{item},data/{item},{self.note}\n" for item in self.items["list"])
        data = {f"data/{item}": self.data.get(item, item) for item in self.items["list"]}
        return {**super().files(), **data, "sheet.csv": f"id,data,note\n{rows}"}

    def document(self, shared, *, is_cached):
        plan = super().document(shared, is_cached=is_cached)
        plan["params"]["list"]["columns"] = {"id": "string", "data": "external" if self.is_external else "file"}
        if self.is_external:
            plan["params"]["input"]["type"] = "external"
        return plan

    def _written(self, step, shared):
        written = super()._written(step, shared)
        return {**written, "run": written["run"].replace(template("item"), template("item.id")) + step.comment}

    def _inputs(self, step, shared):
        files, lines = super()._inputs(step, shared)
        if step.kind == "list":
            lines.append(("echo @" if step.lists_paths else "cat ") + template("item.data"))
        if step.lists_paths and step.reads_input:
            lines[lines.index("cat input")] = "echo @$(readlink input)"
        earlier = [need for need in map(self.named, step.needs) if need in self._with_outputs()]
        paths = [need.tag + ("/*/out" if need.kind in ARRAYS else "") for need in earlier]
        for path in [*paths, "item"] if step.source else paths:
            lines.append(f"sed -n /^@/p {path}" if step.lists_paths else f"sed -n s/^@//p {path} | xargs cat /dev/null")
        return files, lines

    def may_run(self, edit, *, is_cached):
        if is_cached and edit.name == "comment":  # its outputs stay the same
            return {step.tag for step in edit.steps}
        # Once any external input has changed, a rerun reuses no step that gets one.
        if self.is_external and not is_cached and edit.name in ("data", "input"):
            edit = Edit(edit.name, [step for step in self.steps if step.reads_input or step.kind == "list"])
        return super().may_run(edit, is_cached=is_cached)

    def _edit_comment(self):
        step = self.random.choice(self._with_outputs()[:-1])
        step.comment = f" # {self.word()}"
        return Edit("comment", [step])

    def _edit_data(self):
        item = self.random.choice(self.items["list"])
        self.data[item] = self.word()
        return Edit("data", arrays=self._lists(), new_item=item)

    def _edit_note(self):
        self.note = self.word()
        return Edit("unread column", arrays=self._lists())


def template(expression):
    return "${{ " + expression + " }}"


def other_machine(machine):
    return MACHINES[machine == MACHINES[0]]
