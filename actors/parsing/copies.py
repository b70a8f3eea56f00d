"""Which services can be in a stack with copies."""

from collections.abc import Iterable, Iterator

from ..state.specs.containers import Mount
from ..state.specs.service import ServiceSpec, wanted_runtime
from ..state.specs.volumes import is_on_one_engine
from .errors import InvalidCall

_OR_LEAVE_OUT = "or, if its data need not follow the stack, set anywhere: true in its x-raftyard"


def copy_faults(spec: ServiceSpec) -> Iterator[InvalidCall]:
    if spec.copies == 1:
        return
    if spec.standbys:
        yield InvalidCall("$.copies", "a database with standbys has copies of its own", "omit it")
    for i, mount in enumerate(spec.volumes):
        if obstacle := _find_obstacle(spec, mount):
            what, hint = obstacle
            yield InvalidCall(f"$.volumes[{i}]", f"copies cannot include {what}", hint)


def check_cluster_has_copies(cluster: str, services: Iterable[tuple[str, ServiceSpec]]) -> None:
    """Raise InvalidCall if these services ask for copies in a cluster that cannot make any."""
    if cluster != "0" and any(spec.copies > 1 for _, spec in services):
        why = f"only cluster 0 can copy volumes, not cluster {cluster}"
        raise InvalidCall("$.x-raftyard.copies", why, "deploy the stack to cluster 0, or remove `copies`")


def _find_obstacle(spec: ServiceSpec, mount: Mount) -> tuple[str, str] | None:
    """Describe a mount whose data would be left behind on a lost host, and say what to write instead."""
    source = mount.source
    named = f"use a named volume, such as data:{mount.target}"
    if mount.type == "volume" and not source and not spec.is_cron:
        return f"the anonymous volume at {mount.target}", f"{named}, or a tmpfs; either starts without the present data"
    if not is_on_one_engine(mount):
        return None
    if wanted_runtime(spec) == "process":
        return f"{source}, which a process uses", "give the service an image, or move it to another stack"
    if spec.is_global:
        return f"{source}, because a global service has one on each host", f"make it replicated, {_OR_LEAVE_OUT}"
    if mount.type == "bind":
        return f"{source}, a writable path of one host", f"{named}, mount it read-only, {_OR_LEAVE_OUT}"
    if mount.external:
        return f"the external volume {source}", f"replace `external` by `name: {source}`, {_OR_LEAVE_OUT}"
    if mount.driver_opts:
        return f"{source}, which has driver_opts", f"use a volume without them, {_OR_LEAVE_OUT}"
    if "{{" in source:
        return f"{source}, whose name depends on the replica", f"give it a fixed name, {_OR_LEAVE_OUT}"
    return None
