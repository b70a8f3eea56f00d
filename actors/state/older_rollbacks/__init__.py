"""Rollbacks before `Rules.RELEASES_ARE_RECORDED`, when each command moved their target, and the order of updates before
`Rules.REPLACEMENTS_ARE_RECORDED`. Only old log entries and clusters with older hosts need this folder, and what it does
must never change. Today's rollbacks are in `releases/`, and today's order is in `scheduling/replacement.py`."""
