"""Identifies this build of Raftyard by its files, so that builds between two releases can be told apart."""

import os
from collections.abc import Iterable, Iterator
from functools import cache
from hashlib import sha256
from importlib.metadata import version
from importlib.util import find_spec

_PACKAGES = ("raftyard", "raftyard.actors", "raftyard.api", "raftyard.cli")
"""In a clone, these are separate folders."""
_CODE = (".py", ".sh", ".lua", ".js", ".css", ".html", ".yaml", ".service", ".env")


@cache
def build_version() -> str:
    """Return the release number with a digest of the code, such as `0.2.0+1a2b3c4d`. A clone, its wheel and a server
    that was installed from either have the same version."""
    return f"{version('raftyard')}+{digest_code(read_program_files())}"


def digest_code(files: Iterable[tuple[str, bytes]]) -> str:
    """Hash names and contents, without documentation and what editors leave behind."""
    digest = sha256()
    for path, content in files:
        if path.endswith(_CODE):
            digest.update(path.encode() + sha256(content).digest())
    return digest.hexdigest()[:8]


def read_program_files() -> Iterator[tuple[str, bytes]]:
    """Read the files of all packages, sorted by the paths that they have once they are installed."""
    sources: dict[str, str] = {}
    for package in _PACKAGES:
        spec = find_spec(package)
        assert spec is not None and spec.submodule_search_locations
        top = next(iter(spec.submodule_search_locations))
        for folder, folders, names in os.walk(top):
            folders[:] = [name for name in folders if name != "__pycache__" and not name.startswith(".")]
            installed = package.replace(".", "/") + folder.removeprefix(top).replace(os.sep, "/")
            sources |= {f"{installed}/{name}": os.path.join(folder, name) for name in names if name[0] != "."}
    for path in sorted(sources):
        with open(sources[path], "rb") as file:
            yield path, file.read()
