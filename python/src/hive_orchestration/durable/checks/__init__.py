"""Finds the mistakes of a function that its journal does not show."""
