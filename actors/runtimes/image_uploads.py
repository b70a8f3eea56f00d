"""What a client sends of an image: its configuration, and the layers that the engine lacks as one gzip stream.

Nothing that the client claims is believed. The ID of an image is the digest of its configuration, which contains the
digests of its layers, and an upload has no place for a name.
"""

import re
import zlib
from collections.abc import Iterator
from hashlib import sha256

import msgspec

from ..messages.uploads import MAX_LAYERS, MAX_UPLOAD_BYTES
from ..programs.mirror.frames import CHUNK
from .interface import EngineRefused, ImageUpload

_DIGEST = re.compile("sha256:[0-9a-f]{64}")
_GZIP = 16 + zlib.MAX_WBITS


class _RootFileSystem(msgspec.Struct):
    diff_ids: tuple[str, ...] | None = None


class _Config(msgspec.Struct):
    os: str
    architecture: str
    rootfs: _RootFileSystem


def is_image_id(text: str) -> bool:
    return _DIGEST.fullmatch(text) is not None


def digest_of(data: bytes) -> str:
    return f"sha256:{sha256(data).hexdigest()}"


def read_upload(config: bytes, sizes: tuple[int, ...]) -> ImageUpload:
    """Check what a client announces. Raises EngineRefused."""
    try:
        read = msgspec.json.decode(config, type=_Config)
    except (ValueError, RecursionError, msgspec.MsgspecError) as error:
        raise EngineRefused(f"this is not the configuration of an image: {error}") from None
    layers = read.rootfs.diff_ids or ()
    if len(layers) > MAX_LAYERS or not all(map(is_image_id, layers)):
        raise EngineRefused(f"an image can have {MAX_LAYERS} layers, each with a SHA-256 digest")
    if len(sizes) > len(layers) or min(sizes, default=1) < 1:
        raise EngineRefused(f"expected a positive size for at most {len(layers)} layers")
    if sum(sizes) > MAX_UPLOAD_BYTES:
        limit = f"an upload can have {MAX_UPLOAD_BYTES >> 30} GiB"
        advice = "push the image to a registry, and replace `build` with `image`"
        raise EngineRefused(f"the new layers have {sum(sizes) >> 20} MiB, but {limit}; {advice}")
    platform = f"{read.os}/{read.architecture}"
    return ImageUpload(id=digest_of(config), config=config, platform=platform, layers=layers, sizes=sizes)


class LayerStream:
    """Splits the parts of an upload into layers, and verifies these. Its methods raise EngineRefused."""

    def __init__(self, upload: ImageUpload) -> None:
        self._upload = upload
        self._inflater = zlib.decompressobj(_GZIP)
        self._index = 0
        self._taken = 0
        self._hash = sha256()

    def split_part(self, part: bytes) -> Iterator[tuple[int, bytes]]:
        """Yield small pieces, each with the position of its layer among the layers that are sent."""
        for data in self._inflate(part):
            while data:
                index = self._index
                if index == len(self._upload.sizes):
                    raise EngineRefused("the upload has more data than it has announced")
                left = self._upload.sizes[index] - self._taken
                piece, data = data[:left], data[left:]
                self._hash.update(piece)
                self._taken += len(piece)
                if len(piece) == left:
                    self._end_layer()
                yield index, piece

    def check_complete(self) -> None:
        if self._index < len(self._upload.sizes):
            raise EngineRefused("the upload has ended before its last layer")

    def _end_layer(self) -> None:
        expected = self._upload.sent_layers[self._index]
        if f"sha256:{self._hash.hexdigest()}" != expected:
            raise EngineRefused(f"the uploaded data is not layer {expected}")
        self._index = self._index + 1
        self._taken = 0
        self._hash = sha256()

    def _inflate(self, part: bytes) -> Iterator[bytes]:
        """Decompress a part. It can expand a thousandfold, so only a little is decompressed at a time."""
        while True:
            if self._inflater.eof:  # Layers are compressed one by one.
                self._inflater = zlib.decompressobj(_GZIP)
            try:
                data = self._inflater.decompress(part, CHUNK)
            except zlib.error as error:
                raise EngineRefused(f"the upload is not in gzip format: {error}") from None
            part = self._inflater.unused_data if self._inflater.eof else self._inflater.unconsumed_tail
            if not data and not part:
                return
            yield data
