"""Decides what a relative path becomes: a mount in place, configs, or a volume."""

import os
import posixpath
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from hashlib import sha256
from pathlib import Path, PurePosixPath
from typing import Any, Literal, NamedTuple

from ..state.specs.ties import TIE_LABEL
from .binds import Bind
from .local_content import LocalContent, has_data_name, local_content

MAX_SMALL_FILE_BYTES = 32_000
"""On the server, read-only files up to this size are sent, so that they do not tie their services to it."""
_FILE_NAME = re.compile(
    r".*\.(conf|cfg|cnf|ini|env|json|toml|ya?ml|xml|properties|sql|sh|py|js|php|html|txt|pem|crt|key|db|sqlite3?|log)"
    r"|Caddyfile"
)
_ONLY_READ = re.compile(
    r"/(usr/local/)?etc/(apache2|caddy|grafana|haproxy|httpd|mysql|nginx|php|postgresql|prometheus|traefik)(/.*)?"
    r"|/usr/share/nginx/html(/.*)?|/usr/local/apache2/(conf|htdocs)(/.*)?|/docker-entrypoint[^/]*\.d|.*/conf\.d"
)
"""Directories that well-known images only read, and that Compose files commonly mount without `:ro`."""


class PathOptions(NamedTuple):
    """How a command treats the relative paths of the project in `folder`."""

    folder: Path
    is_in_place: bool = False
    is_alone: bool = False
    """Whether this is the only server."""
    elsewhere: frozenset[str] = frozenset()
    """The services that cannot use this machine's files in place."""
    send: frozenset[str] = frozenset()
    """The sources that the user has declared to be settings."""
    import_data: bool = False
    command: str = ""
    """The command that repeats this deployment, for use in advice."""
    in_place_command: str = ""
    used_in_place: Mapping[str, str] = {}
    """The directories on the server to which the stack has written, even if the stack is down now, by their paths as
    written in the Compose file."""


def importer_of(volume: str) -> str:
    """Return the name of the service that fills this volume."""
    return f"import-{sha256(volume.encode()).hexdigest()[:12]}"


def tied_nodes(service: Mapping[str, Any]) -> list[str]:
    """Return the nodes to which a deployed service is tied, if any."""
    spec = service["spec"]
    labelled = spec.get("labels", {}).get(TIE_LABEL, "").split(",")
    return [*filter(None, spec.get("placement", {}).get("tied_to") or labelled)]


class RelativePath(NamedTuple):
    """A relative path, with all of its mounts. `written` is the path in the Compose file, and `source` is the path on
    this machine."""

    written: str
    source: str
    binds: tuple[Bind, ...]

    @property
    def shown(self) -> str:
        return self.written if self.written.partition("/")[0] in (".", "..") else f"./{self.written}"

    @property
    def is_writable(self) -> bool:
        return not all(bind.read_only for bind in self.binds)

    @property
    def must_exist(self) -> bool:
        return any(bind.must_exist for bind in self.binds)

    @property
    def volume(self) -> str:
        """The name of its volume in the stack. It only depends on the written path, and must never change."""
        plain = ".".join(re.findall(r"[A-Za-z0-9_-]+", self.written))
        if plain.replace(".", "/") == self.written and len(plain) <= 60:
            return f"dir-{plain}"
        return f"dir-{plain[-40:]}-{sha256(self.written.encode()).hexdigest()[:8]}"


class Deployed(NamedTuple):
    """The parts of a stack that exist in the cluster. `services` are the server's descriptions of the services, by
    their names in the Compose file. `volumes` are the names in the stack of the volumes that exist and are complete."""

    services: Mapping[str, Mapping[str, Any]]
    volumes: frozenset[str]

    def parts(self, service: str, *fields: str) -> list[Mapping[str, Any]]:
        spec = self.services.get(service, {}).get("spec", {})
        return [part for field in fields for part in spec.get(field, ())]


