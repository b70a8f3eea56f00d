"""The contract of image stores: their stand-ins pass the same tests as Docker and Podman.

`.ci/engines` runs Docker's classic store, and `RAFTYARD_IMAGE_STORE=containerd .ci/newest-engines` its other one.
"""

import os
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import pytest
from engine_case import engine_socket
from image_registry import REGISTRY, running_registry
from image_store import KINDS, ImageStore, Registry

from raftyard.actors.runtimes.containers.client.api import EngineApi, EngineFailure
from raftyard.actors.runtimes.containers.images.names import build_mark, split
from raftyard.actors.runtimes.containers.images.store import Images
from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.actors.state.specs.service import ServiceSpec

BUILT, PULLED = "shop-web:latest", f"{REGISTRY}/team/app:1"
COMPOSE = {"com.docker.compose.project": "shop"}


class Machine:
    """What users do with an engine, and the part of Raftyard that manages its images."""

    def __init__(self, api: Any, folder: Path) -> None:
        self.api, self.images = api, Images(api, folder / "images.json")

    def inspect(self, reference: str) -> dict[str, Any] | None:
        with suppress(EngineFailure), self.api.client() as client:
            return client.inspect_image(reference)
        return None

    def tag(self, image: str, name: str) -> None:
        with self.api.client() as client:
            client.tag(image, *split(name))

    def remove(self, reference: str) -> None:
        with self.api.client() as client:
            client.remove_image(reference)

    def pull(self, name: str) -> str:
        with self.api.client() as client:
            list(client.pull(*split(name), stream=True, decode=True))
        return self.inspect(name)["Id"]

    def pin(self, image: str, name: str = "", **spec: Any) -> str:
        """With a `name`, the image is already pinned."""
        return self.images.pin(ServiceSpec(image=image, **spec), lambda progress: None, name, name and image)

    def deploy(self, name: str, content: str) -> str:
        """What `raftyard up` does for a service with `build`."""
        self.build(name, content, is_attested=False)
        return self.pin(name, force_update=build_mark(self.inspect(name)))

    def prune(self, *needed: str) -> None:
        self.images.prune(frozenset(needed))


class StandIn(Machine):
    def build(self, name: str, content: str, labels: dict | None = None, *, is_attested: bool = True) -> str:
        self.api.build(name, content, labels, is_attested=is_attested)
        return self.inspect(name)["Id"]

    def publish(self, name: str, content: str) -> None:
        self.api.registry.images[name] = content

    def stop_registry(self) -> None:
        self.api.registry.is_there = False

    def create_container(self, id: str) -> None:
        self.api.in_use.add(self.api.content_of(id))

    def remove_containers(self) -> None:
        self.api.in_use.clear()


class Engine(Machine):
    def __init__(self, url: str, folder: Path) -> None:
        super().__init__(EngineApi(url), folder)
        self._folder, self._registry = folder, ExitStack()
        self._containers: list[str] = []
        self._before = self._list_images()

    def _docker(self, *words: str, stdin: str = "", **variables: str) -> str:
        """BuildKit is used where Docker's client has it by default: beside the containerd store."""
        variables |= {"DOCKER_HOST": self.api.url, "DOCKER_BUILDKIT": str(int(self.api.has_containerd_store))}
        return subprocess.check_output(["docker", *words], input=stdin, env=os.environ | variables, text=True)

    def _list_images(self) -> set[str]:
        with self.api.client() as client:
            return set(client.images(quiet=True))

    def build(self, name: str, content: str, labels: dict | None = None, *, is_attested: bool = True) -> str:
        pairs = " ".join(map("=".join, {"content": f"{self._folder}/{content}", **(labels or {})}.items()))
        dockerfile, without = f"FROM busybox:1\nLABEL {pairs}\n", str(int(not is_attested))
        self._docker("build", "--quiet", "--tag", name, "-", stdin=dockerfile, BUILDX_NO_DEFAULT_ATTESTATIONS=without)
        return self.inspect(name)["Id"]

    def publish(self, name: str, content: str) -> None:
        self._registry.enter_context(running_registry(self._folder))
        self.build(name, content)
        self._docker("push", "--quiet", name)
        self.remove(name)

    def stop_registry(self) -> None:
        self._registry.close()

    def create_container(self, id: str) -> None:
        self._containers.append(self._docker("create", id, "true").strip())

    def remove_containers(self) -> None:
        while self._containers:
            self._docker("rm", self._containers.pop())

    def close(self) -> None:
        self.stop_registry()
        self.remove_containers()
        for id in self._list_images() - self._before:
            with suppress(EngineFailure), self.api.client() as client:
                client.remove_image(id, force=True)


REAL = [
    pytest.param(
        "docker", marks=[pytest.mark.engines, pytest.mark.image_store, pytest.mark.release("long-engine-tests")]
    ),
    pytest.param("podman", marks=[pytest.mark.engines, pytest.mark.release("other-engines")]),
]


@pytest.fixture(params=[*(f"stand-in-{kind}" for kind in KINDS), *REAL])
def machine(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Machine]:
    if request.param in ("docker", "podman"):
        engine = Engine(engine_socket(request.param), tmp_path)
        yield engine
        engine.close()
    else:
        yield StandIn(ImageStore(request.param.removeprefix("stand-in-"), Registry()), tmp_path)


