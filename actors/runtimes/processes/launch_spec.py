"""Converts a replica's spec to a process: its arguments, environment, files and directories.

A process uses the machine's own file system, so nothing can be mounted for it. What a container finds at
`/run/secrets/key` is at `$RAFTYARD_ROOT/run/secrets/key`. Arguments, values of the environment and working
directories that are such paths, or paths below a volume, are translated to the actual location.
"""

import os
import posixpath
import pwd
import shutil
from pathlib import Path

import msgspec

from ...programs.launcher import owner_of
from ...state.specs.containers import Mount, MountedFile
from ...state.specs.service import ServiceSpec
from ...storage.durable_files import make_folder, replace_file
from ..interface import DesiredReplica, EngineRefused, SlotData
from ..resource_names import content_of, slot_volume_name, volume_name

MARK = "RAFTYARD_REPLICA"
"""An environment variable in all processes of a replica, by which they are found even if its folder was deleted."""
SLOTS = ".slots"
"""The directory of anonymous volumes, next to the named ones. No volume can have this name."""
INHERITED = ("PATH", "HOME", "USER", "LOGNAME", "SHELL", "LANG", "LC_ALL", "TZ", "TMPDIR")
"""The variables that a process inherits from this program. Others may contain secrets."""


class Launch(msgspec.Struct, frozen=True, kw_only=True):
    """Everything that is needed to start a process. Stored in the replica's folder."""

    argv: tuple[str, ...]
    env: dict[str, str]
    cwd: str
    user: str = ""
    groups: tuple[str, ...] = ()
    ulimits: dict[str, tuple[int, int]] = {}
    hosts: str = ""
    """The file that the process sees as `/etc/hosts`, if the system allows this. If empty, it sees the machine's
    file."""

    @property
    def needs_launcher(self) -> bool:
        """Whether a shell is not sufficient to start it. Shells drop variables with names that they do not support."""
        names_are_plain = all(name.isidentifier() and name.isascii() for name in self.env)
        return bool(self.user or self.groups or self.ulimits) or not names_are_plain


class SlotFolder(SlotData, frozen=True, kw_only=True):
    """What `slot.json` in the directory of an anonymous volume contains. `path` is where a container would mount it."""

    path: str


_CONTAINERS_ONLY = (
    *("privileged", "cap_add", "cap_drop", "devices", "security_opt", "sysctls", "read_only", "tty", "stdin_open"),
    *("hostname", "extra_hosts", "dns", "shm_size_mib"),
)
"""The settings that a process cannot have. All of them are empty by default."""
_OPTIONS_OF_PROCESSES = ("unset_env", "endpoint_mode", "device_requests", "check_times", "pull_interval_s")
"""The engine options that processes apply, or that concern an image, which they do not have."""


def refuse_what_needs_a_container(spec: ServiceSpec) -> None:
    """Raise EngineRefused for settings that processes do not support, but that the service depends on."""
    unmet = [name for name in _CONTAINERS_ONLY if getattr(spec, name)]
    unmet += [name for name in msgspec.to_builtins(spec.engine_options) if name not in _OPTIONS_OF_PROCESSES]
    unmet += ["network_mode: none"] if spec.network_mode == "none" else []
    unmet += [f"a tmpfs at {mount.target}" for mount in spec.volumes if mount.type == "tmpfs"]
    unmet += [f"read-only {mount.target}" for mount in spec.volumes if mount.denies_writes]
    unmet += [f"the volume driver of {mount.source}" for mount in spec.volumes if mount.driver_opts]
    unmet += [f"a subpath of {mount.source}" for mount in spec.volumes if mount.subpath]
    if unmet:
        raise EngineRefused(f"a process cannot have {', '.join(unmet)}: remove that, or run it as a container")


def launch_of(
    wanted: DesiredReplica,
    folder: Path,
    volumes: Path,
    ports: tuple[tuple[int, int], ...],
    address: str = "127.0.0.1",
) -> Launch:
    """Describe how to start a replica with this folder. `ports` contains the replica's own port for each published one,
    and published ports answer at `address`.

    Raises EngineRefused, with the name of the command if it does not exist.
    """
    spec = wanted.spec
    places = {file.target: str(inside(folder, file.target)) for file in (*spec.secrets, *spec.configs)}
    places |= {mount.target: str(_place_of(mount, wanted, folder, volumes)) for mount in spec.volumes}
    env = {name: os.environ[name] for name in INHERITED if name in os.environ}
    if spec.user:
        env |= _home_of(spec.user)
    env["RAFTYARD_ROOT"] = str(folder / "root")
    env["RAFTYARD_HOST"] = address
    if ports:
        env["PORT"] = str(ports[0][1])
        env |= {f"PORT_{inside}": str(port) for inside, port in ports}
    named_gpus = [id for gpus in spec.engine_options.device_requests if gpus.is_for_gpus for id in gpus.device_ids]
    if wanted.devices or named_gpus:
        env["CUDA_VISIBLE_DEVICES"] = ",".join([*map(str, wanted.devices), *named_gpus])
    env |= {name: _rewritten(value, places) for name, value in spec.env.items()}
    for name in spec.engine_options.unset_env:
        env.pop(name, None)
    env[MARK] = f"{wanted.key.home} {wanted.service}.{wanted.slot} {folder}"
    argv = tuple(_rewritten(word, places) for word in (*(spec.entrypoint or ()), *spec.command))
    cwd = _rewritten(spec.working_dir, places) or str(folder / "work")
    if not argv:
        raise EngineRefused("a process needs a command: set `command`")
    if spec.working_dir and not os.path.isdir(cwd) and cwd == spec.working_dir:
        raise EngineRefused(f"no such working directory: {spec.working_dir}")
    found = os.path.join(cwd, argv[0]) if "/" in argv[0] else argv[0]
    if shutil.which(found, path=env.get("PATH")) is None:
        advice = "" if spec.image or "/" in argv[0] else f"\nFor a container, specify its image: --image {argv[0]}"
        raise EngineRefused(f"no such command: {argv[0]}{advice}")
    return Launch(
        argv=argv,
        env=env,
        cwd=cwd,
        user=spec.user,
        groups=spec.group_add,
        ulimits={name: (limit.soft, limit.hard) for name, limit in spec.ulimits.items()},
        hosts=str(folder / "hosts") if wanted.siblings and os.geteuid() == 0 else "",
    )


