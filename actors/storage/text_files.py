"""Reads text files as editors and shells save them. Windows PowerShell's `>`, for example, writes UTF-16."""

from __future__ import annotations

import json
from base64 import encodebytes
from pathlib import Path

_DER = (b"\x30\x81", b"\x30\x82", b"\x30\x77\x02\x01")
"""How certificates and keys begin in their binary form."""


def decoded(data: bytes, errors: str = "strict") -> str:
    """Decode a text file as UTF-8, unless its beginning shows that it is UTF-16 or UTF-32. Raises
    UnicodeDecodeError."""
    return data.decode(json.detect_encoding(data), errors)


def read_text(path: Path) -> str:
    """Read and decode a file, with any kind of line ends. Raises OSError, UnicodeDecodeError."""
    return with_newlines(decoded(path.read_bytes()))


def read_pem(path: Path, label: str = "CERTIFICATE") -> str:
    """Read the ASCII characters of a PEM file, whose comments may have any encoding. A binary file (DER) becomes a
    block with this label. Raises OSError."""
    data = path.read_bytes()
    if data.startswith(_DER):
        return f"-----BEGIN {label}-----\n{encodebytes(data).decode()}-----END {label}-----\n"
    # Without its zeros, UTF-16 is ASCII. This also works for files in different encodings that were joined.
    return with_newlines(data.replace(b"\0", b"").decode("ascii", "ignore"))


def with_newlines(text: str) -> str:
    """Replace the line ends of Windows and old Macs."""
    return text.replace("\r\n", "\n").replace("\r", "\n")