class Decision(NamedTuple):
    """What a relative path becomes. `text` follows the path in a message, and says what the path has become or why it
    is refused. For the kind `bind`, `source` is the source that the mounts get. The kind `import` is a volume into
    which the local data must be copied first."""

    kind: Literal["bind", "configs", "volume", "import", "refused"]
    text: str = ""
    content: LocalContent = LocalContent("missing")
    source: str = ""
    can_be_sent: bool = False
    """Whether the path only counts as settings if `--send` is given, now or in an earlier deployment."""


def decide_in_place(
    path: RelativePath,
    deployed: Deployed,
    binds: Sequence[Bind],
    others: Mapping[str, Sequence[str]],
    *,
    is_alone: bool = False,
) -> Decision | None:
    """Decide what a path becomes when the command runs on the server, where the path's content does not matter. Returns
    None if the stack already has something else for this path, such as a volume, which `decide` protects.

    `binds` are the bind mounts of all services. is_alone: on a single server, files stay mounted, so that programs can
    reload them.
    """
    mounted = _mounted_from(path, deployed)
    is_file = os.path.isfile(path.source)
    if path.volume in deployed.volumes and not is_file and not mounted:
        return None
    is_missing = not os.path.exists(path.source)
    if os.path.exists(f"{path.source}/0@home") or (is_missing and _was_sent(path, deployed, others)):
        return None
    earlier = [source for source in mounted.values() if source != path.source and os.path.exists(source)]
    if earlier and (path.is_writable or is_missing):
        text = f"stays the mount of {earlier[0]} that the stack has (to change that, run `raftyard down` first)"
        return Decision("bind", text, source=earlier[0])
    stays_mounted = is_alone and not _was_sent(path, deployed, others)
    if is_file and not mounted and not stays_mounted and _can_travel(path, binds, others):
        content = local_content(Path(path.source))
        if content.files and not content.files[0].is_data:
            return Decision("configs", "is sent as a config by each `raftyard up`", content)
    if is_missing and not path.must_exist and _FILE_NAME.fullmatch(posixpath.basename(path.written)):
        return Decision("bind", "does not exist, so it becomes a directory, as in Compose", source=path.source)
    return Decision("bind", source=path.source)


def decide_to_deliver(
    path: RelativePath, deployed: Deployed, binds: Sequence[Bind], others: Mapping[str, Sequence[str]]
) -> Decision | None:
    """Decide to send a local file as a config if `up` has so far mounted the server's copy of it, because only a config
    can deliver the local version. Returns None for all other paths."""
    mounted = _mounted_from(path, deployed)
    is_copy = mounted and path.source not in mounted.values() and os.path.isfile(path.source)
    if is_copy and all(deployed.services[name].get("like_compose") for name in mounted):
        content = local_content(Path(path.source)) if _can_travel(path, binds, others) else None
        if content is not None and content.files and not content.files[0].is_data:
            return Decision("configs", "is sent as a config from now on, in place of the file on the server", content)
    return None


def _can_travel(path: RelativePath, binds: Sequence[Bind], others: Mapping[str, Sequence[str]]) -> bool:
    """Check whether a file is small, read-only, no link, and independent of all other mounts."""
    return not (
        path.is_writable
        or os.path.getsize(path.source) > MAX_SMALL_FILE_BYTES
        or os.path.realpath(path.source) != path.source
        or any(path.source.startswith(f"{bind.source}/") for bind in binds)
        or any(bind.target.startswith(f"{target}/") for bind in path.binds for target in others[bind.service])
    )


def decide_to_send(path: RelativePath, others: Mapping[str, Sequence[str]]) -> Decision:
    """Decide what becomes of a path that the user has declared to contain settings."""
    content = local_content(Path(path.source), _mounted_over(path, others))
    if not content.files:
        return Decision("refused", f"{content.obstacle or f'is {content.kind}'}, so it cannot be sent; omit --send")
    return _as_configs(path, content)


