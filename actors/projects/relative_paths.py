"""Replaces the relative paths that are not mounted in place with volumes or configs (see `path_decisions.py`)."""

import posixpath
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from hashlib import sha256
from pathlib import Path, PurePosixPath
from typing import Any, NamedTuple

import msgspec

from ..parsing.compose.like_compose import FINDINGS
from .binds import Bind, bind_of, binds_in, inherited_binds, listed, target_of
from .copies import has_copies, must_follow_stack
from .file import WrongFile
from .owners import ownership_of_file, ownership_of_volume
from .path_decisions import (
    Decision,
    Deployed,
    PathOptions,
    RelativePath,
    decide,
    decide_in_place,
    decide_to_deliver,
    decide_to_send,
    decide_with_copies,
    importer_of,
    separated,
)
from .secrets import definition_of

MAX_REQUEST_BYTES = 1 << 20
"""The maximum size of a request that a server accepts."""


class Replaced(NamedTuple):
    """The result of replacing relative paths.

    `note` says what has become of the paths. `imports` are the local directories that have to be copied before the
    stack is deployed, by the names of their volumes in the cluster."""

    note: str = ""
    imports: Mapping[str, str] = {}


class ServerMounts(NamedTuple):
    """The paths that a server refuses to mount, and the volumes that it has, each with the services that use it."""

    refused: Sequence[str]
    volumes: Mapping[str, Sequence[str]]


AskAboutMounts = Callable[[list[str], list[str]], ServerMounts | None]
"""Asks the server about the given paths and volume names. If it returns None, the document stays as it is."""


def as_on_new_server(paths: list[str], volumes: list[str]) -> ServerMounts:
    """Answer like a server that has no volumes yet, and whose settings allow no mounts."""
    return ServerMounts(refused=paths, volumes={})


def replace_relative_paths(
    ask_about_mounts: AskAboutMounts,
    document: dict[str, Any],
    relative: Mapping[str, str],
    stack: str,
    services: Mapping[str, Any],
    options: PathOptions,
) -> Replaced:
    """Replace the mounts of relative paths in the document, which is modified in place. `relative` maps their sources
    to the paths written in the file. `services` are the deployed services. Raises WrongFile."""
    paths = _paths(document, relative)
    for source in sorted(options.send.difference(path.source for path in paths)):
        known = ", ".join(path.shown for path in paths) or "none"
        raise WrongFile(f"--send {source}: no service mounts this as a relative path (the relative paths are: {known})")
    if not paths:
        return Replaced()
    mountable = [path.source for path in paths if path.source.startswith("/")]  # Not paths of Windows.
    mounts = ask_about_mounts(mountable, [path.volume for path in paths])
    if mounts is None:
        return Replaced()
    complete = [name for name, users in mounts.volumes.items() if importer_of(f"{stack}_{name}") not in users]
    deployed = Deployed(services, frozenset(complete))
    targets = {name: [*_targets(service)] for name, service in document["services"].items()}
    binds = binds_in(document)

    def decide_path(path: RelativePath) -> Decision:
        if path.source in options.send:
            return decide_to_send(path, targets)
        if must_follow_stack(document, path):
            return decide_with_copies(path, deployed, stack, targets, options)
        is_here = options.is_in_place and options.elsewhere.isdisjoint(bind.service for bind in path.binds)
        if is_here:
            decision = decide_in_place(path, deployed, binds, targets, is_alone=options.is_alone)
        else:
            decision = decide_to_deliver(path, deployed, binds, targets)
        is_allowed = path.source in mountable and path.source not in mounts.refused
        return decision or decide(path, is_allowed, deployed, stack, targets, options)

    decisions = {path: decide_path(path) for path in paths}
    for path in paths:
        if path.volume in mounts.volumes and path.volume not in complete and decisions[path].kind == "volume":
            decisions[path] = Decision("refused", _unfinished(f"{stack}_{path.volume}"))
    _check(decisions, options, with_copies=has_copies(document))
    for path, decision in decisions.items():
        if decision.kind != "configs" and _has_backups(document, path):
            source = decision.source if decision.kind == "bind" else path.volume
            document.setdefault(FINDINGS, {}).setdefault("project_paths", {})[source] = path.written
        for bind in path.binds:
            _replace_mount(document, path, bind, decision)
            _add_files(document, bind, decision, targets[bind.service], deployed, options.folder)
        owner = _owner_of_volume(document, path, deployed, options.folder) if decision.kind == "volume" else None
        if owner is not None:
            definition = document["volumes"][path.volume] or {}
            settings = {"owner": owner} | (definition.get("x-raftyard") or {})
            document["volumes"][path.volume] = definition | {"x-raftyard": settings}
    sent = [path.shown for path, decision in decisions.items() if decision.content.files]
    if sent and len(msgspec.json.encode(document)) > MAX_REQUEST_BYTES - 1_000:
        raise WrongFile(
            f"with {', '.join(sent)}, the stack has more than {MAX_REQUEST_BYTES:,} bytes; put some files into images"
        )
    return _summarize(decisions, stack, options)


