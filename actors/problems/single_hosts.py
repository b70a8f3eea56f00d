"""Says which services of a deployment the failure of a single host would stop, and why."""

from collections.abc import Iterable, Mapping
from typing import Any, Literal, NamedTuple

import msgspec

from ..responses import ProblemView
from ..state.specs.directories import is_directory
from ..state.specs.service import ServiceSpec
from ..state.specs.volumes import SLOT, Owner, is_anonymous, of_slot, volumes_of
from .kinds import problem
from .words import counted, some

KIND = "stops-with-host"
MOST_NAMED = 8


class _Dependence(NamedTuple):
    """Why a service needs one host: it has data there, which may be copied, or it has a single replica."""

    kind: Literal["data", "copied", "alone"]
    words: str


def single_host_note(services: Iterable[Mapping[str, Any]]) -> ProblemView | None:
    """The note that services depend on a single host, if any do. `services` are as in responses. Services with data
    come first, because they stop for longer."""
    services = [*services]
    causes = [(service["name"], why) for service in services if (why := _why(service))]
    if not causes:
        return None
    causes.sort(key=lambda cause: ("data", "copied", "alone").index(cause[1].kind))
    named = [f"{name} ({why.words})" for name, why in causes[:MOST_NAMED]]
    if len(causes) > MOST_NAMED:
        named.append(counted(len(causes) - MOST_NAMED, "more service"))
    listed = " and ".join(filter(None, (", ".join(named[:-1]), named[-1])))
    has_copies = any(why.kind == "copied" for _, why in causes)
    data = "data that is not copied" if has_copies else "data"
    reason = f"Services with {data} wait until their host returns." if causes[0][1].kind == "data" else ""
    if reason and (databases := [service["name"] for service in services if service["spec"].get("standbys")]):
        reason += f" The standbys of {some(databases, 'database')} do not cover other volumes."
    stop = "interrupt" if has_copies and not reason else "stop"
    if has_copies:
        reason += " Services with copies continue elsewhere if `raftyard volume list` shows a copy that is ready."
    return problem(KIND, stop=stop, services=listed, reason=reason)


def _why(service: Mapping[str, Any]) -> _Dependence | None:
    """Say why a service depends on a single host. None if other replicas would continue, or if it is not meant to run
    all the time."""
    replicas = service["replicas"]
    if service["mode"] != "replicated" or not replicas or service.get("runtime") == "simulated":
        return None
    spec = msgspec.convert(service["spec"], ServiceSpec)
    if spec.standbys:
        return None
    of_image = service.get("image_has_volumes", False)
    volumes = volumes_of(spec, Owner(service["name"], service.get("stack", ""), of_image))
    # Replicas that each have their own data can be on different hosts.
    binding = of_slot(tuple([name for name in volumes if replicas == 1 or SLOT not in name]), 1)
    if not binding:
        return _Dependence("alone", "one replica") if replicas == 1 else None
    if spec.copies > 1 and not of_image:
        return _Dependence("copied", "volume with copies")
    if spec.copies > 1 or is_anonymous(binding[0]):
        return _Dependence("data", "anonymous volume of its image" if of_image else "anonymous volume")
    return _Dependence("data", f"{'directory' if is_directory(binding[0]) else 'volume'} {binding[0]}")
