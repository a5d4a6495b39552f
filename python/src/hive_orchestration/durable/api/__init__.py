"""The calls of ``ctx``: these modules check and encode their arguments, and give results or handles."""
