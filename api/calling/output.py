"""The verbs of `Client` that return output as it appears: logs, events and commands in replicas."""

import math
import shlex
from base64 import b64decode, b64encode
from collections.abc import Generator, Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any, Literal, NotRequired, TypedDict, cast, overload
lazy import logging

from raftyard.actors.errors import InvalidRequest, RaftyardError, TimedOut, Unavailable, UnknownService

from ..request_line import RequestLine
from .arguments import Within, listed, path_of, seconds
from .explanations import explaining_errors
from .following import Following
from .http_client import PAGE, Answer, HttpClient
from .replicas import REPLICA, choose_replica

MAX_SENT = 1 << 19
"""The number of input bytes in one request, which the server limits to 1 MiB of JSON."""
_WAIT_S = 10.0
"""How long one request waits for events or output."""
_PATIENCE_S = 30.0
"""How long the server of a running command can be unreachable."""
_PAUSE_S = 0.2

Tail = int | Literal["all"] | None


class LogLine(TypedDict):
    """A line of output of a replica. `time` is in UTC, such as 2027-01-31T12:00:00.123456789Z."""

    time: str
    name: NotRequired[str]
    service: str
    slot: int
    task: int
    node: str
    version: NotRequired[int | None]
    stream: Literal["stdout", "stderr"]
    text: str


class ClusterEvent(TypedDict):
    """Something that has happened. `t_ns` counts from the server's start; `cause` is the `seq` of an earlier event."""

    seq: int
    t_ns: int
    kind: str
    data: dict[str, Any]
    cluster: str | None
    node: str | None
    term: int | None
    cause: int | None


class CommandOutput(TypedDict):
    """A part of a command's output. Only the last part has an exit code."""

    stdout: bytes
    stderr: bytes
    exit_code: int | None
    problem: NotRequired[str]


class CommandResult(TypedDict):
    """The result of a command. `problem` says why it could not start or was ended, and is otherwise empty."""

    stdout: bytes
    stderr: bytes
    exit_code: int
    problem: str


