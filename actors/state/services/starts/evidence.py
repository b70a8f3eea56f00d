"""Records the evidence that a service has started: it has listened. A replica that merely runs has proved nothing.

- A service with domains has to listen on their ports, in each version.
- A database has to listen once. Until then, it may be importing a dump, which it would never resume. If it exits, its
  deployment fails, and only a restart policy that the user has written starts it again.
- Once a database or backend has had an open port, its later versions only count as running when they have one, too. For
  a backend, a Unix socket in a volume will do. A health check replaces this rule.

Hosts report this (`replicas/engine/start_evidence.py`). The verdict on a change and the outcome of a release read the
same record.
"""

from msgspec.structs import replace

from ...rules import Rules
from ...specs.domains import domain_ports
from ...specs.service import RestartPolicy, ServiceSpec, runtime_of, wanted_runtime
from ...specs.volumes import volumes_of
from ...tables.cluster_tables import ClusterTables
from ...tables.services import Service
from ...values.commands import Listener
from ...values.records import ServiceRecord


def prepare_deployment(tables: ClusterTables, service: Service, spec: ServiceSpec) -> None:
    """Note what has to be proved again, before a service is deployed with this spec."""
    if tables.rules < Rules.SUCCESS_NEEDS_EVIDENCE:
        return
    service.first_start_failure = 0
    if spec.restart != service.spec.restart:
        service.has_inferred_restart = False
    if not service.version or _adds_volumes(service, spec):
        service.is_first_start = True


def _adds_volumes(service: Service, spec: ServiceSpec) -> bool:
    if spec.volumes == service.spec.volumes:
        return False
    return any(name not in service.volumes for name in volumes_of(spec, service.owner))


def is_news(tables: ClusterTables, listener: Listener) -> bool:
    """Check whether a host's report about a listening replica contains anything that the state has not recorded yet."""
    service = _find_service(tables, listener.task)
    if service is None:
        return False
    if listener.has_any_port and service.last_listened != service.template:
        return True
    known = _list_opened(service)
    return service.is_first_start or any(port not in known for port in listener.ports)


def record_listener(tables: ClusterTables, listener: Listener) -> bool:
    """Record that a replica has listened, and return whether that is new."""
    service = _find_service(tables, listener.task)
    if service is None or not is_news(tables, listener):
        return False
    service.is_first_start = False
    if listener.has_any_port:
        service.last_listened = service.template
    service.opened_ports = service.template, tuple(sorted({*_list_opened(service), *listener.ports}))
    return True


def record_failed_start(tables: ClusterTables, task: int, index: int) -> None:
    """Record that a database has exited before it listened. `index` is the log entry that says so."""
    service = _find_service(tables, task)
    if service is not None and service.is_first_start:
        service.first_start_failure = index


def _find_service(tables: ClusterTables, task_id: int) -> Service | None:
    """Return the service of a task, unless the task has been stopped or belongs to another version."""
    task = tables.desired_task(task_id)
    if task is None:
        return None
    service = tables.services.all[task.service]
    return service if task.version == service.template else None


def _list_opened(service: Service) -> tuple[int, ...]:
    template, ports = service.opened_ports
    return ports if template == service.template else ()


def has_unopened_port(tables: ClusterTables, service: Service) -> bool:
    """Check whether a domain routes to a port on which no replica of the current version has listened yet."""
    spec = service.spec
    if not spec.domains or spec.is_job or not service.replicas or tables.rules < Rules.SUCCESS_NEEDS_EVIDENCE:
        return False
    opened = _list_opened(service)
    return any(port not in opened for port in domain_ports(spec)) and is_real(tables, service)


def is_real(tables: ClusterTables, service: Service) -> bool:
    """Check whether the replicas of a service run on an engine. Nobody reports anything about simulated ones."""
    template, nodes = service.template_at(service.template), tables.nodes
    if placed := tables.replicas_of(service).node_numbers():
        return any(runtime_of(template, nodes.records[node].runtimes) != "simulated" for node in placed)
    return nodes.has_real and wanted_runtime(template) != "simulated"


def has_failed_first_start(service: Service | ServiceRecord) -> bool:
    """Check whether a database has exited during its first start, and nobody has deployed or restarted it since."""
    return service.first_start_failure > service.updated_index


def without_hiding_restart(service: Service, policy: RestartPolicy) -> RestartPolicy:
    """Turn off an inferred restart policy if the first start has failed, because a second start would skip the
    import. A one-off task is not restarted either."""
    has_failed_import = service.is_first_start and has_failed_first_start(service)
    if service.has_inferred_restart and (has_failed_import or service.is_one_off):
        return replace(policy, condition="none")
    return policy


def adopt_running_sites(tables: ClusterTables) -> None:
    """Treat the domain ports of all existing services as opened, because they were deployed before hosts reported
    that."""
    for service in tables.services:
        if service.spec.domains:
            service.opened_ports = service.template, tuple(sorted(domain_ports(service.spec)))
