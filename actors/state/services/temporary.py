"""Services that run a single command for a user. Each has one replica, which is set up like another service's replicas,
but serves no clients."""

import msgspec

from ..access import admin_changes, owners
from ..rules import Rules
from ..specs.containers import Healthcheck
from ..specs.redaction import with_credentials_of
from ..specs.service import TEMPLATE, TEMPORARY, RestartPolicy, ServiceSpec, is_temporary
from ..tables.cluster_tables import ClusterTables
from ..tables.command_sources import as_deployment, change_source_spec, find_command_version, spec_with_template
from ..tables.kept_settings import complete_stack
from ..tables.services import Service
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, Refused
from . import commands as service_commands, stacks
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
    """Create a temporary service. It has the stack of its source, and so shares that stack's networks and volumes."""
    if tables.services.find(command.name) is not None:
        raise Refused("exists", f"there is a service {command.name} already; try again")
    if command.spec is not None:
        return _create_from_file(tables, change, command)
    source = tables.services.known(command.source)
    spec = change_source_spec(source.spec, command)
    if spec != source.spec:
        _check_as_deployment(tables, change, source, spec)
        spec = with_credentials_of(spec, source.spec, tables.rules)
    version = source.template
    is_as_deployed = not command.image and command.env is None
    keeps_admitted = is_as_deployed and tables.rules >= Rules.HELD_RELEASES_KEEP_THE_OLD_VERSION
    if keeps_admitted and (admitted := find_command_version(source)):
        version, spec = admitted, spec_with_template(source, admitted)
    spec = _spec_for_command(tables, source.name, spec, has_replicas=bool(source.placed))
    service = tables.add_service(command.name)
    service.stack, service.declared_volumes = source.stack, source.declared_volumes
    service_commands.set_spec(tables, change, service, spec)
    admit(tables, service, service.template)
    image = dict((source.kept_image, *source.images)).get(version)
    if image and not command.image:
        service.pin(service.template, image)
    return Outcome(services=True, version=service.version)


def _create_from_file(tables: ClusterTables, change: Change, command: c.CreateTemporaryService) -> Outcome:
    deployment = complete_stack(tables, as_deployment(tables, command))
    stacks.check_deployment(tables, tables.services.of_stack(command.stack), deployment)
    [(_, spec)] = deployment.services
    spec = _spec_for_command(tables, command.source, spec, has_replicas=False)
    owners.record(tables, command.stack, [spec])
    service = tables.add_service(command.name)
    service.stack = command.stack
    service_commands.set_spec(tables, change, service, spec)
    admit(tables, service, service.template)
    return Outcome(services=True, version=service.version)


def _spec_for_command(tables: ClusterTables, name: str, source: ServiceSpec, *, has_replicas: bool) -> ServiceSpec:
    """Build the spec of a temporary service for a user. Its stop settings apply to the command."""
    if source.cluster is not None:
        raise Refused("invalid", f"the replicas of {name} are nodes of a cluster; choose another service")
    spec = spec_beside(name, source)
    if tables.rules < Rules.COMMANDS_ARE_LIKE_THEIR_SERVICE:
        return spec
    # Some programs fail if their own name has no address, and only the replicas of the source have one for it.
    is_unresolved = source.hostname and "{{" not in source.hostname and not (has_replicas or source.network_mode)
    own_address = (f"{source.hostname}:127.0.1.1",) if is_unresolved else ()
    return msgspec.structs.replace(
        spec,
        hostname=source.hostname,
        extra_hosts=(*source.extra_hosts, *own_address),
        stop_signal=source.stop_signal,
        stop_grace_period_s=source.stop_grace_period_s,
    )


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
