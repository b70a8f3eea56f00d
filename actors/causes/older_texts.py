"""Reads facts from the sentences of released servers, which had no fields for them. Current servers send the fields, so
nothing here has to follow a rewording."""

from __future__ import annotations

import re

_COUNTDOWN = re.compile(r"; next attempt in [\d.]+ s|, for up to \d+ s| after \d+ s")
_CLUSTER = r"(?:…|/clusters/[^/\s]+)"
_HINTS = {
    rf"GET {_CLUSTER}/(?:connections|links)\b": "`raftyard link list`",
    rf"GET {_CLUSTER}/(host|node|service|stack|task)s\b": r"`raftyard \1 list`",
    rf"GET {_CLUSTER}/stats\b": "`raftyard status`",
    r"GET /clusters\b(?!/)": "`raftyard cluster list`",
    r"send the whole spec of a new one as spec": "to preview a new service, describe it with --spec FILE",
    r"PUT /clusters/ID replaces it": "remove it first with `raftyard cluster remove`",
    r"send as to_version .* the spec itself": "choose one of its versions with --to-version, or set the spec itself",
    r'PATCH {"replicas": …} to /clusters/([^/\s]+)/services/(\S+)': r"`raftyard service scale --cluster \1 \2=N`",
    r'add a unit: {"(\w+)": "(\w+)"}': r"add a unit: --\1 \2",
}


def without_times(reason: str) -> str:
    """Remove the numbers that change every second from the reason of a service."""
    return _COUNTDOWN.sub("", reason)


def says_disk_is_full(sentence: str) -> bool:
    """Read `is_full` from a problem of the kind `disk-failing`."""
    return sentence.endswith(" is full.")


def read_addresses(sentence: str) -> dict[str, list[str]]:
    """Read `addresses` from a note of the kind `answers-here` or `answers-others`."""
    answers = [part.partition(" answers at ") for part in sentence.split(", ")]
    return {service: addresses.split(" and ") for service, _, addresses in answers if addresses}


def hint_for_command_line(hint: str) -> str:
    """Replace the REST request in an error's hint with the equivalent command line. This is for errors that have no
    `command`."""
    for request, command in _HINTS.items():
        hint = re.sub(request, command, hint)
    return hint