def hosts_file(wanted: DesiredReplica, address: str) -> str:
    """Return the content of a replica's `/etc/hosts`: the services of its stack, whose published ports answer at this
    address, followed by the machine's own entries."""
    prefix = f"{wanted.stack}_"
    names = dict.fromkeys(name for full in wanted.siblings for name in (full.removeprefix(prefix), full))
    known = Path("/etc/hosts")
    others = known.read_text(errors="replace") if known.exists() else ""
    return "".join([f"{address}\t{name}\n" for name in names]) + others


def _home_of(user: str) -> dict[str, str]:
    """Return the variables that a login as this user would set. There are none for a user ID without a name."""
    try:
        known = pwd.getpwuid(owner_of(user)[0])
    except KeyError:
        return {}
    return {"HOME": known.pw_dir, "USER": known.pw_name, "LOGNAME": known.pw_name}


def inside(folder: Path, target: str) -> Path:
    """Return where a replica with this folder finds what a container finds at `target`."""
    return folder / "root" / os.path.normpath("/" + target).lstrip("/")


def _place_of(mount: Mount, wanted: DesiredReplica, folder: Path, volumes: Path) -> Path:
    """Return the actual location of a volume. Named and anonymous volumes are stored outside of the replica's folder;
    anonymous volumes belong to the slot. Only each run of a cron service gets new anonymous volumes, in its own
    folder."""
    if mount.type == "bind":
        return Path(mount.source)
    if not mount.source:
        if wanted.spec.mode == "cron":
            return inside(folder, mount.target)
        return volumes / SLOTS / slot_volume_name(wanted, posixpath.normpath(mount.target)) / "data"
    return volumes / volume_name(wanted, mount)


def _rewritten(text: str, places: dict[str, str]) -> str:
    for target, place in places.items():
        if text == target or text.startswith(target.rstrip("/") + "/"):
            return place + text[len(target.rstrip("/")) :]
    return text


def place_files(wanted: DesiredReplica, folder: Path, volumes: Path, owner: tuple[int, int] | None) -> None:
    """Write secrets and configs, and create the directories of volumes, below `root` in the replica's folder. New
    directories belong to the owner of the process."""
    _make_directory(folder / "root", owner)
    _make_directory(folder / "work", owner)
    for mount in wanted.spec.volumes:
        place = _place_of(mount, wanted, folder, volumes)
        link = inside(folder, mount.target)
        if mount.type == "volume" and not mount.external:
            _make_directory(place, owner)
            if place.parent.parent == volumes / SLOTS:
                made = _slot_of(wanted, place.parent.name, posixpath.normpath(mount.target))
                replace_file(place.parent / "slot.json", msgspec.json.encode(made))
        elif not place.exists():
            raise EngineRefused(f"no such {'volume' if mount.external else 'file or directory'}: {mount.source}")
        if link != place:
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(place)
    for file in (*wanted.spec.secrets, *wanted.spec.configs):
        _write(inside(folder, file.target), file)


def _slot_of(wanted: DesiredReplica, name: str, path: str) -> SlotFolder:
    return SlotFolder(
        name=name,
        cluster=wanted.key.cluster,
        service=wanted.service,
        number=wanted.number,
        slot=wanted.slot,
        path=path,
    )


def _make_directory(path: Path, owner: tuple[int, int] | None) -> None:
    """Create a directory that only its owner can enter, because it may contain secrets whose mode allows everyone to
    read them."""
    if not path.exists():
        make_folder(path, 0o700)
        if owner is not None:
            os.chown(path, *owner)


def _write(path: Path, file: MountedFile) -> None:
    """Write a file completely or not at all, because other replicas may be reading the previous one in a named
    volume."""
    path.parent.mkdir(parents=True, exist_ok=True)
    replace_file(path, content_of(file), mode=file.mode, owner=(file.uid, file.gid) if os.geteuid() == 0 else None)
