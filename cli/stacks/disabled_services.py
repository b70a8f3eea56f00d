"""Finds the services that `stop`, `start` and `restart` leave alone, because their Compose profile is not enabled."""

from __future__ import annotations

from raftyard.actors.parsing.compose.profiles import INACTIVE
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.loader import load, may_have_profiles
from raftyard.actors.projects.sources import Sources


def list_disabled_services(sources: Sources, stack: str) -> list[str]:
    """Return their full names. The list is empty if the files cannot be read, because a mistake in them must not keep
    anybody from stopping or repairing a project."""
    try:
        if not may_have_profiles(sources):
            return []
        document = load(sources, stack).document
    except (WrongFile, OSError):
        return []
    return [f"{stack}_{name}" for name in document.get(INACTIVE, ())]
