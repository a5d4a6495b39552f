"""The parts of scripts/dev/test-stopping."""
