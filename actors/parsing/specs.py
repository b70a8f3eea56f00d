"""Parses the JSON body of a service into its spec. Errors contain the path and a suggestion."""

from collections.abc import Iterator, Mapping
from functools import cache
from itertools import chain
from typing import Any, cast, get_args, get_origin

import msgspec

from ..errors import nearest_word
from ..state.specs import constraints
from ..state.specs.bounds import WHOLE
from ..state.specs.direct_ports import has_direct_ports, with_host_ports
from ..state.specs.domains import with_ports
from ..state.specs.placeholders import of_service
from ..state.specs.redaction import spec_view
from ..state.specs.service import (
    TEMPLATE,
    Placement,
    Reservations,
    RestartPolicy,
    ServiceSpec,
    has_docker_ports,
    on_nodes,
    one_a_node,
    tidied,
)
from ..state.specs.ties import TIE_LABEL, tie_of
from .autoscale import autoscale_faults, load_faults
from .backups import backup_faults, with_stated_pause
from .bounds import bound_faults
from .containers import container_faults, port_faults
from .copies import copy_faults
from .cron import cron_faults
from .domains import domain_faults, spelled_out, with_guards
from .errors import InvalidCall, unknown
from .expansion import SizeLimit
from .names import check_cluster, service_name
from .pages import page_faults, spell_out_pages
from .standbys import standby_faults
from .wrong_types import converted

EXAMPLE = '{"image": "nginx:1.27", "replicas": 3}'
MOST_RULES = 50
LONGEST_MODEL = 100


def read_spec(body: object, *, name: str = "") -> ServiceSpec:
    """Read the spec from a decoded JSON body. Raises InvalidCall."""
    if name:
        service_name(name, "$.name")
    spec = _in_usual_spelling(of_service(check_types(body), name))
    assert isinstance(body, Mapping)
    if name and name in spec.depends_on:
        raise InvalidCall(f"$.depends_on.{name}", f"{name} would wait for itself", "name another service")
    if spec.direct_ports and not any(port_faults(spec)):
        spec = with_host_ports(spec)
    fault = next(chain(_faults(spec, body), _affinity_faults(spec.placement, name)), None)
    if fault is not None:
        raise fault
    if spec.cluster is not None:
        _check_cluster(spec, name)
        spec = one_a_node(spec)
    return _in_order(with_ports(with_guards(spec)))


def check_types(body: object) -> ServiceSpec:
    """Convert a body to a spec, without checking whether its fields are compatible. Raises InvalidCall."""
    _refuse_description(body)
    if isinstance(body, Mapping) and isinstance(body.get("backups"), list | tuple):
        body = {**body, "backups": [with_stated_pause(backup) for backup in body["backups"]]}
    return converted(_with_explicit_defaults(body) if isinstance(body, Mapping) else body, ServiceSpec, EXAMPLE)


def _refuse_description(body: object) -> None:
    """Recognise the answer to a GET of a service, which users send back after editing it. Raises InvalidCall."""
    if isinstance(body, Mapping) and isinstance(body.get("spec"), Mapping):
        hint = 'send only the object in "spec"; the other fields describe the state of the service'
        raise InvalidCall("$.spec", "unknown field spec", hint, key="spec")


def _in_usual_spelling(spec: ServiceSpec) -> ServiceSpec:
    """Replace Swarm's alternative spellings of node attributes by the usual ones."""
    place = spec.placement
    rules = tuple(map(constraints.respelled, place.constraints))
    preferences = tuple(map(constraints.respelled, place.preferences))
    place = msgspec.structs.replace(place, constraints=rules, preferences=preferences)
    return msgspec.structs.replace(spec, placement=place)


def _with_explicit_defaults(body: Mapping[str, Any]) -> dict[str, Any]:
    """Add explicit values for the omitted fields whose default was different in older logs."""
    said = dict(body)
    ports = said.get("ports")
    domains = said.get("domains")
    restart = said.get("restart")
    if isinstance(domains, list | tuple):
        said["domains"] = [spelled_out(domain) for domain in domains]
    if "check_pages" in said:
        said["check_pages"] = spell_out_pages(said["check_pages"])
    if isinstance(ports, list | tuple):
        said["ports"] = [{"mode": "ingress", **port} if isinstance(port, Mapping) else port for port in ports]
    default_s = RestartPolicy().delay_s
    if isinstance(restart, Mapping) and restart.get("delay_s") == default_s and "max_delay_s" not in restart:
        # An explicit delay is constant. Without one, the runtime decides (`specs.restart_of`).
        said["restart"] = {**restart, "max_delay_s": restart["delay_s"]}
    return said


