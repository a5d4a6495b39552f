"""The logging of a worker whose program has configured none."""

import logging
from collections.abc import Iterator
from contextlib import contextmanager

from .background_log import background_log

LOG_FORMAT = "%(asctime)s %(levelname)s %(name)s: %(message)s"


@contextmanager
def logging_to_stderr() -> Iterator[None]:
    """Show the package's own messages, and leave the root logger to the program."""
    logger = logging.getLogger("hive_orchestration")
    if logger.hasHandlers():
        yield
        return
    handler = logging.StreamHandler()
    handler.setFormatter(logging.Formatter(LOG_FORMAT))
    handler.addFilter(lambda _: not logging.root.handlers)  # the program may configure logging later
    level = logger.level
    logger.addHandler(handler)
    logger.setLevel(level or logging.INFO)

    def restore() -> None:
        logger.removeHandler(handler)
        logger.setLevel(level)

    try:
        yield
    finally:
        background_log.put(restore)  # a hung handler may have the lock of logging
        background_log.flush()
