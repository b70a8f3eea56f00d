"""An unchanged `docker compose up -d` replaces nothing, although versions of Compose compare different things.

`bash .ci/long debian-twin` runs this with two of them, and with the containerd image store.
"""

import os
from contextlib import closing
from pathlib import Path

import pytest
from image_registry import REGISTRY, running_registry
from twin_project import TwinProject, TwinServer, server as server

pytestmark = [
    pytest.mark.release("debian-twin"),
    pytest.mark.engines,
    pytest.mark.compose,
    pytest.mark.image_store,
    pytest.mark.skipif(os.environ.get("RAFTYARD_IMAGE_STORE") != "containerd", reason="needs the containerd store"),
]


def assert_compose_replaces_nothing(shop: TwinProject, keys: str) -> None:
    shop.write(f"services: {{web: {{command: sleep 999, init: true, {keys}}}}}")
    shop.up()
    container = shop.inspect("shop-web-1")["Id"]
    shop.run("docker compose up -d")
    assert shop.inspect("shop-web-1")["Id"] == container


@pytest.fixture
def shop(server: TwinServer, tmp_path: Path):
    with closing(TwinProject("raftyard", tmp_path / "shop", server.environment)) as project:
        yield project


def test_a_service_with_an_env_file_keeps_its_container(shop: TwinProject) -> None:
    shop.write("COLOUR=red\n", "web.env")
    assert_compose_replaces_nothing(shop, "image: 'busybox:1', env_file: web.env")


def test_a_service_whose_image_is_an_index_keeps_its_container(shop: TwinProject, tmp_path: Path) -> None:
    """The official images of Docker Hub are indexes."""
    image = f"{REGISTRY}/web:1"
    shop.write("FROM busybox:1\n", "Dockerfile")
    with running_registry(tmp_path):
        shop.run(f"docker buildx build --provenance=true --tag {image} .")
        shop.run(f"docker push {image}")
        shop.run(f"docker rmi {image}")
        assert_compose_replaces_nothing(shop, f"image: '{image}'")