def _summarize(decisions: Mapping[RelativePath, Decision], stack: str, options: PathOptions) -> Replaced:
    """Say what has become of the paths, and which of them have to be imported."""
    imports = {}
    notes = []
    for path, decision in decisions.items():
        text = decision.text
        if decision.kind == "import":
            imports[f"{stack}_{path.volume}"] = path.source
            text = f"is copied to the volume {stack}_{path.volume}"
        if decision.text:
            notes.append(f"{path.shown} {text}")
    in_place = [path.shown for path, decision in decisions.items() if decision.kind == "bind" and not decision.text]
    if in_place and options.is_in_place:
        notes.insert(0, f"{', '.join(in_place)} {'is' if len(in_place) == 1 else 'are'} used in place")
    return Replaced("; ".join(notes), imports)


def _paths(document: dict[str, Any], relative: Mapping[str, str]) -> list[RelativePath]:
    """List the relative paths that only containers mount. Processes can use any directory, and a path with a
    placeholder differs for each replica."""
    services = document["services"]
    binds = [*binds_in(document), *[bind for name in services for bind in inherited_binds(document, name)]]
    paths = [
        RelativePath(written, source, tuple(bind for bind in binds if bind.source == source))
        for source, written in relative.items()
        if "{{" not in written
    ]
    return [path for path in paths if all(_is_container(services[bind.service]) for bind in path.binds)]


def _is_container(service: dict[str, Any]) -> bool:
    ours = service.get("x-raftyard")
    is_process = isinstance(ours, dict) and ours.get("runtime") == "process"
    return bool(service.get("image") or service.get("build")) and not is_process


def _targets(service: Any) -> Iterator[str]:
    yield from map(target_of, listed(service, "volumes"))
    for kind, folder in (("configs", "/"), ("secrets", "/run/secrets")):
        for entry in listed(service, kind):
            name = entry.get("target") or entry.get("source") if isinstance(entry, dict) else entry
            yield posixpath.join(folder, str(name))


def _unfinished(volume: str) -> str:
    return (
        f"has no data here, and its import into {volume} has not finished; repeat that where the data is, or remove "
        f"the service {importer_of(volume)} and the volume"
    )


def _check(decisions: Mapping[RelativePath, Decision], options: PathOptions, *, with_copies: bool) -> None:
    """Raise WrongFile with all paths that are refused, if there are any."""
    lines = [f"{path.shown} {decision.text}" for path, decision in decisions.items() if decision.kind == "refused"]
    lines += [
        f"{inner.shown} is inside {outer.shown}, but services could not share it; mount only one of them"
        for outer, inner in separated(decisions)
    ]
    with_data = [f"{path.shown} {decision.text}" for path, decision in decisions.items() if decision.kind == "import"]
    if not options.import_data:
        lines += with_data
    if lines:
        lines += _remedies(decisions, options._replace(in_place_command="") if with_copies else options)
    if options.import_data and not with_data:
        lines += [
            f"{path.shown} has a volume already, which an import never replaces; omit --import-data, or remove the "
            "stack and the volume first"
            for path, decision in decisions.items()
            if decision.kind == "volume" and decision.content.kind == "directory"
        ]
    if lines:
        why = ", because a stack with copies cannot use them in place" if with_copies else ""
        raise WrongFile("\n  ".join((f"these paths cannot be deployed as they are{why}:", *lines)))


