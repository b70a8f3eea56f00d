"""Commands, reads and sessions: what programs can do with a group, as its members or as its clients."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from ..errors import Conflict, InvalidRequest, NoLeader, QueueFull, TimedOut
from ..member.state_machine import ReplicatedMachine, answered
from ..system import ActorCrashed, ActorError, AskTimeout, MailboxFull, NoSuchActor, System
from .group_door import ApplyCommand, ReadState, WhoLeads

SLACK_S = 1.0
"""The group itself reports timeouts and knows the reasons, so `ask` waits slightly longer."""


def leases_actor(group: str) -> str:
    """Return the name of the actor that renews this process's leases. It runs beside the group's actor."""
    return f"{group}/leases"


def check_timeout(timeout_s: float) -> None:
    if not timeout_s >= 0:  # also NaN
        raise InvalidRequest(f"a timeout of {timeout_s:g} s is not possible", hint="use 0 s or more")


class GroupCalls:
    """The common part of `Replicated` and `ReplicatedClient`."""

    system: System
    name: str
    actor: str
    machine: Callable[[], ReplicatedMachine] | None = None
    _own_member: str | None = None
    """The only member in this process, if the others run elsewhere."""

    def call(self, command: Any, timeout_s: float = 5.0, *, version: int = 1) -> Any:
        """Apply a command once on every member, and return the result.

        The command waits until all members have this `version` of the state machine, because processes are upgraded
        one by one.

        Raises MachineRaised (raised by `apply`), NoLeader and QueueFull (the command was not accepted), Conflict (it
        was not accepted because of its `version`), TimedOut (it may have been applied; with a `session`, you can find
        out), and InvalidRequest.
        """
        return self._ask(ApplyCommand.of(command, timeout_s, version=version))

    async def call_async(self, command: Any, timeout_s: float = 5.0, *, version: int = 1) -> Any:
        """Like `call`, for asyncio."""
        return await self._ask_async(ApplyCommand.of(command, timeout_s, version=version))

    def read(self, query: Any = None, timeout_s: float = 5.0, member: str | None = None) -> Any:
        """Query the state machine. The answer reflects everything that was acknowledged before.

        By default, the leader answers. Another `member` first asks the leader up to which entry it has to be current.
        Raises MachineRaised, NoLeader, TimedOut, QueueFull, InvalidRequest.
        """
        return self._ask(ReadState.of(query, timeout_s, member=member))

    async def read_async(self, query: Any = None, timeout_s: float = 5.0, member: str | None = None) -> Any:
        """Like `read`, for asyncio."""
        return await self._ask_async(ReadState.of(query, timeout_s, member=member))

    def wait(self, query: Any, known: Any, timeout_s: float = 5.0) -> Any:
        """Wait until the answer to a query differs from `known`, and return it. Raises the same errors as `read`."""
        return self._ask(ReadState.of(query, timeout_s, member=self._own_member, unless=answered(known)))

    def _ask(self, message: ApplyCommand | ReadState) -> Any:
        with self._user_errors(message.within_s, is_command=isinstance(message, ApplyCommand)):
            return self.system.ask(self.actor, message, message.within_s + SLACK_S)

    async def _ask_async(self, message: ApplyCommand | ReadState) -> Any:
        check_timeout(message.within_s)
        try:
            return await self.system.ask_async(self.actor, message, message.within_s + SLACK_S)
        except ActorError:  # Entered only now, because each call in flight would keep its objects.
            with self._user_errors(message.within_s, is_command=isinstance(message, ApplyCommand)):
                raise

    @contextmanager
    def _user_errors(self, within_s: float, *, is_command: bool = False) -> Iterator[None]:
        """Convert errors about the group's actor to the errors that callers expect."""
        check_timeout(within_s)
        effect = "it is unknown whether the command was applied" if is_command else "a read changes nothing"
        try:
            yield
        except AskTimeout:
            raise TimedOut(
                f"{self.name} did not answer in {within_s:g} s; {effect}",
                hint="if an actor of this program blocks, give it `dedicated_thread = True`; "
                "a command in a session can be retried",
            ) from None
        except MailboxFull:
            raise QueueFull(f"{self.name} has too many waiting messages; the command was not accepted") from None
        except ActorCrashed as crash:
            raise TimedOut(f"{self.name} has restarted; {effect}") from crash
        except NoSuchActor as end:
            if is_command and end.was_handled:
                raise TimedOut(f"{self.name} was closed; {effect}") from end
            raise

    def session(self, name: str, answered: int = 0) -> Session:
        """Return a client whose commands can be retried safely: see Session."""
        return Session(self, name, answered)

    def leader(self) -> str | None:
        """Return the name of the leader, or None if there is none."""
        leader: str | None = self.system.ask(self.actor, WhoLeads())
        return leader


class Session:
    """A client with a permanent name. If it repeats a command with the same number, the command is applied only once.

    A session sends one command at a time. After TimedOut or NoLeader, call `retry`. After TimedOut, you can also
    continue with the next command: the group keeps trying, and commands take effect in the order of their numbers.
    After a restart, a program opens the session by its name, with the number of commands that were `answered`. If the
    next command may have been sent before, repeat it with its number. A session is valid for ten minutes after its
    last command. After that, it is forgotten when there are more than 10,000 newer ones, or after a million other
    commands. If there are more than 100,000 sessions, the oldest are forgotten earlier.
    """

    def __init__(self, group: GroupCalls, name: str, answered: int = 0) -> None:
        if not name or name.startswith(f"{group.name}/"):
            raise InvalidRequest(f"a session's name must not be empty or start with {group.name}/")
        self.name = name
        self.sequence = answered
        """The number of the last accepted command."""
        self._group = group
        self._last: tuple[Any, int] = (None, 0)

    def call(self, command: Any, timeout_s: float = 5.0, sequence: int | None = None) -> Any:
        """Like Replicated.call. With `sequence`, repeat a command that may have been sent before. Also raises
        SessionExpired, and Conflict if another command of this session is in progress."""
        with self._numbered(command, timeout_s, sequence) as message:
            return self._group._ask(message)

    async def call_async(self, command: Any, timeout_s: float = 5.0, sequence: int | None = None) -> Any:
        """Like `call`, for asyncio."""
        with self._numbered(command, timeout_s, sequence) as message:
            return await self._group._ask_async(message)

    def retry(self, timeout_s: float = 5.0) -> Any:
        """Send the last command again, with the same number."""
        command, number = self._last
        return self.call(command, timeout_s, number)

    async def retry_async(self, timeout_s: float = 5.0) -> Any:
        """Like `retry`, for asyncio."""
        command, number = self._last
        return await self.call_async(command, timeout_s, number)

    @contextmanager
    def _numbered(self, command: Any, timeout_s: float, sequence: int | None) -> Iterator[ApplyCommand]:
        """Provide the message to send. If it is not accepted, the next command gets its number."""
        number = self.sequence + 1 if sequence is None else sequence
        message = ApplyCommand.of(command, timeout_s, session=self.name, sequence=number)
        before = self.sequence
        self.sequence = max(self.sequence, number)
        self._last = (command, number)
        try:
            yield message
        except NoLeader, QueueFull, Conflict, InvalidRequest:
            self.sequence = before
            raise
