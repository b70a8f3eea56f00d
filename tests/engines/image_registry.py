"""A registry for images on this machine."""

import json
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from waiting import until

REGISTRY = "127.0.0.1:5000"
"""Podman takes it without TLS because `.ci/engines` tells it so."""


@contextmanager
def running_registry(folder: Path, **more: Any) -> Iterator[None]:
    """`more` are further settings."""
    if not shutil.which("docker-registry"):
        pytest.skip("docker-registry is not installed")
    storage = {"filesystem": {"rootdirectory": str(folder / "registry")}}
    settings = {"version": 0.1, "storage": storage, "http": {"addr": REGISTRY}} | more
    (folder / "registry.yml").write_text(json.dumps(settings))
    with subprocess.Popen(["docker-registry", "serve", folder / "registry.yml"], stderr=subprocess.DEVNULL) as server:
        try:
            until(lambda: not subprocess.run(["curl", "-so", "/dev/null", f"http://{REGISTRY}/v2/"]).returncode)
            yield
        finally:
            server.terminate()
