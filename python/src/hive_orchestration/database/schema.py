"""The platform's programs import this name from here too."""

from . import init_db

__all__ = ["init_db"]
