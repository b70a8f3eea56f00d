"""A server whose machine shuts down first hands over its stacks with copies."""

import os
import subprocess
from contextlib import suppress
from pathlib import Path
from threading import Event

from raftyard.actors import Live
from raftyard.actors.copies.handovers import MAX_SHUTDOWN_S
from raftyard.actors.real_time import monotonic
from raftyard.actors.replicas.copies.shutdown import MachineStops
from raftyard.actors.replicas.engine_messages import engine_actor
from raftyard.actors.runtimes.interface import EngineRefused, Runtime

_MAX_ANSWER_S, _AGAIN_S = 2.0, 1.0


def is_machine_stopping() -> bool:
    """Check whether systemd, which sets INVOCATION_ID for its services, is shutting down or rebooting.

    Only root can ask it without D-Bus, which may have stopped already, so the installed unit writes the answer to a
    file."""
    if "INVOCATION_ID" not in os.environ:
        return False
    with suppress(KeyError, OSError):
        return Path(os.environ["RAFTYARD_SYSTEM_STATE"]).read_bytes().strip() == b"stopping"
    with suppress(OSError, subprocess.TimeoutExpired):
        command = ["systemctl", "is-system-running"]
        asked = subprocess.run(command, capture_output=True, check=False, timeout=_MAX_ANSWER_S)
        return asked.stdout.strip() == b"stopping"
    return False


def has_pools(engine: Runtime | None) -> bool:
    with suppress(EngineRefused):
        return engine is not None and engine.pools is not None and bool(engine.pools.read_notes())
    return False


def hand_over_stacks(system: Live) -> None:
    """Hand this host's stacks over to other hosts. Blocks until they have taken over, or cannot do so in time."""
    done = Event()
    until_s = monotonic() + MAX_SHUTDOWN_S
    while not done.is_set() and monotonic() < until_s:
        system.send(engine_actor("container"), MachineStops(then=done.set))  # Again, in case the actor has restarted.
        done.wait(_AGAIN_S)
