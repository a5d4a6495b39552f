"""The node that is asked, the members of its cluster, and the tokens that open the HTTP API."""

from __future__ import annotations

from typing import Any, Dict, Mapping, Optional, Sequence
from urllib.parse import urlencode

from ..errors import InvalidArgumentError
from ..messages.answers import Token
from ..messages.durations import Duration, seconds_of
from ..messages.exchange import (
    API,
    Request,
    change,
    encode,
    get,
    in_path,
    milliseconds,
    query_text,
    seconds_text,
    text_of,
    texts_of,
)
from ..messages.records import Items, Record
from ..resources import amount_texts
from ..transport.calls import Calls

_CHANGES = ("add", "promote", "demote", "remove", "replace", "transfer")


class ClusterCalls(Calls):
    """The part of :class:`Client` that deals with nodes and who may use them."""

    def get_status(self) -> Record:
        """The node at a glance: tasks by type and state, workers, slots, events, storage."""
        return self.ask(get("/status"), Record)

    def get_type_stats(self, *, period: Duration = "15m", task_type: str = "") -> Record:
        """How each task type has done in the last ``period``, of 1 minute to 12 hours, as ``hivectl top`` shows it.

        Each dict in ``types`` has the ``type``, and its ``current`` and ``previous`` figures, such as ``run_p95_ms``
        and ``attempts_failed``. ``is_failing`` and ``is_slower`` mark those that need attention. With ``task_type``,
        there is only that type, with a ``series`` for charts. A token with a scope cannot read these figures.
        """
        return self.ask(get("/type-stats", {"period_ms": milliseconds(period, "period"), "type": task_type}), Record)

    def get_demand(
        self,
        *,
        queues: Sequence[str] = (),
        task_types: Sequence[str] = (),
        capabilities: Sequence[str] = (),
        labels: Optional[Mapping[str, str]] = None,
        resources: Optional[Mapping[str, Any]] = None,
        slots: int = 1,
        grants_max: int = 0,
        lifetime: Duration = 0.0,
        due_within: Duration = 30.0,
        with_unmatched: bool = False,
        version: str = "",
    ) -> Record:
        """How many ``tasks`` there are for a worker with these options, and how many such ``workers`` they need.

        ``grants_max`` is how many tasks with a request it runs besides its slots; with 0 they take slots, as in Python.
        Scheduled tasks count if they are due within ``due_within`` seconds. ``with_unmatched`` adds ``unmatched``: the
        queued tasks that no registered worker can run. Runs that are pinned to a worker version count only for that
        ``version``.
        """
        query = {
            "queues": queues,
            "task_types": task_types,
            "capabilities": capabilities,
            "labels": [f"{key}={value}" for key, value in (labels or {}).items()],
            "resources": [f"{name}={pool}" for name, pool in amount_texts(resources or {}).items()],
            "slots": slots,
            "grants_max": grants_max,
            "lifetime_ms": milliseconds(lifetime, "lifetime"),
            "due_within_ms": milliseconds(due_within, "due_within"),
            "with_unmatched": "true" if with_unmatched else "false",
            **texts_of(version=version),
        }
        return self.ask(get("/demand?" + urlencode(query, doseq=True)), Record)

    def check(self, *, wait: Duration = 0.0) -> Record:
        """Proves the tables of the node that is asked consistent: ``violations`` is empty then.

        Takes seconds on a large node; ``wait``: how many it may take, 600 at most, if not a minute.
        """
        return self.ask(_patient("/check", {}, wait), Record)

    def get_cluster(self) -> Record:
        """The members of the cluster, who leads, and how far each has come."""
        return self.ask(get("/cluster"), Record)

    def change_cluster(
        self, action: str, node_id: int = 0, endpoint: str = "", *, is_forced: bool = False, wait: Duration = 0.0
    ) -> Record:
        """Changes the members or who leads, and returns when that is in force. Needs the role operator.

        ``action``: add (as a stand-by; ``endpoint`` is its HOST:PORT for nodes), promote (it votes from now on),
        demote, remove, replace (it lost its data and runs with an empty folder), or transfer (it leads from now on;
        without ``node_id`` the best one). ``is_forced``: demote and remove below three voters, replace while another
        one is away. ``wait``: seconds that it may take, 600 at most, if not a minute. Sent once: after an
        UnavailableError or a DeadlineExceededError look at :meth:`get_cluster`.
        """
        if action not in _CHANGES:
            raise InvalidArgumentError(
                f"unknown action {action!r}", field="action", next_step=f"use one of {', '.join(_CHANGES)}"
            )
        if not isinstance(node_id, int):
            raise InvalidArgumentError(
                f"must be a number, got {node_id!r}",
                field="node_id",
                next_step="get_cluster() lists the node ids",
            )
        member: Dict[str, Any] = {"node_id": node_id}
        if endpoint:
            member["endpoint"] = text_of(endpoint, "endpoint")
        if is_forced:
            member["is_forced"] = True
        return self.ask(_patient("/cluster", {action: member}, wait), Record)

    def create_token(
        self,
        name: str,
        role: str,
        *,
        lifetime: Duration = 0.0,
        task_types: Sequence[str] = (),
        queues: Sequence[str] = (),
    ) -> Token:
        """Makes a token for the HTTP API. Its ``secret`` is in this answer and nowhere else. Needs the role admin.

        ``role``: reader, submitter, worker, operator or admin. ``lifetime``: seconds; 0: until it is revoked. Sent
        once: after an UnavailableError or a DeadlineExceededError look at :meth:`list_tokens`.

        ``task_types`` and ``queues`` limit a reader, submitter or worker to those tasks. A name that ends in ``*`` is
        a prefix.
        """
        spec: Dict[str, Any] = {
            "name": text_of(name, "name"),
            "role": text_of(role, "role"),
            "lifetime_ms": milliseconds(lifetime, "lifetime"),
        }
        for field, names in (("task_types", task_types), ("queues", queues)):
            if isinstance(names, str):
                raise InvalidArgumentError("must be a list of strings", field=field, next_step=f"write [{names!r}]")
            if names:
                spec[field] = list(names)
        return self.ask(
            change("POST", "/tokens", spec), lambda answer: Token.of(answer["token"], answer.get("secret", ""))
        )

    def list_tokens(self) -> Items[Token]:
        """All tokens by name, without their secrets. Needs the role admin."""
        return self.ask(get("/tokens"), lambda answer: Items(map(Token.of, answer["tokens"])))

    def revoke_token(self, name: str) -> Token:
        """The token opens nothing any more. Raises NotFoundError if there is none of this name. Needs the role
        admin."""
        return self.ask(change("DELETE", f"/tokens/{in_path(name, 'name')}"), lambda answer: Token.of(answer["token"]))


def _patient(path: str, body: Any, wait: Duration) -> Request:
    """A request that is sent once, since the node may need long for it."""
    query = query_text({"timeout": seconds_text(wait, "wait")} if wait else {})
    return Request("POST", API + path + query, encode(body), wait=seconds_of(wait, "wait"))
