"""Reads the JSON body of a request, and reports the position of each error."""

import json
from collections.abc import Callable
from typing import Any

import msgspec
from falcon import Request

from raftyard.actors import requests as m
from raftyard.actors.errors import command_line
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.wrong_types import converted
from raftyard.actors.responses import (
    ComposeFile,
    Connections,
    LinkRow,
    NodeBody,
    PlannedChange,
    ServiceCall,
    ServiceSpec,
    SettingsPatch,
    TokenBody,
)

from ..errors import Invalid, Malformed, TooLarge, UnsupportedMedia
from ..field_error import FieldError
from ..schemas import ClockOrder, NewCluster, NewNode, NewPeer, RemoveNode
from .addresses import canonical_address
from .bare_keys import decode_with_bare_keys
from .links import DURATIONS, LinkFaults, faults

MAX_BYTES = 1 << 20
LONGEST_KEY = 100
JSON_HINT = "send JSON, with the header Content-Type: application/json"
SYNTAX_HINT = 'put keys and strings in double quotes, as in {"replicas": 3}, and check that your shell keeps them'
YAML = "application/yaml"
BINARY = "application/octet-stream"
YAML_HINT = "send the text of a Compose file"
PATTERNS = {
    "id": ("invalid ID", "use 1 to 63 letters, digits, - . and _, starting with a letter or digit"),
    "host": ("not a host name or IPv4 address", "use for example localhost, or omit it"),
    **{
        name: ("expected a duration", f'use up to nine digits, and add a unit: {{"{name}": "20ms"}}')
        for name in DURATIONS
    },
}
"""Patterns by field, and the description of a valid value."""
# Beyond 2**53, floats cannot represent every integer.
MAX_EXACT_FLOAT = 2.0**53
MAX_INT = 2**63 - 1
"""The maximum that the log can store, far above any realistic number."""


class _LongNumber(Exception):
    """A number is beyond MAX_INT."""


class Body[T]:
    """The body that a route accepts: `type` describes it, and `read` returns it from a request or raises an error."""

    def __init__(
        self,
        type: Any,
        check: Callable[[dict[str, Any]], T],
        default: T | None = None,
        *,
        is_patch: bool = False,
        is_yaml: bool = False,
        decode: Callable[[str], Any] = msgspec.json.decode,
        field: str = "body",
        write: Callable[[Any], Any] = lambda value: value,
    ) -> None:
        self.type = type
        self.field = field
        """The field of the message that receives the whole body. If the message has no such field, the body's fields
        become the message's fields."""
        self.write = write
        """For clients: the JSON for the message's field."""
        self.default = default
        """The value of an omitted body, if it can be omitted."""
        self.is_patch = is_patch
        """Whether any part of the type is accepted, and null resets a field (RFC 7386)."""
        self.is_yaml = is_yaml
        """Whether the text of a YAML file is accepted, too. The cluster reads it."""
        self._check = check
        self._decode = decode

    def read(self, req: Request) -> T:
        """Read and check the body of a request. Raises UnsupportedMedia, TooLarge, Malformed, or Invalid with the path
        of the error."""
        if self.default is not None and not req.content_length:
            return self.default
        if self.is_yaml and _media_type(req) == YAML:
            return _text(req, YAML_HINT)  # type: ignore[return-value]
        value = _json(req, self._decode)
        if not isinstance(value, dict):
            message = f"expected an object, got {_kind(value)}"
            raise invalid("$", message, "send an object: {...}")
        return self._check(value)


class BinaryBody(Body[bytes]):
    """A body of any bytes, which can be empty."""

    def __init__(self) -> None:
        super().__init__(bytes, lambda _: b"", b"")

    def read(self, req: Request) -> bytes:
        """Raises UnsupportedMedia or TooLarge."""
        if req.content_length and _media_type(req) != BINARY:
            raise UnsupportedMedia("the body is not binary", f"send the header Content-Type: {BINARY}")
        return _bytes(req)


def invalid(path: str, message: str, hint: str = "") -> Invalid:
    """An error in a body, at `path`."""
    return Invalid(f"{message} at {path}", hint, errors=(FieldError(path=path, message=message),))


