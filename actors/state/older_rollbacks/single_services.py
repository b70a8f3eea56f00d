"""Returns a service to its previous spec, or to a numbered one."""

from ..domains.kept_guards import keep_guards_since
from ..domains.publishing import check_ports
from ..rules import Rules
from ..services import served, updates
from ..services.commands import check_taken_over, check_version, finish_change, set_spec
from ..services.copy_checks import with_copies_of
from ..services.order import older_order
from ..services.standby_checks import check_standbys
from ..specs.kept_settings import keep_in_rollback
from ..specs.service import is_same_template
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service, with_count_of
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, Refused


def roll_back_service(tables: ClusterTables, change: Change, command: c.RollBackService) -> Outcome:
    service = tables.services.known(command.name)
    check_version(command.name, service, command.version)
    keeps_count = bool(tables.rules)
    if command.to_version is None:
        if service.previous is None:
            raise Refused("no-earlier", f"{command.name} has no previous spec")
        if not served.has_way_back(service):
            raise Refused("no-earlier", f"the previous version of {command.name} has never served")
        check_ports(tables, {command.name: service.previous[1]})
        check_taken_over(command.name, keep_in_rollback(service.previous[1], service.spec), service.spec.replicas)
        if not service.spec.standbys:
            check_standbys(tables, service.stack, {command.name: service.previous[1]})
    else:
        spec = dict(service.earlier).get(command.to_version)
        if spec is None:
            kept = ", ".join(str(version) for version, _ in service.earlier) or "none"
            raise Refused("no-earlier", f"{command.name} has no spec of version {command.to_version}; there is {kept}")
        if tables.rules >= Rules.ROLLBACKS_KEEP_GUARDS:
            spec = keep_guards_since(spec, service, command.to_version, tables.rules)
        if keeps_count:
            spec = with_count_of(spec, service)
        spec = with_copies_of(spec, service)
        if tables.rules >= Rules.TIES_ARE_KEPT:
            spec = keep_in_rollback(spec, service.spec)
        check_ports(tables, {command.name: spec})
        check_taken_over(command.name, spec, spec.replicas)
        check_standbys(tables, service.stack, {command.name: spec})
        image, images = dict(service.earlier_images).get(command.to_version, ""), dict(service.images)
        is_other = image != images.get(service.template) if image else _had_other_image(service, command.to_version)
        if spec.is_cron or (is_same_template(service.spec, spec) and not is_other):
            set_spec(tables, change, service, spec)
            if spec.is_cron and image:
                service.images = (*service.images, (service.next_template, image))
            return Outcome(services=True, version=service.version)
        known = service.previous
        is_known = known is not None and is_same_template(known[1], spec) and image in ("", images.get(known[0]))
        # A new number without any tasks, so that all replicas are replaced as by any other update.
        service.previous = (known[0] if known is not None and is_known else service.version + 1, spec)
        if image and not is_known:
            service.images = (*service.images, (service.version + 1, image))
    assert service.previous is not None
    before, restored_version = service.spec.simulate, command.to_version or service.previous[0]
    updates.roll_back(service, change, tables.clock_ms, keeps_count=keeps_count)
    updates.record_restored_version(service, restored_version)
    older_order.withdraw_waiting_updates(tables, change, service)
    tables.tell_load(change, service, before)
    finish_change(tables, change, service)
    return Outcome(services=True, version=service.version)


def _had_other_image(service: Service, version: int) -> bool:
    """Whether a version whose image was not recorded had the current spec with the previous image."""
    previous, images = service.previous, dict(service.images)
    return (
        previous is not None
        and previous[0] <= version < service.template
        and is_same_template(previous[1], service.spec)
        and images.get(previous[0]) != images.get(service.template)
    )
