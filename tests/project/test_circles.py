"""In every folder, its files and folders form layers: none imports another one that leads back to it.

Imports for type checkers and imports inside of functions count, too, because a reader has to follow them.
"""

import ast
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
FILES = sorted(file for top in ("actors", "api", "cli", "raftyard") for file in (ROOT / top).rglob("*.py"))
# Each of these is one object whose code is spread over several files.
ONE_OBJECT = {
    "actors/raft": "core changing elections read_index replication roles snapshots",
    "actors/system": "system actor cell context plain_actors pykka_bridge supervision virtual waits standard_waits "
    "one_clock",
    "actors/state/tables": "cluster_tables restarted_nodes successors version_that_ran volume_places "
    "services reserved_room",
    "actors/state/queries": "queries services waiting_reasons",
}


def imported_by(file: Path) -> Iterator[tuple[str, ...]]:
    """The modules that a file imports relatively."""
    for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
        if isinstance(node, ast.ImportFrom) and node.level:
            start = file.parents[node.level - 1].joinpath(*(node.module or "").split("."))
            for alias in node.names:
                inner = start / alias.name
                is_module = inner.with_suffix(".py").is_file() or inner.is_dir()
                yield (inner if is_module else start).relative_to(ROOT).parts


def uses() -> dict[str, dict[str, set[str]]]:
    """For each folder, which of its entries use which."""
    found: dict[str, dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
    for file in FILES:
        own = file.relative_to(ROOT).with_suffix("").parts
        for other in imported_by(file):
            at = next((i for i, (a, b) in enumerate(zip(own, other, strict=False)) if a != b), None)
            if at is not None:
                found["/".join(own[:at])][own[at]].add(other[at])
    return found


def reachable(start: str, used: dict[str, set[str]]) -> set[str]:
    seen, waiting = set(), [start]
    while waiting:
        new = used.get(waiting.pop(), set()) - seen
        seen |= new
        waiting += new
    return seen


@pytest.mark.slow
def test_no_folder_contains_a_circle() -> None:
    in_circles = [
        f"{folder}/{name}"
        for folder, used in uses().items()
        for name in used
        if name in reachable(name, used) and name not in ONE_OBJECT.get(folder, "").split()
    ]
    assert in_circles == []
