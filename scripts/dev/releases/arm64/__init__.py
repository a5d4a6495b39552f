"""The parts of scripts/dev/releases/test-arm64."""