def decide(
    path: RelativePath,
    is_allowed: bool,
    deployed: Deployed,
    stack: str,
    others: Mapping[str, Sequence[str]],
    options: PathOptions,
) -> Decision:
    """Decide what a relative path becomes. `others` are, by service, the targets of all its mounts, configs and
    secrets. The place where the data already is takes precedence over the files on this machine, so that every checkout
    reaches the same decision."""
    mounted = _mounted_from(path, deployed)
    has_volume = path.volume in deployed.volumes
    is_running = any(deployed.services[name].get("running") or tied_nodes(deployed.services[name]) for name in mounted)
    if (path.source in mounted.values() and (is_allowed or is_running)) or (is_allowed and not has_volume):
        return Decision("bind", source=path.source)
    content = local_content(Path(path.source), _mounted_over(path, others))
    if content.kind == "special":
        return Decision("bind", source=path.source)
    are_settings = content.files and not any(file.is_data for file in content.files)
    if are_settings and not mounted and not options.import_data and _was_sent(path, deployed, others):
        return _as_configs(path, content)._replace(can_be_sent=path.is_writable)
    if has_volume and content.kind != "file" and not mounted:
        unused = ", so the files in the directory are not used" if content.kind == "directory" else ""
        return Decision("volume", f"is the volume {stack}_{path.volume}{unused}", LocalContent(content.kind))
    decision = _by_content(path, content, f"{stack}_{path.volume}")
    if mounted and (is_running or decision.kind != "configs" or not content.files):
        source = next(iter(mounted.values()))
        unused = ", so the files here are not used" if content.files and source != path.source else ""
        return Decision("bind", f"stays the mount of {source} that the stack has{unused}", source=source)
    if decision.kind == "volume" and (on_server := options.used_in_place.get(path.written)):
        revoke = shlex.join(("raftyard", "permission", "revoke", stack, on_server))
        text = f"has its data in {on_server} on the server; to start without it, run there: sudo {revoke}"
        return Decision("refused", text)
    if content.kind in ("missing", "empty") and _was_sent(path, deployed, others):
        return Decision("refused", f"is {content.kind}, but the stack has files from it; put them back, or remove it")
    if content.kind == "missing" and path.must_exist:
        return Decision("refused", "does not exist, and create_host_path is false; mount its disk, or create it")
    return decision


def decide_with_copies(
    path: RelativePath, deployed: Deployed, stack: str, others: Mapping[str, Sequence[str]], options: PathOptions
) -> Decision:
    """Decide on a path that has to follow its stack to other hosts, so that it cannot stay in place."""
    if options.used_in_place.get(path.written) == path.source and not options.in_place_command:
        options = options._replace(used_in_place={})  # This is the server, so its data is seen here.
    decision = decide(path, False, deployed, stack, others, options)
    if decision.kind != "bind":
        return decision
    content = local_content(Path(path.source), _mounted_over(path, others))
    if content.kind == "special":
        return decision
    by_content = _by_content(path, content, f"{stack}_{path.volume}")
    if decision.source == path.source and by_content.kind in ("configs", "refused"):
        return by_content
    text = (
        "is used in place, where copies cannot include it; to move it into a volume, "
        f"run `raftyard down -p {shlex.quote(stack)}` "
        f"on the server that has {decision.source}, and then there: {options.command} --import-data"
    )
    return Decision("refused", text)


def _by_content(path: RelativePath, content: LocalContent, volume: str) -> Decision:
    if content.kind == "missing" and _FILE_NAME.fullmatch(posixpath.basename(path.written)):
        return Decision("refused", "does not exist; create the file, or the directory if it is one")
    if content.kind in ("missing", "empty"):
        if path.is_writable:
            return Decision("volume", f"is the volume {volume}")
        return Decision("configs", f"is {content.kind}, so replicas get an empty directory", content)
    is_written = path.is_writable and _is_written(path, content)
    if content.kind == "file" and content.obstacle:
        return Decision("refused", f"{content.obstacle}; mount a directory with it, or put it into the image")
    if content.kind == "file" and is_written:
        text = "looks like a file that programs write; mount a directory with it, or add :ro"
        return Decision("refused", text, can_be_sent=not content.files[0].is_data)
    if os.path.exists(f"{path.source}/0@home"):
        return Decision("refused", "is the data directory of a Raftyard server; choose another one, or name a volume")
    if is_written:
        can_be_sent = not content.obstacle and not any(file.is_data for file in content.files)
        return Decision("import", "contains data" + (" or settings" if can_be_sent else ""), can_be_sent=can_be_sent)
    if content.obstacle:
        return Decision("import", content.obstacle)
    return _as_configs(path, content)


