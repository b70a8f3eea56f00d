"""To which stack a volume or network belongs."""

import msgspec


class OwnerRecord(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The stack that owns a volume or network.

    kind: `volume` or `network`. name: the name in the cluster. has_driver: the volume has a driver. Engines do not list
    such a volume, so it is never known to be gone.
    """

    kind: str
    name: str
    stack: str
    has_driver: bool = False
