"""The package's version. scripts/dev/releases/set-version writes it."""

__version__ = "2.0.0"
