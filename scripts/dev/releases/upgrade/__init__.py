"""The parts of scripts/dev/releases/test-upgrade."""
