"""Prepares a Compose project for a server, for both `raftyard up` and `Client`. `document.py` lists the steps."""
