"""The part of an app that its functions and plans know."""

import weakref
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from typing import Any

from ..client import Client, KeyedHandle, get_client
from ..client.handles import Handle
from ..client.messaging import Messaging
from ..client.sending import Message, send_signal
from ..client.targets import Target, checked_key
from ..messages.node_warnings import always_show_advice
from ..messages.records import Record
from ..messages.specs import Spec
from ..values.codec import Codec
from ..values.losses import check_losses
from ..values.references import FilesAt
from .submission import SubmitHook


class AppLink:
    """An app's name, and the way to its nodes. It opens nothing until :meth:`client` is used."""

    def __init__(self, name: str, url: str | Sequence[str] | None = None, worker: object = None, *_: int) -> None:
        self.name = name
        self.worker = worker
        """The ``Hive``; None after unpickling."""
        self.submit_hooks: list[SubmitHook] = []
        self.point_to(url, None)
        always_show_advice()

    def point_to(self, url: str | Sequence[str] | None, token: str | None) -> None:
        """Chooses the nodes and the token for later calls. None stands for the default."""
        self._url, self._token = url, token
        self._own: Client | None = None

    def client(self) -> Client:
        """The default client, unless the app has its own URL or token."""
        if not self._url and self._token is None:
            return get_client()
        own, url = self._own, self._url or get_client().settings.urls
        if own is None or (not self._url and own.settings.urls != url):
            own = self._own = _OwnClient(url, token=self._token)
            weakref.finalize(own, own.blocking.close)  # The program did not create it, so it will not close it.
        return own

    def __reduce__(self) -> tuple[Any, ...]:
        """Tokens are never pickled. Cache keys hash this form, so it must keep the number 2028."""
        return AppLink, (self.name, self._url, None, 2028)

    def __deepcopy__(self, _memo: object) -> AppLink:
        return self


class _OwnClient(Client):
    """The default client may not reach these nodes, so this one also carries the files of its calls."""

    def _with_files(self) -> AbstractContextManager[None]:
        return FilesAt(self)


class _CheckedMessaging(Messaging):
    """Refuses the values that ``ctx.send`` refuses."""

    def _message(self, name: str, value: Any, idempotency_key: str, *, is_request: bool) -> Message:
        sent = check_losses(value)
        return super()._message(name, sent, idempotency_key, is_request=is_request)


class AppHandle(_CheckedMessaging, Handle[Any]):
    """The handle of a task of an app's function, whose ``submit_timeout`` also limits the sending of messages."""

    def __init__(self, task_id: str, client: Client, codec: Codec | None, submit_timeout: float | None) -> None:
        super().__init__(task_id, client, codec)
        self._submit_timeout = submit_timeout

    def signal(self, name: str, value: Any = None, *, idempotency_key: str = "") -> Record:
        """Sends the task a signal; see :meth:`Client.signal_task`."""
        return send_signal(self._message(name, value, idempotency_key, is_request=False))

    def approve(self, name: str = "", *, reject: bool = False, data: Any = None, message: str = "") -> Record:
        """Answers an open approval; see :meth:`Handle.approve`."""
        check_losses(data, "data", keeps_zones=False)
        return super().approve(name, reject=reject, data=data, message=message)

    def _of_other_task(self, task_id: str) -> AppHandle:
        return AppHandle(task_id, self.client, self._codec, self._submit_timeout)


class AppKeyedHandle(_CheckedMessaging, KeyedHandle):
    """The keyed handle of an app's function. It looks for its client at each call, so a module can create it before a
    test or a command has chosen the node."""

    def __init__(
        self,
        key: str,
        find_client: Callable[[], Client],
        new_spec: Callable[[], Spec],
        submit_timeout: float | None,
    ) -> None:
        self.key = checked_key(key, "key")
        self._find_client = find_client
        self._new_spec = new_spec
        self._submit_timeout = submit_timeout

    @property
    def client(self) -> Client:  # type: ignore[override]
        """The client of the function."""
        return self._find_client()

    def _message_target(self) -> Target:
        return Target(unique_key=self.key, runs_eagerly=True)

    def _new_start(self) -> Spec:
        """Until a worker has run it, the node cannot know that a cancel must not drop the task's messages."""
        spec = super()._new_start()
        return {**spec, "unique": {**spec.get("unique", {}), "key": self.key, "keeps_signals": True}}
