"""The parts of the command line, which the Django commands share."""
