"""Turns an upload into the archive for `docker load`. The archive is written here, so it cannot contain names.

The classic image store and Podman do not read the file of a layer that they have. Docker's containerd image store
instead needs a manifest that refers to the layer as it is stored there, which is compressed if it was pulled.
"""

import tarfile
from collections.abc import Iterable, Iterator, Mapping
from typing import IO, Any

import msgspec

from ....programs.mirror.frames import CHUNK
from ...image_uploads import LayerStream, digest_of
from ...interface import EngineRefused, ImageUpload

_OCI = "application/vnd.oci.image"
_MAX_JSON_BYTES = 1 << 20

Descriptor = Mapping[str, Any]


class UploadArchive:
    """The archive for one upload. `stored` describes the layers that are not sent, and is None unless the engine has
    the containerd image store."""

    def __init__(self, upload: ImageUpload, stored: Iterable[Descriptor] | None) -> None:
        self._upload = upload
        self._index: dict[str, bytes] = {_path(upload.id): upload.config}
        """The metadata files that combine the layers into an image. They come last, so an interrupted upload adds
        nothing."""
        self.id = upload.id
        """The ID that the engine will give to the image."""
        if stored is None:
            self._add_classic_manifest()
        else:
            self._add_oci_manifest(stored)

    def _add_classic_manifest(self) -> None:
        upload = self._upload
        self._index |= {_path(layer): b"" for layer in upload.layers if layer not in upload.sent_layers}
        manifest = {"Config": _path(upload.id), "RepoTags": None, "Layers": [*map(_path, upload.layers)]}
        self._index["manifest.json"] = msgspec.json.encode([manifest])

    def _add_oci_manifest(self, stored: Iterable[Descriptor]) -> None:
        upload = self._upload
        sent = [_describe("layer.v1.tar", *layer) for layer in zip(upload.sent_layers, upload.sizes, strict=True)]
        config = _describe("config.v1+json", upload.id, len(upload.config))
        manifest = msgspec.json.encode(
            {"schemaVersion": 2, "mediaType": f"{_OCI}.manifest.v1+json", "config": config, "layers": [*stored, *sent]}
        )
        self.id = digest_of(manifest)
        index = {"schemaVersion": 2, "manifests": [_describe("manifest.v1+json", self.id, len(manifest))]}
        self._index[_path(self.id)] = manifest
        self._index |= {"oci-layout": b'{"imageLayoutVersion":"1.0.0"}', "index.json": msgspec.json.encode(index)}

    def convert_parts(self, parts: Iterable[bytes]) -> Iterator[bytes]:
        """Yield the archive in pieces, none of which is empty. Raises EngineRefused."""
        return filter(None, self._write_files(parts))

    def _write_files(self, parts: Iterable[bytes]) -> Iterator[bytes]:
        layers, sizes = self._upload.sent_layers, self._upload.sizes
        stream, left = LayerStream(self._upload), 0
        for index, piece in (found for part in parts for found in stream.split_part(part)):
            if layers.index(layers[index]) < index:
                continue  # A layer that occurs twice has one file.
            if not left:
                left = sizes[index]
                yield _header(_path(layers[index]), left)
            left -= len(piece)
            yield piece if left else piece + _padding(sizes[index])
        stream.check_complete()
        for name, content in self._index.items():
            yield _header(name, len(content)) + content + _padding(len(content))
        yield bytes(2 * tarfile.BLOCKSIZE)


def find_stored_layers(archive: IO[bytes], layers: tuple[str, ...]) -> list[Descriptor]:
    """Return the descriptors under which the containerd image store keeps these bottom layers of a saved image. Raises
    EngineRefused with `is_gone` if it only has them in unpacked form."""
    files: dict[str, Any] = {}
    with tarfile.open(fileobj=archive, mode="r|", bufsize=CHUNK) as tar:
        for member in tar:
            content = tar.extractfile(member) if member.isfile() and member.size <= _MAX_JSON_BYTES else None
            files[member.name] = content and _read_json(content.read())
    for manifest in files.values():
        match manifest:
            case {"config": {"digest": str(config)}, "layers": list(stored)}:
                stored = [{key: layer[key] for key in ("mediaType", "digest", "size")} for layer in stored]
                known = ((files.get(_path(config)) or {}).get("rootfs") or {}).get("diff_ids") or ()
                shared = stored[: len(layers)]
                if tuple(known[: len(layers)]) == layers and all(_path(layer["digest"]) in files for layer in shared):
                    return shared
    raise EngineRefused("the engine no longer has the files of the other layers", is_gone=True)


def _read_json(content: bytes) -> Any:
    try:
        return msgspec.json.decode(content)
    except ValueError, RecursionError, msgspec.MsgspecError:
        return None  # A small layer.


def _describe(kind: str, digest: str, size: int) -> Descriptor:
    return {"mediaType": f"{_OCI}.{kind}", "digest": digest, "size": size}


def _path(digest: str) -> str:
    return f"blobs/{digest.replace(':', '/')}"


def _header(name: str, size: int) -> bytes:
    member = tarfile.TarInfo(name)
    member.size = size
    return member.tobuf()


def _padding(size: int) -> bytes:
    return bytes(-size % tarfile.BLOCKSIZE)
