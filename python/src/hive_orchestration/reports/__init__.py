"""The reports about an attempt, which workers and journals send to the node."""
