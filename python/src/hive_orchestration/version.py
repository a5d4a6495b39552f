"""The package's version. scripts/dev/releases/set-version writes it."""

__version__ = "1.3.0"
