"""Webhooks: URLs to which the cluster posts events."""

from collections.abc import Sequence
from typing import Any

from ..messages.exchange import change, get, in_path, text_of, texts_of
from ..messages.records import Items, Record
from ..transport.calls import Calls


class WebhookCalls(Calls):
    """The part of :class:`Client` that deals with webhooks, which are known by their names."""

    def set_webhook(
        self, name: str, url: str, *, events: Sequence[str] = (), task_types: Sequence[str] = (), secret: str = ""
    ) -> Record:
        """Creates or replaces a webhook for ``events``, such as ``["task.failed", "plan.*"]``; the default is all.

        ``secret`` signs the posts. A new webhook without one gets one, which only this answer shows.
        """
        which = {"names": _listed(events), "task_types": _listed(task_types)}
        webhook = {"name": text_of(name, "name"), "url": url, "filter": which, **texts_of(secret=secret)}
        return self.ask(change("POST", "/webhooks", webhook), _webhook_of)

    def list_webhooks(self) -> Items[Record]:
        """All webhooks by name, each with its ``failures`` and ``recent`` posts."""
        return self.ask(get("/webhooks"), lambda answer: Items(map(Record, answer["webhooks"])))

    def test_webhook(self, name: str) -> Record:
        """Posts one ``webhook.test`` event. Returns the receiver's HTTP ``status``, or 0 and an ``error``."""
        request = change("POST", f"/webhooks/{in_path(name, 'name')}/test", {})
        return self.ask(request, lambda answer: Record({"status": 0, "error": "", **answer["post"]}))

    def pause_webhook(self, name: str, message: str = "") -> Record:
        """Stops the posts until :meth:`resume_webhook`."""
        path = f"/webhooks/{in_path(name, 'name')}/pause"
        return self.ask(change("POST", path, texts_of(message=message), is_repeatable=True), _webhook_of)

    def resume_webhook(self, name: str) -> Record:
        """Continues with the first event that was not delivered."""
        return self.ask(
            change("POST", f"/webhooks/{in_path(name, 'name')}/resume", {}, is_repeatable=True), _webhook_of
        )

    def delete_webhook(self, name: str) -> Record:
        """Deletes a webhook. Raises NotFoundError if there is none."""
        return self.ask(change("DELETE", f"/webhooks/{in_path(name, 'name')}"), _webhook_of)


def _listed(names: Sequence[str]) -> list[str]:
    return [names] if isinstance(names, str) else list(names)


def _webhook_of(answer: Any) -> Record:
    return Record(answer["webhook"])
