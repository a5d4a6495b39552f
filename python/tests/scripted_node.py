"""The answers of a fake node to one worker."""

from queue import Empty, SimpleQueue

from waiting_for import SECONDS


def assignment(number):
    spec = {"type": "job", "payload": {"number": number}}
    return {"task_id": f"task-{number}", "attempt": 1, "journal_level": 23, "spec": spec}


class Script:
    """A node whose claims answer with what is put into ``claims``. ``on_reports`` may add to a report's answer."""

    def __init__(self, on_reports=lambda _: {}):
        self.claims, self.reports, self.claim_count = SimpleQueue(), [], 0
        self._on_reports, self._is_draining = on_reports, False

    def __call__(self, _action, place, body):
        if place == "reports":
            self.reports += body["reports"]
            return 200, {"items": [{} for _ in body["reports"]], **self._on_reports(body["reports"])}
        if place == "drain":
            self._is_draining = True
            self.claims.put([])
        tasks = []
        if place == "claim":
            self.claim_count += 1
            try:
                tasks = self.claims.get(timeout=0 if self._is_draining else SECONDS)
            except Empty:
                tasks = []
        return 200, {"session_id": "s", "grace_ms": 2000, "tasks": tasks, "is_draining": self._is_draining}

    def completed(self):
        return [report["task_id"] for report in self.reports if "completed" in report]
