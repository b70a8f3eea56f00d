"""Distinguishes a project's settings and source code from its data, among the paths that services may write to."""

from pathlib import Path

from raftyard.actors.projects.binds import binds_in
from raftyard.actors.projects.loader import Loaded
from raftyard.actors.projects.local_content import local_content
from raftyard.actors.projects.path_decisions import RelativePath, holds_settings


def find_settings(loaded: Loaded, folder: Path) -> list[str]:
    """List the sources of the writable mounts whose content comes with the project, so that a lost host loses none."""
    binds = [bind for bind in binds_in(loaded.document) if not bind.read_only]
    builds = [service.get("build") for service in loaded.document["services"].values()]
    contexts = [folder / (build if isinstance(build, str) else build.get("context", ".")) for build in builds if build]
    inside = {bind.source: bind.source for bind in binds if Path(bind.source).is_relative_to(folder)}  # As with $PWD.
    paths = [
        RelativePath(written, source, own)
        for source, written in (inside | loaded.relative).items()
        if (own := tuple([bind for bind in binds if bind.source == source]))
    ]
    found = [path.source for path in paths if _comes_with_project(path, contexts)]
    data = [Path(bind.source) for bind in binds if bind.source not in found]
    return [source for source in found if not any(inner.is_relative_to(source) for inner in data)]


def find_sendable(loaded: Loaded, settings: list[str]) -> list[str]:
    """List the sources of the relative paths that are read-only or `settings`, and small enough for `--send`."""
    written = {bind.source for bind in binds_in(loaded.document) if not bind.read_only}.difference(settings)
    return [source for source in loaded.relative if source not in written and local_content(Path(source)).files]


def _comes_with_project(path: RelativePath, contexts: list[Path]) -> bool:
    if holds_settings(path) or _is_code(Path(path.source), contexts):
        return True
    names = [file.name for file in local_content(Path(path.source)).files if file.name != "README.md"]
    is_in_etc = all(bind.target.startswith("/etc/") for bind in path.binds)
    return bool(names) and all(name.endswith((".sh", ".yml", ".yaml") if is_in_etc else ".sh") for name in names)


def _is_code(path: Path, contexts: list[Path]) -> bool:
    """Check whether an image is built from this directory, and the directory contains no database file."""
    try:
        is_built = any(path.resolve() in (context.resolve(), context.resolve() / "src") for context in contexts)
        return is_built and not any(file.suffix in (".db", ".sqlite", ".sqlite3") for file in path.iterdir())
    except OSError:
        return False
