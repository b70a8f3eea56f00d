"""Runs the commands of a container after its start and before its stop (`post_start` and `pre_stop` in Compose).

They run one after the other, in a thread of their own, because they often wait for the container's program. One that
fails is reported, and the container keeps running or is stopped all the same.
"""

import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from threading import Event, Thread

import msgspec

from ....causes.stored import split_details
from ....state.specs.containers import EngineOptions, StartCommand
from ...interface import EngineAway, EngineRefused
from ..client.api import EngineApi
from ..labels import LABEL
from .exit_codes import read_exit_code

POST_START, PRE_STOP = f"{LABEL}post-start", f"{LABEL}pre-stop"
MAX_PRE_STOP_S = 300.0
MAX_OUTPUT = 300
"""The number of characters to report, from the end."""
_logger = logging.getLogger("raftyard")
_encoded = msgspec.json.Encoder().encode
_decoded = msgspec.json.Decoder(tuple[StartCommand, ...]).decode


def hook_labels(options: EngineOptions) -> dict[str, str]:
    """Return labels that record the hook commands in the container, so that they also run after this program restarts.
    Empty values override the image's labels, so that an image cannot supply privileged commands."""
    hooks = {POST_START: options.post_start, PRE_STOP: options.pre_stop}
    return {label: _encoded(commands).decode() if commands else "" for label, commands in hooks.items()}


def time_to_stop_s(labels: Mapping[str, str]) -> float:
    """Return how long a container may take to end, including its commands."""
    return _grace_s(labels) + (MAX_PRE_STOP_S if labels.get(PRE_STOP) else 0.0)


def _grace_s(labels: Mapping[str, str]) -> float:
    return float(labels.get(f"{LABEL}grace", 10))


class ContainerHooks:
    """The commands of all containers of an engine."""

    def __init__(self, api: EngineApi) -> None:
        self._api = api
        self._problems: dict[str, str] = {}
        self._removed: dict[str, Event] = {}
        """An event for each container whose `pre_stop` commands have begun. It is set once the container has been
        removed."""

    def begin(self, container: str, label: str) -> Thread | None:
        """Run the commands in the label of a container that has just started."""
        if not label:
            return None
        thread = Thread(target=self._run, args=(container, _decoded(label)), name="raftyard-post-start", daemon=True)
        thread.start()
        return thread

    def problem(self, container: str) -> str:
        """Why a command has failed. Empty if none has."""
        return self._problems.get(container, "")

    def stop(self, container: str, labels: Mapping[str, str], signal: str, send: Callable[[str], None]) -> None:
        """Send the signal, after the container's `pre_stop` commands if it has any. This does not wait for them."""
        if not labels.get(PRE_STOP):
            send(signal)
        elif container not in self._removed:
            self._removed[container] = removed = Event()
            arguments = container, labels, signal, send, removed
            Thread(target=self._stop_after_commands, args=arguments, name="raftyard-stop", daemon=True).start()

    def _stop_after_commands(
        self, container: str, labels: Mapping[str, str], signal: str, send: Callable[[str], None], removed: Event
    ) -> None:
        """Run the `pre_stop` commands, send the signal, and kill the container after the grace period. As in Compose,
        that period begins with the signal."""
        problem = f"it did not finish within {MAX_PRE_STOP_S:g} s"

        def run_commands() -> None:
            nonlocal problem
            problem = self._first_problem(container, _decoded(labels[PRE_STOP]), shows_output=False)

        commands = Thread(target=run_commands, name="raftyard-pre-stop", daemon=True)
        commands.start()
        commands.join(MAX_PRE_STOP_S)
        if problem:
            _logger.warning("pre_stop failed service=%s reason=%r", labels[f"{LABEL}service"], problem)
        with suppress(EngineAway, EngineRefused):  # The Engine kills what is left after `time_to_stop_s`.
            send(signal)
            if not removed.wait(_grace_s(labels)):
                send("SIGKILL")

    def forget(self, container: str) -> None:
        self._problems.pop(container, None)
        if (removed := self._removed.pop(container, None)) is not None:
            removed.set()

    def _run(self, container: str, commands: tuple[StartCommand, ...]) -> None:
        if problem := self._first_problem(container, commands, shows_output=True):
            self._problems[container] = problem

    def _first_problem(self, container: str, commands: tuple[StartCommand, ...], *, shows_output: bool) -> str:
        """Run the commands until one fails, and return the reason. The output may contain secrets."""
        for hook in commands:
            problem, output = self._problem_of(container, hook)
            if problem:
                return f"{hook.command[0]}: {problem}" + (f": {output}" if output and shows_output else "")
        return ""

    def _problem_of(self, container: str, hook: StartCommand) -> tuple[str, str]:
        """Run a command. Return why it has failed, if it has, and its output or the answer of the engine."""
        try:
            with self._api.client() as client:
                id: str = client.exec_create(
                    container,
                    list(hook.command),
                    user=hook.user,
                    workdir=hook.working_dir or None,
                    privileged=hook.privileged,
                    environment=[f"{name}={value}" for name, value in hook.env.items()],
                )["Id"]
                output = bytes(client.exec_start(id)).decode(errors="replace").strip()
            code = read_exit_code(self._api, id)
        except Exception as error:  # Whatever it is, nobody else reports it.
            return split_details(str(error))
        if code is None:
            return "the engine reports no exit code", output[-MAX_OUTPUT:]
        return f"exit code {code}" if code else "", output[-MAX_OUTPUT:]
