"""The parts of scripts/dev/test-arm64."""