def _remedies(decisions: Mapping[RelativePath, Decision], options: PathOptions) -> Iterator[str]:
    """Yield the commands that deploy the files unchanged."""
    if options.in_place_command:
        yield f"to use the paths in place, as Compose does, run this on the server: sudo {options.in_place_command}"
        setting = f"ALLOW_MOUNTS={shlex.quote(str(options.folder))}"
        yield f"  (a server on this machine with the setting {setting} does that for every deployment)"
    send = {path: f" --send {shlex.quote(path.shown)}" for path, decision in decisions.items() if decision.can_be_sent}
    if new := [option for path, option in send.items() if decisions[path].kind != "configs"]:
        command = options.command + "".join(new)
        yield f"to send settings with every deployment (what replicas write there is lost), run: {command}"
    if not options.import_data and any(decision.kind == "import" for decision in decisions.values()):
        command = options.command + "".join(option for option in send.values() if option not in new)
        yield f"to copy data to the cluster once, stop what writes to it, and run: {command} --import-data"


def _owner_of_volume(document: dict[str, Any], path: RelativePath, deployed: Deployed, folder: Path) -> Any:
    """Return the setting `owner` for the volume of a path, or None. It stays as it is once the volume exists."""
    if path.volume in deployed.volumes:
        mounts = [mount for service in deployed.services for mount in deployed.parts(service, "volumes")]
        return next((mount.get("owner") for mount in mounts if mount.get("source") == path.volume), None)
    users = [str(document["services"][bind.service].get("user", "")) for bind in path.binds]
    ownership = ownership_of_volume(Path(path.source), folder, users)
    return ownership and ownership._asdict()


def _has_backups(document: dict[str, Any], path: RelativePath) -> bool:
    return any(
        bind_of(bind.service, entry) == bind and _backup_settings(entry)
        for bind in path.binds
        for entry in listed(document["services"][bind.service], "volumes")
    )


def _backup_settings(entry: Any) -> dict[str, Any]:
    """Select `backup` and `on_loss` of a mount."""
    ours = entry.get("x-raftyard") if isinstance(entry, dict) else None
    return {key: ours[key] for key in ("backup", "on_loss") if key in ours} if isinstance(ours, dict) else {}


def _replace_mount(document: dict[str, Any], path: RelativePath, bind: Bind, decision: Decision) -> None:
    service = document["services"][bind.service]
    entries = listed(service, "volumes")
    if decision.kind == "bind":
        if decision.source != path.source:
            service["volumes"] = [
                _with_source(entry, decision.source) if bind_of(bind.service, entry) == bind else entry
                for entry in entries
            ]
        return
    service["volumes"] = [entry for entry in entries if bind_of(bind.service, entry) != bind]
    if decision.kind != "configs":
        _section(document, "volumes").setdefault(path.volume, {})
        mount: dict[str, Any] = {"type": "volume", "source": path.volume, "target": bind.target}
        mount["read_only"] = bind.read_only
        for entry in entries:
            if bind_of(bind.service, entry) == bind and (settings := _backup_settings(entry)):
                mount["x-raftyard"] = settings
        service["volumes"].append(mount)
        return
    if decision.content.kind != "file":
        # Like a mounted directory, this hides what the image has there.
        service["volumes"].append({"type": "tmpfs", "target": bind.target, "read_only": True})


def _add_files(
    document: dict[str, Any], bind: Bind, decision: Decision, targets: list[str], deployed: Deployed, folder: Path
) -> None:
    service = document["services"][bind.service]
    is_running = deployed.services.get(bind.service, {}).get("running")
    running = {file["target"]: file for file in deployed.parts(bind.service, "configs", "secrets") if is_running}
    hidden = [target for target in targets if target.startswith(f"{bind.target}/")]
    for file in decision.content.files:
        target = PurePosixPath(bind.target, file.path)
        if not any(map(target.is_relative_to, hidden)):
            kind = "secrets" if file.is_secret else "configs"
            name = f"file-{sha256(file.content).hexdigest()[:16]}"
            _section(document, kind)[name] = definition_of(file.content)
            owner = ownership_of_file(file.ownership, folder, running.get(str(target)), is_writable=not bind.read_only)
            entry = {"source": name, "target": str(target), **owner._asdict()}
            service[kind] = [*listed(service, kind), entry]


def _with_source(entry: Any, source: str) -> Any:
    return entry | {"source": source} if isinstance(entry, dict) else f"{source}:{entry.partition(':')[2]}"


def _section(document: dict[str, Any], name: str) -> dict[str, Any]:
    section = document[name] = document.get(name) or {}
    if not isinstance(section, dict):
        raise WrongFile(f"{name}: expected names and their definitions")
    return section
