"""The ways in which a run or a scenario ends early."""


class UsageError(Exception):
    """The command line, a driver or a scenario file is wrong, so nothing can run."""


class StepError(Exception):
    """A step has failed. The message says what was expected, and what happened."""


class UnavailableError(Exception):
    """This machine cannot stage the scenario."""
