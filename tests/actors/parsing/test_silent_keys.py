"""Nothing in a Compose file that changes behaviour is dropped without a line that says so."""

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.notes import Notes

SILENT = {
    "$.version": "Compose ignores it, too",
    "$.services.web.attach": "it only concerns the terminal of `docker compose up`",
    "$.services.web.develop": "it only concerns `docker compose watch`",
    "$.services.web.cpu_count": "only Windows uses it",
    "$.services.web.cpu_percent": "the same",
    "$.services.web.ports[0].name": "a description for people",
    "$.services.web.ports[0].app_protocol": "a description for people",
    "$.services.web.volumes[0].consistency": "only Docker Desktop uses it",
    "$.services.web.volumes[1].consistency": "the same",
    "$.services.web.volumes[2].consistency": "the same",
    "$.networks.back.attachable": "other containers can always join",
}
"""The keys that may be dropped silently, and why. No label is among them: containers and services get all of theirs."""
READ_ELSEWHERE = ("x-raftyard.backup", "x-raftyard.on_loss")

EVERY_PART = {
    "ports": [{"target": 80}],
    "networks": {"back": {}},
    "volumes": [
        {"type": "volume", "source": "data", "target": "/a"},
        {"type": "bind", "source": "/b", "target": "/b"},
        {"type": "tmpfs", "target": "/c"},
    ],
    "configs": ["site"],
    "depends_on": {"db": {}},
    "healthcheck": {"test": "true"},
    "logging": {},
    "ulimits": {"nofile": {"soft": 1}},
    "devices": [{"source": "/dev/null"}],
    "post_start": [{"command": "true"}],
    "deploy": {
        "resources": {"limits": {}, "reservations": {"devices": [{"count": 1}]}},
        "placement": {"preferences": [{"spread": "node.labels.rack"}]},
        "update_config": {},
        "restart_policy": {},
    },
}


def read(web, **top):
    parts = {"networks": {"back": {"ipam": {"config": [{}]}}}, "volumes": {"data": {}}}
    services = {"web": {"image": "web"} | web, "db": {"image": "db", "network_mode": "none"}}
    return read_stack("shop", {"services": services, "configs": {"site": {"content": "a"}}} | parts | top)


def test_only_the_listed_keys_are_dropped_silently(monkeypatch):
    found, keys = set(), Notes.keys

    def watched(notes, given, path, known, ignored=None):
        found.update(f"{path}.{key}" for key, reason in (ignored or {}).items() if not reason)
        return keys(notes, given, path, known, ignored)

    monkeypatch.setattr(Notes, "keys", watched)

    assert read(EVERY_PART).ignored == ()
    assert {path for path in found if not path.endswith(READ_ELSEWHERE) and ".db." not in path} == set(SILENT)


def test_containers_and_services_keep_all_labels():
    labels = {"caddy": "shop.test", "com.centurylinklabs.watchtower.enable": "false"}

    spec = dict(read({"labels": labels, "deploy": {"labels": labels}}).services)["shop_web"]

    assert spec.container_labels == spec.labels == labels


@pytest.mark.parametrize(
    ("web", "top", "place"),
    [
        ({"network_mode": "bridge"}, {}, "network_mode"),
        ({"depends_on": {"db": {"required": False}}}, {}, "db.required"),
        ({"volumes": ["data:/a:U"]}, {}, "volumes[0]"),
        (
            {"volumes": ["data:/a"]},
            {"volumes": {"data": {"driver_opts": {"type": "none", "o": "bind,noexec", "device": "/b"}}}},
            "driver_opts.o",
        ),
        (
            {"volumes": ["data:/a"]},
            {"volumes": {"data": {"driver_opts": {"o": "bind", "device": "/b"}, "labels": {"keep": "yes"}}}},
            "data.labels",
        ),
        ({"networks": ["back"]}, {"networks": {"back": {"enable_ipv4": False}}}, "enable_ipv4"),
    ],
)
def test_a_setting_that_is_not_followed_is_reported(web, top, place):
    ((path, _),) = read(web, **top).ignored

    assert path.endswith(place)


def test_the_defaults_that_docker_compose_writes_out_are_not_reported():
    bind = {"type": "bind", "source": "/b", "target": "/b", "bind": {"create_host_path": True}}
    web = {"volumes": [bind, "data:/a:rw,cached"], "depends_on": {"db": {"required": True}}, "networks": ["back"]}

    assert read(web, networks={"back": {"enable_ipv4": True, "ipam": {"driver": "default"}}}).ignored == ()
