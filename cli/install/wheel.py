"""Packs the running program into a wheel, so that it can be installed elsewhere, whatever it was installed from."""

from base64 import urlsafe_b64encode
from hashlib import sha256
from importlib.metadata import distribution
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile, ZipInfo

from raftyard.build import read_program_files

_METADATA = {
    "METADATA": "METADATA",
    "PKG-INFO": "METADATA",
    "entry_points.txt": "entry_points.txt",
    "licenses/LICENSE": "licenses/LICENSE",
}
"""Maps the names of metadata files in an installation to their names in a wheel. A clone has PKG-INFO instead of
METADATA."""
_KIND = "Wheel-Version: 1.0\nGenerator: raftyard\nRoot-Is-Purelib: true\nTag: py3-none-any\n"


def pack_wheel(folder: Path) -> Path:
    """Write the wheel to this folder, and return its path. The same program always produces an identical file."""
    installed = distribution("raftyard")
    name = f"raftyard-{installed.version}"
    contents = dict(read_program_files())
    for here, there in _METADATA.items():
        if text := installed.read_text(here):
            contents[f"{name}.dist-info/{there}"] = text.encode()
    contents[f"{name}.dist-info/WHEEL"] = _KIND.encode()
    record = f"{name}.dist-info/RECORD"
    lines = [f"{path},sha256={_digest(data)},{len(data)}\n" for path, data in sorted(contents.items())]
    contents[record] = "".join([*lines, f"{record},,\n"]).encode()
    file = folder / f"{name}-py3-none-any.whl"
    with ZipFile(file, "w", ZIP_DEFLATED) as packed:
        for path, data in sorted(contents.items()):
            # Without the time of the file.
            packed.writestr(ZipInfo(path), data, ZIP_DEFLATED)
    return file


def _digest(data: bytes) -> str:
    return urlsafe_b64encode(sha256(data).digest()).rstrip(b"=").decode()
