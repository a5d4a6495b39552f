"""Counts the words of uploaded files in the background."""
