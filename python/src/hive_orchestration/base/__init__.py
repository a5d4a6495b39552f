"""Tools for forks, threads and event loops that know nothing of hive."""
