"""The worker also finds the functions of imported submodules."""

from . import queries  # noqa: F401
