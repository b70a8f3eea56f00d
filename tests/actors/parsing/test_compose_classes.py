"""Every class of keys in Compose files, short and long, and the fields of a spec that it becomes."""

import msgspec
import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.errors import InvalidCall

FIXED = {"subnet": "10.5.0.0/24", "aux_addresses": {"router": "10.5.0.1"}}
TOP = {
    "name": "shop",
    "volumes": {
        "data": {"name": "shop_data"},
        "old": {"name": "old_data"},
        "theirs": {"external": True},
        "theirs_too": {"external": True, "name": "shop_theirs_too"},
        "www": {"driver": "local", "driver_opts": {"type": "none", "o": "bind", "device": "/srv/www"}},
        "nfs": {"driver_opts": {"type": "nfs", "o": "addr=nas,rw", "device": ":/data"}},
    },
    "networks": {
        "front": None,
        "proxy": {"external": True},
        "lan": {"name": "lan"},
        "back": {"internal": True, "driver": "bridge", "ipam": {}},
        "fixed": {"enable_ipv6": True, "ipam": {"driver": "default", "config": [FIXED]}},
        "house": {"driver": "macvlan", "driver_opts": {"parent": "eth0"}},
    },
    "secrets": {
        "pw": {"content": "s3cret"},
        "key": {"content": "/w==", "x-raftyard": {"is_base64": True}},
        "file": {"file": "pw.txt"},
        "far": {"external": True},
    },
    "configs": {"site": {"content": "listen 80"}},
}


def read(service, **others):
    """The one service's spec, without its defaults."""
    stack = read_stack("shop", TOP | {"services": {"web": service, **others}})
    return msgspec.json.decode(msgspec.json.encode(dict(stack.services)["shop_web"]))


def port(published, target, **more):
    return {"published": published, "target": target, "mode": "ingress", **more}


def on_failure(**more):
    return {"condition": "on-failure", "delay_s": 0.1, "max_delay_s": 60.0, "reset_s": 10.0} | more


