"""Rollbacks before `Rules.RELEASES_ARE_RECORDED`, when each command moved their target. Only old log entries and
clusters with older hosts need this folder, and what it does must never change. Today's rollbacks are in `releases/`."""
