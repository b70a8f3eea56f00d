"""Runs the programs of `programs/connector/` that examine a connector, in its container."""

import time
from queue import Empty, SimpleQueue
from threading import Thread

from ....programs.connector.pulse import has_pulse
from ...process_table import Activity
from ...supervision import Silence
from ..client.api import EngineApi, EngineFailure

_OUTSIDE_S = 0.25
"""The timeout for probing a connector from this machine. The engine's containers are not listed in the meantime."""
_INSIDE_S = 5.0
"""How long a program in the container may take."""
_ROUND_S = 2.0
"""The time that a connector had to answer in one round: a second of waiting, and one until the next probe."""
_REST_S = 12.0
"""Asking from inside costs a hundred times as much, so a connector that only answers there is asked less often."""


def run_inside(api: EngineApi, container: str, python: str, module: str) -> bytes | None:
    """Run a module of the connector in its container, and return its output. None: it has not ended in time, or the
    engine has refused it for a reason other than a pause."""
    results: SimpleQueue[bytes | None] = SimpleQueue()

    def execute() -> None:
        try:
            with api.client() as client:
                command = client.exec_create(container, [python, "-S", "-m", f"connector.{module}"], stderr=False)
                results.put(bytes(client.exec_start(command["Id"])))
        except EngineFailure as failure:
            results.put(b"paused" if "paused" in str(failure) else None)
        except Exception:  # The next call of the engine meets the same error.
            results.put(None)

    # The engine's exec has no timeout.
    Thread(target=execute, name="raftyard-connector-check", daemon=True).start()
    try:
        return results.get(timeout=_INSIDE_S)
    except Empty:
        return None


class ConnectorPulse:
    """Checks whether a connector is working. `address` is where this machine can reach it, if at all. A firewall may
    block that address, so an answer from it counts, but silence does not."""

    def __init__(self, api: EngineApi, container: str, python: str, address: str) -> None:
        self._api, self._container, self._python, self._address = api, container, python, address
        self._silence = Silence()
        self._rests_until_s = 0.0

    @property
    def is_silent(self) -> bool:
        return self._silence.total_s > 0

    @property
    def is_frozen(self) -> bool:
        """Whether the connector has been silent for so long that it must be replaced. The same rule applies to all
        daemons."""
        return self._silence.is_too_long()

    def check(self) -> None:
        """Probe the connector once."""
        if self._address and has_pulse(self._address, _OUTSIDE_S):
            self._silence = Silence()
        elif time.monotonic() >= self._rests_until_s:
            output = run_inside(self._api, self._container, self._python, "pulse") or b""
            if output == b"answers":
                self._silence, self._rests_until_s = Silence(), time.monotonic() + _REST_S
            elif output in (b"busy", b"idle") or b"paused" in output:
                self._silence.add_round(Activity(is_alive=True, is_busy=output == b"busy"), _ROUND_S)
