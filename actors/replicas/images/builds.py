"""Recognises the services whose image a deployment has built, before that image is pinned.

Such a service has a name like `shop-web`, under which Docker Hub can only have somebody else's image, and the mark of
its build as `force_update`. Users can set that field, too.
"""

from ...runtimes.interface import DesiredReplica


def may_be_built(replica: DesiredReplica) -> bool:
    """Check whether all hosts should be searched for a build with the replica's mark before the registry is asked."""
    spec = replica.spec
    return bool(replica.stack and spec.force_update) and spec.pull_policy == "missing" and "/" not in spec.image


def is_built(replica: DesiredReplica) -> bool:
    """Check whether the image also has the name that builds get by default, so that the registry is never asked."""
    return (
        may_be_built(replica)
        and replica.spec.image == f"{replica.stack.lower()}-{replica.service.removeprefix(f'{replica.stack}_')}"
    )
