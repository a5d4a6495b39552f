"""The decisions of one attempt, without a lock, clock, thread, socket or user object.

Start with ``core.py``. docs/internals/workflow-runtime.md explains the design.
"""