CHECK = ["CMD-SHELL", "curl -f localhost"]
FIELDS = [
    ({"command": "serve --name 'a b'"}, "command", ["serve", "--name", "a b"]),
    ({"command": ["serve", 80]}, "command", ["serve", "80"]),
    ({"entrypoint": "/start.sh now"}, "entrypoint", ["/start.sh", "now"]),
    ({"entrypoint": []}, "entrypoint", []),
    ({"entrypoint": ""}, "entrypoint", []),
    ({"entrypoint": None, "command": None}, "entrypoint", None),
    ({"user": 1000}, "user", "1000"),
    ({"environment": {"A": 1, "B": None, "C": True}}, "env", {"A": "1", "C": "true"}),
    ({"environment": ["A=1", "B", "C="]}, "env", {"A": "1", "C": ""}),
    ({"labels": ["a=b", "c"]}, "container_labels", {"a": "b", "c": ""}),
    ({"deploy": {"labels": {"a": "b"}}}, "labels", {"a": "b"}),
    # volumes
    ({"volumes": ["data:/var/lib"]}, "volumes", [{"target": "/var/lib", "source": "data"}]),
    ({"volumes": ["/var/lib"]}, "volumes", [{"target": "/var/lib"}]),
    ({"volumes": ["old:/a"]}, "volumes", [{"target": "/a", "source": "old_data", "exact_name": True}]),
    ({"volumes": ["theirs:/a"]}, "volumes", [{"target": "/a", "source": "theirs", "external": True}]),
    (
        {"volumes": ["theirs_too:/a"]},
        "volumes",
        [{"target": "/a", "source": "shop_theirs_too", "external": True}],
    ),
    ({"volumes": ["www:/a"]}, "volumes", [{"target": "/a", "type": "bind", "source": "/srv/www", "options": "volume"}]),
    (
        {"volumes": ["/etc/a:/a:ro,z"]},
        "volumes",
        [{"target": "/a", "type": "bind", "source": "/etc/a", "read_only": True, "options": "z"}],
    ),
    (
        {"volumes": [{"type": "tmpfs", "target": "/t", "tmpfs": {"size": "64m"}}], "tmpfs": "/run:size=1g,mode=755"},
        "volumes",
        [
            {"target": "/t", "type": "tmpfs", "size_mib": 64},
            {"target": "/run", "type": "tmpfs", "size_mib": 1024, "options": "mode=755"},
        ],
    ),
    (
        {"volumes": ["nfs:/a"]},
        "volumes",
        [{"target": "/a", "source": "nfs", "driver_opts": {"type": "nfs", "o": "addr=nas,rw", "device": ":/data"}}],
    ),
    # secrets and configs
    ({"secrets": ["pw"]}, "secrets", [{"target": "/run/secrets/pw", "content": "s3cret"}]),
    (
        {"secrets": [{"source": "key", "target": "id", "mode": "0400", "uid": "5"}]},
        "secrets",
        [{"target": "/run/secrets/id", "content": "/w==", "is_base64": True, "uid": 5, "mode": 256}],
    ),
    ({"configs": ["site"]}, "configs", [{"target": "/site", "content": "listen 80"}]),
    (
        {"configs": [{"source": "site", "target": "/etc/site.conf", "mode": 0o440}]},
        "configs",
        [{"target": "/etc/site.conf", "content": "listen 80", "mode": 288}],
    ),
    # ports
    ({"ports": ["8080:80", "53:53/udp"]}, "ports", [port(8080, 80), port(53, 53, protocol="udp")]),
    ({"ports": [80, "127.0.0.1::81", ":82"]}, "ports", [port(0, 80), port(0, 81, host_ip="127.0.0.1"), port(0, 82)]),
    ({"ports": ["127.0.0.1:8080:80"]}, "ports", [port(8080, 80, host_ip="127.0.0.1")]),
    ({"ports": ["[::1]:8080:80"]}, "ports", [port(8080, 80, host_ip="::1")]),
    ({"ports": ["[::1]:80:80", "127.0.0.1:80:80"]}, "ports", [port(80, 80, host_ip="127.0.0.1")]),
    (
        {"ports": ["10.0.0.1:80:80", "127.0.0.1:80:80"]},
        "ports",
        [port(80, 80, host_ip="10.0.0.1"), port(80, 80, host_ip="127.0.0.1")],
    ),
    ({"ports": ["0.0.0.0:80:80", "[::]:80:80", "80:80"]}, "ports", [port(80, 80, host_ip="0.0.0.0")]),
    ({"ports": ["80:80", "0.0.0.0:80:80"]}, "ports", [port(80, 80, host_ip="0.0.0.0")]),
    ({"ports": ["9000-9001:80-81"]}, "ports", [port(9000, 80), port(9001, 81)]),
    ({"ports": ["9000-9005:80"], "scale": 2}, "ports", [port(9000, 80), port(9001, 80)]),
    ({"ports": [{"target": 80, "published": "80", "mode": "host"}]}, "ports", [{"published": 80, "target": 80}]),
    # networks
    ({"networks": {"default": None}}, "networks", None),
    ({"container_name": "shop-web"}, "networks", {"default": {"aliases": ["shop-web"]}}),
    ({"networks": ["front", "back"]}, "networks", {"front": {}, "back": {"internal": True}}),
    ({"networks": ["proxy", "lan"]}, "networks", {"proxy": {"external": True}, "lan": {"exact_name": True}}),
    ({"networks": {"front": {"aliases": ["www"]}}}, "networks", {"front": {"aliases": ["www"]}}),
    ({"network_mode": "host", "networks": None}, "network_mode", "host"),
    ({"network_mode": "bridge"}, "network_mode", None),
    ({"extra_hosts": ["a:10.0.0.1", "b=::1"]}, "extra_hosts", ["a=10.0.0.1", "b=::1"]),
    ({"extra_hosts": {"a": "10.0.0.1"}}, "extra_hosts", ["a=10.0.0.1"]),
    ({"dns": "1.1.1.1"}, "dns", ["1.1.1.1"]),
    (
        {"networks": {"fixed": {"ipv4_address": "10.5.0.2"}}},
        "networks",
        {"fixed": {"ipv4_address": "10.5.0.2", "enable_ipv6": True, "subnets": [FIXED]}},
    ),
    ({"networks": ["house"]}, "networks", {"house": {"driver": "macvlan", "driver_opts": {"parent": "eth0"}}}),
    ({"network_mode": "service:vpn"}, "network_mode", "service:shop_vpn"),
    ({"network_mode": "service:vpn"}, "depends_on", {"shop_vpn": "started"}),
    ({"network_mode": "container:shop-vpn-1"}, "network_mode", "service:shop_vpn"),
    ({"volumes": ["/:/host:ro,rslave", {"type": "bind", "source": "/a", "target": "/a", "bind": {"selinux": "z"}}]},
     "volumes", [{"type": "bind", "source": "/", "target": "/host", "read_only": True, "options": "rslave"},
                 {"type": "bind", "source": "/a", "target": "/a", "options": "z"}]),
    ({"pids_limit": 100}, "limits", {"pids": 100}),
    ({"deploy": {"resources": {"limits": {"pids": -1}}}}, "limits", None),
    ({"runtime": "nvidia", "dns_search": "lan", "uts": "host"}, "engine_options",
     {"runtime": "nvidia", "dns_search": ["lan"], "uts": "host"}),
    ({"pid": "host"}, "pid", "host"),
    ({"ipc": "host"}, "ipc", "host"),
    # health
    ({"healthcheck": {"test": "curl -f localhost"}}, "healthcheck", {"test": CHECK}),
    (
        {"healthcheck": {"test": CHECK, "interval": "1m", "timeout": "5s", "retries": 5, "start_period": "10s"}},
        "healthcheck",
        {"test": CHECK, "interval_s": 60.0, "timeout_s": 5.0, "retries": 5, "start_period_s": 10.0},
    ),
    ({"healthcheck": {"disable": True}}, "healthcheck", {"disable": True}),
    ({"healthcheck": {"test": ["NONE"]}}, "healthcheck", {"disable": True}),
    # what a replica may use
    ({"mem_limit": "512m", "cpus": "0.5"}, "limits", {"cpu_milli": 500, "memory_mib": 512}),
    ({"deploy": {"resources": {"limits": {"memory": "512MiB"}}}}, "limits", {"memory_mib": 512}),
    ({"mem_reservation": "1g"}, "reservations", {"memory_mib": 1024}),
    ({"gpus": "all"}, "engine_options", {"device_requests": [{"count": -1, "capabilities": ["gpu"]}]}),
    ({"gpus": [{"count": 2}]}, "reservations", {"gpus": 2}),
    ({"scale": 3}, "replicas", 3),
    ({"shm_size": "1gb"}, "shm_size_mib", 1024),
    ({"ulimits": {"nofile": 9, "core": {"soft": 1, "hard": -1}}}, "ulimits",
     {"nofile": {"soft": 9, "hard": 9}, "core": {"soft": 1, "hard": -1}}),
    # restarts
    ({}, "restart", on_failure(condition="none")),
    ({"restart": "no"}, "restart", on_failure(condition="none")),
    ({"restart": "always"}, "restart", {"delay_s": 0.1, "max_delay_s": 60.0, "reset_s": 10.0}),
    (
        {"restart": "unless-stopped"},
        "restart",
        {"delay_s": 0.1, "max_delay_s": 60.0, "reset_s": 10.0, "unless_stopped": True},
    ),
    ({"expose": [3000, "53/udp"]}, "expose", ["3000", "53/udp"]),
    ({"restart": "on-failure:3"}, "restart",
     {"condition": "on-failure", "delay_s": 0.1, "max_delay_s": 60.0, "max_attempts": 3}),
    ({"restart": "no", "deploy": {"restart_policy": {"condition": "any", "delay": "7s"}}}, "restart",
     {"delay_s": 7.0, "reset_s": 10.0}),
    # the rest
    ({"logging": {"driver": "local", "options": {"max-size": "5m", "max-file": "2"}}}, "logging",
     {"max_size_mib": 5, "max_files": 2, "driver": "local", "options": {"max-file": "2", "max-size": "5m"}}),
    ({"logging": {"driver": "fluentd", "options": {"fluentd-async": True}}}, "logging",
     {"driver": "fluentd", "options": {"fluentd-async": "true"}}),
    ({"mem_limit": "64m", "memswap_limit": "1g"}, "limits", {"memory_mib": 64, "memory_swap_mib": 1024}),
    ({"mem_limit": "64m", "memswap_limit": "-1"}, "limits", {"memory_mib": 64, "memory_swap_mib": -1}),
    ({"devices": ["/dev/dri", {"source": "/dev/a", "target": "/dev/b", "permissions": "r"}]}, "devices",
     ["/dev/dri:/dev/dri:rwm", "/dev/a:/dev/b:r"]),
    ({"platform": "linux/arm/v7"}, "placement", {"platforms": [{"os": "linux", "arch": "arm"}]}),
    ({"platform": "linux/arm/v7"}, "engine_options", {"platform": "linux/arm/v7"}),
    ({"pull_policy": "if_not_present"}, "pull_policy", None),
    ({"pull_policy": "always"}, "pull_policy", "always"),
    ({"stop_grace_period": "1m30s"}, "stop_grace_period_s", 90.0),
    ({"sysctls": ["net.core.somaxconn=1024"]}, "sysctls", {"net.core.somaxconn": "1024"}),
]  # fmt: skip


