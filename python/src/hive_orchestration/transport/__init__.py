"""Carries requests to the nodes: settings, credentials, connections and retries."""
