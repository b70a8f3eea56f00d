"""Runs a user's state machine in the members of a group: encodes values, selects the version of its code, and handles
its errors."""

from collections.abc import Callable
from inspect import signature
from typing import Any, Protocol

import msgspec

from ..errors import InvalidRequest, MachineRaised
from ..system.callables import why_not_run


class ReplicatedMachine(Protocol):
    """A state machine that a group replicates. Commands, queries and results are plain values; tuples become lists.

    `apply` must be deterministic: its result depends only on the commands applied before, and not on a clock, random
    numbers, files or the order of a set. An exception is a result too, the same on every member, so validate before you
    change anything. `snapshot` returns the complete state; `restore` receives it, in a new instance or a used one.

    Two attributes of the class are optional. Increase `version` (1 if there is none) whenever `apply` changes: the new
    code takes effect once the members have agreed on it. `previous` is the class of the version before, which applies
    all commands up to that point.

    If the class has an attribute `group_time_ms`, it is set on the instance before each command. It counts the
    milliseconds during which the group had a leader, rounded down to a tenth of a second.
    """

    def apply(self, command: Any, /) -> Any: ...

    def read(self, query: Any, /) -> Any: ...

    def snapshot(self) -> bytes: ...

    def restore(self, data: bytes, /) -> None: ...


class CannotRun(Exception):
    """The user's code cannot continue from the agreed state, so this member must stop."""

    may_pass = False
    """Whether the error may go away when the member restarts."""


class CannotRunNow(CannotRun):
    """The user's code lacks something that depends on the member, such as memory, so it has to start again."""

    may_pass = True


METHODS = ("apply", "read", "snapshot", "restore")


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder().decode

# These depend on the member, not only on the command, so they are not results. The member restarts.
_NO_RESULTS = (MemoryError, RecursionError)

NO_ANSWER = _encode((True, None))
"""A placeholder answer for when the state machine was not queried. `opened` decodes it to None."""

_AGREEMENT = b"\xc1"
"""The first byte of log entries that make a version take effect (a number follows) or change the members (a list).
Commands in msgpack never start with it."""
MOST_MEMBERS = 5
"""The maximum number of members of a group."""
_TIME = "group_time_ms"
_LABEL = b"\xc1raftyard version "
"""The prefix of the label that starts a snapshot and contains its version and members. Snapshots of version 1 normally
have no label."""


def packed(value: Any, what: str) -> bytes:
    """Encode a value. Raises InvalidRequest if msgpack cannot encode it."""
    try:
        return _encode(value)
    except (TypeError, ValueError, OverflowError, RecursionError) as error:
        raise InvalidRequest(
            f"the {what} cannot be sent: {error}", hint="use numbers, text, bytes, lists and dicts"
        ) from None


def answer_of(
    ask: Callable[[Any], Any], value: bytes, raised: Callable[[BaseException], None] = lambda _: None
) -> bytes:
    """Call `ask` with the decoded value, and encode its result or exception as a single value, which is the same on
    every member."""
    try:
        return _encode((True, ask(_decode(value))))
    except KeyboardInterrupt:
        raise  # The user of the program presses Ctrl-C, which has nothing to do with the command.
    except BaseException as error:  # Also SystemExit, which argparse raises for a wrong option.
        raised(error)
        return _encode((False, type(error).__name__, _text(error)))


def change_members(verb: str, *names: str) -> bytes:
    """The command that changes the members: `begin` (unless there are members already), `add` or `remove`."""
    return _AGREEMENT + _encode((verb, *names))


DO_NOTHING = change_members("add")
"""A command without an effect, which the user's state machine does not see."""


def answered(value: Any) -> bytes:
    """Encode a value in the form that `answer_of` returns. Raises InvalidRequest."""
    return packed((True, value), "answer")


def too_long(size: int, most: int) -> bytes:
    """Encode the error that replaces a result too long to be sent to another process."""
    text = f"the command was applied, but its result has {size} bytes, and at most {most} can be sent"
    return _encode((False, "ResultTooLong", text))


def opened(answer: bytes) -> Any:
    """Decode the result of `answer_of`. Raises MachineRaised."""
    is_ok, value, *text = _decode(answer)
    if not is_ok:
        raise MachineRaised(value, text[0])
    return value


