"""Turns values and errors into journal entries, and back."""
