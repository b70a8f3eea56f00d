"""The members of a cluster: voters, and learners, which have no vote."""

from functools import lru_cache

import msgspec


def member_id(name: str, life: str) -> str:
    """Return the ID of a member that started with an empty disk, under a name that other members may have had before.

    For the consensus, it is a new member: it has acknowledged nothing, so it must not be confused with its
    predecessor. `life` is different for each of them. The first members of a cluster have none, and their IDs are
    their names.
    """
    return f"{name}{_LIFE}{life}" if life else name


@lru_cache(10_000)  # called for every voter in every tick of the control loop
def name_of(member: str) -> str:
    """The name of the member's node, which links, responses and logs use."""
    return member.partition(_LIFE)[0]


_LIFE = "#"
"""A character that names of nodes cannot contain."""


class Membership(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A configuration (§4), which lists the IDs of members (see `member_id`). It takes effect as soon as its entry is
    in the log. `index` is the index of that entry, or 0 for the initial configuration."""

    voters: tuple[str, ...] = ()
    outgoing: tuple[str, ...] = ()
    """The old voters while two sets of voters decide together (joint consensus, §4.3). Otherwise empty."""
    learners: tuple[str, ...] = ()
    """The members without a vote. During a joint change, this includes outgoing voters that will become learners, and
    that still vote until the change ends."""
    index: int = 0

    @property
    def members(self) -> tuple[str, ...]:
        """All members, each once: voters, outgoing voters, learners."""
        return tuple(dict.fromkeys(self.voters + self.outgoing + self.learners))

    @property
    def names(self) -> Membership:
        """This membership with the names of nodes instead of member IDs, for display."""
        return _named(self)

    def is_voter(self, member: str) -> bool:
        return member in self.voters or member in self.outgoing

    def is_quorum(self, who: tuple[str, ...]) -> bool:
        """Whether these members can decide: a majority of the voters and, if there are any, of the outgoing ones."""
        return _is_majority(self.voters, who) and (not self.outgoing or _is_majority(self.outgoing, who))


@lru_cache(1_000)
def _named(membership: Membership) -> Membership:
    return Membership(
        voters=tuple(map(name_of, membership.voters)),
        outgoing=tuple(map(name_of, membership.outgoing)),
        learners=tuple(map(name_of, membership.learners)),
        index=membership.index,
    )


class InvalidMembership(ValueError):
    """A payload has the format of a membership change, but is invalid."""


def encode_membership(membership: Membership) -> bytes:
    """The log entry for a membership, whose index is the position of the entry."""
    columns = (membership.voters, membership.outgoing, membership.learners)
    return b"\x00" + msgspec.msgpack.encode(columns)


def decode_membership(payload: bytes, index: int) -> Membership:
    """Decode the payload of an entry. Raises InvalidMembership."""
    if payload[:1] != b"\x00":
        raise InvalidMembership(f"entry {index} is no membership change")
    try:
        voters, outgoing, learners = _COLUMNS.decode(payload[1:])
    except msgspec.DecodeError as error:
        raise InvalidMembership(f"entry {index} is no readable membership change: {error}") from None
    return Membership(voters=voters, outgoing=outgoing, learners=learners, index=index)


_COLUMNS = msgspec.msgpack.Decoder(tuple[tuple[str, ...], tuple[str, ...], tuple[str, ...]])


def _is_majority(voters: tuple[str, ...], who: tuple[str, ...]) -> bool:
    return 2 * sum(voter in who for voter in voters) > len(voters)


def reached_by_majority(values: list[int]) -> int:
    """The largest value that more than half of the voters have reached. `values` (one per voter) is sorted in place."""
    values.sort()
    return values[(len(values) - 1) // 2] if values else 0