def place_of(error: BaseException) -> str:
    """The file and line in the user's code that raised the exception."""
    trace = error.__traceback__
    while trace is not None and trace.tb_next is not None:
        trace = trace.tb_next
    return "unknown" if trace is None else f"{trace.tb_frame.f_code.co_filename}:{trace.tb_lineno}"


def _text(error: BaseException) -> str:
    """The text of the exception, if it can be determined. An error here must not end a member, because it would end
    all of them."""
    try:
        return str(error).encode(errors="replace").decode()
    except KeyboardInterrupt:
        raise
    except BaseException:
        return "(its text is not available)"


def _version_of(machine: ReplicatedMachine) -> int:
    """The version of the code. Programs from before versions may use the attribute for something else."""
    version = getattr(type(machine), "version", 1)
    return version if type(version) is int and version > 1 else 1


def check_machine(machine: object) -> None:
    """Raises InvalidRequest if an instance or a class lacks a required method."""
    name = getattr(machine, "__name__", type(machine).__name__)
    for method in METHODS:
        function = getattr(machine, method, None)
        if not callable(function):
            raise InvalidRequest(f"{name} has no method `{method}`", hint=f"a state machine needs {', '.join(METHODS)}")
        problem = why_not_run(function)
        if problem:
            raise InvalidRequest(f"{name}.{method} {problem}", hint="write an ordinary `def`")


def check_maker(make: object) -> None:
    """Raise InvalidRequest if the argument cannot create a state machine. This does not call the argument."""
    if not callable(make):
        raise InvalidRequest("the state machine is an instance", hint="pass its class, or a function that creates one")
    if isinstance(make, type):
        check_machine(make)
    try:
        signature(make).bind()
    except ValueError:
        return  # Compiled functions may have no signature.
    except TypeError as error:
        raise InvalidRequest(
            f"the state machine cannot be created: {error}", hint="pass a function without arguments that creates one"
        ) from None


