"""Entities and batches. They reach the runtime only through ``Context`` and ``extension.Runtime``."""
