"""Files and folders as arguments and results of tasks. See :class:`File`."""
