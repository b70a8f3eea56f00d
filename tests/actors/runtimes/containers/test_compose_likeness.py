"""The host names, exposed ports and names in networks of containers that are like Compose's."""

import pytest
from msgspec.structs import replace
from wanted_replicas import wanted

from raftyard.actors.runtimes.containers.compose_likeness import (
    find_unlinked_networks,
    needs_lasting_hostname,
    with_hostname,
)
from raftyard.actors.runtimes.containers.endpoints import endpoints
from raftyard.actors.runtimes.containers.request_body import EngineFacts, build_request, still_fits
from raftyard.actors.state.specs.containers import Mount
from raftyard.actors.state.values.like_compose import LikeCompose

DATA = Mount(target="/data", source="data")
SOCKET = Mount(type="bind", source="/var/run/docker.sock", target="/run/engine", read_only=True)


def like(replica, **likeness):
    return replace(replica, like_compose=LikeCompose(is_kept=True, **likeness))


@pytest.mark.parametrize(
    ("spec", "is_lasting"),
    [
        ({"volumes": (DATA,)}, True),
        ({"volumes": (Mount(type="bind", source="/srv/queue", target="/data"),)}, True),
        ({"volumes": (replace(DATA, read_only=True),)}, False),
        ({"volumes": (DATA,), "hostname": "rabbit"}, False),
        ({"volumes": (DATA,), "network_mode": "container:vpn"}, False),
        ({"volumes": (DATA, SOCKET)}, False),
    ],
)
def test_only_replicas_with_data_get_a_lasting_host_name(spec, is_lasting):
    assert needs_lasting_hostname(like(wanted(**spec))) == is_lasting


def test_the_host_name_is_that_of_the_container_taken_over_then_that_of_the_slot():
    known = like(wanted(), hostnames={1: "other", 2: "recorded"})
    assert with_hostname(known, "inherited").spec.hostname == "inherited"
    assert with_hostname(known, "").spec.hostname == "recorded"
    assert with_hostname(like(wanted()), "").spec.hostname == "shop-web-2"


def test_ranges_of_exposed_ports_are_expanded_and_other_texts_ignored():
    replica = like(wanted(), expose=("80", "7000-7001/udp", "http", "99999"))
    body = build_request(replica, EngineFacts()).body
    assert list(body["ExposedPorts"]) == ["80/tcp", "7000/udp", "7001/udp"]


def test_the_engine_knows_the_short_name_but_replicas_ask_the_connector():
    joined = endpoints(like(wanted(), siblings=("shop_db", "shop_web")), {"shop_default": "10.64.0.2"})
    assert joined == {"shop_default": {"Aliases": ["web"], "Links": ["shop_db:db", "shop_web:web"]}}


def test_the_engine_does_not_learn_a_name_that_an_older_replica_would_get_from_it():
    def aliases(*siblings_of_db):
        db = replace(like(wanted(), siblings=siblings_of_db), service="shop_db")
        row = build_request(db, EngineFacts()).body
        unlinked = find_unlinked_networks([row | {"NetworkSettings": {"Networks": {"shop_default": {}}}}], web)
        return endpoints(web, {"shop_default": "10.64.0.2"}, (), unlinked)["shop_default"]["Aliases"]

    web = like(wanted(), siblings=("shop_db", "shop_web"))
    assert aliases("shop_db", "shop_web") == ["web"]
    assert aliases("shop_db") == []
    web = replace(web, spec=replace(web.spec, volumes=(DATA,)))
    assert aliases("shop_db") == ["web"], "scripts have to find a service with data"


def test_a_container_is_not_started_again_once_its_mount_leads_elsewhere():
    before, after = (wanted(volumes=(Mount(type="bind", source=path, target="/data"),)) for path in ("/a", "/b"))
    details = build_request(before, EngineFacts()).body | {"NetworkSettings": {"Networks": {"shop_default": {}}}}
    assert still_fits(details, before)
    assert not still_fits(details, after)
