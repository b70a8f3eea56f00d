"""Cluster-wide settings."""

import msgspec

PRIORITY_GAP = 10
"""The minimum difference in priority for preemption."""


class Settings(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The settings of a cluster.

    preemption: whether a service without room may displace others whose priority is lower by ten or more.
    replace_after_s: how long to wait before replacing the replicas of an unresponsive node; 0 = it depends on the node.
    """

    preemption: bool = False
    replace_after_s: float = 0.0