def at_key(path: str, key: str) -> str:
    """Append a key to a JSON path: `$.nodes`, or `$[KEY]` with the key in double quotes if it is not a simple name.
    Long keys are shortened, because they can be as long as the whole body."""
    key = key if len(key) <= LONGEST_KEY else f"{key[:LONGEST_KEY]}…"
    return f"{path}.{key}" if key.isidentifier() else f'{path}["{key}"]'


def _json(req: Request, decode: Callable[[str], Any]) -> Any:
    media_type = _media_type(req)
    if media_type != "application/json" and not media_type.endswith("+json"):
        if not media_type and not req.content_length:
            raise Malformed("the body is empty", JSON_HINT)
        raise UnsupportedMedia(f"the body is {media_type or 'of unknown type'}, not JSON", JSON_HINT)
    text = _text(req, JSON_HINT)
    try:
        value = decode(text)
        try:
            value = _tidied(value)
        except _LongNumber:
            _check_integers(value, "$")
    except (msgspec.DecodeError, RecursionError) as error:
        raise Malformed(f"the body is not JSON: {error}", SYNTAX_HINT) from None
    return value


def _media_type(req: Request) -> str:
    return (req.content_type or "").partition(";")[0].strip().lower()


def _bytes(req: Request) -> bytes:
    data = req.bounded_stream.read(MAX_BYTES + 1)
    if len(data) > MAX_BYTES:
        raise TooLarge("the body has more than 1 MiB", "split the request")
    return data


def _text(req: Request, hint: str) -> str:
    data = _bytes(req)
    if not data.strip():
        raise Malformed("the body is empty", hint)
    try:
        return data.decode(json.detect_encoding(data))  # Editors add a byte-order mark, and PowerShell writes UTF-16.
    except UnicodeDecodeError as error:
        raise Malformed(f"the body is not UTF-8: {error.reason}", "send it in UTF-8") from None


def _check_integers(value: Any, path: str) -> None:
    match value:
        case dict():
            for key, item in value.items():
                _check_integers(item, at_key(path, key))
        case list():
            for i, item in enumerate(value):
                _check_integers(item, f"{path}[{i}]")
        case int() if abs(value) > MAX_INT:
            wrong = "large" if value > 0 else "small"
            raise invalid(path, f"the number is too {wrong}", f"send {-MAX_INT} to {MAX_INT}")


