"""Messages to links, and about them. Nodes only send to each other through links."""

from typing import Annotated, Any, Literal

from msgspec import Meta

from .specs import Message


class LinkPolicy(Message, frozen=True, kw_only=True, gc=False):
    """The behaviour of a link: delay and jitter in seconds, faults as fractions from 0 to 1, and the window in
    messages."""

    delay_s: Annotated[float, Meta(description="Delay messages, for example by 20ms.")] = 0.0
    jitter_s: Annotated[float, Meta(description="Vary the delay by up to this much.")] = 0.0
    loss: Annotated[float, Meta(description="Lose this fraction of the messages, from 0 to 1.")] = 0.0
    duplicate: Annotated[float, Meta(description="Deliver this fraction twice.")] = 0.0
    reorder: Annotated[float, Meta(description="Deliver this fraction out of order.")] = 0.0
    window: int = 4096


LINK_FAULTS = tuple([name for name in LinkPolicy.__struct_fields__ if name != "window"])
"""The fields of a policy that REST and `raftyard link update` set, and that the event `link-changed` contains. Those
that end with `_s` are durations, and all others fractions."""


class CutLink(Message, frozen=True, kw_only=True, gc=False):
    """Drop the messages in flight and all further ones, until the link is restored."""

    ref: int = 0
    reply_to: str | None = None


class RestoreLink(Message, frozen=True, kw_only=True, gc=False):
    """Accept messages again."""

    ref: int = 0
    reply_to: str | None = None


class SetLinkPolicy(Message, frozen=True, kw_only=True, gc=False):
    """Change delay, jitter, loss, duplication and reordering. Messages in flight keep their delay. `only` lists the
    fields to change, if not all."""

    policy: LinkPolicy
    only: tuple[str, ...] | None = None
    ref: int = 0
    reply_to: str | None = None


class DescribeLink(Message, frozen=True, kw_only=True, gc=False):
    """Ask a link for its status."""

    ref: int = 0
    reply_to: str | None = None


class LinkStatistics(Message, frozen=True, kw_only=True, gc=False):
    """The number of messages since the link was created."""

    in_flight: int
    delivered: int
    lost_cut: int
    lost_full: int
    lost_random: int
    duplicated: int


class LinkStatus(LinkStatistics, frozen=True, kw_only=True, gc=False):
    """The state and statistics of a link."""

    ref: int
    source: str
    target: str
    cut: bool
    policy: LinkPolicy


class Underlay(Message, frozen=True, kw_only=True, gc=False):
    """The links of a nested cluster's parent, which carry its messages. Links that do not exist yet get this policy.
    They may themselves be carried by others."""

    cluster: str
    policy: LinkPolicy
    under: Underlay | None = None
    spans_hosts: bool = False
    """The targets of these links may be in other processes."""


class Carried(Message, frozen=True, kw_only=True, gc=False):
    """To a link of the parent: carry a message of a nested cluster to the actor `to`, with the same faults as its own
    messages."""

    to: str
    message: Any


class TellLink(Message, frozen=True, kw_only=True, gc=False):
    """From a Cluster to the Host: cut, restore or describe the link from `source` to `target`, or set its `policy`.
    The link is started if necessary, and answers with its `LinkStatus`."""

    cluster: str
    source: str
    target: str
    verb: Literal["cut", "restore", "describe", "set-policy"]
    policy: LinkPolicy = LinkPolicy()
    only: tuple[str, ...] | None = None
    ref: int = 0
    reply_to: str | None = None


class LinksCut(Message, frozen=True, kw_only=True, gc=False):
    """From a front door to those on other hosts: (source, target) of all cut links that begin on its host."""

    host: str
    cuts: tuple[tuple[str, str], ...]
