"""Decides which running replicas move to distribute the load more evenly."""
