"""The ``dev`` command: a node, and a worker process that is started again when its source changes."""

import os
import subprocess
import sys
import sysconfig
import threading
import time
import traceback
from collections.abc import Callable, Iterable
from types import ModuleType

from .errors import InvalidArgumentError, UnavailableError
from .testing import Server
from .worker import Worker
from .worker.monitor_process import HUNG_STATUS
from .worker.signals import ending_by_signals

_CHANGED = 76  # the exit status of a worker that wants to be started again
_POLL_SECONDS = 0.25
_DRAIN_SECONDS = 2.0  # after that, tasks are queued again and run with the new code


class MissingModuleError(InvalidArgumentError):
    """The command line names a module or file that does not exist."""


def develop(worker_arguments: list[str] | None, data_dir: str | None, listen: str, http_listen: str) -> int:
    """Run until a signal comes, or the worker ends for good. Returns the exit status.

    ``worker_arguments`` are the arguments of ``python`` that run a worker; with None, only the node runs."""
    ending = threading.Event()
    server = _DevelopmentServer(data_dir, listen, http_listen)
    with ending_by_signals(ending.set, ending.set):
        try:
            server.start()
            print(f"The node and its dashboard are at {server.url}/ (press Ctrl-C to stop)", flush=True)
            if worker_arguments is None:
                server.watch(lambda: ending.wait(_POLL_SECONDS))
                return 0
            return _keep_worker(worker_arguments, server, ending)
        finally:
            server.stop()
            server.close()


class _DevelopmentServer(Server):
    _has_own_session = True  # Ctrl-C must not stop the node before the worker has left

    def __init__(self, data_dir: str | None, listen: str, http_listen: str) -> None:
        super().__init__(environment={"HIVE_NODE_LISTEN": listen}, data_dir=data_dir)
        self.url = f"http://{http_listen}"

    def watch(self, is_done: Callable[[], bool]) -> None:
        """Return once ``is_done`` says so. Raises UnavailableError if the node exits first."""
        while not is_done():
            if self._process is None or self._process.poll() is not None:
                raise UnavailableError(f"the node has exited: {self._log_tail()}")


def _keep_worker(arguments: list[str], server: _DevelopmentServer, ending: threading.Event) -> int:
    command = [sys.executable, "-B", *arguments]
    command += ["--exit-on-change", f"--url={server.url}", f"--drain-timeout={_DRAIN_SECONDS}"]
    # Credentials for another cluster would be refused here.
    credentials = ("HIVE_CLIENT_", "HIVE_TOKEN", "HIVE_SUBMITTER_TOKEN")
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(credentials)}
    while True:
        worker = subprocess.Popen(command, env={**inherited, "HIVE_URL": server.url})

        def is_done(worker: subprocess.Popen[bytes] = worker) -> bool:
            return ending.wait(_POLL_SECONDS) or worker.poll() is not None

        try:
            server.watch(is_done)
        finally:
            worker.terminate()
            worker.wait()
        if ending.is_set():
            return 0
        if worker.returncode not in (_CHANGED, HUNG_STATUS):
            return worker.returncode if worker.returncode >= 0 else 1


class ChangeWatcher:
    """Watches the files of the imported modules, except the installed ones. Create it before importing them."""

    def __init__(self) -> None:
        self._began_ns = time.time_ns()
        self._installed = tuple(sysconfig.get_path(name) + os.sep for name in ("stdlib", "purelib", "platlib"))
        self._modified_ns: dict[str, int] = {}

    def run(self, load: Callable[[], Worker]) -> int:
        """Run the worker until a file changes. After an error in the program, wait for the change that fixes it."""
        try:
            return self._work(load())
        except MissingModuleError:
            raise
        except Exception as failure:
            traceback.print_exc()
            print("Waiting for a change to the source.", file=sys.stderr, flush=True)
            files = _files_of(failure)
        ending = threading.Event()
        with ending_by_signals(ending.set, ending.set):
            while not self._find_change(files):
                if ending.wait(_POLL_SECONDS):
                    return 0
        return _CHANGED

    def _work(self, worker: Worker) -> int:
        is_changed = False

        def wait() -> None:
            nonlocal is_changed
            while not worker.wait(_POLL_SECONDS):
                if not is_changed and self._find_change(()):
                    is_changed = True
                    worker.drain()

        worker._run_in_process(wait)
        return _CHANGED if is_changed else 0

    def _find_change(self, more_files: Iterable[str]) -> bool:
        # vars() does not wake lazy modules, as getattr() would.
        modules = [vars(one) for one in list(sys.modules.values()) if type(one) is ModuleType]
        for path in {*more_files, *(module.get("__file__") for module in modules)}:
            if isinstance(path, str) and not path.startswith(self._installed) and self._has_changed(path):
                print(f"{path} has changed; restarting the worker.", file=sys.stderr, flush=True)
                return True
        return False

    def _has_changed(self, path: str) -> bool:
        try:
            modified_ns = os.stat(path).st_mtime_ns
        except OSError:
            return False  # some editors remove a file while they save it
        if path not in self._modified_ns:
            self._modified_ns[path] = modified_ns
            return self._began_ns < modified_ns <= time.time_ns()  # it may have been saved after its import
        return self._modified_ns[path] != modified_ns


def _files_of(failure: BaseException) -> set[str]:
    """The files that may be at fault. Python forgets a module whose import fails."""
    files = {frame.filename for frame in traceback.extract_tb(failure.__traceback__)}
    if isinstance(failure, SyntaxError) and failure.filename:
        files.add(failure.filename)
    return files | _files_of(failure.__context__) if failure.__context__ else files
