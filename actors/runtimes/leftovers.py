"""Finds, ends and removes replicas whose server will not return, even without its data directory.

Containers are found by their labels, and processes by an environment variable. Both contain the ID of the
installation and the folder of its replicas.
"""

import math
import os
import signal
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import msgspec

from .containers.client.api import EngineApi, EngineFailure
from .containers.copies.leftovers import leave_pools
from .containers.firewall.firewall import ReplicaFirewall, select_protected
from .containers.labels import LABEL
from .containers.networks.spanning_networks import SpanningNetworks
from .containers.stack_resources import StackResources
from .containers.volumes.anonymous import remove_slot_volumes
from .interface import EngineConflict, EngineRefused, Kind
from .process_table import list_by_variable
from .processes.launch_spec import MARK

GRACE_S = 10.0


class Leftover(msgspec.Struct, frozen=True, kw_only=True):
    """A replica that an installation has started on this machine. `ids` are its container or its processes."""

    home: str
    folder: str
    kind: Kind
    name: str
    state: str
    ids: tuple[str, ...]
    grace_s: float = GRACE_S
    has_firewall_rules: bool = False


def left_processes() -> tuple[Leftover, ...]:
    """List all replicas that run as processes on this machine, as far as this user can see them."""
    return tuple(
        Leftover(
            home=home,
            folder=str(Path(folder).parents[1]),
            kind="process",
            name=name,
            state="running",
            ids=tuple(map(str, pids)),
        )
        for mark, pids in sorted(list_by_variable(MARK).items())
        for home, name, folder in [mark.split(" ", 2)]
    )


def remove_processes(leftovers: Sequence[Leftover]) -> None:
    """Stop processes with SIGTERM, and kill them after 10 s."""
    wanted = {(leftover.home, leftover.name, leftover.folder) for leftover in leftovers}

    def send(number: int) -> bool:
        """Send a signal to the processes, and return whether any of them still existed."""
        pids = [
            int(pid)
            for leftover in left_processes()
            if (leftover.home, leftover.name, leftover.folder) in wanted
            for pid in leftover.ids
        ]
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, number)
        return bool(pids)

    if send(signal.SIGTERM) and not _soon(lambda: not send(0), GRACE_S):
        _soon(lambda: not send(signal.SIGKILL), GRACE_S)


def left_containers(api: EngineApi) -> tuple[Leftover, ...]:
    """List all containers that any installation has created on this engine."""
    with api.client() as client:
        rows = client.containers(all=True, filters={"label": [f"{LABEL}home"]})
    leftovers = [
        Leftover(
            home=row["Labels"][f"{LABEL}home"],
            folder=row["Labels"].get(f"{LABEL}folder", ""),
            kind="container",
            name=f"{row['Labels'][f'{LABEL}service']}.{row['Labels'][f'{LABEL}slot']}",
            state=row["State"],
            ids=(row["Id"],),
            grace_s=float(row["Labels"].get(f"{LABEL}grace", GRACE_S)),
            has_firewall_rules=bool(select_protected(api, [row])),
        )
        for row in rows
    ]
    return tuple(sorted(leftovers, key=lambda leftover: (leftover.home, leftover.name, leftover.ids)))


def remove_containers(api: EngineApi, leftovers: Iterable[Leftover], *, keep_volumes: bool = False) -> None:
    """Stop and remove containers, and then the unused networks and anonymous volumes of their installations. Named
    volumes are kept, and with `keep_volumes` also the anonymous volumes that the next replica in a slot would get."""

    def remove(leftover: Leftover) -> None:
        for id in leftover.ids:
            with api.client() as client:
                try:
                    client.stop(id, timeout=math.ceil(leftover.grace_s))
                finally:
                    client.remove_container(id, v=True, force=True)

    leftovers = tuple(leftovers)
    problems = _remove_in_rounds(remove, leftovers)
    for home in dict.fromkeys(leftover.home for leftover in leftovers):
        remove_unused(api, home, keep_volumes=keep_volumes)
    if problems:
        raise EngineRefused("; ".join(problems))
    for home in dict.fromkeys([leftover.home for leftover in leftovers if leftover.has_firewall_rules]):
        with suppress(EngineRefused):  # A firewall that cannot be changed has none of our rules.
            ReplicaFirewall(api, home).update()


def remove_unused(api: EngineApi, home: str, *, keep_volumes: bool) -> None:
    """Remove what no container of this installation needs: its connector, networks and anonymous volumes."""
    spanning = SpanningNetworks(api, home)
    if home not in [leftover.home for leftover in left_containers(api)]:
        spanning.end()
        leave_pools(api, home)
    with suppress(EngineConflict):  # A network without containers does no harm.
        StackResources(api, home, spanning).prune()
    if not keep_volumes:
        remove_slot_volumes(api, home)


def _remove_in_rounds(remove: Callable[[Leftover], None], leftovers: Sequence[Leftover]) -> list[str]:
    """Remove the leftovers, and return the problems that remain. This takes several rounds, because Podman keeps a
    container while another one shares its network."""
    with ThreadPoolExecutor(8) as pool:
        problems = list(pool.map(lambda leftover: _problem(remove, leftover), leftovers))
    failed = [leftover for leftover, problem in zip(leftovers, problems, strict=True) if problem]
    return problems if len(failed) == len(leftovers) else _remove_in_rounds(remove, failed)


def _problem(remove: Callable[[Leftover], None], leftover: Leftover) -> str:
    try:
        remove(leftover)
    except EngineFailure as failure:
        return "" if failure.status == 404 else f"{leftover.name} could not be removed: {failure}"
    return ""


def _soon(condition: Callable[[], bool], patience_s: float) -> bool:
    end_s = time.monotonic() + patience_s
    while not condition():
        if time.monotonic() > end_s:
            return False
        time.sleep(0.05)
    return True
