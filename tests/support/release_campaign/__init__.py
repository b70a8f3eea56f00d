"""An operator runs a shop on simulated hosts, and checkers watch what users would see.

    history.py       draws the steps of a seed
    graph.py         draws which services depend on which
    roles.py         the services that a shop can have, and how their programs behave
    shop_file.py     the Compose file that the operator edits
    player.py        carries the steps out, with the messages that the interfaces send
    follower.py      waits for the verdicts, and tells the checkers
    command_line.py  runs the command line's own policy for `up SERVICE`, `start` and `restart`
    world.py         the hosts, their visitors, and what runs on them
    changes.py       what checkers are told about a change
    promises/        the checkers, one in each file
    search.py        plays many seeds, and reduces the histories that fail

Run `python -m tests.support.release_campaign 1-100` in the project's folder. A single seed prints all that happens.
"""
