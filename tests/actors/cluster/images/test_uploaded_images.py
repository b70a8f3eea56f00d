"""Clients upload images: only what the cluster lacks, within limits, and without leaving anything behind."""

import gzip
import json
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import pytest
from cluster_hosts import ClusterHosts, identity
from engine_yard import EngineYard

from raftyard.actors.errors import Conflict, InvalidRequest, NotFound, NotPermitted
from raftyard.actors.messages import NOBODY, Author
from raftyard.actors.messages.uploads import MAX_UPLOAD_BYTES
from raftyard.actors.replicas.engine import cleanup
from raftyard.actors.replicas.images import keeper, upload_receiver, uploads
from raftyard.actors.requests import BeginUpload, ChangeStack, PlanUpload, SendUploadPart
from raftyard.actors.runtimes.image_uploads import digest_of
from raftyard.actors.storage.disk_space import Disk

pytestmark = pytest.mark.slow

TOKEN = Author(name="ci", stacks=("shop",), reads_all=False)


class Upload:
    """Of an image with these layers, without the `shared` lowest ones."""

    def __init__(self, ask: Callable[[Any], Any], *layers: bytes, shared: int = 0, by: Author = NOBODY) -> None:
        self.ask, self.by = ask, by
        self.layers, self.sent = tuple(map(digest_of, layers)), layers[shared:]
        rootfs = {"type": "layers", "diff_ids": self.layers}
        self.config = json.dumps({"os": "linux", "architecture": "amd64", "rootfs": rootfs}).encode()
        self.image = digest_of(self.config)

    def plan(self) -> dict[str, Any]:
        return self.ask(PlanUpload(stack="shop", image=self.image, layers=self.layers, platform="linux/amd64"))

    def begin(self, service: str = "web", stack: str = "shop", sizes: tuple[int, ...] = ()) -> Upload:
        sizes = sizes or tuple(map(len, self.sent))
        begun = self.ask(BeginUpload(stack=stack, service=service, config=self.config, layer_sizes=sizes, by=self.by))
        assert begun["image"] == self.image
        self.id = begun["id"]
        return self

    def send(self, part: int, data: bytes, stack: str = "shop") -> dict[str, Any]:
        return self.ask(SendUploadPart(stack=stack, upload=self.id, part=part, body=data, by=self.by))

    def complete(self) -> str:
        self.begin()
        for number, layer in enumerate(self.sent):
            self.send(number, gzip.compress(layer))
        assert self.send(len(self.sent), b"")["state"] == "loaded"
        return self.image


def deployment(image: str, stack: str = "shop", service: str = "web", **more: Any) -> ChangeStack:
    return ChangeStack(stack=stack, body={"services": {service: {"image": image} | more}})


@pytest.fixture
def yard(monkeypatch: pytest.MonkeyPatch) -> Iterator[EngineYard]:
    monkeypatch.setattr(keeper, "UNUSED_S", 20.0)
    monkeypatch.setattr(cleanup, "PRUNE_S", 5.0)
    monkeypatch.setattr(upload_receiver, "SILENCE_S", 30.0)
    with EngineYard(nodes=1) as made:
        made.run(2)
        yield made


def test_an_upload_runs_by_its_id_and_shares_its_layers_with_the_next(yard: EngineYard) -> None:
    first, second = Upload(yard.ask, b"base", b"one"), Upload(yard.ask, b"base", b"two", shared=1)
    assert first.plan() == {"platform": "linux/amd64", "is_named": False, "is_present": False, "shared_layers": 0}
    yard.ask(deployment(first.complete()))
    yard.until_running(1)
    assert (first.plan()["is_present"], second.plan()["is_present"], second.plan()["shared_layers"]) == (True, False, 1)
    assert second.complete() in yard.engine.images.present
    assert not yard.engine.images.names


def test_a_build_of_the_servers_own_engine_needs_no_upload(yard: EngineYard) -> None:
    yard.engine.images.build("shop-web", "sha256:1", mark=1)
    named = [yard.ask(PlanUpload(stack="shop", tag="shop-web", mark=mark))["is_named"] for mark in (1, 2)]
    assert named == [True, False]


def test_parts_can_be_repeated(yard: EngineYard) -> None:
    upload, data = Upload(yard.ask, b"layer").begin(), gzip.compress(b"layer")
    parts = [(0, data[:9]), (0, data[:9]), (2, b""), (1, data[9:]), (2, b""), (2, b"")]
    states = [(1, "receiving")] * 3 + [(2, "receiving")] + [(2, "loaded")] * 2
    assert [tuple(upload.send(*part).values()) for part in parts] == states


def test_an_interrupted_upload_leaves_nothing(yard: EngineYard) -> None:
    upload = Upload(yard.ask, b"one", b"two").begin()
    upload.send(0, gzip.compress(b"one"))
    yard.run(31)
    assert not yard.engine.images.present
    assert not [name for name in yard.system.names() if "upload" in name]
    with pytest.raises(NotFound, match="has ended"):
        upload.send(1, gzip.compress(b"two"))


