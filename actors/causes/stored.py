"""Writes and recognizes the texts that stand for causes in the log, in snapshots, in labels, in answers and in messages
between hosts.

These texts are a format, although they read like sentences: stored data has them, and hosts and clients of other
versions recognize them. Never change one. To reword a message, change its sentence in `kinds.py`.

The list of formats is closed, because reading a sentence back loses data. Newer kinds travel as values (`packed.py`).
"""

import re
import shlex
from functools import cache
from string import Formatter
from typing import Any, get_type_hints

import msgspec

from . import kinds
from .core import STORAGE_FULL
from .kinds import Allowance, Cause, NotAllowed, Quote

FORMATS: dict[type[Cause], tuple[str, ...]] = {
    kinds.PausedByRequest: ("paused by request; resume it, or change the service",),
    kinds.UpdatePaused: ("{failure}; paused until the service is changed",),
    kinds.UpdateRolledBack: ("{failure}; rolled back",),
    kinds.UpdateContinues: ("{failure}; the update continues",),
    kinds.ReplicasFailed: ("{failed} of {total} replicas failed",),
    kinds.NotStarted: ("it could not be started: {error}",),
    kinds.CheckCannotRun: ("the check cannot run: {error}",),
    kinds.CheckFailed: ("the check ended with {code}", "the check ended with {code}: {output}"),
    kinds.BrokenCheck: ("its health check does not work, and is ignored: {problem}",),
    kinds.VolumeVanished: ("its data has vanished: {volume} on {node}",),
    kinds.OtherWriter: (
        "its data is in use: the {runtime} {writer} writes to {volume}; {remedy}; "
        "if both are meant to use it, mount it read-only, or set shared: true in its x-raftyard",
    ),
    kinds.SecondWriter: ("it is not alone with its data: the container {writer} also writes to {volume}",),
    kinds.RunByCompose: ("Docker Compose runs it, as {container}",),
    kinds.WriterIsEnding: ("starting once {writer} has ended, which still writes to {volume}",),
    kinds.WaitsForDisk: ("waiting for the disk of its host, which is full or read-only",),
    kinds.WaitsForImage: ("waiting for its image: {problem}",),
    kinds.WaitsForPredecessor: ("waiting until its predecessor has ended, which writes to the same data",),
    kinds.WaitsForPort: ("waiting until the new replica listens on port {port}",),
    kinds.WaitsForVolumeList: ("waiting until the engine lists its volumes: {error}",),
    kinds.WaitsForWriterList: ("waiting until the engine says who uses its volumes: {error}",),
    kinds.WaitsForPool: ("waiting for the pool of {stack}: {problem}",),
    kinds.WaitsForLease: ("waiting until it is certain that no other host has taken over {stack}",),
    kinds.WaitsForWriter: (
        "waiting for {writer}, which still writes to {volume}; if {service} is not being replaced, deploy again",
    ),
    kinds.CertificatePending: ("its certificate is being requested",),
    kinds.PacketsBlocked: (
        "no packets arrive from {hosts}. Open UDP port {port} between the hosts, here with {commands}",
    ),
    kinds.NoFreeAddresses: (
        "{problem}. Set STACK_ADDRESSES to a free range on all hosts, then remove all stacks and deploy them again",
    ),
    kinds.DiskFull: ("the disk of {path} is full",),
    kinds.ChaosFault: ("chaos {number}: {fault}",),
    kinds.StorageFull: (STORAGE_FULL,),
    kinds.ImageNotPulled: ("{context}image {image} cannot be pulled: {answer}",),
}
"""The text formats of each kind. A cause is written in the first format that contains all of its non-empty fields.
Kinds whose text could occur inside the text of another kind are listed last."""

_UNHEALTHY = "unhealthy: "
_FOR_STACK = ". To allow this for the stack, run `sudo "
_RESTART = ". Restart the server with "
_WITH_DATA = (
    " With several hosts, do so on the one that has the files: replicas stay with the directories that they write to."
)
_FIRST_REFUSALS = (" is not allowed: ", "start Raftyard with ALLOW_")
"""Phrases that identify a refusal from the first release, which did not name the whole setting."""
_PARTS = {"container": "The container engine", "process": "The process runtime", "haproxy": "HAProxy"}
_PENDING_COUNT = re.compile(r": \d+ of \d+ replicas (wait|is waiting)")


def encode(cause: Cause) -> str:
    """Return the text that stands for a cause. For a kind without a format, it is the sentence, which nothing reads."""
    if isinstance(cause, NotAllowed):
        return _encode_refusal(cause)
    if type(cause) not in FORMATS:
        return str(cause)
    fields = {name: _encode_field(value) for name, value in msgspec.structs.asdict(cause).items()}
    needed = [f"{{{name}}}" for name, text in fields.items() if text]
    return next(form for form in FORMATS[type(cause)] if all(name in form for name in needed)).format_map(fields)


def decode[Kind: Cause](text: str, kind: type[Kind]) -> Kind | None:
    """Return the cause that a text stands for, if it is of this kind, which must have a format."""
    if kind is NotAllowed:
        return _decode_refusal(text)  # type: ignore[return-value]
    for form in FORMATS[kind]:
        if (fields := _match(text, form, _field_types(kind))) is not None:
            return kind(**fields)
    return None


def decode_any(text: str) -> Cause:
    """Return the cause that a text stands for, or else a Quote."""
    return next((cause for kind in FORMATS if (cause := decode(text, kind))), None) or Quote(text)