def _tidied(value: Any) -> Any:
    """Accept 25.0 as 25, because they are the same number in JSON, and ports as text: {"port": "8001"}."""
    if isinstance(value, dict):
        return {key: _port(item) if key == "port" else _tidied(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_tidied(item) for item in value]
    if isinstance(value, int) and abs(value) > MAX_INT:
        raise _LongNumber
    if isinstance(value, float) and value.is_integer() and abs(value) <= MAX_EXACT_FLOAT:
        return int(value)
    return value


def _port(value: Any) -> Any:
    if isinstance(value, str) and value.isascii() and value.isdigit() and len(value) <= 5:
        return int(value)
    return _tidied(value)


def _kind(value: Any) -> str:
    match value:
        case None:
            return "null"
        case bool():
            return f"the boolean {'true' if value else 'false'}"
        case str():
            return "a string"
        case int() | float():
            return f"the number {value}"
        case list():
            return "an array"
        case _:
            return "an object"


def _struct_of[S: msgspec.Struct](type: type[S]) -> Callable[[dict[str, Any]], S]:
    def check(value: dict[str, Any]) -> S:
        try:
            return converted(value, type)
        except InvalidCall as error:
            raise _explained(error) from None

    return check


def _explained(error: InvalidCall) -> Invalid:
    if error.key is not None:
        return invalid(at_key(error.path.removesuffix(f".{error.key}"), error.key), error.message, error.hint)
    field = error.path.rpartition(".")[2]
    problem = invalid(error.path, *PATTERNS.get(field, (error.message, error.hint)))
    if field in DURATIONS:
        problem.command = command_line("link", "update", "NODE", "NODE", f"--{field}", "20ms")
    return problem


def check_is_local(node: NewNode | NewPeer, path: str = "$") -> None:
    """Raises Invalid for a node that should run elsewhere. `path` is the position of the node in the body."""
    if not node.spawn:
        raise Invalid(
            "spawn is false: nodes that run elsewhere are not supported",
            "omit spawn, or set it to true, to start the node here",
            errors=(FieldError(path=f"{path}.spawn", message="must be true"),),
        )


def _local[S: msgspec.Struct](type: type[S]) -> Callable[[dict[str, Any]], S]:
    def check(value: dict[str, Any]) -> S:
        node = _struct_of(type)(value)
        check_is_local(node)  # type: ignore[arg-type]
        return node

    return check


def _links(row: dict[str, Any], path: str = "$") -> LinkRow:
    checked: LinkRow = {}
    for peer, state in row.items():
        # True == 1, but a link must be 0 or 1.
        if state not in (0, 1) or not isinstance(state, int) or isinstance(state, bool):
            raise invalid(at_key(path, peer), f"expected 0 or 1, got {_kind(state)}", "0 cuts a link, 1 restores it")
        address = canonical_address(peer)
        if checked.setdefault(address, state) != state:
            raise invalid(at_key(path, peer), f"{address} is given twice, as 0 and as 1", "list each node once")
    return checked


def _as_matrix(value: dict[str, Any]) -> Connections:
    checked: Connections = {}
    for sender, row in value.items():
        path = at_key("$", sender)
        if not isinstance(row, dict):
            raise invalid(path, f"expected an object, got {_kind(row)}", "send {from: {to: 0 or 1}}")
        checked.setdefault(canonical_address(sender), {}).update(_links(row, path))
    return checked


def fields_of(message: type[msgspec.Struct], *names: str) -> Body[msgspec.Struct]:
    """A body with these fields of a message, which all have defaults. It can be omitted."""
    fields = [
        (field.name, field.type, field.default_factory() if callable(field.default_factory) else field.default)
        for field in msgspec.structs.fields(message)
        if field.name in names
    ]
    options = {"frozen": True, "kw_only": True, "forbid_unknown_fields": True}
    type = msgspec.defstruct(message.__name__, fields, **options)  # type: ignore[arg-type]
    return Body(type, _struct_of(type), type())


def _as_it_is(value: dict[str, Any]) -> dict[str, Any]:
    return value


NEW_CLUSTER: Body[NewCluster] = Body(NewCluster, _struct_of(NewCluster))
NEW_NODE: Body[NewNode] = Body(NewNode, _local(NewNode))
NEW_PEER: Body[NewPeer] = Body(NewPeer, _local(NewPeer), NewPeer())
REMOVE_NODE: Body[RemoveNode] = Body(RemoveNode, _struct_of(RemoveNode))
NEW_TOKEN: Body[dict[str, Any]] = Body(TokenBody, _as_it_is)
SETTINGS: Body[dict[str, Any]] = Body(SettingsPatch, _as_it_is)
DRILL = fields_of(m.RenewDrill, "for_s", "links", "nodes")
OUTAGE = fields_of(m.StartOutage, "for_s")
OPEN_CHANNEL = fields_of(
    m.OpenChannel,
    "command",
    "port",
    "stdin",
    "tty",
    "rows",
    "columns",
    "user",
    "working_dir",
    "env",
    "entrypoint",
)
USE_CHANNEL = fields_of(
    m.UseChannel, "input", "offset", "ends_input", "after", "wait_s", "rows", "columns", "signal", "closes"
)
PLAN_UPLOAD = fields_of(m.PlanUpload, "image", "layers", "platform", "tag", "mark")
BEGIN_UPLOAD = fields_of(m.BeginUpload, "service", "config", "layer_sizes")
CLOCK_ORDER: Body[ClockOrder] = Body(ClockOrder, _struct_of(ClockOrder))
ROW: Body[LinkRow] = Body(LinkRow, _links)
MATRIX: Body[Connections] = Body(Connections, _as_matrix, field="matrix")
NODE_PATCH: Body[dict[str, Any]] = Body(NodeBody, _as_it_is)
PLAN: Body[dict[str, Any]] = Body(PlannedChange, _as_it_is)
SERVICE_SPEC: Body[dict[str, Any]] = Body(ServiceSpec, _as_it_is)
STACK: Body[dict[str, Any]] = Body(ComposeFile, _as_it_is, is_yaml=True)
SERVICE_PATCH: Body[dict[str, Any]] = Body(ServiceSpec, _as_it_is, is_patch=True)
LINK_FAULTS: Body[LinkFaults] = Body(LinkFaults, _struct_of(LinkFaults), field="policy", write=faults)
SERVICE_CALL: Body[dict[str, Any]] = Body(ServiceCall, _as_it_is, decode=decode_with_bare_keys)
