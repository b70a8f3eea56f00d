"""The keys that tune containers, mounts and networks, from a Compose file to the request for the engine.

`engines/test_twin_facts.py` compares the results with Docker Compose.
"""

import msgspec
import pytest
from wanted_replicas import wanted

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.writer import compose_file
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.runtimes.containers.access.policy import Policy, permitted
from raftyard.actors.runtimes.containers.endpoints import read_endpoint
from raftyard.actors.runtimes.containers.engine_features import check_features
from raftyard.actors.runtimes.containers.images.healthcheck import with_times
from raftyard.actors.runtimes.containers.labels import WARNINGS
from raftyard.actors.runtimes.containers.podman import for_podman
from raftyard.actors.runtimes.containers.request_body import EngineFacts, build_request
from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.actors.runtimes.processes.launch_spec import refuse_what_needs_a_container
from raftyard.actors.scheduling.replacement import can_run_twice
from raftyard.actors.state.access.admin_parts import admin_parts
from raftyard.actors.state.rules import Rules
from raftyard.actors.state.services.temporary import spec_beside
from raftyard.actors.state.specs.containers import Healthcheck
from raftyard.actors.state.specs.databases.files import find_database_files
from raftyard.actors.state.specs.service import list_mac_addresses
from raftyard.actors.state.specs.volumes import Owner
from raftyard.actors.state.values.commands import rules_for

MAC = "02:00:00:00:00:0a"
DISK = {"path": "/dev/sda", "rate": "1mb"}
SUBPATH = {"type": "volume", "source": "data", "target": "/data", "volume": {"subpath": "app/"}}
BOUND = {"data": {"driver_opts": {"type": "none", "o": "bind", "device": "/srv"}}}


def bind(recursive):
    return {"type": "bind", "source": "/srv", "target": "/srv", "read_only": True, "bind": {"recursive": recursive}}


HARMLESS = [
    {"cpu_shares": "512"},
    {"cpu_period": 50_000, "cpu_quota": 25_000},
    {"mem_swappiness": "10"},
    {"oom_score_adj": 500},
    {"storage_opt": {"size": "1G"}},
    {"blkio_config": {"weight": 300, "device_read_bps": [DISK]}},
    {"mac_address": MAC},
    {"pull_policy": "daily"},
    {"healthcheck": {"interval": "2s"}},
    {"volumes": [SUBPATH]},
    {"volumes": ["data:/data:nocopy"]},
    {"networks": {"back": {"gw_priority": 1, "priority": -1, "interface_name": "lan0", "mac_address": MAC}}},
]
POWERFUL = [
    {"cgroup_parent": "system.slice"},
    {"cpu_rt_runtime": 400},
    {"oom_kill_disable": True},
    {"oom_score_adj": "-500"},
    {"annotations": ["org.systemd.property.Delegate=true"]},
    {"devices": ["vendor.test/disk=all"]},
    {"use_api_socket": True},
    {"volumes": [bind("writable")]},
]


def read_all(keys, **top):
    stack = read_stack("shop", {"services": {"web": {"image": "web"} | keys}} | top)
    assert stack.ignored == ()
    return dict(stack.services)


def read(keys, **top):
    return read_all(keys, **top)["shop_web"]


def request(keys, devices=(), **facts):
    return build_request(msgspec.structs.replace(wanted(), spec=read(keys), devices=devices), EngineFacts(**facts))


@pytest.mark.parametrize("keys", HARMLESS + POWERFUL, ids=str)
def test_a_key_waits_until_all_hosts_know_it_and_is_written_back(keys):
    specs = read_all(keys)

    assert rules_for(specs["shop_web"]) == Rules.ENGINES_GET_ALL_KEYS
    assert dict(read_stack("shop", compose_file("shop", specs)).services) == specs


@pytest.mark.parametrize("keys", HARMLESS, ids=str)
def test_a_key_that_only_concerns_its_service_needs_no_permission(keys):
    spec = read(keys)

    assert permitted(spec, Policy()) == spec
    assert list(admin_parts(spec, {})) == []


@pytest.mark.parametrize("keys", POWERFUL, ids=str)
def test_a_key_with_power_over_the_host_needs_a_permission_and_an_administrator(keys):
    spec = read(keys)

    with pytest.raises(EngineRefused, match="not allowed"):
        permitted(spec, Policy(mounts=("/srv",)))
    assert permitted(spec, Policy(privileged=True))
    assert list(admin_parts(spec, {}))


