"""The platform's programs import these names from here too."""

from . import get_connection, transaction

__all__ = ["get_connection", "transaction"]
