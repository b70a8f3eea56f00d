"""The events of a rehearsal, and the steps of scenarios that prepare and cause them."""

from typing import Any, Literal, NamedTuple

from ..parsing.compose.extensions import OURS
from ..scenarios.format import ClusterSettings, ClusterShape, EngineFault, HostShape
from ..state.specs.backups import VolumeBackup
from ..state.specs.volumes import name_of
from .copies import find_source
from .hosts import name_node, write_constraint
from .project import REPLACE_AFTER_S, Document, Project, merge_documents

Kind = Literal["lose", "isolate", "drain", "reboot", "crash", "good-release", "bad-release"]
REBOOT_S = 30.0
"""How long the hosts are off during a reboot."""
CRASH_S = 3.0
"""After this time, the replicas of a bad release crash, without ever having answered."""
MAX_RESTORE_DELAY_S = 5.0
"""Longer delays of `on_loss: restore` are shortened to this, and the rest is added to the downtime."""
_NEVER_S = 86_400.0
_ALL_CONTAINERS = 1_000_000


class Action(NamedTuple):
    """A step of a scenario, before it has a number."""

    verb: str
    argument: Any
    for_: str | None = None
    within: str | None = None


class Event(NamedTuple):
    """Something that happens to a stack. `host` is the number of the host that it affects, if there is one."""

    name: str
    kind: Kind
    host: int | None = None

    @property
    def is_outage(self) -> bool:
        """Whether a host stays away."""
        return self.kind in ("lose", "isolate")


def list_events(project: Project) -> list[Event]:
    """List all events in the order of the report."""
    hosts = list(enumerate(project.surroundings.hosts))
    kinds: tuple[Kind, ...] = ("lose", "isolate", "drain")
    return [
        *[Event(f"{kind}-{host.name}", kind, number) for kind in kinds for number, host in hosts],
        Event("reboot-all", "reboot"),
        Event("crash-all", "crash"),
        Event("good-release", "good-release"),
        Event("bad-release", "bad-release"),
    ]


def shape_cluster(project: Project) -> ClusterShape:
    """Describe the simulated hosts."""
    hosts = project.surroundings.hosts
    if not project.surroundings.is_copied:
        return ClusterShape(hosts=len(hosts))
    return ClusterShape(
        hosts=[
            HostShape(name=f"host_{number}", labels=host.nodes[0].labels, resources=host.resources)
            for number, host in enumerate(hosts)
        ]
    )


def list_deployment_actions(project: Project) -> list[Action]:
    """List the steps that start the stack, on the hosts where it is known to run."""
    surroundings = project.surroundings
    actions = [Action("drain", name_node(number)) for number, host in enumerate(surroundings.hosts) if host.is_drained]
    if surroundings.replace_after_s != REPLACE_AFTER_S:
        actions.append(Action("settings", ClusterSettings(replace_after_s=surroundings.replace_after_s)))
    preferences: Document = {
        project.shorten(name): {OURS: {"placement": {"affinities": [{"constraint": rule, "weight": 100}]}}}
        for name, numbers in surroundings.places.items()
        if name in project.specs and numbers
        for rule in (write_constraint(numbers),)
    }
    for name, numbers in find_source(project).items():  # Pools do not follow preferences.
        preferences[project.shorten(name)] = {OURS: {"placement": {"constraints": [write_constraint(numbers)]}}}
    return [*actions, _deploy(project, preferences)]


def list_final_preparations(project: Project) -> list[Action]:
    """List the steps that follow once the stack runs: remove its preferences for hosts, and back up its volumes."""
    actions = [_deploy(project, {})] if project.surroundings.places else []
    if volumes := list(find_backups(project)):
        actions.append(Action("backup", volumes, within="60s"))
    return actions


def make_action(project: Project, event: Event) -> Action:
    """Return the step that causes an event."""
    if event.host is not None:
        return Action(event.kind, name_node(event.host))
    if event.kind == "reboot":
        return Action("reboot", "all", for_=f"{REBOOT_S:g}s")
    if event.kind == "crash":
        return Action("engine", EngineFault(out_of_memory=_ALL_CONTAINERS))
    broken = find_broken_services(project, event)
    crash = {OURS: {"simulate": {"start_s": _NEVER_S, "run_s": CRASH_S, "exit_code": 1}}}
    changes = {
        project.shorten(name): {"environment": {"RELEASE": "next"}} | (crash if name in broken else {})
        for name in project.released
    }
    return _deploy(project, changes)


def find_broken_services(project: Project, event: Event) -> frozenset[str]:
    """Find the services whose new version crashes. Jobs succeed, because a failed one would hold the release back."""
    released = project.released if event.kind == "bad-release" else ()
    return frozenset([name for name in released if project.is_lasting(name)])


def find_backups(project: Project) -> dict[str, VolumeBackup]:
    """Find the settings for backups, by the name that the volume has in the cluster."""
    return {
        name_of(mount, project.stack): backup
        for spec in project.specs.values()
        for backup in spec.backups
        for mount in spec.volumes
        if mount.source == backup.volume
    }


def _deploy(project: Project, changes: Document) -> Action:
    ties = {
        project.shorten(name): {OURS: {"placement": {"constraints": [write_constraint(numbers)]}}}
        for name, numbers in project.surroundings.ties.items()
        if name in project.specs and not project.specs[name].standbys
    }
    document = merge_documents(project.document, [{"services": ties}, {"services": changes}])
    mounts = [mount for service in document["services"].values() for mount in service.get("volumes", ())]
    delays_s = [backup.restore_after_s or 0.0 for backup in find_backups(project).values()]
    if max(delays_s, default=0.0) > MAX_RESTORE_DELAY_S:
        for volume in [*document["volumes"].values(), *mounts]:
            if isinstance(volume, dict) and (volume.get(OURS) or {}).get("on_loss"):
                volume[OURS]["on_loss"] = {"restore_after": f"{MAX_RESTORE_DELAY_S:g}s"}
    return Action("deploy", {"stack": project.stack} | document)
