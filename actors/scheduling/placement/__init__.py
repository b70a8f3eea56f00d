"""Decides on which nodes replicas are placed."""
