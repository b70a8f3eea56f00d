"""Everything that Docker says about the containers, networks and volumes of a project, as one flat mapping."""

import json
import re
from collections.abc import Iterator

INCIDENTAL = re.compile(
    r"(Id|ID|Created|CreatedAt|Path|SandboxKey|MacAddress|Hostname|\.IPAddress)$"
    r"|\.(State|GraphDriver|Containers)\.|\.(ExecIDs|ConsoleSize)"
)
"""What changes with any new container."""
INTENDED = {
    "`raftyard.`": r"\.Labels\.raftyard\.",
    "`depends_on`": r"\.com\.docker\.compose\.(version|depends_on|replace)$",
    "`RestartPolicy`": r"\.RestartPolicy\.",
    "`LogConfig`": r"\.LogConfig\.Config\.max-(size|file)$",
    "`StopTimeout`": r"\.StopTimeout$|\.Healthcheck\.(Retries|Timeout)$",
    "`AttachStdout`": r"\.AttachStd(out|err)$",
    "`Binds`": r"\.HostConfig\.(Binds|Mounts)|\]\.Mode$",
}
"""The paths that a takeover may change, by a word of their row in the table of `docs/compose-differences.md`."""
_LISTS = {"container": "ps -q", "network": "network ls -q", "volume": "volume ls -q"}


def read_facts(project, volumes: tuple[str, ...] = ()) -> dict[str, object]:
    """Ask Docker about a `MovingProject`. Name the `volumes` that Raftyard has created, which lack Compose's labels."""
    facts: dict[str, object] = {}
    for kind, command in _LISTS.items():
        names = project.run(f"docker {command} -f label=com.docker.compose.project={project.folder.name}").split()
        names += volumes if kind == "volume" else ()
        for thing in json.loads(project.start(f"docker {kind} inspect {' '.join(names)}").communicate()[0]):
            facts |= _flatten(thing, thing["Name"].lstrip("/"))
    return {path: value for path, value in facts.items() if not INCIDENTAL.search(path)}


def list_surprises(before: dict[str, object], after: dict[str, object], *more: str) -> dict[str, tuple[object, object]]:
    """Return the differences that the manual does not list, and that match none of the patterns in `more`."""
    changed = [path for path in before | after if before.get(path) != after.get(path)]
    intended = re.compile("|".join([*INTENDED.values(), *more]))
    return {path: (before.get(path), after.get(path)) for path in changed if not intended.search(path)}


def _flatten(value: object, path: str) -> Iterator[tuple[str, object]]:
    """Yield each value that is set, with its path. The order of lists does not count."""
    if isinstance(value, dict):
        for key, inner in value.items():
            if path.endswith(".ExposedPorts"):
                yield f"{path}.{key.removesuffix('/tcp')}", True  # Compose 2 leaves out the default protocol.
            else:
                yield from _flatten(inner, f"{path}.{key}")
    elif isinstance(value, list):
        for inner in value:
            if isinstance(inner, dict):
                name = inner.get("Destination") or inner.get("Target") or inner.get("HostIp") or ""
                yield from _flatten(inner, f"{path}[{name}]")
            elif not re.fullmatch("[0-9a-f]{12}", str(inner)):  # The ID of a container is one of its names.
                yield f"{path}[{str(inner).removeprefix('CAP_')}]", True  # Capabilities have two spellings.
    elif value:
        yield path, value
