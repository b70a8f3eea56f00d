"""Starts the sessions of channels, and limits their number."""

from collections.abc import Callable

from ...messages import StartChannel, channel_actor
from ...runtimes.interface import EngineRefused, ObservedReplica
from ...system import Context, Restart
from .session import ChannelSession, Replicas

MOST_CHANNELS = 64
"""The maximum number of open channels. Each needs a thread and up to 2 MiB."""


class Sessions:
    """The sessions that an actor has started. `context` is a function, because an actor's context is only available
    once the actor has started."""

    def __init__(self, context: Callable[[], Context]) -> None:
        self._context = context
        self._open: dict[str, int] = {}
        """The tasks of open channels."""

    def start(
        self, replicas: Replicas, seen: ObservedReplica, request: StartChannel, *, is_temporary: bool = False
    ) -> str:
        """Start the session of a new channel, and return its ID, which nobody can guess. `is_temporary`: the service
        is removed after its first channel. Raises EngineRefused."""
        context = self._context()
        self._open = {channel: task for channel, task in self._open.items() if context.is_alive(channel_actor(channel))}
        if len(self._open) >= MOST_CHANNELS:
            raise EngineRefused(f"{MOST_CHANNELS} commands and connections are open on this host; end one of them")
        channel = f"{context.random.getrandbits(64):016x}"
        is_last = is_temporary and request.task not in self._open.values()
        arguments = replicas, seen, request.cluster, request.target, is_last
        context.spawn(ChannelSession, channel_actor(channel), *arguments, restart=Restart.never())
        self._open[channel] = request.task
        return channel
