"""Reads the configuration and the layers of an image from the archive of `docker save`."""

import gzip
import json
import posixpath
import tarfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from tempfile import TemporaryFile, gettempdir
from typing import IO, Any

from raftyard.actors.projects.errors import ProjectError
from raftyard.actors.runtimes.containers.client.api import EngineApi, refusing
from raftyard.actors.runtimes.containers.images.archives import saved_image
from raftyard.actors.runtimes.containers.images.layers import layers_of
from raftyard.actors.runtimes.containers.images.names import normalized_platform
from raftyard.actors.runtimes.image_uploads import digest_of
from raftyard.actors.runtimes.interface import EngineAway, EngineRefused

_BLOCK = 1 << 18
_MAX_JSON_BYTES = 1 << 20
_GZIP, _ZSTD = b"\x1f\x8b", b"\x28\xb5\x2f\xfd"
_FASTEST = 1


class SavedImage:
    """The `inspected` image in an archive from `docker save`, which may also contain its variants for other platforms.
    Raises ProjectError."""

    def __init__(self, name: str, archive: IO[bytes], inspected: dict[str, Any]) -> None:
        self.name = name
        self._tar = tarfile.TarFile(fileobj=archive)
        for config, files in self._list_manifests():
            self.config = self._open(config).read()
            if _is_config_of(inspected, json.loads(self.config)):
                self.id = digest_of(self.config)
                self._files = files
                return
        raise ProjectError(f"the engine has not saved all layers of {name}; pull its base image, and build it again")

    def measure_layers(self, first: int) -> list[int]:
        """Return the uncompressed sizes of the layers from this position on."""
        files = map(self._open, self._files[first:])
        return [(gzip.GzipFile(fileobj=file) if self._is_compressed(file) else file).seek(0, 2) for file in files]

    def compress_layers(self, first: int) -> Iterator[tuple[bytes, float]]:
        """Yield the layers from this position on in gzip format, with the fraction that has been read."""
        files = [*map(self._open, self._files[first:])]
        done = 0
        total = sum(file.seek(0, 2) for file in files)
        for file in files:
            deflater = None if self._is_compressed(file) else zlib.compressobj(_FASTEST, wbits=16 + zlib.MAX_WBITS)
            for block in iter(partial(file.read, _BLOCK), b""):
                done += len(block)
                yield block if deflater is None else deflater.compress(block), done / total
            if deflater is not None:
                yield deflater.flush(), done / total

    def _is_compressed(self, file: IO[bytes]) -> bool:
        file.seek(0)
        start = file.read(len(_ZSTD))
        file.seek(0)
        if start == _ZSTD:
            why = f"{self.name} has a layer in zstd format, which cannot be uploaded"
            raise ProjectError(f"{why}; push the image to a registry, and replace `build` with `image`")
        return start.startswith(_GZIP)

    def _list_manifests(self) -> Iterator[tuple[str, list[str]]]:
        """Yield the files of each complete image: its configuration, and its layers."""
        names = set(self._tar.getnames())
        for member in self._tar:
            match self._read_json(member):
                case [{"Config": str(config), "Layers": layers}, *_] if member.name == "manifest.json":
                    files = [*map(posixpath.normpath, layers or ())]
                case {"config": {"digest": str(digest)}, "layers": list(layers)}:
                    config = _blob(digest)
                    files = [_blob(layer["digest"]) for layer in layers]
                case _:
                    continue
            if names.issuperset((config, *files)):
                yield config, files

    def _read_json(self, member: tarfile.TarInfo) -> Any:
        if member.isfile() and member.size <= _MAX_JSON_BYTES:
            with suppress(ValueError):
                return json.loads(self._open(member.name).read())
        return None

    def _open(self, name: str) -> IO[bytes]:
        file = self._tar.extractfile(name)
        assert file is not None
        return file


def _is_config_of(inspected: dict[str, Any], config: dict[str, Any]) -> bool:
    """Check whether a configuration belongs to the inspected image. The platform is compared as well as the layers,
    because an image that only copies files has the same layers on all platforms."""
    layers = tuple(config.get("rootfs", {}).get("diff_ids") or ())
    if layers != layers_of(inspected):
        return False
    processors = {normalized_platform(f"/{name}") for name in (config.get("architecture"), inspected["Architecture"])}
    variants = {config.get("variant"), inspected.get("Variant")} - {None, ""}
    return len(processors) == 1 and len(variants) <= 1


@contextmanager
def save_image(engine: EngineApi, name: str, inspected: dict[str, Any]) -> Iterator[SavedImage]:
    """Save an image to a temporary file, because the list of its layers comes last. Raises ProjectError."""
    with TemporaryFile(prefix="raftyard-") as file:
        try:
            with refusing(engine) as client, saved_image(client, inspected["Id"]) as answer:
                for block in answer.iter_content(_BLOCK):
                    _write(file, block, name)
            file.seek(0)
            saved = SavedImage(name, file, inspected)
        except (EngineAway, EngineRefused, tarfile.TarError) as error:
            raise ProjectError(f"{name} cannot be read from the engine: {error}") from None
        yield saved


def _write(file: IO[bytes], block: bytes, name: str) -> None:
    try:
        file.write(block)
        file.flush()
    except OSError as error:
        why = f"{name} cannot be saved in {gettempdir()}: {error.strerror}"
        raise ProjectError(f"{why}; set TMPDIR to a directory with room for the image") from None


def _blob(digest: str) -> str:
    return f"blobs/{digest.replace(':', '/')}"
