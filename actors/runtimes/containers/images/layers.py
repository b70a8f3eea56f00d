"""Omits layers from an image's archive if the receiving engine already has them.

Engines identify a layer by its content together with all layers below it. They skip the file of a layer that they have.
"""

import json
import tarfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import takewhile
from typing import IO, Any

from ....programs.mirror.frames import CHUNK


def layers_of(image: Mapping[str, Any]) -> tuple[str, ...]:
    """The digests of an inspected image's layers, from the bottom."""
    return tuple((image.get("RootFS") or {}).get("Layers") or ())


def most_shared(layers: Sequence[str], others: Iterable[Sequence[str]]) -> int:
    """Return the largest number of bottom layers that `layers` shares with any of the other images."""
    return max((count_shared(layers, other) for other in others), default=0)


def count_shared(layers: Sequence[str], other: Sequence[str]) -> int:
    """Count the lowest layers that two images have in common."""
    return sum(1 for _ in takewhile(lambda pair: pair[0] == pair[1], zip(layers, other, strict=False)))


def shared_files(archive: IO[bytes], layers: Sequence[str], shared: int) -> frozenset[str]:
    """Return the archive's files for the lowest `shared` layers. A layer that recurs further up is left out, because it
    is stored only once and is still needed."""
    with tarfile.open(fileobj=archive, mode="r|", bufsize=CHUNK) as tar:
        for member in tar:
            if member.name == "manifest.json" and (manifest := tar.extractfile(member)) is not None:
                files = json.load(manifest)[0]["Layers"][:shared]
                return frozenset(
                    file for file, layer in zip(files, layers, strict=False) if layer not in layers[shared:]
                )
    return frozenset()


def emptied(archive: IO[bytes], files: frozenset[str]) -> Iterator[bytes]:
    """Yield the archive in parts, with the contents of these files removed. Podman requires the files to exist."""
    with tarfile.open(fileobj=archive, mode="r|", bufsize=CHUNK) as tar:
        for member in tar:
            content = tar.extractfile(member) if member.isfile() and member.name not in files else None
            if content is None:
                member.size = 0
                member.pax_headers = {key: value for key, value in member.pax_headers.items() if key != "size"}
            yield member.tobuf()
            while content is not None and (part := content.read(CHUNK)):
                yield part
            if padding := -member.size % tarfile.BLOCKSIZE:
                yield bytes(padding)
    yield bytes(2 * tarfile.BLOCKSIZE)
