"""Tells the machine what the function and its steps do, and carries out what it decides."""