def describe(text: str) -> str:
    """Return the current sentence for a stored text."""
    return text and str(decode_any(text))


def decode_failure(update_message: str) -> Cause:
    """Return why an update has failed, without advice and without what was done about it."""
    return decode_any(split_advice(update_message)[0])


def write_unhealthy(problem: str) -> str:
    """Return the stored reason for a replica that was stopped because its health check had this problem."""
    return _UNHEALTHY + problem


def read_unhealthy(reason: str) -> str | None:
    """Return the health check's problem from a stored reason, or None if the replica ended for another reason."""
    return reason.removeprefix(_UNHEALTHY) if reason.startswith(_UNHEALTHY) else None


def subject_fields(part: str, host: str) -> dict[str, str]:
    """Return the texts by which a problem of a host is recognized again. `host` is empty if there is only one."""
    places = {f"{word}_host": host and f" {word} {host}" for word in ("on", "of", "from")}
    return places | {"part": _PARTS.get(part, f"The {part}")}


def split_advice(text: str) -> tuple[str, str]:
    """Divide a transmitted problem into what is wrong and what to do, which follows the first semicolon."""
    what, _, advice = text.partition("; ")
    return what, advice


def without_advice_mark(quote: str) -> str:
    """Keep a semicolon in the message of another program from being taken for the beginning of advice."""
    return quote.replace("; ", ", ")


def split_details(error: str) -> tuple[str, str]:
    """Divide an error into what has failed and the details, which follow the first colon."""
    what, _, details = error.partition(": ")
    return what, details


def without_pending_count(reason: str) -> str:
    """Shorten the reason in an event `service-waits`, which has the number of pending replicas as a field, too."""
    return _PENDING_COUNT.sub("", reason)


def _encode_field(value: object) -> str:
    if isinstance(value, Cause):
        return encode(value)
    return ", ".join(value) if isinstance(value, tuple) else str(value)


@cache
def _field_types(kind: type[Cause]) -> dict[str, Any]:
    return get_type_hints(kind)


@cache
def _parts(form: str) -> tuple[list[str], list[str]]:
    """Split a format into its field names and the literal texts around them. There is one more text than there are
    names."""
    parsed = [*Formatter().parse(form), ("", None, None, None)]
    names = [name for _, name, _, _ in parsed if name]
    return names, [words for words, _, _, _ in parsed[: len(names) + 1]]


def _match(text: str, form: str, types: dict[str, Any]) -> dict[str, Any] | None:
    """Parse a text according to a format, in linear time. Each field ends at the first occurrence of the literal text
    that follows it."""
    names, words = _parts(form)
    if not names:
        return {} if text == form else None
    if not (text.startswith(words[0]) and text.endswith(words[-1], len(words[0]))):
        return None
    rest, values = text[len(words[0]) : len(text) - len(words[-1])], []
    for separator in words[1:-1]:
        value, is_found, rest = rest.partition(separator)
        if not is_found:
            return None
        values.append(value)
    fields = {name: _decode_field(value, types[name]) for name, value in zip(names, (*values, rest), strict=True)}
    return None if None in fields.values() else fields


def _decode_field(text: str, field_type: Any) -> object:
    """Convert the text of a field to its type. Return None if it is not a valid value."""
    if field_type is int:
        return int(text) if len(text) < 20 and text.isascii() and text.removeprefix("-").isdecimal() else None
    if field_type is Cause:
        return decode_inner(text)
    return text if field_type is str else tuple(text.split(", "))


def decode_inner(text: str) -> Cause:
    """Decode a cause that is nested in another. Only kinds that contain no further causes are recognised, which limits
    the depth of nesting."""
    inner = (kinds.ReplicasFailed, kinds.CheckCannotRun, kinds.CheckFailed, kinds.ImageNotPulled)
    return next((cause for kind in inner if (cause := decode(text, kind))), None) or Quote(text)


def _encode_refusal(cause: NotAllowed) -> str:
    if cause.needed is None:
        return cause.refusal
    restart = f"{_RESTART}{cause.needed.setting} to allow"
    if cause.command:
        return f"{cause.refusal}{_FOR_STACK}{cause.command}` on its host{restart} it for all stacks instead."
    return f"{cause.refusal}{restart} this.{_WITH_DATA if cause.has_data else ''}"


def _decode_refusal(text: str) -> NotAllowed | None:
    """Parse the text of a `NotAllowed`, or return None for any other text. A long refusal may have been truncated. It
    is then kept as plain text, because half of a setting would be wrong advice."""
    before, has_setting, rest = text.partition(_RESTART)
    refusal, has_command, command = before.partition(_FOR_STACK)
    setting, is_complete, _ = rest.rpartition(" to allow ")
    if is_complete and (needed := _decode_setting(setting)):
        command = command.removesuffix("` on its host")
        return NotAllowed(refusal=refusal, needed=needed, command=command, has_data=text.endswith(_WITH_DATA))
    is_first = "ALLOW_" in text and any(words in text for words in _FIRST_REFUSALS)
    return NotAllowed(refusal=text) if has_setting or has_command or is_first else None


def _decode_setting(setting: str) -> Allowance | None:
    try:
        [assignment] = shlex.split(setting)
    except ValueError:
        return None
    name, _, value = assignment.partition("=")
    if name == "ALLOW_MOUNTS":
        return Allowance(mounts=tuple(value.split(":")))
    return Allowance(privileged=True) if name == "ALLOW_PRIVILEGED" else None
