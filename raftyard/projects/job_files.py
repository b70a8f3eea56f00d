"""Finds the files of a mount that count as the input of a job, and digests them.

A small directory that only jobs write counts completely, by its contents (`digest_plain_mount`). Any other mount is
walked (`digest_selection`), and large files or trees are compared by names, sizes and times. What changes without a new
release must not count there, or an import would run with every `up`:

    where                       what counts
    everywhere                  no hidden files, logs, Compose files, backups beside them, or installed packages
    where a server can write    only code and SQL, the folders of migrations, and what the job's command names
"""

import os
import re
import stat
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from hashlib import sha256
from itertools import chain, islice
from pathlib import Path
from typing import NamedTuple

from raftyard.actors.parsing.compose.like_compose import MAX_INPUTS
from raftyard.actors.units import NS_PER_MS

MAX_BYTES = 8 << 20
"""How much of a mount is read, so that `up` never reads a database or a large dump."""
MAX_FILE_BYTES = 1 << 20
"""In a mount that cannot be read completely, larger files are compared by their size and time."""

_PACKAGE_FOLDERS = frozenset(["node_modules", "vendor", "venv", "site-packages", "__pycache__"])
"""The lock files of a project say when these have changed."""
_LEFTOVERS = ("~", ".log", ".pid", ".pyc", ".tmp", "nohup.out")
_PROJECT_FILE = re.compile(r"(docker-)?compose\b.*\.ya?ml|README.*")
_EDITOR_FILE = re.compile(r"\..*\.sw[a-p]|.*~")
_INPUT_TYPES = frozenset(
    [
        *("py", "rb", "php", "js", "mjs", "cjs", "jsx", "ts", "tsx", "vue", "go", "rs", "java", "kt", "cs", "ex"),
        *("exs", "pl", "sh", "html", "css", "scss", "md", "po", "prisma", "hcl", "plan", "xml", "yaml", "yml", "toml"),
        "sql",
    ]
)
_TABLE_TYPES = frozenset(["csv", "tsv", "dump"])
"""These only count in a folder `data`, because elsewhere they are more likely to be the exports of a server."""
_PACKAGE_LISTS = (
    *("package.json", "package-lock.json", "yarn.lock", "composer.lock", "Gemfile.lock"),
    *("requirements.txt", "poetry.lock", "uv.lock"),
)
_INPUT_FOLDERS = ("migrations", "migration", "migrate", "changelog", "seeds", "seed", "fixtures")
_OUTPUT_FOLDERS = frozenset(["uploads", "media", "storage", "var", "cache", "tmp", "log", "logs", "exports", "backups"])
"""What servers write there can have any name, and be too much to list."""


class Digest(NamedTuple):
    """Identifies one state of a file, a directory or a whole tree. The times are in milliseconds since 1970."""

    text: str
    changed_ms: int
    """Unlike the time of modification, this one is new in a copy that preserves times."""
    modified_ms: int


class Selection(NamedTuple):
    """Which files below the `root` of a mount count. All paths are real."""

    root: str
    shared: frozenset[str] = frozenset()
    """The paths that servers mount for writing. Some may be above the root."""
    named: frozenset[str] = frozenset()
    """The names of files that count although a server could write them."""
    ignored: frozenset[str] = frozenset()
    """The paths of the files from which `up` has read the project."""


class _Listing(NamedTuple):
    """The files of one directory that count, by name."""

    path: str
    files: list[tuple[str, os.stat_result]]
    status: os.stat_result | None
    """None if the directory has other entries, too, so that its times say nothing."""


# -- small mounts that only jobs write


def digest_plain_mount(root: Path) -> list[Digest] | None:
    """Digest each file and directory, with its path below the root. None if there are too many, or they are too large.
    Stacks have stored these digests, so they must never change. Raises OSError."""
    if not root.exists():
        return [Digest(make_digest(os.fsencode(root.name), b""), 0, 0)]  # It is created as an empty directory.
    paths, listings, statuses = [os.path.realpath(root)], {}, {}
    for path in paths:
        statuses[path] = os.lstat(path)
        if stat.S_ISDIR(statuses[path].st_mode):
            with os.scandir(path) as entries:
                names = [entry.name for entry in islice(entries, MAX_INPUTS)]
            if len(names) == MAX_INPUTS:
                return None
            listings[path] = sorted([name for name in names if not _EDITOR_FILE.fullmatch(name)])
            paths += [os.path.join(path, name) for name in listings[path]]
            if len(paths) > MAX_INPUTS:
                return None
    if sum(status.st_size for path, status in statuses.items() if path not in listings) > MAX_BYTES:
        return None
    digests = []
    for path, status in statuses.items():
        content = os.fsencode("/".join(listings[path])) if path in listings else _read_content(path, status)
        digests.append(_digest_entry(root.name + path.removeprefix(paths[0]), content, status))
    return digests


# -- all other mounts


def digest_selection(selection: Selection) -> list[Digest]:
    """Digest each selected file and its directory or, if there are too many, each directory. Raises OSError."""
    walk = (listing for listing in _walk(selection) if listing.files)
    listings, count = [], 0
    for listing in walk:
        listings.append(listing)
        count += len(listing.files) + 1
        if count > MAX_INPUTS:  # The rest is never in memory all at once.
            return [_digest_listing(listing, selection.root) for listing in chain(listings, walk)]
    sizes = [status.st_size for listing in listings for _, status in listing.files]
    may_read = sum(size for size in sizes if size <= MAX_FILE_BYTES) <= MAX_BYTES
    digests = []
    for listing in listings:
        folder = listing.path.removeprefix(selection.root)
        names = "/".join([name for name, _ in listing.files])
        digests.append(_digest_entry(folder, os.fsencode(names), listing.status))
        for name, status in listing.files:
            content = f"{status.st_size} {status.st_mtime_ns}".encode()
            if may_read and status.st_size <= MAX_FILE_BYTES:
                with suppress(OSError):  # Only the job's user may be allowed to read it.
                    content = _read_content(os.path.join(listing.path, name), status)
            digests.append(_digest_entry(f"{folder}/{name}", content, status))
    return digests


