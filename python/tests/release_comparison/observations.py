"""Describes a task as lines of text, without what timing or the node's ids decide."""

import json
import re

FINAL_STATES = ("completed", "failed", "canceled")
_UNSTABLE_FIELDS = {"id", "at", "due_at", "opened_at", "closed_at", "worker_id", "attempt", "by", "traceback", "$file"}
_END = re.compile(r"(\S+) (completed|failed|canceled) (\{.*)")
# Release 1.2.0 was silent in these cases.
_NEW_WARNING = re.compile(
    "has not awaited these children|returned without awaiting it|which counts as its result|without any cleanup step"
    "|has left behind has taken it|the call stays canceled|although the entity lives on"
)
_NEW_ADVICE = "; a field's changed default, a default_factory and a new keyword count as differences too"
_JOURNAL_FIELDS = ("generation", "untaken_signals", "needed")


def _text(value):
    """Empty fields of a task or an entry are left out, but not those of the user's values."""

    def stable(fields):
        return {name: one for name, one in fields.items() if name not in _UNSTABLE_FIELDS}

    if isinstance(value, dict):
        value = {name: one for name, one in value.items() if one or name in ("value", "result")}
    return json.dumps(json.loads(json.dumps(value), object_hook=stable), sort_keys=True).replace(_NEW_ADVICE, "")


def _name_of(entry):
    return "{kind} {name}#{count}".format(**entry["key"])


class Observation:
    """`task` is as the node lists it, with its result."""

    def __init__(self, api, task):
        self.id = task["id"]
        self.status = task["status"]
        self.has_ended = self.status["state"] in FINAL_STATES
        self._api = api
        self._result = task.get("result", {}).get("payload")
        self._page = page = self._read("journal")["journal"]
        self.entries = page.get("entries", [])
        while token := page.get("next_page_token"):
            page = self._read(f"journal?page_token={token}")["journal"]
            self.entries += page["entries"]
        self._names = {one["number"]: _name_of(one) for one in self.entries if one.get("number")}
        asked = [] if self.has_ended else self._read("journal?only_asked=true")["journal"].get("entries", [])
        self.asked = sorted((one["key"]["kind"], one["key"]["name"], one["key"]["count"]) for one in asked)

    def _read(self, part):
        return self._api.get(f"/tasks/{self.id}/{part}")

    def aliases(self, name):
        """The name that stands for the task's id, and for the random part of its step keys."""
        seed = self._page.get("step_key_prefix", "").partition("/")[0]
        return {seed or self.id: f"{name}-seed", self.id: name}

    def state(self):
        status, journal = self.status, self.status.get("journal", {})
        fields = {name: status.get(name) for name in ("reason", "reason_text", "error", "failures")}
        fields |= {name: journal.get(name) for name in _JOURNAL_FIELDS}
        if self._awaits_cleanup():
            del fields["needed"]
        fields["failed_entry"] = self._names.get(journal.get("failed_number"))
        fields["asked"] = ["{} {}#{}".format(*key) for key in self.asked]
        if "published" in status:
            fields["published"] = self._read("published").get("values")
        return f"{status['state']} {_text({**fields, 'result': self._result})}"

    def _awaits_cleanup(self):
        """An ended function is woken once for all such children. In release 1.2.0, TypeScript woke it for each."""
        children = [one for one in self.entries if one["key"]["kind"] == "call" and not one.get("outcome")]
        return any(one.get("is_withdrawing") or one.get("is_shielded") for one in children) and not self.asked

    def journal(self):
        """An open signal is left out, because it only shows that some attempt was suspended during that wait."""
        for entry in self.entries:
            if entry.get("outcome") or entry["key"]["kind"] != "signal":
                yield f"entry {_name_of(entry)} {_text({**entry, 'key': None})}"

    def output(self):
        """The stream, and the runtime's warnings. Timing decides how many attempts repeat a warning."""
        if "stream" in self.status:
            yield "stream " + _text([item.get("value", item["kind"]) for item in self._read("stream").get("items", [])])
        if self.status.get("log_bytes"):
            log = self._api.raw("GET", f"/tasks/{self.id}/logs").decode(errors="replace").replace(_NEW_ADVICE, "")
            warnings = {line for line in log.splitlines() if line.startswith("hive: ")}
            yield from sorted(f"log {line}" for line in warnings if not _NEW_WARNING.search(line))


def have_same_outcome(lines, others):
    """Whether two recordings have the same effects, and the same ends for the tasks that have ended in both."""
    (effects, ends), (other_effects, other_ends) = _outcome_of(lines), _outcome_of(others)
    return effects == other_effects and all(other_ends.get(task, end) == end for task, end in ends.items())


def _outcome_of(lines):
    effects = sorted(line for line in lines if "effect" in line.split()[:2])
    ends = {end[1]: (end[2], json.loads(end[3])["result"]) for end in map(_END.fullmatch, lines) if end}
    return effects, ends


def anonymous(lines, aliases):
    pattern = re.compile("|".join(map(re.escape, aliases)))
    return [pattern.sub(lambda found: aliases[found[0]], line) for line in lines]
