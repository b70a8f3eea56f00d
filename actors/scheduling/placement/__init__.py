"""On which nodes replicas are placed.

# General layout
#
# service_placer.py  the entry: places the replicas of one service by its preferences, affinities and profile
# free_slots.py      the common case: replicas without devices, distributed over free slots
# scored_placer.py   the general case: one replica at a time, with several resources and GPUs
#
# affinity.py        which nodes a service prefers
# profiles.py        how nodes are ranked: `spread`, `binpack` and `cosine`
# mixed_profile.py   the same for `mixed`, which leaves few unusable GPUs
# measured_usage.py  the same for `usage`, which ranks by measurements
# gpu_demand.py      which kinds of replicas request GPUs, learned for `mixed`
# comparison.py      shows users how nodes are ranked
# fleet.py           the free resources of all nodes, in columns
"""
