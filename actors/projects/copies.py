"""Finds the relative paths of a stack with copies, which cannot depend on the files of one host."""

from collections.abc import Mapping
from typing import Any

from .binds import bind_of, listed
from .path_decisions import RelativePath


def has_copies(document: Mapping[str, Any]) -> bool:
    """Check whether a document asks for copies. The server explains invalid values."""
    ours = document.get("x-raftyard")
    return isinstance(ours, dict) and str(ours.get("copies")) in ("2", "3")


def must_follow_stack(document: Mapping[str, Any], path: RelativePath) -> bool:
    """Check whether the content of a path is needed on the new host after a failover."""
    return has_copies(document) and not all(
        _is_anywhere(entry)
        for bind in path.binds
        for entry in listed(document["services"][bind.service], "volumes")
        if bind_of(bind.service, entry) == bind
    )


def _is_anywhere(mount: object) -> bool:
    match mount:
        case {"x-raftyard": {"anywhere": True | "true"}}:
            return True
    return False