def _as_configs(path: RelativePath, content: LocalContent) -> Decision:
    lost = ", and what replicas write to it is not kept" if path.is_writable else ""
    return Decision("configs", f"is sent as {'a config' if content.kind == 'file' else 'configs'}{lost}", content)


def holds_settings(path: RelativePath) -> bool:
    """Check whether replicas probably only read a path, although they may write to it."""
    content = local_content(Path(path.source))
    name = posixpath.basename(path.written)
    if content.kind == "missing" and _FILE_NAME.fullmatch(name):
        return not has_data_name(name)
    is_unknown = content.kind == "special" or (content.kind == "file" and bool(content.obstacle))
    return not is_unknown and not _is_written(path, content)


def _is_written(path: RelativePath, content: LocalContent) -> bool:
    """Guess whether replicas actually write to a path that is mounted as writable. A file that is empty, or only has
    an empty JSON value, is assumed to have been created for them to write to."""
    if any(file.is_data for file in content.files):
        return True
    if content.kind == "file":
        return any(b"".join(file.content.split()) in (b"", b"{}", b"[]") for file in content.files)
    return not all(bind.read_only or _ONLY_READ.fullmatch(bind.target) for bind in path.binds)


def _mounted_from(path: RelativePath, deployed: Deployed) -> dict[str, str]:
    """Return, by service, the directory of a host that the stack has for this path, perhaps from another checkout."""
    end = "/" + re.sub(r"^(\.\.?(/|$))+", "", path.written)
    targets = {(bind.service, bind.target) for bind in path.binds}
    return {
        service: mount["source"]
        for service in deployed.services
        for mount in deployed.parts(service, "volumes")
        if mount.get("type") == "bind"
        and (
            mount["source"] == path.source
            or ((service, mount["target"]) in targets and (end == "/" or mount["source"].endswith(end)))
        )
    }


def _mounted_over(path: RelativePath, others: Mapping[str, Sequence[str]]) -> tuple[Path, ...]:
    """List the local paths below this one that no replica sees, because something else is mounted there."""
    hidden = [{*_below(bind.target, others[bind.service])} for bind in path.binds]
    return tuple(Path(path.source, inner) for inner in sorted(set.intersection(*hidden)))


def _below(target: str, paths: Sequence[str]) -> Iterator[str]:
    return (path.removeprefix(f"{target}/") for path in paths if path.startswith(f"{target}/"))


def _was_sent(path: RelativePath, deployed: Deployed, others: Mapping[str, Sequence[str]]) -> bool:
    """Check whether the deployed stack has configs or secrets at this path's targets that no other mount or entry
    accounts for."""
    for bind in path.binds:
        mounts = deployed.parts(bind.service, "volumes")
        if any(mount["target"] == bind.target and mount.get("type") != "tmpfs" for mount in mounts):
            continue
        inner = [f"{bind.target}/{below}" for below in _below(bind.target, others[bind.service])]
        for file in deployed.parts(bind.service, "configs", "secrets"):
            target = PurePosixPath(file["target"])
            if target.is_relative_to(bind.target) and not any(map(target.is_relative_to, inner)):
                return True
    return False


def separated(decisions: Mapping[RelativePath, Decision]) -> Iterator[tuple[RelativePath, RelativePath]]:
    """Yield pairs of an outer and an inner directory through which services would no longer share files, because each
    would have its own content."""
    directories = [
        path
        for path, decision in decisions.items()
        if decision.kind not in ("bind", "refused") and decision.content.kind != "file"
    ]
    for outer in directories:
        for inner in directories:
            is_shared = outer.is_writable and decisions[outer].kind != "configs"
            is_shared |= inner.is_writable and decisions[inner].kind != "configs"
            if is_shared and inner.source.startswith(f"{outer.source}/"):
                below = inner.source.removeprefix(outer.source)
                places = {(bind.service, bind.target) for bind in inner.binds}
                if any((bind.service, bind.target + below) not in places for bind in outer.binds):
                    yield outer, inner
