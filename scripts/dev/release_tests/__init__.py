"""The parts of scripts/dev/test-release."""
