"""The requests and responses of the HTTP API as Python values. Nothing here opens a connection."""