@pytest.mark.parametrize(("service", "field", "value"), FIELDS, ids=[str(one[0])[:70] for one in FIELDS])
def test_every_key_of_a_compose_file_becomes_its_field_of_the_spec(service, field, value):
    assert read({"image": "a"} | service, vpn={"image": "b"}).get(field) == value


@pytest.mark.parametrize(
    ("service", "path", "hint"),
    [
        ({"build": "."}, "build", "docker compose build"),
        ({"volumes": ["./data:/data"]}, "volumes[0].source", "raftyard stack deploy"),
        ({"volumes": [{"type": "npipe", "target": "/a"}]}, "volumes[0].type", "bind"),
        ({"secrets": ["unknown"]}, "secrets[0]", "declare it"),
        ({"network_mode": "service:vnp"}, "network_mode", "did you mean vpn?"),
        ({"network_mode": "container:vpn"}, "network_mode", "network"),
        (
            {"volumes": ["/a:/a:ro", {"type": "bind", "source": "/b", "target": "/b", "bind": {"propagation": "up"}}]},
            "volumes[1].bind.propagation",
            "rslave",
        ),
        ({"ipc": "service:vnp"}, "ipc", "did you mean vpn?"),
        ({"pid": "container:"}, "pid", "container:NAME"),
        ({"pre_stop": [{"user": "a"}]}, "pre_stop[0].command", "write command"),
        ({"restart": "sometimes"}, "restart", "unless-stopped"),
        ({"healthcheck": {"test": "x", "interval": 30}}, "healthcheck.interval", "add a unit: 30s"),
        ({"extra_hosts": ["a"]}, "extra_hosts[0]", "NAME:ADDRESS"),
    ],
)
def test_wrong_values_in_a_compose_file_are_refused_with_their_path_and_a_hint(service, path, hint):
    with pytest.raises(InvalidCall) as caught:
        read(service, vpn={"image": "b"})
    assert (caught.value.path, hint in caught.value.hint) == (f"$.services.web.{path}", True), caught.value


