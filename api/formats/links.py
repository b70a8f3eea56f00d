"""Links as JSON: durations have units, and both ends are given by address. The faults are those in LINK_FAULTS."""

from typing import Any

import msgspec

from raftyard.actors import requests as m
from raftyard.actors.messages import LINK_FAULTS, LinkPolicy, LinkStatistics, LinkStatus
from raftyard.actors.responses import Metadata

from ..schemas import Duration, Share
from .query import seconds

DURATIONS = tuple([name.removesuffix("_s") for name in LINK_FAULTS if name.endswith("_s")])
FRACTIONS = tuple([name for name in LINK_FAULTS if not name.endswith("_s")])

LinkFaults: Any = msgspec.defstruct(
    "LinkFaults",
    [
        *[(name, Duration | msgspec.UnsetType, msgspec.UNSET) for name in DURATIONS],
        *[(name, Share | msgspec.UnsetType, msgspec.UNSET) for name in FRACTIONS],
    ],
    forbid_unknown_fields=True,
)
LinkFaults.__doc__ = (
    'The faults of a link: `{"delay": "20ms", "jitter": "5ms", "loss": 0.1}`. Fractions refer to its messages.'
)

LinkView: Any = msgspec.defstruct(
    "LinkView",
    [
        ("source", str),
        ("target", str),
        ("connected", int),
        *[(name, str) for name in DURATIONS],
        *[(name, float) for name in FRACTIONS],
        ("statistics", LinkStatistics),
    ],
    rename={"source": "from", "target": "to"},
)
LinkView.__doc__ = "One direction between two nodes. `connected` is 0 if it is cut."


class LinkList(msgspec.Struct, kw_only=True):
    """The links of a cluster."""

    metadata: Metadata
    results: list[LinkView]


def set_faults(source: str, target: str, policy: LinkFaults, is_patch: bool = False) -> m.SetLinkPolicyRequest:
    """Set the given faults of a link. A patch keeps the others, otherwise they are removed."""
    named = _policy_fields(msgspec.to_builtins(policy))
    only = tuple(named) if is_patch else None
    return m.SetLinkPolicyRequest(source=source, target=target, policy=LinkPolicy(**named), only=only)


def _policy_fields(given: dict[str, Any]) -> dict[str, Any]:
    """The fields of a LinkPolicy for the faults in a request or a response."""
    durations = {f"{name}_s": seconds(given[name], name) for name in DURATIONS if name in given}
    return {name: given[name] for name in FRACTIONS if name in given} | durations


def view(shown: m.LinkShown) -> LinkView:
    status = shown.status
    return LinkView(
        source=shown.source,
        target=shown.target,
        connected=0 if status.cut else 1,
        **faults(status.policy),
        statistics=LinkStatistics(**{name: getattr(status, name) for name in LinkStatistics.__struct_fields__}),
    )


def shown(view: dict[str, Any]) -> m.LinkShown:
    """The inverse of `view`."""
    policy = LinkPolicy(**_policy_fields(view))
    ends = {"source": view["from"], "target": view["to"]}
    status = LinkStatus(ref=0, **ends, cut=not view["connected"], policy=policy, **view["statistics"])
    return m.LinkShown(**ends, status=status)


def faults(policy: LinkPolicy) -> dict[str, Any]:
    """The faults of a link, as in a request."""
    durations = {name: milliseconds(getattr(policy, f"{name}_s")) for name in DURATIONS}
    return durations | {name: getattr(policy, name) for name in FRACTIONS}


def page(shown: m.LinksShown) -> LinkList:
    return LinkList(metadata=Metadata(count=shown.count), results=[view(link) for link in shown.links])


def milliseconds(time_s: float) -> str:
    """A duration that can be sent back unchanged: in nanosecond precision and without an exponent."""
    return f"{time_s * 1000:.6f}".rstrip("0").rstrip(".") + "ms"