def _digest_listing(listing: _Listing, root: str) -> Digest:
    """Digest the names, sizes and times of the files in a directory."""
    rows = "/".join([f"{name} {status.st_size} {status.st_mtime_ns}" for name, status in listing.files])
    statuses = [status for _, status in listing.files]
    if listing.status is not None:
        statuses.append(listing.status)
    return Digest(
        make_digest(os.fsencode(listing.path.removeprefix(root)), os.fsencode(rows)),
        changed_ms=max([status.st_ctime_ns for status in statuses]) // NS_PER_MS,
        modified_ms=max([status.st_mtime_ns for status in statuses]) // NS_PER_MS,
    )


def _walk(selection: Selection) -> Iterator[_Listing]:
    """List the selected files, without following links. Raises OSError if the root cannot be read."""
    root = selection.root
    is_shared = any(Path(root).is_relative_to(path) for path in selection.shared)
    if not os.path.isdir(root):
        folder, name = os.path.split(root)
        if os.path.exists(root) and (not is_shared or _select_inputs(folder, [name], selection)):
            yield _Listing(folder, [(name, os.stat(root))], None)
        return
    pending = [(root, is_shared)]
    for path, is_below_shared in pending:
        is_project = any(file.startswith(path + os.sep) for file in selection.ignored)
        name = "" if is_project else os.path.basename(path).lower()  # The name of a project says nothing.
        is_shared = (is_below_shared or path in selection.shared) and name not in _INPUT_FOLDERS
        is_data = name.endswith("data") and path in selection.shared
        if is_shared and (is_data or name in _OUTPUT_FOLDERS):
            # It may also be a part of the application that happens to have such a name.
            inputs = [os.path.join(path, folder) for folder in _INPUT_FOLDERS]
            pending += [(folder, False) for folder in inputs if os.path.isdir(folder)]
            continue
        try:
            listing, folders = _list_directory(path, selection, is_shared=is_shared)
        except OSError:
            if path == root:
                raise
            continue  # It has just been deleted, or belongs to a database.
        pending += [(os.path.join(path, folder), is_shared) for folder in folders]
        yield listing


def _list_directory(path: str, selection: Selection, *, is_shared: bool) -> tuple[_Listing, list[str]]:
    """Return the selected files of a directory, and the names of the directories to continue with. Raises OSError."""
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)  # It spares the kernel the whole path of each file.
    try:
        names: list[str] = []
        folders: list[str] = []
        with os.scandir(descriptor) as entries:
            for entry in entries:
                (folders if entry.is_dir(follow_symlinks=False) else names).append(entry.name)
        files = []
        for name in _select_files(path, names, selection, is_shared=is_shared):
            try:
                files.append((name, os.lstat(name, dir_fd=descriptor)))
            except FileNotFoundError:
                continue
        walked = [name for name in folders if name[0] != "." and name not in _PACKAGE_FOLDERS]
        if _list_names_in(path, selection.ignored):
            walked = [name for name in walked if name not in ("backup", "backups")]
        is_complete = len(files) == len(names) and walked == folders and not is_shared
        return _Listing(path, files, os.stat(descriptor) if is_complete else None), walked
    finally:
        os.close(descriptor)


def _select_files(path: str, names: list[str], selection: Selection, *, is_shared: bool) -> list[str]:
    """Select the files of a directory that count, by their names alone, and sort them."""
    if is_shared:
        names = _select_inputs(path, names, selection)
    elif mounted := _list_names_in(path, selection.shared):
        written = set(mounted).difference(_select_inputs(path, mounted, selection))
        names = [name for name in names if name not in written]
    if own := _list_names_in(path, selection.ignored):
        names = [name for name in names if name not in own and not _PROJECT_FILE.fullmatch(name)]
        names = [name for name in names if name in selection.named or not name.startswith("backup")]
    return sorted([name for name in names if name[0] != "." and not name.endswith(_LEFTOVERS)])


def _list_names_in(folder: str, paths: Iterable[str]) -> list[str]:
    return [name for parent, _, name in [path.rpartition(os.sep) for path in paths] if parent == folder]


def _select_inputs(folder: str, names: Sequence[str], selection: Selection) -> list[str]:
    """Select the files that are likely to come from the user, although a server could write them."""
    named = selection.named.union(_PACKAGE_LISTS)
    types = _INPUT_TYPES | _TABLE_TYPES if os.path.basename(folder) == "data" else _INPUT_TYPES
    return [name for name in names if name.rpartition(".")[2] in types or name in named]


# -- digests


def _read_content(path: str, status: os.stat_result) -> bytes:
    """Read a file, or the target of a link. Sockets and pipes, which could block, count as empty."""
    if stat.S_ISLNK(status.st_mode):
        return os.fsencode(os.readlink(path))
    if not stat.S_ISREG(status.st_mode):
        return b""
    with open(path, "rb", buffering=0) as file:
        return file.read()


def _digest_entry(name: str, content: bytes, status: os.stat_result | None) -> Digest:
    text = make_digest(os.fsencode(name), content)
    if status is None:
        return Digest(text, 0, 0)
    return Digest(text, status.st_ctime_ns // NS_PER_MS, status.st_mtime_ns // NS_PER_MS)


def make_digest(*parts: bytes) -> str:
    return sha256(b"\0".join(parts)).hexdigest()[:12]