@pytest.mark.parametrize(
    ("service", "path"),
    [
        ({"image": "a", "secrets": ["file"]}, "$.secrets.file"),
        ({"image": "a", "secrets": ["far"]}, "$.secrets.far"),
    ],
)
def test_an_unusable_secret_is_refused_at_its_declaration(service, path):
    with pytest.raises(InvalidCall) as caught:
        read(service)
    assert caught.value.path == path


def test_a_service_that_has_to_complete_is_a_job():
    stack = read_stack(
        "shop",
        {
            "services": {
                "web": {
                    "image": "a",
                    "depends_on": {"init": {"condition": "service_completed_successfully"}},
                },
                "init": {"image": "b", "command": "true", "restart": "no"},
            }
        },
    )
    specs = dict(stack.services)
    assert (specs["shop_init"].mode, specs["shop_init"].restart.condition) == ("replicated-job", "none")
    assert specs["shop_web"].depends_on == {"shop_init": "completed"}


@pytest.mark.parametrize(
    ("service", "condition"),
    [
        ({}, "none"),
        ({"ports": ["80"]}, "on-failure"),
        ({"x-raftyard": {"domains": ["shop.example.com:80"]}}, "on-failure"),
        ({"x-raftyard": {"ports": [{"published": 80}]}}, "on-failure"),
        ({"x-raftyard": {"healthcheck": {"tcp": 80}, "restart": {"max_attempts": 2}}}, "on-failure"),
        ({"labels": {"traefik.http.routers.web.rule": "Host(`shop.example.com`)"}}, "on-failure"),
        ({"labels": {"traefik.enable": "false"}}, "none"),
        ({"x-raftyard": {"domains": ["shop.example.com:80"]}, "restart": "no"}, "none"),
        ({"x-raftyard": {"domains": ["shop.example.com:80"], "restart": {"condition": "none"}}}, "none"),
        ({"healthcheck": {"test": "true"}}, "on-failure"),
        ({"deploy": {"replicas": 2}}, "on-failure"),
        ({"ports": ["80"], "restart": "no"}, "none"),
        ({"ports": ["80"], "deploy": {"restart_policy": {"condition": "none"}}}, "none"),
    ],
)
def test_without_a_policy_only_services_that_others_need_are_restarted(service: dict, condition: str):
    specs = dict(read_stack("shop", {"services": {"web": {"image": "a"} | service}}).services)
    assert specs["shop_web"].restart.condition == condition


