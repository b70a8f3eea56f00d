"""An operator runs a shop on simulated hosts, and five checkers watch what users would see.

    history.py     draws the steps of a seed
    shop_file.py   the Compose file that the operator edits
    player.py      carries the steps out, with the messages that the interfaces send
    world.py       the hosts, their visitors, and what runs on them
    changes.py     what checkers are told about a change
    promises/      the checkers, one in each file
    search.py      plays many seeds, and reduces the histories that fail

Run `python -m tests.support.release_campaign 1-100` in the project's folder. A single seed prints all that happens.
"""
