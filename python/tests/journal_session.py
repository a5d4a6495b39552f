"""A worker that speaks the journal's protocol by hand."""


def entry_key(kind, name, count=1):
    return {"kind": kind, "name": name, "count": count}


class Session:
    """Holds one task of its type at a time."""

    def __init__(self, api, task_type, **spec):
        self.api = api
        self.type = task_type
        spec = {"name": task_type, "slots": 1, "task_types": [task_type], **spec}
        self.id = api.ask("OpenSession", spec)["session_id"]
        self.held = {}

    def begin(self, **spec):
        """Creates a task and takes it."""
        self.api.ask("CreateTasks", {"type": self.type, **spec})
        return self.claim()["task_id"]

    def claim(self):
        (assignment,) = self.api.ask("ClaimTasks", {}, session_id=self.id, wait="30s")["tasks"]
        self.held = {"task_id": assignment["task_id"], "attempt": assignment["attempt"]}
        return assignment

    def report(self, **body):
        (item,) = self.api.ask("ReportOverHttp", {"reports": [{**self.held, **body}]}, session_id=self.id)["items"]
        assert "status" not in item, item
        return item

    def record(self, entry, **body):
        return self.report(record={"key": entry, **body})["journal"]
