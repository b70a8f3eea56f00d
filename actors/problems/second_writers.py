"""Finds data that has a single writer, and that a deployment or scaling would give more writers."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping

from ..responses import Danger
from ..state.specs.databases.files import depends_on_image_command, find_database_files
from ..state.specs.directories import is_directory
from ..state.specs.service import ServiceSpec
from ..state.specs.volumes import name_of, written_mounts
from .words import some

Specs = Mapping[str, ServiceSpec]


def list_second_writers(stack: str, before: Specs, after: Specs) -> Iterator[Danger]:
    """List the volumes that a change to a stack gives a second writer. A service without replicas still counts as
    having its data."""
    earlier = _count_writers(stack, before)
    for volume, writers in _count_writers(stack, after).items():
        if volume not in earlier or earlier[volume].total() > 1 or writers.total() <= 1:
            continue
        specs = {name: after[name] for name, count in writers.items() if count}
        mounts = [mount for spec in specs.values() for mount in written_mounts(spec) if name_of(mount, stack) == volume]
        if _has_two_servers(stack, volume, specs):
            effect = "Two database servers would destroy these files, so only one of them starts."
        elif _count_databases(stack, volume, specs) > 1:
            effect = "If they are database servers, only one of them starts, so give each its own volume."
        elif all(mount.shared for mount in mounts):
            continue
        else:
            effect = "That can corrupt its data. If they are meant to share it, set shared: true in its x-raftyard."
        data = f"The {'directory' if is_directory(volume) else 'volume'} {volume}"
        sentence = f"{data} gets a second writer: {writers.total():,} replicas of {some([*specs])} use it. {effect}"
        yield Danger(kind="second-writer", service=next(iter(writers - earlier[volume])), sentence=sentence)


def _count_writers(stack: str, specs: Specs) -> dict[str, Counter[str]]:
    """Count the replicas that write to each volume, by service. Jobs are left out because they only run briefly, and
    databases with standbys because each member has its own data."""
    writers: dict[str, Counter[str]] = defaultdict(Counter)
    for name, spec in specs.items():
        if spec.is_job or spec.standbys:
            continue
        for mount in written_mounts(spec):
            if "{{" not in mount.source:
                writers[name_of(mount, stack)][name] = _most_replicas(spec)
    return writers


def _most_replicas(spec: ServiceSpec) -> int:
    if spec.is_global:
        return 1
    return spec.replicas if spec.autoscale is None else spec.autoscale.max


def _count_databases(stack: str, volume: str, specs: Specs) -> int:
    """Count the services that may be database servers on a volume. For some, only their images can tell."""
    by_image = [spec for spec in specs.values() if depends_on_image_command(spec)]
    found = [find_database_files(spec, stack) for spec in specs.values()]
    in_volume = [files for files in found if files is not None and name_of(files.mount, stack) == volume]
    return len(in_volume) if by_image else 0


def _has_two_servers(stack: str, volume: str, specs: Specs) -> bool:
    """Check whether these services would run several database servers on the same files in a volume."""
    servers: Counter[str] = Counter()
    for name, spec in specs.items():
        files = find_database_files(spec, stack)
        if files is not None and name_of(files.mount, stack) == volume:
            servers[files.location or f"of {name}"] += _most_replicas(spec)
    return any(count > 1 for count in servers.values())
