"""A node that stands still, while the kernel goes on accepting its connections."""

import os
import signal
from contextlib import contextmanager


@contextmanager
def frozen(node):
    process = node._process
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED)
    try:
        yield
    finally:
        process.send_signal(signal.SIGCONT)
