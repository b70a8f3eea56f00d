"""A mirror from which uv downloads Python, for machines without a network.

The Python that runs the tests stands in for Astral's build. Its checksum differs, so uv also gets our list of builds.
"""

import hashlib
import json
import platform
import ssl
import sys
import tarfile
from importlib.metadata import distribution
from pathlib import Path

from wheelhouse import pack

VERSION = f"{sys.version_info.major}.{sys.version_info.minor}"
DOWNLOADED = f"/opt/raftyard/python{VERSION}"
"""Where the installer puts this Python."""
MAKE_ENVIRONMENT = f"pipx run uv venv --clear --seed --python {VERSION}"
"""The manual's command that creates `.venv`."""
MIRROR = "srv/python"
UV_SETTINGS = f"""
python-downloads-json-url = "file:///{MIRROR}/builds.json"
no-index = true
find-links = ["/{MIRROR}"]
"""
NOT_PACKED = {"__pycache__", "idlelib", "site-packages", "test"}


def offer_python(files: Path) -> None:
    """Put the mirror among the files of a machine. pip finds uv there if its `find-links` include the mirror."""
    mirror = files / MIRROR
    mirror.mkdir(parents=True)
    for name in ("pip", "uv"):
        pack(distribution(name), mirror)
    _pack_python(mirror / "python.tar.zst")
    publish_patch(files, sys.version_info.micro)
    (files / "etc/uv").mkdir(parents=True)
    (files / "etc/uv/uv.toml").write_text(UV_SETTINGS)
    # Astral's build trusts the system's authorities. The stand-in looks for them where it was built.
    authorities = files / ssl.get_default_verify_paths().openssl_cafile.lstrip("/")
    authorities.parent.mkdir(parents=True, exist_ok=True)
    authorities.symlink_to("/etc/ssl/certs/ca-certificates.crt")


def publish_patch(files: Path, patch: int) -> None:
    """Make the mirror offer its Python as this patch release."""
    mirror = files / MIRROR
    build = {
        "name": "cpython",
        "arch": {"family": platform.machine(), "variant": None},
        "os": "linux",
        "libc": "gnu",
        "major": sys.version_info.major,
        "minor": sys.version_info.minor,
        "patch": patch,
        "prerelease": "",
        "url": f"file:///{MIRROR}/python.tar.zst",
        "sha256": hashlib.sha256((mirror / "python.tar.zst").read_bytes()).hexdigest(),
        "variant": None,
    }
    key = f"cpython-{VERSION}.{patch}-linux-{platform.machine()}-gnu"
    (mirror / "builds.json").write_text(json.dumps({key: build}))


def _pack_python(archive: Path) -> None:
    def keep(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
        return None if Path(member.name).name in NOT_PACKED else member

    prefix = Path(sys.base_prefix)
    with tarfile.open(archive, "w:zst", level=1) as packed:
        for pattern in ("bin/python", "bin/python3", f"bin/python{VERSION}", f"lib/python{VERSION}", "lib/*.so*"):
            for path in sorted(prefix.glob(pattern)):
                packed.add(path, f"python/{path.relative_to(prefix)}", filter=keep)
