"""The logs, swap and image name of new containers, and what the engine makes of them."""

import pytest
from fake_engine import FakeEngine, wanted
from msgspec.structs import replace

from raftyard.actors.runtimes.containers.images.identity import ImageIdentity, _select_manifest
from raftyard.actors.runtimes.containers.request_body import EngineFacts, build_request
from raftyard.actors.state.specs.containers import Logging
from raftyard.actors.state.specs.service import Limits
from raftyard.actors.state.values.like_compose import LikeCompose

OURS = {"max-size": "10m", "max-file": "3"}
PINNED, OTHER = f"sha256:{'ab' * 32}", f"sha256:{'cd' * 32}"


def like(replica, **likeness):
    return replace(replica, image=PINNED, like_compose=LikeCompose(is_kept=True, is_single=True, **likeness))


def host_config(replica, **facts):
    return build_request(replica, EngineFacts(**facts)).body["HostConfig"]


@pytest.mark.parametrize(
    ("replica", "daemon", "driver", "options"),
    [
        (wanted(), "journald", "json-file", OURS),
        (wanted(logging=Logging(driver="syslog", options={"tag": "a"})), "json-file", "syslog", {"tag": "a"}),
        (like(wanted()), "json-file", "json-file", OURS),
        (like(wanted()), "journald", "journald", {}),
        (like(wanted(logging=Logging(options={"tag": "a"}))), "journald", "journald", {"tag": "a"}),
        (like(wanted(logging=Logging(options={"tag": "a"}))), "json-file", "json-file", OURS | {"tag": "a"}),
        (like(wanted(logging=Logging(driver="local"))), "json-file", "local", {}),
        (like(wanted(logging=Logging(max_files=2))), "journald", "json-file", OURS | {"max-file": "2"}),
        (like(wanted(), logging=Logging(driver="json-file")), "journald", "json-file", OURS),
        (like(wanted(), logging=Logging(options={"max-size": "200k"})), "json-file", "json-file", {"max-size": "200k"}),
    ],
)
def test_logs_follow_the_spec_and_then_the_daemon(replica, daemon, driver, options):
    config = host_config(replica, log_driver=daemon, lacks_log_rotation=True)
    assert config["LogConfig"] == {"Type": driver, "Config": options}


def test_podman_keeps_its_files_and_says_so():
    body = build_request(wanted(logging=Logging(driver="syslog")), EngineFacts(is_podman=True)).body
    assert body["HostConfig"]["LogConfig"] == {"Type": "json-file", "Config": OURS}
    assert "logging" in body["Labels"]["raftyard.warnings"]


@pytest.mark.parametrize(("swap_mib", "swap"), [(0, None), (-1, -1), (96, 96 << 20)])
def test_swap_is_as_under_compose(swap_mib, swap):
    assert host_config(like(wanted(limits=Limits(memory_mib=64, memory_swap_mib=swap_mib)))).get("MemorySwap") == swap


@pytest.mark.parametrize(
    ("version", "label"), [("", "index"), ("2.40.3+ds1", "index"), ("5.3.1", "index"), ("5.4.0", "arm"), ("dev", "arm")]
)
def test_the_image_label_is_what_the_users_compose_compares(version, label):
    def entry(id, architecture, kind="image"):
        platform = {"os": "linux", "architecture": architecture}
        return {"ID": id, "Kind": kind, "Available": True, "ImageData": {"Platform": platform}}

    manifests = [entry("proof", "arm64", "attestation"), entry("intel", "amd64"), entry("arm", "arm64")]
    image = ImageIdentity(id="index", manifest=_select_manifest({"Manifests": manifests}, "linux/aarch64"))
    body = build_request(like(wanted(), labels={"version": version}), EngineFacts(image=image)).body
    assert body["Labels"]["com.docker.compose.image"] == label


@pytest.fixture
def engine(tmp_path):
    with FakeEngine(tmp_path) as engine:
        yield engine


def creates(engine, image=PINNED, log_options=OURS):
    """Say what the engine makes of the next request."""
    details = {"Image": image, "HostConfig": {"LogConfig": {"Type": "json-file", "Config": log_options}}}
    engine.answers["GET /containers/.+/json"] = 200, details


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "afterwards", "images"),
    [(PINNED, PINNED, ["busybox:1"]), (OTHER, PINNED, [PINNED]), (PINNED, OTHER, ["busybox:1", PINNED])],
)
def test_an_image_is_only_named_while_the_name_means_the_pinned_one(engine, before, afterwards, images):
    engine.answers["GET /images/busybox:1/json"] = 200, {"Id": before}
    creates(engine, image=afterwards)
    runtime = engine.runtime()
    id = runtime.create(like(wanted()))
    assert [asked.body["Image"] for asked in engine.asked("POST /containers/create")] == images
    assert len(engine.asked("POST /containers/.+/start")) == 1
    assert [replica.id for replica in runtime.list_replicas()] == [id]


@pytest.mark.slow
@pytest.mark.parametrize(("of_daemon", "sent"), [({"max-size": "50m"}, [{}, {}]), ({}, [{}, OURS, OURS])])
def test_logs_are_rotated_unless_the_daemon_does_that(engine, of_daemon, sent):
    creates(engine, log_options=of_daemon)
    runtime = engine.runtime()
    runtime.create(like(wanted()))
    creates(engine, log_options=of_daemon or OURS)
    runtime.create(like(wanted(service="shop_db", task=2)))
    requests = engine.asked("POST /containers/create")
    assert [asked.body["HostConfig"]["LogConfig"]["Config"] for asked in requests] == sent


@pytest.mark.slow
def test_what_the_engine_discards_is_still_known_after_a_restart(engine):
    engine.warnings = ["Limitation discarded."]
    engine.runtime().create(wanted(limits=Limits(memory_mib=64)))
    assert [replica.warnings for replica in engine.runtime().list_replicas()] == ["Limitation discarded."]


def test_outdated_networks_have_the_label_of_version_0_6(tmp_path):
    stored = {"raftyard.outdated-networks": "shop_back shop_front"}
    networks = ("shop_back", "shop_front")
    body = build_request(wanted(), EngineFacts(outdated_networks=networks)).body
    assert stored.items() <= body["Labels"].items()

    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        runtime.create(wanted())
        engine.created()["Labels"] |= stored
        [replica] = runtime.list_replicas()
    assert replica.outdated_networks == networks
