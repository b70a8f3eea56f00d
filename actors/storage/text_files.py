"""Reads text files as editors and shells save them. Windows PowerShell's `>`, for example, writes UTF-16."""

import json
import re
from base64 import encodebytes
from pathlib import Path

_NOT_PEM = re.compile(r"[^\t\n -~]")


def decoded(data: bytes, errors: str = "strict") -> str:
    """Decode a text file as UTF-8, unless its beginning shows that it is UTF-16 or UTF-32. Raises
    UnicodeDecodeError."""
    return data.decode(json.detect_encoding(data), errors)


def read_text(path: Path) -> str:
    """Read and decode a file, with any kind of line ends. Raises OSError, UnicodeDecodeError."""
    return with_newlines(decoded(path.read_bytes()))


def read_pem(path: Path, label: str = "CERTIFICATE") -> str:
    """Read the printable ASCII characters of a PEM file; others only occur around its blocks. A file without a block is
    taken as DER, and becomes a block with this label. Raises OSError."""
    data = path.read_bytes()
    text = _NOT_PEM.sub("", with_newlines(decoded(data, errors="ignore")))
    if "-----BEGIN" in text:
        return text
    return f"-----BEGIN {label}-----\n{encodebytes(data).decode()}-----END {label}-----\n"


def with_newlines(text: str) -> str:
    """Replace the line ends of Windows and old Macs."""
    return text.replace("\r\n", "\n").replace("\r", "\n")
