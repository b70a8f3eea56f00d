"""The order of updates before `Rules.REPLACEMENTS_ARE_RECORDED`. Only old log entries and clusters with older hosts
need this folder, and what it does must never change. Today's rules are in `actors/scheduling/replacement.py`."""
