"""Durable functions: task functions that keep a journal, and continue from it after a crash or a long wait."""