def merge(spec: ServiceSpec, patch: object) -> dict[str, Any]:
    """Apply a patch to a spec, and return the resulting JSON body (RFC 7386: null removes a field, objects are
    merged)."""
    body = spec_view(spec, rules=0)  # What had to be hidden is hidden already.
    if not isinstance(patch, Mapping):
        raise InvalidCall("$", "expected an object", 'send what is to change, for example {"replicas": 5}')
    _refuse_description(patch)
    merged = _merged(body, patch, ServiceSpec, "$")
    assert isinstance(merged, dict)
    SizeLimit("the spec").add(merged, "$")
    return merged | _removed_settings(spec, patch, merged)


def _removed_settings(spec: ServiceSpec, patch: Mapping[str, Any], merged: Mapping[str, Any]) -> dict[str, Any]:
    """Return explicit values for a tie or for direct ports that a patch removes, because a spec that merely omits them
    would keep them."""
    removed: dict[str, Any] = {}
    parts = (patch.get("placement"), "tied_to"), (patch.get("labels"), TIE_LABEL)
    is_untied = any(isinstance(part, Mapping) and part.get(key, "") is None for part, key in parts)
    if is_untied and tie_of(spec) and isinstance(placement := merged.get("placement", {}), dict):
        removed["placement"] = {"tied_to": []} | placement
    stated = patch.get("direct_ports", True)
    if has_docker_ports(spec):
        is_turned_off = stated is False
    else:
        is_turned_off = has_direct_ports(spec) and stated in (None, False)
    if is_turned_off:
        removed["direct_ports"] = False
        if "ports" not in patch:
            removed["ports"] = [port | {"mode": "ingress"} for port in merged.get("ports", ())]
    return removed


def _merged(value: Any, patch: Any, wanted: Any, path: str) -> Any:
    if not isinstance(patch, Mapping):
        return patch
    result = dict(value) if isinstance(value, Mapping) else {}
    fields, other = _types_in(wanted)
    for key, item in patch.items():
        if fields and key not in fields:
            # Only the first error, because a patch of a megabyte could contain very many.
            raise unknown("field", key, fields, path)
        if item is None:
            result.pop(key, None)
        else:
            below = f"{path}.{str(key)[:100]}"
            result[key] = _merged(result.get(key), item, fields.get(key, other), below)
    return result


@cache
def _types_in(wanted: Any) -> tuple[dict[str, Any], Any]:
    """Return the type of each field if this type is an object, and the type of its entries if it is a map."""
    if get_origin(wanted) is dict:
        return {}, get_args(wanted)[1]
    possible = (wanted, *(get_args(wanted) if get_origin(wanted) is not tuple else ()))
    struct = next((option for option in possible if isinstance(option, msgspec.StructMeta)), None)
    if struct is None:
        return {}, Any
    fields = msgspec.structs.fields(cast("type[msgspec.Struct]", struct))
    return {field.encode_name: field.type for field in fields}, Any


def _faults(spec: ServiceSpec, body: Mapping[str, Any]) -> Iterator[InvalidCall]:
    if spec.is_global and "replicas" in body:
        yield InvalidCall(
            "$.replicas",
            f"a {spec.mode} service has as many replicas as there are nodes",
            'omit it; to take it from a service that has it, send "replicas": null',
        )
    yield from bound_faults(spec, ServiceSpec)
    kept = spec.reservations
    for i, other in enumerate(spec.restarts_with):
        if other not in spec.depends_on:
            yield InvalidCall(f"$.restarts_with[{i}]", f"{other[:100]} is no dependency", "add it to depends_on")
    yield from port_faults(spec)
    yield from domain_faults(spec)
    yield from page_faults(spec)
    for name in kept.custom:
        yield from resource_faults(name, f"$.reservations.custom.{name}")
    yield from _gpu_faults(kept)
    for limit, reserved, field in (
        (spec.limits.cpu_milli, kept.cpu_milli, "cpu_milli"),
        (spec.limits.memory_mib, kept.memory_mib, "memory_mib"),
    ):
        if 0 < limit < reserved:
            message = f"the limit {limit} is below the reservation {reserved}"
            yield InvalidCall(f"$.limits.{field}", message, "raise the limit, or lower the reservation")
    if spec.rollback.failure_action == "rollback":
        yield InvalidCall("$.rollback.failure_action", "a rollback is not rolled back", "use pause or continue")
    if spec.time_limit_s and not spec.is_job:
        yield InvalidCall("$.time_limit_s", f"a {spec.mode} service is not a job", "omit it")
    if spec.max_concurrent and not spec.is_job:
        yield InvalidCall("$.max_concurrent", f"a {spec.mode} service is not a job", "omit it")
    yield from container_faults(spec)
    yield from _rule_faults(spec)
    yield from load_faults(spec)
    yield from autoscale_faults(spec)
    yield from cron_faults(spec)
    yield from backup_faults(spec)
    yield from standby_faults(spec)
    yield from copy_faults(spec)


