"""Records which version of a service may run. The leader decides that (`admission/gate.py`), and its plans carry it."""

from ...tables.cluster_tables import ClusterTables
from ...tables.pre_start import find_owner, stops_for_steps
from ...tables.services import Service
from ...tables.versions import pinned_image, set_image


def admit(tables: ClusterTables, service: Service, template: int) -> None:
    """Let the wanted version run, unless it has been replaced or withdrawn since the decision."""
    if not service.awaits_admission or template != service.next_template or service.withdrawn_for:
        return
    service.admitted = template
    if service.spec.is_cron:
        _keep_for_runs(service)
    tables.services.settle(service)


def admit_if_alone(tables: ClusterTables, service: Service) -> None:
    """Admit a version that needs no decision, because it has no dependency and no stack, and replaces no replica."""
    if (service.version == 1 or service.spec.is_cron) and not (service.stack or service.spec.depends_on):
        admit(tables, service, service.next_template)


def _keep_for_runs(service: Service) -> None:
    """Store the template and the image of a cron service, because a newer version may arrive before the next run."""
    current_run = service.template
    service.template = service.version
    service.remember_template()
    if service.placed + service.lost or service.held > service.done:
        service.template = current_run
    if service.next_image and not pinned_image(service):
        set_image(service, service.next_image)


def withdraw_from_owner(tables: ClusterTables, step: Service) -> None:
    """Keep older versions of a service away from its data, once a step that writes to it has been placed."""
    owner = find_owner(step, tables.services)
    if owner is None or owner.follows_older_order or not stops_for_steps(owner, tables.services):
        return
    owner.admitted, owner.last_started = 0, owner.template
    tables.services.settle(owner)