class OutputVerbs(HttpClient):
    """The verbs that read output. With `follow=True`, each returns a generator for `for` or `async for`. Close it to
    stop following."""

    # -- logs

    @overload
    def logs(
        self,
        service: str,
        *,
        tail: Tail = None,
        since: str | datetime | None = None,
        search: str | None = None,
        until: str | datetime | None = None,
        previous: bool = False,
        follow: Literal[False] = False,
    ) -> list[LogLine]: ...

    @overload
    def logs(
        self,
        service: str,
        *,
        tail: Tail = None,
        since: str | datetime | None = None,
        search: str | None = None,
        until: str | datetime | None = None,
        follow: Literal[True],
    ) -> Following[LogLine]: ...

    @overload
    def logs(
        self,
        service: str,
        *,
        tail: Tail = None,
        since: str | datetime | None = None,
        search: str | None = None,
        until: str | datetime | None = None,
        previous: bool = False,
        follow: bool,
    ) -> Iterable[LogLine]: ...

    def logs(
        self,
        service: str,
        *,
        tail: Tail = None,
        since: str | datetime | None = None,
        search: str | None = None,
        until: str | datetime | None = None,
        previous: bool = False,
        follow: bool = False,
    ) -> Iterable[LogLine]:
        """Return the last `tail` lines of each replica of a service, or of one replica, such as `web.2`. The default is
        1,000, or "all" with `search`, `since` or `until`. The last two are durations or times. Missing lines are
        reported in a logged warning. `follow` continues with new lines until the period ends or the service is
        removed."""
        if previous and follow:
            raise InvalidRequest("previous and follow cannot be combined", hint="ended replicas write nothing")
        service, slot = self._find_service(service)
        since = since.astimezone().isoformat() if isinstance(since, datetime) else since
        query: Answer = {"tail": tail, "since": since, "search": search, "slot": slot, "previous": previous or None}
        query["until"] = until.astimezone().isoformat() if isinstance(until, datetime) else until
        path = path_of("services", service, "logs")
        if follow:
            return Following(self._follow_logs(path, query))
        return self._read_log(path, query, service)

    @overload
    def requests(
        self,
        service: str | None = None,
        *,
        stack: str | None = None,
        errors: bool = False,
        tail: Tail = None,
        since: str | datetime | None = None,
        until: str | datetime | None = None,
        search: str | None = None,
        follow: Literal[False] = False,
    ) -> list[RequestLine]: ...

    @overload
    def requests(
        self,
        service: str | None = None,
        *,
        stack: str | None = None,
        errors: bool = False,
        tail: Tail = None,
        since: str | datetime | None = None,
        until: str | datetime | None = None,
        search: str | None = None,
        follow: Literal[True],
    ) -> Following[RequestLine]: ...

    def requests(
        self,
        service: str | None = None,
        *,
        stack: str | None = None,
        errors: bool = False,
        tail: Tail = None,
        since: str | datetime | None = None,
        until: str | datetime | None = None,
        search: str | None = None,
        follow: bool = False,
    ) -> Iterable[RequestLine]:
        """Return the requests to the domains of a service, a replica such as `web.2`, a stack, or the whole cluster.
        `errors` selects requests with a status of 500 or more, and `tail` counts for each host. The other arguments are
        as for `logs`."""
        path, slot = "requests", None
        if service is not None:
            service, slot = self._find_service(service)
            path = path_of("services", service, "requests")
        query: Answer = {"tail": tail, "search": search, "slot": slot, "stack": stack, "errors": errors or None}
        for name, time in (("since", since), ("until", until)):
            query[name] = time.astimezone().isoformat() if isinstance(time, datetime) else time
        if follow:
            return Following(cast("Generator[RequestLine]", self._follow_logs(path, query)))
        return self._read_log(path, query, service or "")

    def _read_log(self, path: str, query: Answer, service: str) -> list[Any]:
        answer = self.ask("GET", path, **query)
        for omission in answer["metadata"].get("omitted", ()):
            logging.getLogger("raftyard").warning("logs are incomplete service=%s reason=%s", service, omission)
        return list(answer["results"])

    def _follow_logs(self, path: str, query: Answer) -> Generator[LogLine]:
        # Opened here, so that nothing is missed before the first line is requested.
        return self._read_lines(self._open_stream(path, query | {"follow": True}))

    def _find_service(self, name: str) -> tuple[str, int | None]:
        """Resolve a name to (service, slot): `web.2` is replica 2 of web, unless a service has that name. Raises
        UnknownService."""
        service, slot = name, None
        if replica := REPLICA.fullmatch(name):
            with suppress(UnknownService):
                self.ask("GET", path_of("services", name))
                return name, None
            service, slot = replica["service"], int(replica["slot"])
        self._ask("GET", path_of("services", service))
        return service, slot

    def _ask(self, method: str, path: str, *body: Any, **query: Any) -> Any:
        """Send a request like `ask`, but with explained errors and an answer of any type, so that verbs can declare
        their own."""
        with explaining_errors(self, path):
            return self.ask(method, path, *body, **query)

    # -- events

    @overload
    def events(
        self, kinds: str | Iterable[str] = (), *, since: int | None = None, follow: Literal[False] = False
    ) -> list[ClusterEvent]: ...

    @overload
    def events(
        self, kinds: str | Iterable[str] = (), *, since: int | None = None, follow: Literal[True], for_: Within = None
    ) -> Following[ClusterEvent]: ...

    @overload
    def events(
        self, kinds: str | Iterable[str] = (), *, since: int | None = None, follow: bool, for_: Within = None
    ) -> Iterable[ClusterEvent]: ...

    def events(
        self, kinds: str | Iterable[str] = (), *, since: int | None = None, follow: bool = False, for_: Within = None
    ) -> Iterable[ClusterEvent]:
        """Return the server's events of these kinds, oldest first. With `since`, only return the events after that
        `seq`. `follow` waits for new events, for at most the duration `for_`, and starts from now unless `since` is
        given."""
        if for_ is not None and not follow:
            raise InvalidRequest("for_ limits how long events are followed", hint="add follow=True")
        query: Answer = {"kinds": listed(kinds) or None, "limit": PAGE}
        is_continued = follow or since is not None
        page = self.ask("GET", "events", since=since if is_continued else 0, **query)
        if since is None:
            page["metadata"]["dropped"] = None
            page["results"] = [] if follow else page["results"]
        if not follow:
            return list(self._read_events(page, query, 0.0))
        return Following(self._read_events(page, query, math.inf if for_ is None else seconds(for_)))

    def _read_events(self, page: Answer, query: Answer, for_s: float) -> Generator[ClusterEvent]:
        until_s = self._now_s() + for_s
        while True:
            position = page["metadata"]
            if gap := position["dropped"]:
                yield _complete_event(seq=gap["to"] or 0, t_ns=position["now_ns"], kind="events-dropped", data=gap)
            yield from (_complete_event(**event) for event in page["results"])
            query = query | {"since": position["last_seq"]}
            if len(page["results"]) == PAGE:
                page = self.ask("GET", "events", **query)
            elif (left_s := until_s - self._now_s()) > 0 and (later := self._await_events(query, min(left_s, _WAIT_S))):
                page = later
            else:
                return

    def _await_events(self, query: Answer, wait_s: float) -> Answer | None:
        """Return the next page as soon as it has an event, or after this time. None if there will be no more."""
        return self.ask("GET", "events", wait=f"{wait_s:.3f}s", **query)

    # -- commands

    @overload
    def exec(
        self,
        replica: str,
        command: str | Sequence[str],
        *,
        input: str | bytes | None = None,
        env: Mapping[str, str] | None = None,
        user: str = "",
        working_dir: str = "",
        within: Within = None,
        follow: Literal[False] = False,
    ) -> CommandResult: ...

    @overload
    def exec(
        self,
        replica: str,
        command: str | Sequence[str],
        *,
        input: str | bytes | None = None,
        env: Mapping[str, str] | None = None,
        user: str = "",
        working_dir: str = "",
        within: Within = None,
        follow: Literal[True],
    ) -> Following[CommandOutput]: ...

    def exec(
        self,
        replica: str,
        command: str | Sequence[str],
        *,
        input: str | bytes | None = None,
        env: Mapping[str, str] | None = None,
        user: str = "",
        working_dir: str = "",
        within: Within = None,
        follow: bool = False,
    ) -> CommandResult | Following[CommandOutput]:
        """Run a command, without a shell, in a replica such as `web.2`, or in any running replica of a service.
        `follow` yields its output in parts. After `within`, it is ended, and TimedOut is raised."""
        until_s = math.inf if within is None else self._now_s() + seconds(within)
        target = {"command": _split_command(command), "stdin": input is not None, "env": dict(env or {})}
        service, slot = self._find_service(replica)
        task = choose_replica(service, slot, self.all(path_of("services", service, "tasks"))["results"])["id"]
        opened = self.ask("POST", f"tasks/{task}/channels", target | {"user": user, "working_dir": working_dir})
        data = input.encode() if isinstance(input, str) else input
        output = self._run_command(f"tasks/{task}/channels/{opened['id']}", data, until_s)
        if follow:
            return Following(output)
        parts = list(output)
        return {
            "stdout": b"".join(part["stdout"] for part in parts),
            "stderr": b"".join(part["stderr"] for part in parts),
            "exit_code": cast("int", parts[-1]["exit_code"]),
            "problem": parts[-1].get("problem", ""),
        }

    def _run_command(self, channel: str, data: bytes | None, until_s: float) -> Generator[CommandOutput]:
        after = sent = 0
        try:
            while True:
                left_s = max(0.0, until_s - self._now_s())
                turn: Answer = {"after": after, "wait_s": min(left_s, _WAIT_S)}
                if data is not None:
                    part, is_last = data[sent : sent + MAX_SENT], sent + MAX_SENT >= len(data)
                    # The command may be unable to read before its output has been taken, so neither waits long.
                    entry = {"input": b64encode(part).decode(), "offset": sent, "ends_input": is_last}
                    sent = self._take_turn(channel, entry | {"wait_s": _PAUSE_S / 10})["taken"]
                    if is_last and sent == len(data):
                        data = None
                    else:
                        turn["wait_s"] = 0
                shown = self._take_turn(channel, turn)
                after = shown["after"]
                for written in shown["output"]:
                    text = b64decode(written["data"])
                    stdout, stderr = (b"", text) if written["is_error"] else (text, b"")
                    yield {"stdout": stdout, "stderr": stderr, "exit_code": None}
                if shown["exit_code"] is not None:
                    yield {"stdout": b"", "stderr": b"", "exit_code": shown["exit_code"], "problem": shown["problem"]}
                    return
                if not left_s:
                    raise TimedOut("exec: the command was ended, because it took too long", hint="increase `within`")
        finally:
            with suppress(RaftyardError):  # The server ends it in a minute.
                self.ask("POST", channel, {"closes": True})

    def _take_turn(self, channel: str, turn: Answer) -> Answer:
        """Send one request to a channel, and retry while the server is unavailable. Repeating a request is safe,
        because input and output carry their positions."""
        give_up_s = self._now_s() + _PATIENCE_S
        while True:
            try:
                return self.ask("POST", channel, turn, timeout_s=self.timeout_s + _WAIT_S)
            except Unavailable:
                if self._now_s() >= give_up_s:
                    raise
            self._sleep(_PAUSE_S)


def _complete_event(**fields: Any) -> ClusterEvent:
    return cast("ClusterEvent", dict.fromkeys(("cluster", "node", "term", "cause")) | fields)


def _split_command(command: str | Sequence[str]) -> list[str]:
    try:
        words = shlex.split(command) if isinstance(command, str) else list(command)
    except ValueError as error:
        raise InvalidRequest(f"the command cannot be split into words: {error}", hint="pass a list") from None
    if not words:
        raise InvalidRequest("the command is empty", hint='pass for example ["ls", "/"]')
    return words
