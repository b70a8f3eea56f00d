"""Builds the images of the applications in this folder, from the files that `build-images` has made."""

import os
import subprocess
from pathlib import Path

from yard_process import ROOT

MONTH = Path(__file__).parent
IMAGES = {
    "shop": {"nginx:1.22": "nginx", "shop:1": "app"},
    "blog": {"mariadb:10.11": "mariadb", "wordpress:6.1": "wordpress"},
    "kiosk": {"kiosk:1": "app"},
}


def run_docker(*words: object) -> bytes:
    engine = {"DOCKER_HOST": os.environ["RAFTYARD_TEST_DOCKER"], "DOCKER_BUILDKIT": "0"}
    return subprocess.run(["docker", *map(str, words)], env=os.environ | engine, check=True, capture_output=True).stdout


def build_images(*applications: str) -> list[str]:
    """Build those that the engine lacks, and return the names of all."""
    for name in applications:
        files = ROOT / "build" / "engines" / f"{name}.tar"
        assert files.exists(), f"run tests/engines/month/build-images {name} first"
        if not all(run_docker("images", "--quiet", image) for image in IMAGES[name]):
            run_docker("import", files, f"{name}-base")
            for image, folder in IMAGES[name].items():
                run_docker("build", "--tag", image, "--build-arg", "RELEASE=1", MONTH / name / folder)
    return [image for name in applications for image in IMAGES[name]]
