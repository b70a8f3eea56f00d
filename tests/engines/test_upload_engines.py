"""What engines make of uploads, without a server."""

import gzip
import io
import json
import os
import subprocess
import tarfile
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from waiting import until

from raftyard.actors.projects.loader import load
from raftyard.actors.projects.sources import Sources
from raftyard.actors.runtimes.containers.client.api import EngineApi
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.image_uploads import digest_of, read_upload
from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.projects import build
from raftyard.projects.images import upload as sending
from raftyard.projects.images.delivery import DeliveryOptions, ImageDelivery
from raftyard.projects.images.saved_image import save_image

pytestmark = [
    pytest.mark.engines,
    pytest.mark.timeout(300),
    pytest.mark.image_store,
    pytest.mark.release("long-engine-tests"),
]


def docker(runtime: DockerRuntime, *words: str) -> str:
    return subprocess.check_output(["docker", "--host", runtime.address, *words], text=True)


def test_only_a_complete_upload_adds_an_image_and_a_cleanup_removes_it(containers: DockerRuntime) -> None:
    file, content = io.BytesIO(), os.urandom(500_000)
    with tarfile.open(fileobj=file, mode="w") as tar:
        member = tarfile.TarInfo("data")
        member.size = len(content)
        tar.addfile(member, io.BytesIO(content))
    images, layer = containers.images, file.getvalue()
    layers = (*images.find("busybox:1", "").layers, digest_of(layer))
    arch = docker(containers, "inspect", "--format", "{{.Architecture}}", "busybox:1").strip()
    config = {"os": "linux", "architecture": arch, "config": {}, "rootfs": {"type": "layers", "diff_ids": layers}}
    upload, data = read_upload(json.dumps(config).encode(), (len(layer),)), gzip.compress(layer)
    found, before = images.survey(upload.id, layers, "", 0), sorted(docker(containers, "images", "-aq").split())
    assert (found.is_present, found.shared_layers) == (False, 1) and found.disk.free_mib > 0

    def send(*parts: bytes, announced=upload) -> None:
        with closing(images.receive_upload(announced, found.base)) as writer:
            for part in parts:
                writer.write(part)
            until(lambda: writer.frame(1))

    with closing(images.receive_upload(upload, found.base)) as interrupted:
        interrupted.write(data[:400_000])
    with pytest.raises(EngineRefused, match="before its last layer"):
        send(data[:400_000])
    with pytest.raises(EngineRefused, match="is not layer"):
        send(gzip.compress(layer[:9000]), announced=replace(upload, sizes=(9000,)))
    assert sorted(docker(containers, "images", "-aq").split()) == before

    send(data[:400_000], data[400_000:])
    containers.prune(frozenset([upload.id]))
    assert images.survey(upload.id, layers, "", 0).is_present
    here = images.name_here(upload.id)
    assert docker(containers, "run", "--rm", "--network=none", here, "stat", "-c", "%s", "/data") == "500000\n"
    with save_image(EngineApi(containers.address), "copy", json.loads(docker(containers, "inspect", here))[0]) as saved:
        assert saved.id == upload.id, "other hosts can get all of it"
    containers.prune(frozenset())
    assert sorted(docker(containers, "images", "-aq").split()) == before


@pytest.mark.compose
def test_an_image_is_built_for_another_processor(
    containers: DockerRuntime, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("DOCKER_HOST", containers.address)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "compose.yaml").write_text("services: {web: {build: .}}")
    (tmp_path / "Dockerfile").write_text("FROM scratch\nCOPY Dockerfile /\n")
    sources = Sources(files=("compose.yaml",))
    document = load(sources, "foreign").document
    build._build(sources, document, "foreign", build.name_images(document, "foreign"), "linux/s390x")
    image = json.loads(docker(containers, "inspect", "foreign-web"))[0]
    with save_image(EngineApi(containers.address), "foreign-web", image) as saved:
        assert image["Architecture"] == json.loads(saved.config)["architecture"] == "s390x"
    docker(containers, "rmi", "foreign-web")


def skip_without_containerd_store(runtime: DockerRuntime) -> None:
    if "io.containerd.snapshotter" not in docker(runtime, "info"):
        pytest.skip("needs the containerd image store")


def test_the_containerd_store_keeps_nothing_of_a_cancelled_upload(containers: DockerRuntime) -> None:
    skip_without_containerd_store(containers)
    root = Path(docker(containers, "info", "--format", "{{.DockerRootDir}}").strip())
    layer = os.urandom(20_000_000)
    config = {"os": "linux", "architecture": "amd64", "rootfs": {"type": "layers", "diff_ids": [digest_of(layer)]}}
    upload = read_upload(json.dumps(config).encode(), (len(layer),))

    def list_unfinished() -> list[Path]:
        return [*root.glob("containerd/*/io.containerd.content.*/ingest/*")]

    with closing(containers.images.receive_upload(upload, "")) as writer:
        writer.write(gzip.compress(layer, 0)[:15_000_000])
        until(list_unfinished)
    until(lambda: not list_unfinished())


def test_of_a_build_for_several_platforms_that_of_the_server_is_uploaded(
    containers: DockerRuntime, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    skip_without_containerd_store(containers)
    monkeypatch.setenv("DOCKER_HOST", containers.address)
    name, sent = "registry.test/team/web", []
    (tmp_path / "Dockerfile").write_text("FROM scratch\nCOPY Dockerfile /\n")
    docker(containers, "build", "--platform=linux/amd64,linux/arm64,linux/s390x", "--tag", name, str(tmp_path))
    plan = {"platform": "linux/s390x", "is_named": False, "is_present": False, "shared_layers": 0}
    monkeypatch.setattr(sending, "upload_image", lambda _client, _stack, _service, saved, *_: sent.append(saved.config))
    delivery = ImageDelivery(SimpleNamespace(ask=lambda *_: plan), "shop", DeliveryOptions())
    deployed = delivery.deliver_image(name, delivery.inspect_image(name), "web", "", is_built=True)
    assert [(json.loads(config)["architecture"], digest_of(config)) for config in sent] == [("s390x", deployed)]
    docker(containers, "rmi", name)