class VersionedMachine:
    """The user's state machine in the form that sessions need. Applies each command with the version that was agreed
    on at that point.

    While an earlier version is in effect, the state machine that `previous` creates has the state. It passes the
    state on in a snapshot when the newer version takes effect. Raises CannotRun.
    """

    def __init__(
        self,
        make: Callable[[], ReplicatedMachine],
        raised: Callable[[BaseException], None],
        applied: Callable[[int, bytes, bytes], None] | None = None,
        replaced: Callable[[int], None] = lambda _: None,
    ) -> None:
        """`applied` is called with each command and its result, and `replaced` when another version has taken over
        the state."""
        self._newest = _calling(f"creating {getattr(make, '__name__', 'the state machine')}", make)
        check_machine(self._newest)
        self.code_version = _version_of(self._newest)
        self.version = 1
        """The version that was agreed on, as far as the log has been applied."""
        self.members: tuple[str, ...] = ()
        """The members according to the log, if they run in several processes. Empty: not in the log yet."""
        self.machine = self._newest
        """The instance that has the state."""
        self.has_state = False
        """Whether any command has been applied."""
        self._raised = raised
        self._applied = applied
        self._replaced = replaced
        self.needs_time = hasattr(type(self._newest), _TIME)
        self.time_ms = 0
        self.is_able = self._choose()
        """Whether this program has the code of the version that was agreed on."""

    @property
    def is_current(self) -> bool:
        """Whether this program's version has taken effect."""
        return self.version == self.code_version

    @property
    def proposal(self) -> bytes:
        """The command that makes this program's version take effect."""
        return _AGREEMENT + _encode(self.code_version)

    def apply(self, index: int, command: bytes) -> bytes:
        if command[:1] == _AGREEMENT:
            agreed = _decode(command[1:])
            if isinstance(agreed, list):
                return answered(self._change_members(*agreed))
            self._agree(index, agreed)
            return b""
        if not self.is_able:
            raise CannotRun(
                f"entry {index} was applied by version {self.version} of the state machine, and this program has only "
                f"version {self.code_version}; set `previous` to the class of version {self.version}, or run the "
                "program with that version again and close it regularly, which saves a snapshot"
            )
        self.has_state = True
        answer = answer_of(self.machine.apply, command, lambda error: self._has_raised(index, error))
        if self._applied is not None:
            self._applied(index, command, answer)
        return answer

    def _has_raised(self, index: int, error: BaseException) -> None:
        if isinstance(error, _NO_RESULTS):
            raise CannotRunNow(
                f"apply of the state machine raised {type(error).__name__} at {place_of(error)}, for entry {index} of "
                "the log; the member tries again. If this repeats, correct `apply` and start the program again"
            ) from error
        self._raised(error)

    def tell_time(self, now_ms: int) -> None:
        """Set the group's time, which is recorded in the log."""
        self.time_ms = now_ms
        if hasattr(type(self.machine), _TIME):
            setattr(self.machine, _TIME, now_ms)

    def state(self) -> bytes:
        """The snapshot of the user's state machine."""
        data = _calling("snapshot of the state machine", self.machine.snapshot)
        if not isinstance(data, bytes | bytearray | memoryview):  # otherwise, no member could start again
            raise CannotRun(
                f"snapshot of the state machine returned {type(data).__name__} instead of bytes; "
                "correct it and start the program again"
            )
        return data

    def snapshot(self) -> bytes:
        data = self.state()
        if self.version == 1 and not self.members and data[: len(_LABEL)] != _LABEL:
            return data
        return b"%b%b\n%b" % (_LABEL, " ".join((str(self.version), *self.members)).encode(), data)

    def restore(self, data: bytes) -> None:
        self.version, self.members = 1, ()
        if data[: len(_LABEL)] == _LABEL:
            label, _, data = data[len(_LABEL) :].partition(b"\n")
            version, *members = label.decode().split()
            self.version, self.members = int(version), tuple(members)
        self._check()
        self.is_able, self.has_state = self._choose(), True
        _calling("restore of the state machine", lambda: self.machine.restore(data))

    def _change_members(self, verb: str, *names: str) -> str:
        """Apply a change of the members. Returns why it was refused, or an empty string."""
        members, changed = self.members, set(names)
        if verb == "begin":
            self.members = members or tuple(sorted(changed))
        elif verb == "add":
            changed |= set(members)
            if len(changed) > MOST_MEMBERS:
                return f"a group has at most {MOST_MEMBERS} members, and this one has {', '.join(members)}"
            self.members = tuple(sorted(changed))
        elif not changed <= set(members):
            return f"there is no member {', '.join(names)}; there are {', '.join(members)}"
        elif changed == set(members):
            return f"{', '.join(names)} is the only member"
        else:
            self.members = tuple(member for member in members if member not in changed)
        return ""

    def _agree(self, index: int, version: int) -> None:
        """Switch to the agreed version of the state machine. The same agreement may be applied twice, if two leaders
        have proposed it."""
        if version <= self.version:
            return
        self.version = version
        self._check()
        before = self.machine
        self.is_able = self._choose()
        if self.machine is not before:
            data = _calling("snapshot of the state machine", before.snapshot)
            _calling("restore of the state machine", lambda: self.machine.restore(data))
            self._replaced(index)

    def _check(self) -> None:
        if self.version > self.code_version:
            raise CannotRun(
                f"the group has agreed on version {self.version} of its state machine, and this program has version "
                f"{self.code_version}; start a program that has version {self.version}"
            )

    def _choose(self) -> bool:
        """Find the code of the current version. Returns False if there is none, so that its commands cannot be
        applied."""
        machine, number = self._newest, self.code_version
        while number > self.version:
            previous = getattr(type(machine), "previous", None)
            if previous is None:
                break
            machine, after = (
                _calling(f"creating {getattr(previous, '__name__', '`previous`')}", previous),
                number,
            )
            number = _version_of(machine)
            if number >= after:
                break
        is_able = number == self.version
        self.machine = machine if is_able else self._newest
        self.tell_time(self.time_ms)
        return is_able


def _calling[Result](name: str, call: Callable[[], Result]) -> Result:
    """Call the user's code other than `apply` and `read`, and turn an exception into CannotRun, because it would
    usually occur again on every attempt."""
    try:
        return call()
    except KeyboardInterrupt:
        raise
    except BaseException as error:
        stopped = CannotRunNow if isinstance(error, _NO_RESULTS) else CannotRun
        raise stopped(
            f"{name} raised {type(error).__name__}: {_text(error)} at {place_of(error)}; "
            "correct it and start the program again"
        ) from error
