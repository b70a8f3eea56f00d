"""A deployment tries again what has failed, even if the spec is the same: its cause may have been fixed since."""

from msgspec.structs import replace

from ..rules import Rules
from ..tables import restarts
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..values.changes import Change
from .like_compose import tell_hosts


def retry_failures(tables: ClusterTables, change: Change, service: Service) -> bool:
    """Start the replicas that were given up, and have hosts ask again for images that they were refused. Returns
    whether any replica starts again. A cron service has its next run instead."""
    if tables.rules < Rules.DEPLOYMENTS_TRY_AGAIN:
        return False
    if service.spec.image and tables.nodes.has_real and _may_lack_image(tables, service):
        service.attempt += 1
        tell_hosts(tables, change)
    if service.spec.is_cron or service.done == service.completed:
        return False
    service.set_restarts(restarts.revived(service.restarts, tables.clock_ms))
    service.recent = b""
    tables.services.settle(service)
    return True


def is_mere_rerun(job: Service) -> bool:
    """Check whether a job only differs from its previous version by the files that it mounts. A rollback neither
    starts nor retries it, because the files are not rolled back."""
    if job.previous is None or job.previous[1].reruns == job.spec.reruns:
        return False
    return replace(job.previous[1], reruns=job.spec.reruns) == job.spec


def count_lasting_reruns(job: Service) -> int:
    """Return the `reruns` that a rollback leaves a job with. It takes back a rerun that is waiting or has failed."""
    if job.previous is not None and is_mere_rerun(job) and not (job.placed or job.completed):
        return job.previous[1].reruns
    return job.spec.reruns


def start_completed(tables: ClusterTables, service: Service) -> bool:
    """Start the replicas again that have exited with code 0, and return whether there are any."""
    if not service.completed:
        return False
    service.set_restarts(restarts.revived(service.restarts, tables.clock_ms, restarts.COMPLETED))
    tables.services.settle(service)
    return True


def waits_for_newer_image(service: Service) -> bool:
    """Check whether failed replicas would start with an image that a deployment may be about to replace."""
    return service.is_looking and service.held > service.done


def _may_lack_image(tables: ClusterTables, service: Service) -> bool:
    current = tables.replicas_of(service).of_version(service.template)
    return len(current.running()) + service.completed < service.replicas
