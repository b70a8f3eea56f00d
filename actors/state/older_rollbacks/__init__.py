"""Rollbacks as they worked before `Rules.RELEASES_ARE_RECORDED`, when each command updated a stored rollback target.
Only old log entries need this folder, and its behaviour must never change. Current rollbacks are in `releases/`."""
