"""Keeps a replica from starting empty after somebody has deleted its volume, for example with `docker volume prune`."""

from __future__ import annotations

from collections.abc import Callable

from ...runtimes.interface import DesiredReplica, NamedVolume, RuntimeVolumes
from ...runtimes.resource_names import volume_name
from ...state.specs.volumes import anonymous_in_slot, name_of
from ...state.volumes.known_data import VANISHED
from ..engine_messages import CallResult
from ..runtime_calls import RuntimeCalls

_UNLISTED = "waiting until the engine lists its volumes: "


def check_volumes_exist(calls: RuntimeCalls, wanted: DesiredReplica, then: Callable[[str], None]) -> None:
    """Look for the volumes that the leader expects. `then` receives the reason to wait, or an empty string."""
    anonymous = anonymous_in_slot(wanted.service, wanted.slot)
    # The engine itself refuses to create an external volume.
    own = {name_of(mount, wanted.stack): mount for mount in wanted.spec.volumes if not mount.external}
    named = {name: volume_name(wanted, mount) for name, mount in own.items() if name in wanted.expected_volumes}

    def report_vanished(name: str) -> None:
        then(f"{VANISHED}{name} on {wanted.node}")

    def check_named(result: CallResult[tuple[NamedVolume, ...]]) -> None:
        existing = {volume.name for volume in result.value or ()}
        missing = [name for name, on_engine in named.items() if on_engine not in existing]
        if result.problem:
            then(_UNLISTED + result.reason)
        elif missing:
            report_vanished(missing[0])
        else:
            list_anonymous()

    def list_anonymous() -> None:
        if anonymous in wanted.expected_volumes:
            slot = wanted.key.cluster, wanted.service, wanted.slot
            calls.run(RuntimeVolumes.of_slot, *slot, lane="call", then=check_anonymous)
        else:
            then("")

    def check_anonymous(result: CallResult[tuple[str, ...]]) -> None:
        if result.problem:
            then(_UNLISTED + result.reason)
        elif result.value:
            then("")
        else:
            report_vanished(anonymous)

    if named:
        calls.run(RuntimeVolumes.list_named, lane="call", then=check_named)
    else:
        list_anonymous()
