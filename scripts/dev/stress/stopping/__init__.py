"""The parts of scripts/dev/stress/test-stopping. test-hung-jobs also uses the nodes."""