def test_only_the_containerd_store_loses_an_image_when_its_name_is_built_again(machine: Machine) -> None:
    first = machine.build(BUILT, "one")
    machine.create_container(first)
    machine.build(BUILT, "two")
    assert (machine.inspect(first) is None) == machine.api.has_containerd_store


def test_an_image_stays_when_its_name_is_given_to_another_one(machine: Machine) -> None:
    first = machine.build(BUILT, "one")
    machine.tag(machine.build("other:1", "two"), BUILT)
    assert machine.inspect(first)


def test_only_the_classic_store_lists_no_digest_for_a_build(machine: Machine) -> None:
    image = machine.inspect(machine.build(BUILT, "one"))
    digests = [name.rpartition("@")[2] for name in image["RepoDigests"]]
    assert bool(digests) == (machine.api.has_containerd_store or machine.api.is_podman)
    assert (image["Id"] in digests) == machine.api.has_containerd_store


def test_an_image_goes_with_its_last_name_unless_a_container_uses_it(machine: Machine) -> None:
    id = machine.build(BUILT, "one")
    machine.tag(id, "other:1")
    machine.create_container(id)
    machine.remove(BUILT)
    with pytest.raises(EngineFailure):
        machine.remove("other:1")
    machine.remove_containers()
    machine.remove("other:1")
    assert machine.inspect(id) is None


@pytest.mark.parametrize("name", [BUILT, f"{REGISTRY}/team/built:1"])
def test_builds_are_pinned_by_their_ids_and_stay_for_as_long_as_they_are_needed(machine: Machine, name: str) -> None:
    first, second = machine.deploy(name, "one"), machine.deploy(name, "two")
    latest = machine.build(name, "undeployed")
    machine.prune(first, second)
    assert [machine.pin(pinned, name) for pinned in (first, second)] == [first, second]
    assert first.startswith("sha256:")
    machine.prune(second)
    assert machine.inspect(second) and not machine.inspect(first)
    machine.prune()
    assert not machine.inspect(second)
    assert len(machine.inspect(latest)["RepoTags"]) == 1


def test_the_latest_build_stays_with_nothing_but_its_name(machine: Machine) -> None:
    pinned = machine.deploy(BUILT, "one")
    machine.prune()
    [name] = machine.inspect(pinned)["RepoTags"]
    assert name.endswith(BUILT)


def test_an_old_build_stays_until_its_last_container_is_gone(machine: Machine) -> None:
    first = machine.deploy(BUILT, "one")
    machine.create_container(first)
    machine.deploy(BUILT, "two")
    machine.prune()
    assert machine.inspect(first)
    machine.remove_containers()
    machine.prune()
    assert not machine.inspect(first)


@pytest.mark.parametrize(("labels", "is_attested"), [(None, True), (COMPOSE, True), (None, False)])
def test_a_build_of_the_user_is_no_image_of_docker_hub(machine: Machine, labels: dict, is_attested: bool) -> None:
    first = machine.build(BUILT, "one", labels, is_attested=is_attested)
    pinned = machine.pin(BUILT)
    second = machine.build(BUILT, "two", labels, is_attested=is_attested)
    newest = machine.images.newest(ServiceSpec(image=BUILT), lambda progress: None, pinned)
    if not machine.api.is_podman:  # Its Docker API leaves no trace of a build.
        assert (pinned, newest, machine.pin(pinned, BUILT)) == (first, second, first)
    assert machine.inspect(first) and newest != pinned


@pytest.mark.parametrize("is_pulled_by_user", [False, True])
def test_an_image_from_a_registry_survives_a_build_under_its_name(machine: Machine, is_pulled_by_user: bool) -> None:
    if is_pulled_by_user and machine.api.is_podman:
        pytest.skip("Podman forgets the digest of an image that has lost its name, and only our pulls are recorded")
    machine.publish(PULLED, "one")
    if is_pulled_by_user:
        machine.pull(PULLED)
    pinned, id = machine.pin(PULLED), machine.inspect(PULLED)["Id"]
    assert pinned.startswith(f"{REGISTRY}/team/app@sha256:")
    machine.stop_registry()
    machine.build(PULLED, "two")
    machine.prune(pinned)
    assert machine.inspect(machine.pin(pinned, PULLED))["Id"] == id
    assert machine.inspect(machine.images.name_here(pinned))["Id"] == id


def test_only_images_that_raftyard_has_pulled_are_removed(machine: Machine) -> None:
    machine.publish(PULLED, "one")
    id = machine.inspect(machine.pin(PULLED))["Id"]
    machine.prune()
    assert not machine.inspect(id)
    machine.pull(PULLED)
    machine.pin(PULLED)
    machine.prune()
    assert machine.inspect(id)["RepoTags"] == [PULLED]


def test_no_registry_is_asked_for_a_build_that_is_gone(machine: Machine) -> None:
    first = machine.deploy(BUILT, "one")
    machine.prune(machine.deploy(BUILT, "two"))
    with pytest.raises(EngineRefused, match="is not on this machine, and no registry has it"):
        machine.pin(first, BUILT)
