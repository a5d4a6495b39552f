"""Reaches the node, or stands in for it."""
