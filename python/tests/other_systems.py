"""Runs a module in an interpreter that lacks what Windows or macOS lacks: other_systems.py SYSTEM MODULE [ARGUMENT...]

The kernel, its sockets, signals and file system are still those of Linux.
"""

import asyncio
import errno
import importlib
import os
import runpy
import shutil
import sys
import tempfile
import threading

ONLY_LINUX = {
    "os": "sched_getaffinity sched_setaffinity pidfd_open memfd_create pipe2 fdatasync O_PATH O_TMPFILE",
    "select": "epoll",
    "selectors": "EpollSelector",
    "signal": "pidfd_send_signal sigtimedwait sigwaitinfo",
    "socket": "TCP_KEEPIDLE TCP_USER_TIMEOUT TCP_QUICKACK SO_PEERCRED SOCK_NONBLOCK SOCK_CLOEXEC",
    "_socket": "SOCK_NONBLOCK SOCK_CLOEXEC",
}
ONLY_UNIX = {
    "os": "getuid geteuid getgid getegid fork register_at_fork killpg getpgid setpgid getsid setsid pread pwrite uname"
    " sysconf getloadavg statvfs chown fchmod mkfifo get_blocking set_blocking WNOHANG O_CLOEXEC O_NOFOLLOW"
    " O_DIRECTORY O_NONBLOCK",
    "select": "poll POLLIN POLLOUT",
    "selectors": "PollSelector",
    "signal": "SIGKILL SIGHUP SIGCHLD SIGALRM SIGUSR1 SIGPIPE SIGQUIT SIG_BLOCK SIG_SETMASK pthread_sigmask"
    " pthread_kill alarm setitimer",
    "socket": "AF_UNIX send_fds recv_fds MSG_DONTWAIT SO_REUSEPORT",
    "time": "clock_gettime tzset",
}
UNIX_MODULES = ("fcntl", "pwd", "grp", "resource", "termios")


def remove(names: dict[str, str]) -> None:
    for module, words in names.items():
        for name in words.split():
            vars(importlib.import_module(module)).pop(name, None)


def hide_linux_folders(event: str, arguments: tuple[object, ...]) -> None:
    if event in ("open", "os.listdir", "os.scandir") and str(arguments[0]).startswith(("/proc", "/sys")):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))


def refuse_for_this_package(name: str) -> None:
    """The default event loop of Windows lacks this method, but the one that runs here needs it itself."""
    original = getattr(asyncio.SelectorEventLoop, name)

    def method(*arguments: object) -> object:
        if sys._getframe(1).f_globals["__name__"].startswith("hive_orchestration"):
            raise NotImplementedError
        return original(*arguments)

    setattr(asyncio.SelectorEventLoop, name, method)


def become_windows() -> None:
    import _socket
    import socket

    pair, unix = socket.socketpair, _socket.AF_UNIX
    socket.socketpair = lambda: pair(unix)  # Windows has one too
    remove(ONLY_UNIX)
    shutil._rmtree_impl = shutil._rmtree_unsafe  # shutil's own choice where functions take no folder descriptor
    sys.modules.update(dict.fromkeys(UNIX_MODULES))
    threading.TIMEOUT_MAX = 4_294_967.0
    for name in ("add_reader", "add_writer", "add_signal_handler"):
        refuse_for_this_package(name)


def main() -> None:
    _, name, *sys.argv = sys.argv
    import selectors

    selectors.DefaultSelector = selectors.SelectSelector
    remove(ONLY_LINUX)
    tempfile._O_TMPFILE_WORKS = False  # tempfile has looked for that flag at its import
    os.process_cpu_count = os.cpu_count  # as os defines it where there is no sched_getaffinity
    sys.addaudithook(hide_linux_folders)
    if name == "windows":
        become_windows()
    from hive_orchestration.base import system

    system.IS_WINDOWS, system.IS_MACOS = name == "windows", name == "macos"
    sys.path.insert(0, os.getcwd())
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    main()
