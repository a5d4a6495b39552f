"""The schedules that task functions declare with ``cron`` or ``every``."""
