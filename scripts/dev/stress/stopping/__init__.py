"""The parts of scripts/dev/stress/test-stopping."""
