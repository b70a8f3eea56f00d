"""Records that a version runs, but serves nobody: it has only answered with errors, and no rollback would help.

The verdict on a change, the outcome of a release, and therefore the choice of a rollback all read this record. The
leader's host finds it out (`frontdoor/services/release_checks.py`), and deletes it once somebody is served.

    stage       begins when                            the release is   a deployment
    suspected   the first responses are errors         in progress      waits
    confirmed   that has lasted                        failed           fails
    retried     the service is deployed or restarted   not worked yet   waits
"""

from typing import Literal

from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, ServesNobody

Stage = Literal["", "suspected", "confirmed", "retried"]


def read_stage(service: Service) -> Stage:
    """Return the stage of a service's record, or an empty string if it has none, or nothing to judge."""
    record, spec = service.serves_nobody, service.spec
    if record is None or not (service.replicas and spec.ports) or not service.is_checked:
        return ""
    if record.template != service.template:
        return "retried"
    return "confirmed" if record.failure else "suspected"


def judge_again(service: Service, change: Change) -> bool:
    """Begin another trial of a version that has served nobody, and return whether there is one. Its cause may have been
    repaired elsewhere."""
    if read_stage(service) != "confirmed":
        return False
    service.serves_nobody = ServesNobody(template=0, index=change.index)
    return True


def record_serving(tables: ClusterTables, change: Change, command: c.RecordServing) -> Outcome:
    service = tables.services.known(command.name)
    index = 0 if service.serves_nobody is None else service.serves_nobody.index
    if (service.template, index) != (command.template, command.replaces):
        return Outcome(duplicate=True, version=service.version)
    service.serves_nobody = None
    if command.serves_nobody:
        service.serves_nobody = ServesNobody(
            template=command.template, index=change.index, failure=command.failure, is_warning=command.is_warning
        )
    tables.services.settle(service)
    return Outcome(services=True, version=service.version)
