"""What a host needs to know to make a service's containers behave like Docker Compose's."""

import msgspec

from ..specs.containers import Logging


class LikeCompose(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What makes a service's containers like Compose's. None of it is part of the template, so a change replaces no
    container."""

    is_kept: bool = False
    """Whether a replica starts again in the same container. Not for jobs and databases with standbys."""
    is_single: bool = False
    """Whether there is only one replica. Its container has the number 1, although updates change its slot."""
    siblings: tuple[str, ...] = ()
    """All services of the stack."""
    expose: tuple[str, ...] = ()
    labels: dict[str, str] = {}
    """See `PutStack.compose_labels`."""
    hostnames: dict[int, str] = {}
    """The host names of the containers, by slot."""
    stopped_slots: tuple[int, ...] = ()
    """The slots whose containers somebody has stopped or removed. Their replicas wait."""
    numbers: dict[int, int] = {}
    """The container number for each additional slot that start-first has used. Other containers have the number of
    their slot."""
    starts_at_boot: bool = False
    """Whether a stopped container starts again with its engine, as with `restart: always`."""
    starts_first: bool = False
    """Whether updates start new replicas before they stop old ones."""
    logging: Logging | None = None
    """The driver and options of the spec, if the template omits them (`Logging.only_rotates`)."""
    is_per_host: bool = False
    """Whether each host has one replica, so that the numbers of the containers do not tell them apart."""
    is_unrepeatable: bool = False
    """Whether a replica has failed if the end of its engine or machine interrupts it, instead of starting again."""

    def number_container(self, slot: int) -> int:
        """Return the number in the name of a container: `shop-web-1`."""
        return 1 if self.is_single else self.numbers.get(slot, slot)

    def number_replica(self, slot: int) -> int:
        """Return the number in the name of a replica, for `ps` and logs: `shop_web.1`."""
        return slot if self.is_per_host else self.number_container(slot)


KeptSlot = tuple[str, int, int]
"""The service, slot and version of a container that has ended, and that the next replica will start again."""


class LastContainer(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """Where the last container of a slot without a running replica is (`state/tables/resting_slots.py`)."""

    node: int
    was_stopped: bool = False
    """Whether its service has been stopped since it last ran."""


class RestingSlot(msgspec.Struct, frozen=True, array_like=True):
    """A slot whose last container an engine has to keep, whatever its version."""

    service: str
    slot: int
    was_stopped: bool = False
    """See `LastContainer`."""
    resumes: bool = False
    """Whether the next replica continues with the container if it has the same version, in any kind of stack."""
