"""Images from a registry on this machine: pulled with progress, pinned, and removed when nothing needs them."""

import base64
import io
import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from engine_case import HOME, clear, engine_socket, output, wanted
from image_copies import copy_image
from image_registry import REGISTRY, running_registry
from msgspec.structs import replace

from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import EngineRefused, PullProgress
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values.registry_logins import RegistryLogin

pytestmark = [pytest.mark.engines, pytest.mark.image_store]

IMAGE = f"{REGISTRY}/team/app:1"
SAME = f"{REGISTRY}/team/busybox:1"
"""The very image that is here as busybox:1."""
PW = "$2b$05$EJzk2sNRuwE0WuqjV90eQuX8ieaWNK8sKWVR.D6XewYuoWMVpuDpm"
"""The password `pw` as the registry's file has it (bcrypt)."""


@pytest.fixture
def registry(tmp_path: Path, containers: DockerRuntime) -> Iterator[DockerRuntime]:
    """An engine, and a registry that has IMAGE for user `ann` with the password `pw`."""
    (tmp_path / "htpasswd").write_text(f"ann:{PW}\n")
    with running_registry(tmp_path, auth={"htpasswd": {"realm": "test", "path": str(tmp_path / "htpasswd")}}):
        push(containers, IMAGE, f"FROM busybox:1\nLABEL made-by={tmp_path}\n")
        push(containers, SAME)
        yield containers


def push(engine: DockerRuntime, image: str, dockerfile: str = "") -> None:
    """Make an image that only the registry has."""
    name, _, tag = image.rpartition(":")
    login = {"username": "ann", "password": "pw"}
    with engine._api.client() as client:
        if dockerfile:
            list(client.build(fileobj=io.BytesIO(dockerfile.encode()), tag=image, rm=True))
        else:
            client.tag("busybox:1", name, tag)
        pushed = list(client.push(name, tag, stream=True, decode=True, auth_config=login))
        assert not any("error" in line for line in pushed), pushed
        client.remove_image(image)


def test_an_image_is_pulled_with_the_users_credentials_pinned_and_pruned(
    registry: DockerRuntime, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
):
    (tmp_path / "docker").mkdir()
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path / "docker"))
    told: list[PullProgress] = []
    with pytest.raises(EngineRefused, match=f"image {IMAGE} cannot be pulled"):
        registry.images.pin(ServiceSpec(image=IMAGE), told.append)

    # The user logs in while the program runs.
    auth = base64.b64encode(b"ann:pw").decode()
    (tmp_path / "docker" / "config.json").write_text(json.dumps({"auths": {REGISTRY: {"auth": auth}}}))
    pinned = registry.images.pin(ServiceSpec(image=IMAGE), told.append)
    assert pinned.startswith(f"{REGISTRY}/team/app@sha256:")
    assert registry.images.pin(ServiceSpec(image=pinned, pull_policy="never"), told.append) == pinned

    id = registry.create(wanted(1, "true", kind="container", image=pinned))
    registry.prune(frozenset({pinned}))
    registry.prune(frozenset())
    assert has(registry, pinned), "a container has it"
    registry.remove(id)
    registry.prune(frozenset())
    assert not has(registry, pinned)

    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    login = RegistryLogin(registry=REGISTRY, username="ann", password="pw")
    if not registry._api.is_podman:
        with pytest.raises(EngineRefused, match="(?i)unauthorized"):
            registry.images.check_login(replace(login, password="wrong"))
    registry.images.check_login(login)
    with pytest.raises(EngineRefused, match=f"image {IMAGE} cannot be pulled"):
        registry.images.pin(ServiceSpec(image=IMAGE), told.append)
    assert registry.images.use_logins({REGISTRY: login})
    assert registry.images.pin(ServiceSpec(image=IMAGE), told.append) == pinned

    registry.images.pin(ServiceSpec(image=SAME), told.append)
    registry.prune(frozenset())
    assert not has(registry, SAME)
    assert has(registry, "busybox:1"), "this home never pulled it"


def has(engine: DockerRuntime, image: str) -> bool:
    return engine.images.find(image, "") is not None


@pytest.mark.release("other-engines")
def test_an_image_is_found_by_its_id_after_a_copy_from_docker_to_podman_and_back(
    containers: DockerRuntime, tmp_path: Path
):
    other = next(engine_socket(name) for name in ("docker", "podman") if engine_socket(name) != containers.address)
    target = DockerRuntime(other, HOME, tmp_path / "other")
    dockerfile = f"FROM busybox:1\nLABEL made-by={tmp_path}\n"
    with containers._api.client() as client:
        list(client.build(fileobj=io.BytesIO(dockerfile.encode()), tag="copied:1", rm=True))
    found = containers.images.find("copied:1", containers.images.platform)
    assert found is not None
    assert containers.images.find("copied:1", "linux/s390x") is None
    try:
        copy_image(containers, target, found.id)
        assert target.images.find(found.id, target.images.platform)
        assert not has(target, "copied:1"), "names belong to the users of a machine"
        target.prune(frozenset({found.id}))
        assert has(target, found.id)
        target.prune(frozenset())
        assert not has(target, found.id)
        with pytest.raises(EngineRefused, match="0000"):
            copy_image(containers, target, f"sha256:{'0' * 64}")
    finally:
        clear(target)
        with containers._api.client() as client:
            client.remove_image("copied:1")


def test_a_copy_leaves_out_the_layers_that_the_other_engine_has(containers: DockerRuntime, tmp_path: Path):
    other = next(engine_socket(name) for name in ("docker", "podman") if engine_socket(name) != containers.address)
    target = DockerRuntime(other, HOME, tmp_path / "other")
    base = "FROM busybox:1\nRUN head -c 5000000 /dev/urandom >/large\n"
    sizes = []
    try:
        for release in (1, 2):
            with containers._api.client() as client:
                dockerfile = f"{base}RUN echo {release} >/release\n".encode()
                list(client.build(fileobj=io.BytesIO(dockerfile), tag=f"copied:{release}", rm=True))
            found = containers.images.find(f"copied:{release}", "")
            assert found is not None
            sizes.append(copy_image(containers, target, found.id, target.images.shared_layers(found.layers)))
            base = "FROM copied:1\n"
        assert sizes[0] > 5_000_000
        assert sizes[1] > 5_000_000 if target._api.has_containerd_store else sizes[1] < 250_000
        id = target.create(wanted(1, "sh", "-c", "cat /release; wc -c </large", kind="container", image=found.id))
        assert output(target, id) == ["2", "5000000"]
    finally:
        clear(target)
        with containers._api.client() as client:
            for release in (2, 1):
                client.remove_image(f"copied:{release}")


def test_a_local_image_is_pinned_by_its_id_or_name(containers: DockerRuntime):
    pinned = containers.images.pin(ServiceSpec(image="busybox:1"), lambda progress: None)
    assert "sha256:" in pinned
    assert containers.create(wanted(1, "true", kind="container", image=pinned))


def test_pull_policy_never_refuses_what_is_not_here(containers: DockerRuntime):
    with pytest.raises(EngineRefused, match="image nosuch is not on this machine, and its pull_policy is `never`"):
        containers.images.pin(ServiceSpec(image="nosuch", pull_policy="never"), lambda progress: None)
