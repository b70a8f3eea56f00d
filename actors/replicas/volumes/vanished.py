"""Keeps a replica from starting empty after somebody has deleted its volume, for example with `docker volume prune`."""

from collections.abc import Callable

from ...causes.kinds import Cause, VolumeVanished, WaitsForVolumeList
from ...runtimes.interface import DesiredReplica, NamedVolume, RuntimeVolumes
from ...runtimes.resource_names import volume_name
from ...state.specs.volumes import anonymous_in_slot, name_of
from ..engine_messages import CallResult
from ..runtime_calls import RuntimeCalls


def check_volumes_exist(calls: RuntimeCalls, wanted: DesiredReplica, then: Callable[[Cause | None], None]) -> None:
    """Look for the volumes that the leader expects. `then` receives the reason to wait, if there is one."""
    anonymous = anonymous_in_slot(wanted.service, wanted.slot)
    # The engine itself refuses to create an external volume.
    own = {name_of(mount, wanted.stack): mount for mount in wanted.spec.volumes if not mount.external}
    named = {name: volume_name(wanted, mount) for name, mount in own.items() if name in wanted.expected_volumes}

    def report_vanished(name: str) -> None:
        then(VolumeVanished(volume=name, node=wanted.node))

    def check_named(result: CallResult[tuple[NamedVolume, ...]]) -> None:
        existing = {volume.name for volume in result.value or ()}
        missing = [name for name, on_engine in named.items() if on_engine not in existing]
        if result.problem:
            then(WaitsForVolumeList(result.reason))
        elif missing:
            report_vanished(missing[0])
        else:
            list_anonymous()

    def list_anonymous() -> None:
        if anonymous in wanted.expected_volumes:
            slot = wanted.key.cluster, wanted.service, wanted.slot
            calls.run(RuntimeVolumes.of_slot, *slot, lane="call", then=check_anonymous)
        else:
            then(None)

    def check_anonymous(result: CallResult[tuple[str, ...]]) -> None:
        if result.problem:
            then(WaitsForVolumeList(result.reason))
        elif result.value:
            then(None)
        else:
            report_vanished(anonymous)

    if named:
        calls.run(RuntimeVolumes.list_named, lane="call", then=check_named)
    else:
        list_anonymous()
