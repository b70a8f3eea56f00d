"""Health checks that run a command in a container, and kill it after the timeout."""

import signal
from queue import Empty, SimpleQueue
from threading import Thread

from ....causes.kinds import CheckCannotRun
from ....causes.stored import encode
from ....state.specs.containers import Healthcheck
from ...reasons import problem_of
from ..client.api import EngineApi, EngineFailure
from .exit_codes import read_exit_code
from .signals import send_to_exec

_ENDS_WITHIN_S = 0.2
_MISSING = ("executable file not found", "no such file or directory", "permission denied")
"""How Podman rejects a program that does not exist in the container, or cannot be executed. Docker returns 126 or 127.
"""


class ContainerChecks:
    """Runs checks with the engine's exec, which has no timeout: a process continues even if nobody reads it."""

    def __init__(self, api: EngineApi) -> None:
        self._api = api
        self._overdue: dict[str, str] = {}
        """Checks that could not be killed, by container. Until they end, no other check is started there."""

    def run(self, container: str, check: Healthcheck) -> str:
        """Run a health check. Return the problem, or an empty string if the container is healthy."""
        overdue = self._overdue.get(container)
        if overdue and read_exit_code(self._api, overdue, wait_s=_ENDS_WITHIN_S) is None:
            return "the previous check is still running"
        self._overdue.pop(container, None)
        kind, *command = check.test
        try:
            with self._api.client() as client:
                command = ["/bin/sh", "-c", *command] if kind == "CMD-SHELL" else command
                check_id: str = client.exec_create(container, command)["Id"]
        except EngineFailure as failure:
            return f"the check did not start: {failure}"
        answers: SimpleQueue[bytes | str] = SimpleQueue()
        Thread(target=lambda: answers.put(self._output(check_id)), name="raftyard-check", daemon=True).start()
        try:
            output = answers.get(timeout=check.timeout_s)
        except Empty:
            self._end(container, check_id)
            return f"the check did not end within {check.timeout_s:g} s"
        if isinstance(output, str):
            return output
        code = read_exit_code(self._api, check_id, wait_s=_ENDS_WITHIN_S)
        return "the check did not end" if code is None else problem_of(code, output)

    def _output(self, check_id: str) -> bytes | str:
        """The output of the check until it ends, or why it could not run."""
        try:
            with self._api.client() as client:
                return bytes(client.exec_start(check_id))
        except EngineFailure as failure:
            is_missing = any(words in str(failure) for words in _MISSING)
            return encode(CheckCannotRun(str(failure))) if is_missing else f"the check did not start: {failure}"
        except Exception as error:  # The caller needs an answer, whatever the error is.
            return f"the check did not start: {error}"

    def _end(self, container: str, check_id: str) -> None:
        """Kill the check with all of its processes."""
        self._overdue[container] = check_id
        send_to_exec(self._api, container, check_id, signal.SIGKILL)