def test_a_service_on_which_another_depends_is_restarted():
    services = {"web": {"image": "a", "depends_on": ["db"]}, "db": {"image": "b"}}
    specs = dict(read_stack("shop", {"services": services}).services)
    assert [specs[name].restart.condition for name in ("shop_web", "shop_db")] == ["none", "on-failure"]


def test_a_link_is_a_name_of_the_other_service_and_waits_for_it():
    specs = dict(
        read_stack(
            "shop", {"services": {"web": {"image": "a", "links": ["db:database"]}, "db": {"image": "b"}}}
        ).services
    )
    assert specs["shop_db"].networks["default"].aliases == ("database",)
    assert specs["shop_web"].depends_on == {"shop_db": "started"}


def test_volumes_of_another_service_are_mounted_too():
    spec = read(
        {"image": "a", "volumes_from": ["db:ro"], "volumes": ["/own"]},
        db={"image": "b", "volumes": ["data:/d"]},
    )
    assert spec["volumes"] == [{"target": "/own"}, {"target": "/d", "source": "data", "read_only": True}]


def test_an_anonymous_volume_that_another_service_uses_is_the_same_one():
    stack = {"web": {"image": "a", "volumes_from": ["data"]}, "data": {"image": "b", "volumes": ["/var/lib/db"]}}
    specs = dict(read_stack("shop", {"services": stack}).services)
    assert specs["shop_web"].volumes == specs["shop_data"].volumes
    assert specs["shop_data"].volumes[0].source == "data_var_lib_db"
