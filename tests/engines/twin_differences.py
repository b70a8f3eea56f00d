"""The intended differences between Compose and Raftyard in a sequence. Any other difference is a fault.

A difference either changes what one side has to type for the same result, or excuses a fact that differs.
"""

from collections.abc import Callable
from typing import NamedTuple

from twin_sequences import TwinStep
from twin_sights import OWN_FILES, Sight


class Mismatch(NamedTuple):
    """A fact that differs. It is None on a side that lacks its subject."""

    subject: str
    """A replica, a volume or the published port."""
    aspect: str
    theirs: object
    ours: object


class SequenceMoment(NamedTuple):
    steps: list[TwinStep]
    """All steps so far."""
    before: Sight
    """Raftyard's side after the previous step."""
    ours: Sight


class IntendedDifference(NamedTuple):
    page: str
    reason: str
    """Words of that page of the manual."""
    handler: Callable


def write_override(step: TwinStep) -> dict:
    """Return the override file with which Compose keeps the numbers of replicas that commands have set."""
    services = {}
    for name, service in step.shop.services.items():
        if service.replicas is None and service.scaled_to is not None:
            services[name] = {"scale": service.scaled_to}
    return {"services": services}


def recreate_at_takeover(steps: list[TwinStep]) -> str:
    """Return the option with which Compose replaces its containers when Raftyard does."""
    is_takeover = len(steps) == 2 and steps[0].program == "docker compose"
    return "--force-recreate" if is_takeover else ""


def accept_pruned_volumes(project: str, before: Sight, after: Sight) -> list[str]:
    """Return the commands with which a user agrees to start without the volumes that a prune has deleted."""
    pruned = [name for name in before.volumes if name not in after.volumes]
    pruned += [f"{replica}:anonymous" for replica in sorted(before.anonymous - after.anonymous)]
    return [f"raftyard volume use {project}_{name} node_0 --accept-loss" for name in pruned]


def stop_outdated_services(steps: list[TwinStep], before: Sight) -> str | None:
    """Return the command that has to precede the last step if that removes a service which must make room for its
    successor, while others run with edited settings."""
    if steps[-1].verb != "up" or not before.replicas:
        return None
    deployed, wanted = steps[-2].shop, steps[-1].shop
    replicas = [replica for replica in before.replicas.values() if replica.service in deployed.services]
    outdated = {replica.service for replica in replicas if replica.has_older_settings(wanted.settings)}
    for replica in replicas:
        has_data = replica.role == "database" or "/uploads" in replica.mounts
        has_docker_port = replica.role == "site" and steps[0].program == "docker compose"
        others = sorted(outdated - {replica.service})
        if replica.service not in wanted.services and (has_data or has_docker_port) and others:
            return f"stop {' '.join(others)}"
    return None


def keeps_previous_release(mismatch: Mismatch, moment: SequenceMoment) -> bool:
    """After a failure, Raftyard may still run the previous version of what Compose has taken down."""
    if not moment.steps[-1].fails or mismatch.theirs is not None:
        return False
    if mismatch.aspect != "started with":
        return mismatch.aspect != "files"
    previous = moment.before.replicas.get(mismatch.subject)
    return previous is not None and previous.version == moment.ours.replicas[mismatch.subject].version


def returns_anonymous_volume(mismatch: Mismatch, moment: SequenceMoment) -> bool:
    """Raftyard may have more files in an anonymous volume, but none that `down --volumes` should have deleted."""
    if getattr(mismatch.theirs, "source", "") != "anonymous" or getattr(mismatch.ours, "source", "") != "anonymous":
        return False
    commands = [step.command for step in moment.steps]
    allowed = {name_order(number) for number in range(len(commands)) if "down --volumes" not in commands[number:]}
    return mismatch.theirs.files <= mismatch.ours.files <= allowed


def replaces_restarted_site(mismatch: Mismatch, moment: SequenceMoment) -> bool:
    """The files that a site has outside of its volumes are lost in a restart."""
    replica = moment.ours.replicas.get(mismatch.subject)
    if replica is None or replica.role != "site" or mismatch.aspect != OWN_FILES or mismatch.theirs is None:
        return False
    return any(step.verb == "restart" for step in moment.steps) and mismatch.ours.files < mismatch.theirs.files


def keeps_removed_service(mismatch: Mismatch, moment: SequenceMoment) -> bool:
    """A service that has left the file may run while another one runs with settings that could name it."""
    replica = moment.ours.replicas.get(mismatch.subject)
    if replica is None or mismatch.theirs is not None:
        return False
    return is_still_needed(replica.service, moment)


def is_still_needed(service: str, moment: SequenceMoment) -> bool:
    shop = moment.steps[-1].shop
    others = [replica for replica in moment.ours.replicas.values() if replica.service != service]
    return service not in shop.services and any(replica.has_older_settings(shop.settings) for replica in others)


def name_order(step_number: int) -> str:
    """Return the name of the file that the programs store after a step."""
    return f"order{step_number}"


OTHER_COMMANDS = [
    IntendedDifference("stacks.md", "later deployments keep the number that you have set", write_override),
    IntendedDifference("from-docker.md", "It stops Compose's containers, and starts new ones", recreate_at_takeover),
    IntendedDifference("volumes.md", "or agree to start without the data", accept_pruned_volumes),
    IntendedDifference("how-up-decides.md", "stop the service with the edited settings", stop_outdated_services),
]
EXCUSES = [
    IntendedDifference("from-docker.md", "the previous release keeps serving requests", keeps_previous_release),
    IntendedDifference("volume-reference.md", "a later deployment or `scale` gets them back", returns_anonymous_volume),
    IntendedDifference("compose-differences.md", "only keeps the container of a service that", replaces_restarted_site),
    IntendedDifference("how-up-decides.md", "that have been edited since its start", keeps_removed_service),
]
