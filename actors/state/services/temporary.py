"""Services that run a single command for a user. Each has one replica, which is set up like another service's replicas,
but serves no clients."""

from __future__ import annotations

import msgspec

from ..access import admin_changes
from ..specs.containers import Healthcheck
from ..specs.redaction import with_credentials_of
from ..specs.service import TEMPLATE, TEMPORARY, RestartPolicy, ServiceSpec, is_temporary
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, Refused
from . import commands as service_commands
from .order.admitted import admit

LONGEST_S = 86_400
_OWN = (
    *("command", "entrypoint", "tty", "stdin_open", "healthcheck", "stop_signal", "stop_grace_period_s"),
    *("ports", "hostname", "container_name", "container_labels", "networks"),
    *("engine_options", "force_update", "cluster", "standbys", "reruns"),
)
"""The fields of the template that a temporary service does not copy from its source: the fields about the program, and
the fields by which clients or other programs would find it."""
_SAME = ("description", "placement", "priority", *[field for field in TEMPLATE if field not in _OWN])


def create(tables: ClusterTables, change: Change, command: c.CreateTemporaryService) -> Outcome:
    """Create a temporary service. It belongs to the same stack as its source, and so shares that stack's networks and
    volumes."""
    source = tables.services.known(command.source)
    if tables.services.find(command.name) is not None:
        raise Refused("exists", f"there is a service {command.name} already; try again")
    if source.spec.cluster is not None:
        raise Refused("invalid", f"the replicas of {command.source} are nodes of a cluster; choose another service")
    spec = _change_source_spec(source.spec, command)
    if spec != source.spec:
        _check_as_deployment(tables, change, source, spec)
        spec = with_credentials_of(spec, source.spec, tables.rules)
    service = tables.add_service(command.name)
    service.stack, service.declared_volumes = source.stack, source.declared_volumes
    service_commands.set_spec(tables, change, service, spec_beside(source.name, spec))
    admit(tables, service, service.template)
    image = dict((source.kept_image, *source.images)).get(source.template)
    if image and not command.image:
        service.pin(service.template, image)
    return Outcome(services=True, version=service.version)


def _change_source_spec(spec: ServiceSpec, command: c.CreateTemporaryService) -> ServiceSpec:
    """Give a spec the image and the variables of the command, if that has any."""
    if command.image:
        is_local = command.image.startswith("sha256:")
        pull_policy = "missing" if is_local else spec.pull_policy
        spec = msgspec.structs.replace(spec, image=command.image, pull_policy=pull_policy)
    if command.env is not None:
        unset = tuple([name for name in spec.engine_options.unset_env if name not in command.env])
        options = msgspec.structs.replace(spec.engine_options, unset_env=unset)
        spec = msgspec.structs.replace(spec, env=command.env, engine_options=options)
    return spec


def _check_as_deployment(tables: ClusterTables, change: Change, source: Service, spec: ServiceSpec) -> None:
    """Raise Refused unless the author could deploy this spec in place of the source's."""
    service_commands.check_spec(tables, c.PutService(name=source.name, spec=spec))
    if change.is_limited:
        deployed = [other for other in tables.services.of_stack(source.stack) if not is_temporary(other.spec)]
        wanted = {other.name: other.spec for other in deployed} | {source.name: spec}
        admin_changes.check_deployment(deployed, wanted, tables.rules)


def waits_for_time(service: Service, now_ms: int) -> bool:
    """Whether `remove_overdue` would change anything at this time."""
    begun = service.began_ms
    return is_temporary(service.spec) and (begun is None or now_ms - begun >= service.spec.time_limit_s * 1_000)


def remove_overdue(tables: ClusterTables, change: Change) -> None:
    """Remove the services that nobody has removed in time, because their clients were lost. Their replicas may have
    ended long ago, or never started."""
    for service in tables.services.limited():
        if not waits_for_time(service, tables.clock_ms):
            continue
        if service.began_ms is None:
            service.began_ms = tables.clock_ms
        else:
            service_commands.remove_service(tables, change, c.RemoveService(name=service.name))


def spec_beside(name: str, spec: ServiceSpec) -> ServiceSpec:
    """Build the spec of a temporary service from the spec of its source. The replica only sleeps, because the command
    is started in it once the user is connected. It has a time limit, in case nobody removes it."""
    networks = {name: network.anonymously() for name, network in spec.networks.items()}
    return ServiceSpec(
        **{field: getattr(spec, field) for field in _SAME},
        mode="replicated-job",
        replicas=1,
        time_limit_s=float(LONGEST_S),  # As in a restored snapshot.
        restart=RestartPolicy(delay_s=0.0, max_attempts=1),
        entrypoint=(),
        command=("sleep", str(2 * LONGEST_S)),
        container_labels={TEMPORARY: name},
        networks=networks,
        healthcheck=Healthcheck(disable=True),
        stop_signal="SIGKILL",
        engine_options=msgspec.structs.replace(spec.engine_options, post_start=(), pre_stop=(), mac_address=""),
    )
