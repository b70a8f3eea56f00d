"""Under rules 19, keeps a release failed if its service only works after a later release has changed a dependency.

The outcome of a release follows from its versions, and a version can succeed on a retry. If that took the repair of its
database, a rollback to the release would bring the broken database back.
"""

from msgspec.structs import replace

from ..rules import Rules
from ..services.outcomes import observe_version
from ..services.running_jobs import runs_once
from ..tables.cluster_tables import ClusterTables
from ..tables.releases import ReleaseHistory
from ..tables.services import Service, ServiceTable, list_jobs


def keep_failures(tables: ClusterTables, history: ReleaseHistory, services: list[Service]) -> None:
    """Mark the earlier releases in which one of these services is failing, if the newest replaces what it needs."""
    if tables.rules < Rules.REPAIRED_RELEASES_STAY_FAILED or len(history.releases) < 2:
        return
    before, newest = history.releases[-2:]
    replaced = {name for name, id in before.services.items() if newest.services.get(name) != id}
    for service in services:
        if service.name in replaced or not service.spec.depends_on:
            continue
        repaired = [name for name, _ in list_needs(service, tables.services) if name in replaced]
        version = history.versions[service.name][-1]
        if not repaired or observe_version(tables, service, version).progress != "failed":
            continue
        for position, release in enumerate(history.releases):
            has_same_dependency = any(release.services.get(name) == before.services[name] for name in repaired)
            if release.number == version.release and has_same_dependency:
                history.releases[position] = replace(release, lost_failure=True)


def list_needs(service: Service, services: ServiceTable) -> list[tuple[str, str]]:
    """List the (service, condition) pairs of a service's dependencies. A job also needs the servers of the jobs before
    it, because files often name the database only in the first job of a chain."""
    needs: list[tuple[str, str]] = [*service.spec.depends_on.items()]
    seen = set()
    earlier = list_jobs(service, services) if runs_once(service) else []
    while earlier:
        job = earlier.pop()
        if job.name not in seen:
            seen.add(job.name)
            needs += [(name, condition) for name, condition in job.spec.depends_on.items() if condition != "completed"]
            earlier += list_jobs(job, services)
    return needs
