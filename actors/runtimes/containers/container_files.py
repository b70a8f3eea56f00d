"""Where the secrets and configs of a container go, and the archives that bring them there. Pure."""

import posixpath

from ...state.specs.containers import MountedFile
from ...state.specs.service import ServiceSpec
from ..interface import EngineRefused
from ..resource_names import content_of
from .tar_archives import TarEntry, pack_tar


def files_inside_mounts(spec: ServiceSpec) -> tuple[MountedFile, ...]:
    """Select the secrets and configs whose place is in a volume, or in a directory of the host."""
    return tuple([file for file in (*spec.secrets, *spec.configs) if _is_inside_mount(file, spec)])


def _is_inside_mount(file: MountedFile, spec: ServiceSpec) -> bool:
    target = posixpath.normpath(file.target)
    around = [mount for mount in spec.volumes if target.startswith(f"{mount.target.rstrip('/')}/")]
    return bool(around) and max(around, key=lambda mount: len(mount.target)).type != "tmpfs"


def _copied_files(spec: ServiceSpec) -> tuple[MountedFile, ...]:
    """Select the secrets and configs that are copied into the container."""
    return tuple([file for file in (*spec.secrets, *spec.configs) if not _is_inside_mount(file, spec)])


def filled_directories(spec: ServiceSpec) -> tuple[str, ...]:
    """List the directories that contain nothing but secrets and configs. In the spec, each is a read-only tmpfs, and
    for the engine an anonymous volume without the files of the image."""
    empty = [mount.target for mount in spec.volumes if mount.type == "tmpfs" and mount.read_only]
    files = _copied_files(spec)
    return tuple([path for path in empty if any(file.target.startswith(f"{path}/") for file in files)])


def _filled_directory_of(file: MountedFile, filled: tuple[str, ...]) -> str:
    """Return the innermost of these directories that contains the file. Empty if none does."""
    return max([path for path in filled if file.target.startswith(f"{path}/")], key=len, default="")


def file_volumes(spec: ServiceSpec) -> tuple[str, ...]:
    """List the directories that need an anonymous volume, because files cannot be written into the container itself.

    Engines refuse to write into read-only containers and into a tmpfs, even before the start.
    """
    in_memory = [mount.target.rstrip("/") + "/" for mount in spec.volumes if mount.type == "tmpfs"]
    filled = filled_directories(spec)
    directories: dict[str, None] = {}
    for file in _copied_files(spec):
        if _filled_directory_of(file, filled):
            continue
        directory = posixpath.dirname(posixpath.normpath(file.target))
        needs_volume = (
            spec.read_only or directory == "/run/secrets" or any(f"{directory}/".startswith(path) for path in in_memory)
        )
        if needs_volume:
            if directory == "/":
                raise EngineRefused(f"a read-only container cannot have {file.target}: put it into a directory")
            directories[directory] = None
    return tuple(directories)


def archive_of(spec: ServiceSpec) -> list[tuple[str, bytes]]:
    """Pack the secrets and configs as tar archives, each with the directory to extract it to."""
    volumes, filled = file_volumes(spec), filled_directories(spec)
    by_place: dict[str, list[MountedFile]] = {}
    for file in _copied_files(spec):
        directory = posixpath.dirname(posixpath.normpath(file.target))
        place = _filled_directory_of(file, filled) or (directory if directory in volumes else "/")
        by_place.setdefault(place, []).append(file)
    return [(place, tar_of_files(place, files)) for place, files in by_place.items()]


def tar_of_files(place: str, files: list[MountedFile]) -> bytes:
    """Pack files for extraction in the directory `place`."""
    entries = []
    for file in files:
        name = posixpath.relpath(posixpath.normpath(file.target), place)
        entries.append(TarEntry(name, content_of(file), file.mode, file.uid, file.gid))
    return pack_tar(entries)
