"""Which running replicas move to distribute the load more evenly.

# General layout
#
# cluster_plan.py    the entry: an ordered list of moves for a running cluster, computed in slices
# service_spread.py  moves that spread each service over nodes
# problem.py         tasks, nodes and rules, in columns
# layout.py          which node has which task, and what that costs, updated move by move
# search.py          the search for moves that reduce the cost
#
# reassignment.py    for programs with a fleet of their own; clusters need nothing of it
"""
