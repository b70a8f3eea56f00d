"""Decides how the replicas of a service are replaced: in which order, what follows a failure, and why.

This is the only definition of "stops first" and "is rolled back". The leader calls it before it plans anything for a
changed service, and again when a pulled image turns out to declare volumes. The log records the result, which is all
that the scheduler, plans, `restart` and the interfaces read. So these rules can change without new log rules.

A service that starts first by default still stops first if no host has room (`leader/services/update_room.py`).
"""

from msgspec.structs import replace

from ..state.specs.network_limits import find_toggled_network
from ..state.specs.replacements import CAUTIOUS, Order, Replacement
from ..state.specs.service import ServiceSpec, has_docker_networks, has_fixed_address
from ..state.specs.service_data import DataPlace, ServiceData, describe_data
from ..state.specs.volumes import Owner, is_written_alone
from ..state.tables.services import Service

_LACKS_LINE = "its file lacks `x-raftyard: {like_compose: true}`, which `raftyard up` implies"


def decide_replacement(service: Service) -> Replacement:
    """Decide from a service's spec and data. Only stacks that are like Compose's get the defaults of `up`."""
    spec = service.spec
    data = describe_data(spec, service.owner)
    lasting_obstacle = _why_never_starts_first(spec, data) or _why_stops_for_steps(service)
    obstacle = lasting_obstacle or _why_stops_for_network(service)
    rivalry = _why_not_beside_predecessor(spec)
    conflict = obstacle or rivalry
    why_no_canary = conflict or _why_no_overlap_by_default(service)
    why_irreversible = _why_irreversible(spec, data) if why_no_canary else ""
    has_canary = service.like_compose and not why_no_canary
    is_reversible = service.like_compose and not why_irreversible

    order = _choose_order(spec.update.order, has_canary=has_canary, is_possible=not obstacle)
    replacement = Replacement(
        order=order,
        rollback_order=_choose_order(spec.rollback.order, has_canary=has_canary, is_possible=not obstacle),
        on_failure=spec.update.failure_action or ("rollback" if is_reversible else "pause"),
        has_canary=has_canary,
        is_reversible=is_reversible,
        runs_once=bool(lasting_obstacle or rivalry),
        hands_over_data=order == "stop-first" and data.outlives_replica,
    )
    if order == "stop-first":
        replacement = replace(replacement, why_stops_first=_explain_order(service, conflict, why_no_canary))
    if replacement.on_failure != "rollback":
        replacement = replace(replacement, why_not_rolled_back=_explain_reaction(service, why_irreversible))
    return replacement


def can_run_twice(spec: ServiceSpec, owner: Owner) -> bool:
    """Check whether two replicas of an undeployed spec can run side by side. This is the opposite of what
    `Replacement.runs_once` would say."""
    return not (_why_never_starts_first(spec, describe_data(spec, owner)) or _why_not_beside_predecessor(spec))


def _choose_order(stated: str, *, has_canary: bool, is_possible: bool) -> Order:
    if stated == "start-first" and is_possible:
        return "start-first"
    return "start-first" if has_canary and not stated else "stop-first"


def _why_never_starts_first(spec: ServiceSpec, data: ServiceData) -> str:
    """Give a reason to stop first that even `order: start-first` cannot overrule. Empty if there is none."""
    if spec.is_global:
        return "it has one replica on each node"
    if spec.is_job:
        return "its replicas are counted"
    for place in data.places:
        # Several replicas already write to a named volume together, so one more makes no difference.
        has_one_writer = spec.replicas == 1 and place.is_written and not place.is_shared
        if place.is_per_replica or has_one_writer:
            return _describe_use(place)
    if spec.standbys:
        return "each of its members has its own data"
    if data.database is not None:
        return "two database servers cannot use the same files"
    return ""


def _why_stops_for_steps(service: Service) -> str:
    """Give a reason to stop first if `pre_start` steps, which inherit the service's volumes, may migrate them."""
    has_steps = any(name.startswith(f"{service.name}-pre_start-") for name in service.spec.depends_on)
    if has_steps and any(map(is_written_alone, service.spec.volumes)):
        return "its pre_start steps write to its data"
    return ""


def _why_stops_for_network(service: Service) -> str:
    """Give a reason to stop first if a network changes. It changes for the old replicas too, so they are no fallback.
    Only the start of a replica changes it back."""
    network = find_toggled_network(service.previous[1], service.spec) if service.previous else ""
    return network and f"the setting `internal` of its network {network} has changed"


def _why_not_beside_predecessor(spec: ServiceSpec) -> str:
    """Name what two replicas would compete for. With `order: start-first`, the new one may run on another host."""
    if spec.cluster is not None:
        return "its replicas are counted"
    if spec.network_mode not in ("", "none", "bridge"):
        return f"it uses the network of {'its host' if spec.network_mode == 'host' else 'another container'}"
    for port in spec.ports:
        if port.mode == "host" and port.published:
            return f"it has port {port.published} of its host"
    if has_fixed_address(spec):
        return "it has a fixed address"
    if spec.container_name:
        return f"it has the fixed name {spec.container_name}"
    if spec.replicas == 1 and spec.hostname and "{{" not in spec.hostname:
        return f"it has the fixed name {spec.hostname}"
    if spec.replicas == 1 and spec.devices:
        return f"it uses the device {spec.devices[0].partition(':')[0]}"
    return ""


def _why_no_overlap_by_default(service: Service) -> str:
    """Say why a service that could run twice only does so if its file asks for that."""
    spec = service.spec
    if service.is_joined:
        return "another service runs in its network or namespace"
    if spec.update.order == "stop-first":
        return "its update_config says stop-first"
    if spec.update.order == "start-first":
        return ""
    if has_docker_networks(spec):
        return "it was taken over from Docker Compose, and its update_config does not say start-first"
    return "" if spec.ports else "it has no domain or published port"


def _why_irreversible(spec: ServiceSpec, data: ServiceData) -> str:
    """Say why a service without a canary must not be rolled back automatically. Empty if it may be."""
    if spec.is_job:
        return "it is a job, whose previous version would run again"
    if data.outlives_replica:
        return "its previous version could damage data that the new one has migrated"
    # Whoever asks for stop-first may have the same reason, with data that is elsewhere.
    return "its update_config says stop-first" if spec.update.order == "stop-first" else ""


def _explain_order(service: Service, conflict: str, why_no_canary: str) -> str:
    if conflict:
        return conflict
    if not service.stack and not service.spec.update.order:
        return CAUTIOUS.why_stops_first
    return why_no_canary or f"{CAUTIOUS.why_stops_first}, and {_LACKS_LINE}"


def _explain_reaction(service: Service, why_irreversible: str) -> str:
    if action := service.spec.update.failure_action:
        return f"its update_config says {action}"
    if why_irreversible:
        return why_irreversible
    return f"{CAUTIOUS.why_not_rolled_back}, and {_LACKS_LINE}" if service.stack else CAUTIOUS.why_not_rolled_back


def _describe_use(place: DataPlace) -> str:
    if place.kind == "image":
        return "it writes to a volume that its image declares"
    kind = "directory" if place.kind == "directory" else "volume"
    verb = "writes to" if place.is_written else "reads"
    return f"it {verb} the {kind} {place.source or place.target}"