def _gpu_faults(kept: Reservations) -> Iterator[InvalidCall]:
    if not kept.gpus:
        for field, is_said in (("gpu_milli", kept.gpu_milli != WHOLE), ("gpu_models", bool(kept.gpu_models))):
            if is_said:
                yield InvalidCall(f"$.reservations.{field}", "no GPUs are reserved", 'add "gpus": 1')
    if len(kept.gpu_models) > MOST_RULES:
        message = f"{len(kept.gpu_models)} models"
        yield InvalidCall("$.reservations.gpu_models", message, f"send at most {MOST_RULES}")
    for i, model in enumerate(kept.gpu_models):
        if not model.strip() or len(model) > LONGEST_MODEL:
            hint = "name it as the nodes do, for example A100"
            yield InvalidCall(f"$.reservations.gpu_models[{i}]", f"{model[:100]!r} names no model", hint)


_CLUSTERS_HAVE = ("reservations", "force_update", "cluster")
_NO_CLUSTER_HAS = (
    *[field for field in TEMPLATE if field not in _CLUSTERS_HAVE],
    *("max_concurrent", "autoscale", "schedule"),
)


def _check_cluster(spec: ServiceSpec, name: str) -> None:
    """Validate a service that is a cluster. Raises InvalidCall."""
    assert spec.cluster is not None
    if spec.is_job:
        raise InvalidCall("$.mode", f"a cluster cannot be {spec.mode}", "use replicated or global")
    for field in _NO_CLUSTER_HAS:
        if getattr(spec, field) != getattr(ServiceSpec(), field):
            raise InvalidCall(f"$.{field}", f"a cluster has no {field}", "omit it, or give it to a service inside")
    if spec.reservations.gpus and spec.reservations.gpu_milli < WHOLE:
        message = f"a node of a cluster has whole GPUs, not {spec.reservations.gpu_milli} thousandths of one"
        raise InvalidCall("$.reservations.gpu_milli", message, "omit it")
    most = spec.placement.max_replicas_per_node
    if most > 1:
        path = "$.placement.max_replicas_per_node"
        hint = "omit it"
        raise InvalidCall(path, f"{most} nodes of a cluster on one node would be lost together", hint)
    # A global service counts its nodes itself.
    replicas = max(1, spec.replicas) if spec.is_global else spec.replicas
    check_cluster(name, replicas, spec.cluster, spec.reservations.slots, "$", "$.reservations.slots")


def _rule_faults(spec: ServiceSpec) -> Iterator[InvalidCall]:
    place = spec.placement
    for field, rules in (("constraints", place.constraints), ("preferences", place.preferences)):
        if len(rules) > MOST_RULES:
            message = f"{len(rules)} {field}"
            yield InvalidCall(f"$.placement.{field}", message, f"send at most {MOST_RULES}")
    for i, rule in enumerate(place.constraints):
        try:
            constraints.read(rule)
        except ValueError as error:
            yield InvalidCall(f"$.placement.constraints[{i}]", str(error), constraints.HINT)
    if place.tied_to and not _are_node_names(place.tied_to):
        hint = 'list the nodes of one host, for example ["node_0"], or send [] to end the tie'
        yield InvalidCall("$.placement.tied_to", "these are not names of nodes", hint)
    if place.taken_over and place.taken_over.nodes and not _are_node_names(place.taken_over.nodes):
        yield InvalidCall("$.placement.taken_over.nodes", "these are not names of nodes", "omit taken_over to keep it")
    if place.guarded and not _are_node_names(place.guarded.nodes):
        yield InvalidCall("$.placement.guarded.nodes", "these are not names of nodes", "omit guarded to keep it")
    for i, attribute in enumerate(place.preferences):
        fault = constraints.fault_of_attribute(attribute)
        if fault:
            hint = "name what to spread over, for example node.labels.zone"
            yield InvalidCall(f"$.placement.preferences[{i}]", fault, hint)


