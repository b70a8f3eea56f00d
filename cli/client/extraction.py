"""Extracts the files that a replica sends, and ensures that they cannot affect anything outside their destination."""

import tarfile
from pathlib import Path


def extract(archive: tarfile.TarFile, member: tarfile.TarInfo, into: Path) -> str:
    """Extract a member of an archive into a directory. Devices and links that point outside it are skipped. Returns the
    reason for skipping the member, or an empty string. Raises TarError if it would be written outside the directory."""
    try:
        archive.extract(member, into, filter="data")
    except (tarfile.AbsoluteLinkError, tarfile.LinkOutsideDestinationError, tarfile.SpecialFileError) as error:
        return str(error)
    return ""
