"""Functions as tasks: ``@app.task`` makes one that can be called here, or run by a worker somewhere."""

from __future__ import annotations

import functools
import inspect
import sys
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import (
    TYPE_CHECKING,
    Any,
    Awaitable,
    Callable,
    Collection,
    Concatenate,
    Coroutine,
    Dict,
    Generic,
    Iterable,
    Iterator,
    List,
    Mapping,
    Optional,
    ParamSpec,
    Sequence,
    Tuple,
    TypeVar,
    Union,
    overload,
)

from ..base import framework
from ..client import Client, KeyedHandle, client_at, get_client
from ..client.handles import Handle, handles_of
from ..client.messaging import check_start_options
from ..client.submit_timeout import SubmitClock, checked_timeout
from ..client.targets import holder_of
from ..client.task_calls import task_spec
from ..context import Context, context_for_call
from ..context.creates import check_create
from ..context.tracing import traced
from ..errors import InvalidArgumentError
from ..messages.celery_hints import FUNCTION_ATTRIBUTES, missing_attribute
from ..messages.entries import check_name
from ..messages.exchange import Steps, text_of
from ..messages.specs import Spec, spec_like
from ..messages.type_modules import MODULE_BYTES_MAX, with_module
from ..values.references import Referable
from ..values.set_order import with_sorted_sets
from . import defaults
from .app_link import AppHandle, AppKeyedHandle, AppLink
from .declared import Declared
from .durable_options import DurableOptions
from .function_source import FunctionSource
from .schedule_options import ScheduleOptions
from .signatures import ITEM_MARKER, Signature
from .submission import run_hooks
from .task_options import UnknownOptionError, split_options

P = ParamSpec("P")
Returned = TypeVar("Returned")
Result = TypeVar("Result")

_PER_CALL_OPTIONS = frozenset(("idempotency_key", "items", "items_of", "files", "outputs", "cache"))
"""With these, :func:`spec_like` would give a wrong key, payload or list of files."""


submit_hook: Optional[Callable[[TaskFunction[Any, Any, Any], Spec], Handle[Any]]] = None
submit_hook_async: Optional[Callable[[TaskFunction[Any, Any, Any], Spec], Awaitable[Handle[Any]]]] = None
keyed_hook: Optional[Callable[[TaskFunction[Any, Any, Any]], None]] = None
"""Set inside :func:`submitting_to`."""


@contextmanager
def submitting_to(
    hook: Callable[[TaskFunction[Any, Any, Any], Spec], Handle[Any]],
    hook_async: Callable[[TaskFunction[Any, Any, Any], Spec], Awaitable[Handle[Any]]],
    before_message: Callable[[TaskFunction[Any, Any, Any]], None],
) -> Iterator[None]:
    """For eager mode: inside the block, the calls that any thread submits go to these hooks instead of a node.
    ``before_message`` gets each function that a message to a key may start."""
    global submit_hook, submit_hook_async, keyed_hook
    before = submit_hook, submit_hook_async, keyed_hook
    submit_hook, submit_hook_async, keyed_hook = hook, hook_async, before_message
    try:
        yield
    finally:
        submit_hook, submit_hook_async, keyed_hook = before


