"""The package's version. scripts/dev/releases/set-version writes it."""

__version__ = "1.4.0"