@pytest.mark.parametrize(
    ("keys", "path"),
    [
        ({"cpus": 1, "cpu_quota": 25_000}, "cpu_quota"),
        ({"cpu_period": 5}, "cpu_period"),
        ({"oom_score_adj": -1_001}, "oom_score_adj"),
        ({"memswap_limit": "1g"}, "memswap_limit"),
        ({"isolation": "hyperv"}, "isolation"),
        ({"mac_address": "02:00"}, "mac_address"),
        ({"pull_policy": "hourly"}, "pull_policy"),
        ({"pull_policy": "every_day"}, "pull_policy"),
        ({"blkio_config": {"device_read_bps": [DISK | {"rate": "fast"}]}}, "blkio_config.device_read_bps[0].rate"),
        ({"networks": {"back": {"gw_priority": "high"}}}, "networks.back.gw_priority"),
        ({"networks": {"back": {"link_local_ips": ["near"]}}}, "networks.back.link_local_ips"),
        ({"volumes": [SUBPATH | {"volume": {"subpath": "a/../../b"}}]}, "volumes[0].volume.subpath"),
        ({"volumes": [{"target": "/a", "volume": {"labels": {"raftyard.home": "b"}}}]}, "volumes[0].labels"),
    ],
    ids=str,
)
def test_a_value_that_cannot_work_is_refused_with_its_path(keys, path):
    with pytest.raises(InvalidCall) as refusal:
        read(keys)

    assert refusal.value.path == f"$.services.web.{path}"


@pytest.mark.parametrize(
    ("keys", "interval_s"),
    [
        ({"pull_policy": "daily"}, 86_400),
        ({"pull_policy": "weekly"}, 604_800),
        ({"pull_policy": "every_1d12h"}, 129_600),
        ({"pull_policy": "refresh", "pull_refresh_after": "30m"}, 1_800),
        ({"pull_policy": "refresh"}, 0.001),
        ({"pull_refresh_after": "30m"}, 0),
        ({"pull_policy": "daily", "build": "."}, 0),
    ],
)
def test_a_pull_policy_can_be_an_interval(keys, interval_s):
    assert read(keys).engine_options.pull_interval_s == interval_s


def test_disk_weights_and_cpu_shares_reach_the_engine():
    disks = {"weight": 300, "weight_device": [{"path": "/dev/sda", "weight": 200}]}
    reserved = {"resources": {"reservations": {"cpus": 2}}}

    host = request({"blkio_config": disks, "cpu_shares": 64, "deploy": reserved}).body["HostConfig"]

    assert (host["BlkioWeight"], host["BlkioWeightDevice"]) == (300, [{"Path": "/dev/sda", "Weight": 200}])
    assert host["CpuShares"] == 64


def test_all_gpus_are_requested_without_a_reservation():
    body = request({"gpus": "all"}).body

    assert read({"gpus": "all"}).reservations.gpus == 0
    assert body["HostConfig"]["DeviceRequests"] == [{"Count": -1, "Capabilities": [["gpu"]]}]
    in_podman = for_podman(body, "Podman 5.4.0", usual_runtime="crun", profiles=None)
    assert in_podman["HostConfig"]["DeviceRequests"] == [{"Driver": "cdi", "DeviceIDs": ["nvidia.com/gpu=all"]}]


def test_a_number_of_gpus_is_reserved_and_keeps_its_capabilities():
    keys = {"gpus": [{"count": 2, "capabilities": ["video"]}]}

    assert read(keys).reservations.gpus == 2
    assert request(keys, devices=(1, 3)).body["HostConfig"]["DeviceRequests"] == [
        {"Driver": "nvidia", "DeviceIDs": ["1", "3"], "Capabilities": [["video", "gpu"]]}
    ]
    assert rules_for(read({"gpus": [{"count": 2}]})) == 0, "its spec is the same as in the previous release"


@pytest.mark.parametrize("keys", [{"mac_address": MAC}, {"networks": {"back": {"mac_address": MAC}}}])
def test_a_service_with_a_mac_address_stops_first_and_keeps_it_to_itself(keys):
    specs = read_all(keys | {"pre_start": [{"command": "migrate"}]})
    spec = specs["shop_web"]

    assert can_run_twice(read({}), Owner("shop_web")) and not can_run_twice(spec, Owner("shop_web"))
    assert list_mac_addresses(spec) == [MAC]
    assert list_mac_addresses(specs["shop_web-pre_start-0"]) == list_mac_addresses(spec_beside("web", spec)) == []