class TaskFunction(Generic[P, Returned, Result]):
    """A function that is also a type of task. Made by :meth:`Hive.task` or :meth:`Hive.workflow`.

    Called, it runs here and now. :meth:`submit` makes a task of the call, which a worker that has the function runs.
    Arguments and results travel as JSON, and are rebuilt by their annotations.

    It can be pickled. The pickle does not contain its client's token.
    """

    __name__: str
    __qualname__: str

    def __init__(self, function: Callable[..., Any], task_type: str = "", **options: Any) -> None:
        """Not for programs. Only Django's backend and replay tests make a function without an app."""
        if not callable(function) and hasattr(function, "get_backend"):
            raise InvalidArgumentError(
                "is already a Django task",
                field="function",
                next_step="put hive's decorator on a separate function that calls the task's call() or enqueue()",
            )
        functools.update_wrapper(self, function)
        self.function = function
        """The original function, without hive's decorator."""
        self._source = FunctionSource(function, options.get("cache"))
        self._app: Optional[AppLink] = options.pop("_app", None)
        self._has_prefix = self._app is not None and _checked_prefix(options.pop("prefix", True))
        defaults.check_options(options)
        options = {**(defaults.FUNCTION_DEFAULTS if self._app else {}), **defaults.with_short_keys(options)}
        self._name: str = task_type or function.__name__
        self.task_type = f"{self._app.name}.{self._name}" if self._app and self._has_prefix else self._name
        """The type of its tasks, by which lists and ``create_task`` name it. It is ``APP.NAME`` unless it has
        ``prefix=False``."""
        self.is_default_type = not task_type
        self.type_module = "" if task_type else _module_of(function)
        """The module that tells this function from others of its name; empty if it matches any."""
        self.submit_timeout = checked_timeout(options.pop("submit_timeout", None), "submit_timeout")
        """In seconds; None for the default."""
        self.options, self._own_options = split_options(options)
        self.durable = DurableOptions.among(self._own_options)
        self._declared = Declared(self.options)
        self.schedule = ScheduleOptions.among(self._own_options)
        """The schedule that it declares, if any."""
        self.signature = Signature(function)
        self.no_retry_on = self._own_options.get("no_retry_on", ())
        self.call_name = ""
        """Its name in the journal or plan that calls it; empty for the task type."""
        self.is_async = inspect.iscoroutinefunction(function)
        self._client: Optional[Client] = None
        self._model: Optional[Spec] = None

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> Returned:
        """Runs the function here, without any node."""
        context = context_for_call()
        returned: Returned
        if self.durable.is_workflow and not context.task_id:
            call = functools.partial(self.signature.call, self.function, context, args, kwargs)
            returned = context._hive_calls().call_directly(self, call)
        else:
            returned = self.signature.call(self.function, context, args, kwargs)
        return returned

    def submit(self, *args: P.args, **kwargs: P.kwargs) -> Handle[Result]:
        """Creates a task of this call. Blocks until it is on disk; in ``async def`` use :meth:`submit_async`.

        Inside Django's ``atomic``, a call of an app's function is committed or rolled back with the block. It raises
        FailedPreconditionError if the outbox cannot take the call."""
        clock = SubmitClock(self.submit_timeout)
        spec = self._timed_spec(args, kwargs, clock)
        joined = self._join([spec])
        return joined[0] if joined else self.submit_spec(spec, clock)

    async def submit_async(self, *args: P.args, **kwargs: P.kwargs) -> Handle[Result]:
        """The same for ``async def``."""
        clock = SubmitClock(self.submit_timeout)
        spec = self._timed_spec(args, kwargs, clock)
        joined = await self._join_async([spec])
        return joined[0] if joined else await self.submit_spec_async(spec, clock)

    def submit_spec(self, spec: Spec, clock: Optional[SubmitClock] = None) -> Handle[Result]:
        """Creates a task that :meth:`spec_of` has prepared. ``clock`` has counted the time of its uploads."""
        if submit_hook is not None:
            return submit_hook(self, spec)
        client = self._sender()
        with clock or SubmitClock(self.submit_timeout):
            return self.handle(client.blocking_creator.create(spec)["task_id"], client)

    async def submit_spec_async(self, spec: Spec, clock: Optional[SubmitClock] = None) -> Handle[Result]:
        """The same for ``async def``."""
        if submit_hook_async is not None:
            return await submit_hook_async(self, spec)
        client = self._sender()
        part = client.here()
        with clock or SubmitClock(self.submit_timeout):
            return self.handle((await part.create(spec))["task_id"], client)

    def map(self, *iterables: Iterable[Any]) -> List[Handle[Result]]:
        """A task for each element, as the builtin ``map`` makes a call for each. The tasks are sent in batches, so
        some may have been created if this raises."""
        clock = SubmitClock(self.submit_timeout)
        specs = self._specs(iterables, clock)
        if joined := self._join(specs):
            return list(joined)
        if submit_hook is not None:
            return [submit_hook(self, spec) for spec in specs]
        client = self._sender()
        with clock:
            return client.blocking.run(handles_of(specs, functools.partial(self.handle, client=client)))

    async def map_async(self, *iterables: Iterable[Any]) -> List[Handle[Result]]:
        """The same for ``async def``."""
        clock = SubmitClock(self.submit_timeout)
        specs = self._specs(iterables, clock)
        if joined := await self._join_async(specs):
            return list(joined)
        if submit_hook_async is not None:
            return [await submit_hook_async(self, spec) for spec in specs]
        client = self._sender()
        part = client.here()
        with clock:
            return await part.run(handles_of(specs, functools.partial(self.handle, client=client)))

    def handle(self, task_id: str, client: Optional[Client] = None) -> Handle[Result]:
        """The handle of an existing task of this function, whose result has the annotated type."""
        if self._app is not None:
            client = client or self._sender()
            joined = framework.installed.joined_handle(self, task_id, client) if framework.installed else None
            codec = self.signature.result_codec
            return joined or AppHandle(task_id, client, codec, self.submit_timeout)
        return Handle(task_id, client or self._sender(), self.signature.result_codec)

    def find(self, key: str, /) -> Optional[Handle[Result]]:
        """The handle of this function's task that holds the unique ``key``; None if there is none.

        Pass the key as you pass it to ``unique``. Blocks; in ``async def`` use :meth:`find_async`."""
        return self._sender().blocking.run(self._find(key))

    async def find_async(self, key: str, /) -> Optional[Handle[Result]]:
        """The same for ``async def``."""
        return await self._sender().here().run(self._find(key))

    def keyed(self, key: str, /, *args: P.args, **kwargs: P.kwargs) -> KeyedHandle:
        """The handle of whichever task holds the unique ``key``. This call sends nothing.

        A signal or request through the handle starts a task with these arguments if none holds the key. The arguments
        are checked and encoded with each message. With the option ``unique={"lasting": "always"}``, the key has only
        one run, and refuses messages after its end.

        A message raises FailedPreconditionError if a task of another type holds the key, or if the key's last run is
        a failed or canceled entity. The same holds for any run that a message has started, and that was canceled
        before it took one. Retry or purge that run, or give up its messages by a submit with ``replace`` or
        ``restart``. While the holder is being canceled, the client retries until ``submit_timeout``, which does not
        limit the wait for a reply.

        A run that fails by a step or child before it has taken a message frees its key. Once the next run reaches
        ``serve``, it takes over the failed run's signals, but not its requests. If the entity's own code has raised
        a final error before ``serve``, the messages stay with the failed run.

        A successor gets the arguments of the newest untaken signal. A message's idempotency key belongs to the
        unique key, so a repeat after the run's end starts nothing.
        """
        check_start_options(self.options)
        self._refuse_call_name()
        new_spec = functools.partial(self._start_spec, args, kwargs)
        if self._app is not None:
            return AppKeyedHandle(key, self._sender, new_spec, self.submit_timeout)
        return KeyedHandle(key, self._sender(), new_spec, self.submit_timeout)

    def with_options(
        self, *, client: Optional[Client] = None, name: Optional[str] = None, **options: Any
    ) -> TaskFunction[P, Returned, Result]:
        """This function with other settings for its tasks: ``priority``, ``labels`` and what else ``create_task``
        takes, or another ``client`` than the default one. ``name`` names the journal entry of ``ctx.call`` or
        ``ctx.start``, or a plan's step, which are otherwise named after the task type. ``submit_timeout`` is as in
        :meth:`Hive.task`. An option such as ``resources`` or ``limits`` replaces only the entries that it names.

        With ``items``, each item goes to the one required parameter that the call leaves out, and never to one with a
        default. If the call leaves out only parameters with defaults, it logs a warning, unless the function reads
        ``ctx.item`` or a template uses the item."""
        submit_timeout = checked_timeout(options.pop("submit_timeout", self.submit_timeout), "submit_timeout")
        options, own = split_options(options)
        if own:
            raise UnknownOptionError(
                "cannot be changed for one call, because the worker applies it",
                field=min(own),
                next_step="pass it to the function's decorator",
            )
        defaults.check_options(options)
        self._declared.check_attempts(options)
        options = defaults.with_declared(defaults.with_short_keys(options), self.options)
        other: TaskFunction[P, Returned, Result] = object.__new__(type(self))
        vars(other).update(vars(self), options={**self.options, **options}, _client=client or self._client)
        other.submit_timeout, other._model = submit_timeout, None
        if name is not None:
            check_name(name)
            other.call_name = name
        return other

    def is_retryable(self, failure: BaseException) -> Optional[bool]:
        """What ``retry_on`` and ``no_retry_on`` say of an exception; None if they leave it to the default."""
        if isinstance(failure, self.no_retry_on):
            return False
        return isinstance(failure, self._own_options["retry_on"]) if "retry_on" in self._own_options else None

    def spec_of(self, args: Any, kwargs: Any) -> Spec:
        """The task that a call is."""
        self._refuse_call_name()
        check_create(f"the task {self.task_type}", self.options.get("idempotency_key"))
        return self._spec(args, kwargs)

    def _sender(self) -> Client:
        return self._client or (self._app.client() if self._app else get_client())

    def _find(self, key: str) -> Steps[Optional[Handle[Result]]]:
        unique = self._with_defaults({"unique": {"key": text_of(key, "key")}})["unique"]
        holder = yield from holder_of(unique["key"])
        return self.handle(holder.id) if holder is not None and holder.task_type == self.task_type else None

    def _with_defaults(self, options: Dict[str, Any]) -> Dict[str, Any]:
        # Anybody can send a workflow a message by its key, so that key must stay as its senders know it.
        is_task = not self.durable.is_workflow
        prefix = f"{self.task_type}:" if self._has_prefix and is_task else ""
        return defaults.options_of_call(options, prefix, hashes_key=is_task)

    def _parts_to_send(self, args: Any, kwargs: Any, *, is_step: bool = False) -> Tuple[Any, Dict[str, Any]]:
        """As :meth:`parts_of`, after the app's submit hooks."""
        payload, options = self.parts_of(args, kwargs, is_step)
        if self._app is not None and self._app.submit_hooks:
            options = run_hooks(self._app.submit_hooks, self.task_type, payload, options)
        return payload, options

    def _join(self, specs: Sequence[Spec]) -> Optional[Sequence[Handle[Result]]]:
        return framework.installed.join(self, specs) if framework.installed and self._app else None

    async def _join_async(self, specs: Sequence[Spec]) -> Optional[Sequence[Handle[Result]]]:
        return await framework.installed.join_async(self, specs) if framework.installed and self._app else None

    def _refuse_call_name(self) -> None:
        if self.call_name:
            raise InvalidArgumentError(
                "only applies to a child of a durable function or a step of a plan",
                field="name",
                next_step="use labels to name other tasks",
            )

    def _timed_spec(self, args: Any, kwargs: Any, clock: SubmitClock) -> Spec:
        if not Referable.is_in_use and self._model is not None:  # nothing to upload
            return self.spec_of(args, kwargs)
        with clock:
            return self.spec_of(args, kwargs)

    def _spec(self, args: Any, kwargs: Any) -> Spec:
        """An app's function converts its options once, unless files or hooks can make them differ between calls."""
        if self._app is None:
            payload, options = self.parts_of(args, kwargs)
            spec = task_spec(self.task_type, payload, **options)
        elif not Referable.is_in_use and not self._app.submit_hooks and _PER_CALL_OPTIONS.isdisjoint(self.options):
            payload = self.signature.payload_of(args, kwargs)
            if Referable.is_in_use:  # checking the arguments has made this process's first File
                return self._spec(args, kwargs)
            self._model = self._model or task_spec(self.task_type, **self._with_defaults(self.options))
            spec = spec_like(self._model, payload)
        else:
            with self._sender()._with_files():
                payload, options = self._parts_to_send(args, kwargs)
                spec = task_spec(self.task_type, payload, **options)
        return with_module(traced(spec), self.type_module)

    def _start_spec(self, args: Any, kwargs: Any) -> Spec:
        if keyed_hook is not None:
            keyed_hook(self)
        return self._spec(args, kwargs)

    def _with_files(self) -> AbstractContextManager[None]:
        return self._sender()._with_files() if self._app else nullcontext()

    def parts_of(self, args: Any, kwargs: Any, is_step: bool = False) -> Tuple[Any, Dict[str, Any]]:
        """The payload and the options of a call. In an array, the one argument that the call lacks is the item."""
        options, items = self._with_defaults(self.options), self.options.get("items")
        if is_step and options.get("cache"):
            options = {**options, "cache": self._source.cache_option(options["cache"], self.task_type) or True}
        is_array = items is not None or options.get("items_of")
        name = self.signature.item_parameter(args, kwargs, options) if is_array else ""
        if name:
            kwargs = {**kwargs, name: ITEM_MARKER}
            if isinstance(items, Collection) and not isinstance(items, (str, range, Mapping)):
                encoded = [self.signature.encode(name, item) for item in items]
                options = {**options, "items": with_sorted_sets(encoded, list(items)) if is_step else encoded}
        return self.signature.payload_of(args, kwargs, is_step=is_step), options

    if not TYPE_CHECKING:  # A type checker would accept every attribute.

        def __getattr__(self, name: str) -> Any:
            raise missing_attribute(self, name, FUNCTION_ATTRIBUTES)

    def __reduce__(self) -> Union[str, Tuple[Any, ...]]:
        """Pickles by module and name, as a function does, with the options that were changed since."""
        named: Any = sys.modules.get(self.__module__)
        for name in getattr(self, "__qualname__", "").split("."):
            named = getattr(named, name, None)
        if named is self:
            return str(self.__qualname__)
        source = named if isinstance(named, TaskFunction) and named.function is self.function else self.function
        task_type = "" if self.is_default_type else self._name
        urls = self._client.settings.urls if self._client else ()
        state = {name: vars(self)[name] for name in ("call_name", "submit_timeout") if vars(self)[name]} or None
        if self._app and self.submit_timeout is None:  # or the copy would get the app's default
            state = {**(state or {}), "submit_timeout": None}
        of_app = {"_app": self._app, "prefix": self._has_prefix} if self._app else {}
        options = {**self.options, "strict": True, **self._own_options, **of_app}  # cache keys hash this form
        return _unpickled, (source, task_type, options, urls), state

    def __copy__(self) -> TaskFunction[P, Returned, Result]:
        return self.with_options()

    def _specs(self, iterables: Iterable[Iterable[Any]], clock: SubmitClock) -> List[Spec]:
        specs: List[Spec] = []
        for args in zip(*iterables):  # The caller's generators run outside the time limit.
            if len(specs) == 1:
                defaults.check_map(self.options)
            specs.append(self._timed_spec(args, {}, clock))
        return specs


