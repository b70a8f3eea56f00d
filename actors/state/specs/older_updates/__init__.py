"""The order of updates before `Rules.REPLACEMENTS_ARE_RECORDED`. Only old log entries, and updates that they have
begun, need this folder, and what it does must never change.
Today's rules are in `actors/scheduling/replacement.py`."""