def test_the_mac_address_belongs_to_the_network_with_the_highest_priority():
    keys = {"mac_address": MAC.upper(), "networks": {"back": {}, "front": {"priority": 1}}}

    new, old = request(keys), request(keys, api=(1, 41))

    endpoints = new.body["NetworkingConfig"]["EndpointsConfig"]
    assert [(name, endpoints[name].get("MacAddress")) for name in endpoints] == [
        ("shop_front", MAC),
        ("shop_back", None),
    ]
    assert "MacAddress" not in new.body and not new.further_networks
    assert (old.body["MacAddress"], [*old.further_networks]) == (MAC, ["shop_back"])


def test_a_container_that_is_connected_again_keeps_its_own_mac_address_only():
    joined = {"IPAddress": "172.18.0.2", "GwPriority": 5, "DriverOpts": None}

    assert read_endpoint(joined | {"MacAddress": MAC}) == {"GwPriority": 5, "MacAddress": MAC}
    assert read_endpoint(joined | {"MacAddress": "02:42:ac:12:00:02"}) == {"GwPriority": 5}


@pytest.mark.parametrize(
    ("keys", "version"),
    [
        ({"volumes": [SUBPATH]}, "26"),
        ({"volumes": [bind("readonly")]}, "25"),
        ({"networks": {"back": {"interface_name": "lan0"}}}, "28.1"),
    ],
)
def test_an_engine_that_would_skip_an_essential_key_refuses_the_replica(keys, version):
    check_features(read(keys), (1, 51), is_podman=False)
    with pytest.raises(EngineRefused, match=f"needs Docker {version} "):
        check_features(read(keys), (1, 41), is_podman=False)


def test_an_engine_that_skips_another_key_says_so():
    keys = {"annotations": {"team": "shop"}}

    assert "`annotations` needs Docker 24" in request(keys, api=(1, 41)).body["Labels"][WARNINGS]
    assert request(keys).body["Labels"][WARNINGS] == ""


def test_a_subpath_of_a_bound_volume_is_a_directory_that_must_exist():
    [mount] = read({"volumes": [SUBPATH]}, volumes=BOUND).volumes

    assert (mount.source, mount.subpath, mount.must_exist) == ("/srv/app", "", True)


def test_databases_in_different_subpaths_have_different_files():
    def locate(subpath):
        mount = SUBPATH | {"target": "/var/lib/postgresql/data", "volume": {"subpath": subpath}}
        return find_database_files(read({"image": "postgres:17", "volumes": [mount]}), "shop").location

    assert (locate("one"), locate("two")) == ("shop_data/one", "shop_data/two")


def test_podman_gets_nocopy_in_the_notation_that_it_reads():
    host = request({"volumes": ["data:/data:ro,nocopy"]}, is_podman=True).body["HostConfig"]

    assert host["Binds"] == ["shop_data:/data:ro,nocopy"]


def test_no_step_fills_a_volume_with_nocopy():
    keys = {"volumes": ["data:/data:nocopy", "logs:/logs"], "pre_start": [{"image": "tool"}]}

    step = read_all(keys)["shop_web-pre_start-0"]

    assert [(mount.nocopy, mount.stays_empty) for mount in step.volumes] == [(True, True), (True, False)]


def test_a_tmpfs_that_only_holds_sent_files_keeps_its_spec():
    keys = {"volumes": [{"type": "tmpfs", "target": "/etc/site", "read_only": True}]}
    with_file = read(keys | {"configs": [{"source": "a", "target": "/etc/site/a"}]}, configs={"a": {"content": "a"}})

    assert request(keys).body["HostConfig"]["Tmpfs"] == {"/etc/site": "ro"}
    assert (read(keys).volumes[0].options, with_file.volumes[0].options) == ("ro", "")


def test_times_without_a_test_apply_to_the_check_of_the_image():
    times = read({"healthcheck": {"interval": "2s", "retries": 9}}).engine_options.check_times
    of_image = Healthcheck(test=("CMD", "true"), timeout_s=7)

    assert with_times(of_image, times) == Healthcheck(test=("CMD", "true"), interval_s=2, timeout_s=7, retries=9)
    assert with_times(None, times) is None


def test_a_process_names_the_keys_that_it_cannot_have():
    refuse_what_needs_a_container(read({"gpus": "all", "pull_policy": "daily"}))
    with pytest.raises(EngineRefused, match="cannot have cpu_shares, a subpath of data"):
        refuse_what_needs_a_container(read({"cpu_shares": 512, "volumes": [SUBPATH]}))