def _checked_prefix(prefix: object) -> bool:
    if not isinstance(prefix, bool):
        raise InvalidArgumentError(f"must be True or False, got {prefix!r:.200}", field="prefix")
    return prefix


def _module_of(function: Callable[..., Any]) -> str:
    """A script does not know its module's name. multiprocessing imports it under a second one."""
    module = getattr(function, "__module__", None) or ""
    return "" if module in ("__main__", "__mp_main__") or len(module.encode()) > MODULE_BYTES_MAX else module


def _unpickled(
    source: Any, task_type: str, options: Dict[str, Any], urls: Sequence[str]
) -> TaskFunction[Any, Any, Any]:
    function = source.function if isinstance(source, TaskFunction) else source
    options = {name: value for name, value in options.items() if name != "strict"}
    made: TaskFunction[Any, Any, Any] = TaskFunction(function, task_type, **options)
    if isinstance(source, TaskFunction):
        made._source = source._source  # a version from with_options is not the declared one
        made._app, made._declared = source._app, source._declared
    return made.with_options(client=client_at(urls)) if urls else made


class TaskMaker:
    """What ``@app.task(...)`` is before it meets its function."""

    def __init__(self, task_type: str, options: Dict[str, Any], made: Callable[[Any], None]) -> None:
        self._task_type = task_type
        self._options = options
        self._made = made

    # A checker takes the first that fits. That the later ones would fit as well, with another type, is meant.
    @overload
    def __call__(  # type: ignore
        self, function: Callable[Concatenate[Context, P], Coroutine[Any, Any, Result]]
    ) -> TaskFunction[P, Coroutine[Any, Any, Result], Result]: ...
    @overload
    def __call__(self, function: Callable[Concatenate[Context, P], Result]) -> TaskFunction[P, Result, Result]: ...
    @overload
    def __call__(  # type: ignore
        self, function: Callable[P, Coroutine[Any, Any, Result]]
    ) -> TaskFunction[P, Coroutine[Any, Any, Result], Result]: ...
    @overload
    def __call__(self, function: Callable[P, Result]) -> TaskFunction[P, Result, Result]: ...
    def __call__(self, function: Callable[..., Any]) -> TaskFunction[Any, Any, Any]:
        """Makes the function a task function."""
        made: TaskFunction[Any, Any, Any] = TaskFunction(function, self._task_type, **self._options)
        self._made(made)
        return made
