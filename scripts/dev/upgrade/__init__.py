"""The parts of scripts/dev/test-upgrade."""
