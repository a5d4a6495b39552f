"""The process that forks a worker's children.

Forking a process with threads can copy a lock that nobody will release. So the worker forks once, before it starts its
threads, and that single-threaded copy forks every child. Children see the program as it was then, closures included,
and nothing is pickled or imported again. The forker also kills the children when the worker dies.

With ``start_method="spawn"``, the forker is a new interpreter that has imported only this package. Its children
therefore inherit nothing of the program, and import it themselves.
"""

import _socket
import functools
import multiprocessing.spawn
import multiprocessing.util
import os
import pickle
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from typing import Any, NoReturn

from ..base.forks import renew_in_children
from .channel import Channel, framed
from .exiting import flush_streams
from .greenlets import forget_greenlets, patching_code, unpatched
from .inherited import forget_exit_handlers
from .signals import ending_by_signals

_NUMBER = struct.Struct("q")
_FORK = 0  # any other request is the id of a child to end
_FILES_MAX = 2
_REAP_SECONDS = 1.0  # a process in an uninterruptible system call outlives SIGKILL
_SET_PATH = "import sys; sys.path[:] = sys.argv[2:]; "
_SERVE = f"from {__name__} import serve_spawned; serve_spawned(int(sys.argv[1]))"

ChildMain = Callable[[Sequence[int]], None]
CleanUp = Callable[[], None] | None


class Forker:
    """The worker's end. Thread-safe. Methods raise OSError if the forker has died."""

    def __init__(self, child_main: ChildMain, clean_up: CleanUp, *, is_spawned: bool = False) -> None:
        """``child_main`` runs in each child, with the file descriptors that were given to :meth:`fork`. ``clean_up``
        runs in the forker after the last child, even if the worker was killed. ``is_spawned`` pickles both."""
        self._socket, theirs = socket.socketpair()
        self._socket.setblocking(True)  # whatever socket.setdefaulttimeout() says
        self._lock = threading.Lock()
        self.has_died = False
        renew_in_children(self)
        flush_streams()
        self._wait: Callable[[], object]
        with theirs:
            if is_spawned:
                self._wait = _spawn(theirs).wait
            elif pid := unpatched("os", "fork")():
                self._wait = functools.partial(unpatched("os", "waitpid"), pid, 0)
            else:
                _run_detached(lambda: _serve_forked(theirs.detach(), child_main, clean_up))
        if is_spawned:
            with suppress(ConnectionError):  # if the forker has died, the first fork says so
                self._socket.sendall(framed(pickle.dumps((child_main, clean_up))))

    def renew(self) -> None:
        """In a forked process: the forker must see its connection close when the worker dies."""
        self._socket.close()

    def fork(self, files: Sequence[int]) -> int:
        """Start a child in a process group of its own, and return its id."""
        pid = self._ask(_FORK, files)
        if pid < 0:
            raise OSError(-pid, os.strerror(-pid))
        return pid

    def end(self, pid: int) -> int:
        """Kill what is left of a child and its group. Returns its exit code, or the negated number of a signal."""
        return self._ask(pid, ())

    def close(self) -> None:
        """Kill all children, and wait for the forker to exit."""
        with self._lock:
            self._socket.close()
        with suppress(ChildProcessError):
            self._wait()

    def _ask(self, request: int, files: Sequence[int]) -> int:
        answer = b""
        with self._lock, suppress(ConnectionError):
            socket.send_fds(self._socket, [_NUMBER.pack(request)], files)
            answer = self._socket.recv(_NUMBER.size, socket.MSG_WAITALL)
        if not answer:
            self.has_died = True
            raise BrokenPipeError("the process that forks the worker's children has died")
        return int(_NUMBER.unpack(answer)[0])


def kill_group(pid: int) -> None:
    """Kill a child and the processes that it started. Its id is not reused before :meth:`Forker.end`."""
    for kill in (os.kill, os.killpg):  # a new child has no group yet
        with suppress(ProcessLookupError, PermissionError):
            kill(pid, signal.SIGKILL)


def serve_spawned(file: int) -> NoReturn:
    """The main program of a spawned forker. ``file`` is its end of the connection to the worker."""
    os.set_inheritable(file, False)
    with closing(Channel(os.dup(file))) as channel:
        child_main, clean_up = pickle.loads(channel.recv_bytes())
    _run_detached(lambda: _serve(file, child_main, clean_up))


def _spawn(theirs: socket.socket) -> subprocess.Popen[bytes]:
    flags = multiprocessing.util._args_from_interpreter_flags()  # type: ignore[attr-defined]
    paths = [os.path.abspath(one) for one in sys.path]
    boot = _SET_PATH + patching_code() + _SERVE
    command = [multiprocessing.spawn.get_executable(), *flags, "-c", boot, str(theirs.fileno()), *paths]
    return subprocess.Popen(command, pass_fds=[theirs.fileno()], start_new_session=True)


def _serve_forked(file: int, child_main: ChildMain, clean_up: CleanUp) -> None:
    forget_greenlets()
    forget_exit_handlers()  # here, so that each child keeps those that its after-fork callbacks register
    _serve(file, child_main, clean_up)


def _run_detached(main: Callable[[], None]) -> NoReturn:
    """The whole life of a forked process. Only the worker decides when it ends: Ctrl-C and a service manager's SIGTERM
    reach all processes, and must not end tasks that may still finish."""
    code = 1
    try:
        if os.getsid(0) != os.getpid():
            os.setsid()
        signal.set_wakeup_fd(-1)
        with ending_by_signals(lambda: None, lambda: None):
            main()
        code = 0
    except BaseException:
        traceback.print_exc()
    finally:
        flush_streams()
        os._exit(code)


def _serve(file: int, child_main: ChildMain, clean_up: CleanUp) -> None:
    """Uses none of gevent's functions, which would reap a child before the worker has ended it."""
    worker: Any = _socket.socket(fileno=file)
    worker.setblocking(True)
    unpatched("signal", "signal")(signal.SIGCHLD, signal.SIG_DFL)
    children: set[int] = set()
    with suppress(OSError):
        while True:
            request, files, _, _ = socket.recv_fds(worker, _NUMBER.size, _FILES_MAX)
            if not request:
                break
            (pid,) = _NUMBER.unpack(request)
            if pid == _FORK:
                answer = _fork(worker, files, child_main)
                if answer > 0:
                    children.add(answer)
            else:
                children.discard(pid)
                answer = _reap(pid)
            worker.sendall(_NUMBER.pack(answer))
    for pid in children:
        kill_group(pid)
    for pid in children:
        _reap(pid)
    if clean_up is not None:
        clean_up()


def _fork(worker: socket.socket, files: Sequence[int], child_main: ChildMain) -> int:
    """The child's id, or a negated errno."""
    for file in files:
        os.set_inheritable(file, False)
    try:
        pid: int = unpatched("os", "fork")()
    except OSError as failure:
        pid = -(failure.errno or 1)
    if pid == 0:
        worker.close()
        _run_detached(lambda: _run_child(child_main, files))
    for file in files:
        os.close(file)
    return pid


def _run_child(child_main: ChildMain, files: Sequence[int]) -> None:
    forget_greenlets()  # for an event loop of its own
    child_main(files)


def _reap(pid: int) -> int:
    kill_group(pid)
    deadline = time.monotonic() + _REAP_SECONDS
    while time.monotonic() < deadline:
        reaped, status = unpatched("os", "waitpid")(pid, os.WNOHANG)
        if reaped:
            return os.waitstatus_to_exitcode(status)
        unpatched("time", "sleep")(0.001)
    return -signal.SIGKILL