def _are_node_names(names: tuple[str, ...]) -> bool:
    """Check whether these are valid node names, which a constraint can list."""
    try:
        return constraints.read(on_nodes(names)).values == tuple([name.casefold() for name in names])
    except ValueError:
        return False


def _affinity_faults(place: Placement, name: str) -> Iterator[InvalidCall]:
    if len(place.affinities) > MOST_RULES:
        message = f"{len(place.affinities)} affinities"
        yield InvalidCall("$.placement.affinities", message, f"send at most {MOST_RULES}")
    for i, affinity in enumerate(place.affinities):
        path = f"$.placement.affinities[{i}]"
        if bool(affinity.constraint) == bool(affinity.service):
            hint = 'for example {"constraint": "node.labels.zone == a", "weight": 50}'
            yield InvalidCall(path, "an affinity needs either a constraint or a service", hint)
        if not affinity.weight or not -100 <= affinity.weight <= 100:
            hint = "use 1 to 100 to prefer nodes, or -100 to -1 to avoid them"
            yield InvalidCall(f"{path}.weight", f"a weight of {affinity.weight}", hint)
        if affinity.constraint:
            try:
                constraints.read(affinity.constraint)
            except ValueError as error:
                yield InvalidCall(f"{path}.constraint", str(error), constraints.HINT)
        elif affinity.service:
            service_name(affinity.service, f"{path}.service")
            if affinity.service == name:
                hint = 'to keep its replicas apart, spread over {"preferences": ["node.name"]}'
                yield InvalidCall(f"{path}.service", f"{name} cannot have an affinity to itself", hint)


_OTHER_WORDS = {
    "cpu_milli": ("cpu", "cpus", "cpu_m", "millicpu", "millicpus", "cores"),
    "memory_mib": ("memory", "mem", "ram", "memory_mb", "memory_gb", "memory_gib", "mem_mib"),
    "gpus": ("gpu", "gpu_count"),
}
_MEANS = {
    "cpu_milli": "cpu_milli, in thousandths of a processor",
    "memory_mib": "memory_mib, in MiB",
    "gpus": "gpus, in whole devices",
}


def _meant(name: str) -> str:
    """Return the built-in resource with a similar name, or an empty string if the name belongs to a custom resource."""
    plain = name.strip().casefold().replace("-", "_")
    for known, others in _OTHER_WORDS.items():
        if plain == known or plain in others:
            return known
    return nearest_word(plain, _OTHER_WORDS, 0.9)


def resource_faults(name: str, path: str) -> Iterator[InvalidCall]:
    """Yield the error in the name of a custom resource, if there is one."""
    known = _meant(name)
    if known and name != known:
        yield InvalidCall(path, f"unknown resource {name[:100]}", f"did you mean {_MEANS[known]}?")
    reserved = ("slots", "cpu_milli", "memory_mib", "gpus")
    if name in reserved or "/" in name or not name.strip() or len(name) > 100:
        hint = "choose another name, without / and other than slots, cpu_milli, memory_mib, gpus"
        yield InvalidCall(path, f"{name[:100]!r} cannot name a custom resource", hint)


def _in_order(spec: ServiceSpec) -> ServiceSpec:
    """Sort the keys of its maps, so that equal specs have equal bytes."""
    kept = msgspec.structs.replace(spec.reservations, custom=dict(sorted(spec.reservations.custom.items())))
    log_options = dict(sorted(spec.logging.options.items()))
    in_order = msgspec.structs.replace(
        spec,
        env=dict(sorted(spec.env.items())),
        labels=dict(sorted(spec.labels.items())),
        depends_on=dict(sorted(spec.depends_on.items())),
        restarts_with=tuple(sorted(spec.restarts_with)),
        container_labels=dict(sorted(spec.container_labels.items())),
        networks={
            name: msgspec.structs.replace(network, aliases=tuple(sorted(network.aliases)))
            for name, network in sorted(spec.networks.items())
        },
        sysctls=dict(sorted(spec.sysctls.items())),
        logging=msgspec.structs.replace(spec.logging, options=log_options) if log_options else spec.logging,
        ulimits=dict(sorted(spec.ulimits.items())),
        reservations=kept,
        simulate=msgspec.structs.replace(
            spec.simulate,
            usage=dict(sorted(spec.simulate.usage.items())),
            demand=dict(sorted(spec.simulate.demand.items())),
        ),
    )
    return tidied(in_order)