def test_abandoned_attempts_do_not_block_the_next(yard: EngineYard) -> None:
    for number in range(uploads.MAX_RECEIVERS + 1):
        Upload(yard.ask, b"%d" % number, by=TOKEN).begin()
    yard.run(0.1)
    assert len([name for name in yard.system.names() if "upload" in name]) == uploads.MAX_RECEIVERS_OF_STACK


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (gzip.compress(b"other"), "is not layer"),
        (gzip.compress(b"layer and more"), "more data"),
        (gzip.compress(b"lay"), "before its last layer"),
        (b"layer", "not in gzip format"),
    ],
    ids=["other", "more", "less", "plain"],
)
def test_data_that_is_not_the_announced_image_is_refused(yard: EngineYard, data: bytes, problem: str) -> None:
    upload = Upload(yard.ask, b"layer").begin()
    with pytest.raises(Conflict, match=problem):
        upload.send(upload.send(0, data)["parts"], b"")
    assert not yard.engine.images.present


def test_the_client_learns_that_the_other_layers_have_gone(yard: EngineYard) -> None:
    upload = Upload(yard.ask, b"base", b"top", shared=1).begin()
    assert upload.send(0, gzip.compress(b"top"))["state"] == "needs-all-layers"


def test_an_upload_beyond_the_limit_is_refused_before_any_data(yard: EngineYard) -> None:
    with pytest.raises(InvalidRequest, match="an upload can have 20 GiB"):
        Upload(yard.ask, b"layer").begin(sizes=(MAX_UPLOAD_BYTES + 1,))


def test_only_uploads_that_were_never_deployed_are_removed(yard: EngineYard) -> None:
    used, unused = Upload(yard.ask, b"used").complete(), Upload(yard.ask, b"unused").complete()
    yard.run(15)
    assert list(yard.engine.images.present) == [used, unused], "a deployment has time to follow"
    yard.ask(deployment(used))
    yard.run(30)
    assert list(yard.engine.images.present) == [used]


def test_a_token_cannot_pile_up_images(yard: EngineYard, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(uploads, "MAX_UPLOAD_BYTES", 10)
    first, second, third = (Upload(yard.ask, layer, by=TOKEN) for layer in (b"first.", b"second", b"third."))
    first.complete()
    with pytest.raises(Conflict, match="before it deploys them"):
        second.begin()
    yard.ask(deployment(first.image))
    yard.run(5)
    second.complete()
    with pytest.raises(Conflict, match="before it deploys them"):
        third.begin()
    yard.run(30)
    third.complete()


def test_a_token_cannot_make_the_disk_nearly_full(yard: EngineYard) -> None:
    yard.engine.images.disk = Disk(path="/var/lib/docker", device=1, free_mib=4_000, total_mib=40_000)
    Upload(yard.ask, b"one", by=TOKEN).begin(sizes=(400 << 20,))
    with pytest.raises(Conflict, match="has 4000 MiB free, but uploads need 1600 MiB and must leave 3072 MiB"):
        Upload(yard.ask, b"two", by=TOKEN).begin(sizes=(400 << 20,))
    Upload(yard.ask, b"two").begin(sizes=(400 << 20,))
    with pytest.raises(Conflict, match="must leave 256 MiB"):
        Upload(yard.ask, b"three").begin(sizes=(1_100 << 20,))


def test_a_token_cannot_upload_for_services_that_it_may_not_change(yard: EngineYard) -> None:
    mounts = ["/var/run/docker.sock:/var/run/docker.sock"]
    services = {"root": {"image": "a", "privileged": True}, "proxy": {"image": "a", "volumes": mounts}}
    simulated = {"x-raftyard": {"runtime": "simulated"}}
    yard.ask(ChangeStack(stack="shop", body={"services": {name: one | simulated for name, one in services.items()}}))
    yard.ask(deployment("a", "shop_db", "main"))
    for service in ("root", "proxy", "db_main"):
        with pytest.raises(NotPermitted, match=f"shop_{service}"):
            Upload(yard.ask, b"layer", by=TOKEN).begin(service)
    Upload(yard.ask, b"layer", by=TOKEN).begin("new")
    foreign = Upload(yard.ask, b"layer").begin("main", "shop_db")
    with pytest.raises(NotFound):
        foreign.send(0, b"", stack="shop")


def test_any_host_passes_an_upload_to_the_one_that_lacks_least() -> None:
    with ClusterHosts(3, has_engines=True) as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        Upload(partial(hosts.ask, "b"), b"base", b"one").complete()
        upload = Upload(partial(hosts.ask, "a"), b"base", b"two", shared=1)
        assert upload.plan()["shared_layers"] == 1
        assert upload.begin().id.endswith(identity("b"))
        upload.ask = partial(hosts.ask, "c")
        upload.send(0, gzip.compress(b"two"))
        assert upload.send(1, b"")["state"] == "loaded"
        hosts.ask("a", deployment(upload.image, deploy={"mode": "global"}))
        engines = [host.engine for host in hosts.hosts.values()]
        hosts.until(lambda: all([one.state for one in engine.seen()] == ["running"] for engine in engines), 30)
