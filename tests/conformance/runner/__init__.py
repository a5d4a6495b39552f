"""Runs the conformance scenarios against workers. docs/clients/conformance.md describes both."""
