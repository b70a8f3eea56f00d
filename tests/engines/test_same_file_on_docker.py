"""With Docker and Compose, what a file says about ports and networks is applied, or reported."""

import json
import re
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from engine_case import Raftyard
from moving_project import MovingProject

pytestmark = [
    pytest.mark.engines,
    pytest.mark.timeout(300),
    pytest.mark.release("takeovers"),
    pytest.mark.parametrize("raftyard", ["docker"], indirect=True),
]
MTU = "com.docker.network.driver.mtu"


@pytest.fixture
def site(raftyard: Raftyard, tmp_path: Path) -> Iterator[MovingProject]:
    with closing(MovingProject(tmp_path / "site", raftyard.environment)) as project:
        yield project


def write_file(site: MovingProject, top: dict, **services: dict) -> None:
    """Each service answers with its name."""
    for name, keys in services.items():
        keys |= {"image": "busybox:1", "restart": "always"}
        keys.setdefault("stop_signal", "SIGKILL")
        keys["command"] = f"sh -c 'echo {name} >/tmp/index.html && exec httpd -f -h /tmp'"
        keys["deploy"] = {"update_config": {"monitor": "500ms"}}
    site.write(json.dumps(top | {"services": services}))


def visit(site: MovingProject, port: int | str) -> str:
    return site.run(f"curl -sf -m 5 --noproxy * 127.0.0.1:{port}")


@pytest.mark.parametrize("direct", [(True, True), (True, False), (False, False)], ids=["docker", "mixed", "proxy"])
def test_two_services_swap_their_ports(site: MovingProject, direct: tuple[bool, bool]) -> None:
    for ports in ((16401, 16402), (16402, 16401)):
        blue, green = [{"ports": [f"{ports[i]}:80"], "x-raftyard": {"direct_ports": direct[i]}} for i in (0, 1)]
        green |= {"stop_signal": "SIGUSR2", "stop_grace_period": "3s"}  # It ignores that, and so is late.
        write_file(site, {}, blue=blue, green=green)
        site.run("raftyard up --timeout 40")
        assert [visit(site, port) for port in ports] == ["blue", "green"]


def test_a_takeover_lists_changes_by_hand_and_an_edited_network_is_reported_until_it_applies(site) -> None:
    write_file(site, {}, web={"ports": ["80"]}, worker={})
    site.run("docker compose up -d --scale worker=2")
    site.run("docker network create by-hand")
    site.run("docker network connect by-hand site-web-1")
    before, _, after = site.run("raftyard up --yes").partition("Docker Compose is running")
    site.run("docker network rm by-hand")
    assert "web: it would leave the network by-hand" in before and "1 instead of 2" in before
    assert "\n  x-raftyard: {docker_networks: true}\n" in after
    port, *_ = re.findall(r":(\d+)->80/tcp \(Docker\)", site.run("raftyard service inspect site_web"))
    assert visit(site, port) == "web"

    write_file(site, {"networks": {"default": {"driver_opts": {MTU: "1400"}}}}, web={"ports": ["80"]}, worker={})
    assert "site_default has other settings" in site.run("raftyard up --yes")
    assert "keeps its old settings" in site.run("raftyard status")
    site.run("raftyard down")
    assert "old settings" not in site.run("raftyard up") + site.run("raftyard status")
    assert site.run("docker network inspect site_default --format {{.Options}}").count(f"{MTU}:1400") == 1


@pytest.mark.parametrize("docker_networks", [True, False])
def test_a_removed_subnet_or_option_is_applied_or_reported(site: MovingProject, docker_networks: bool) -> None:
    top = {"x-raftyard": {"docker_networks": docker_networks}}
    networks = {
        "fixed": {"ipam": {"config": [{"subnet": "172.29.41.0/24"}]}},
        "local": {"driver_opts": {"com.docker.network.bridge.host_binding_ipv4": "127.0.0.1"}},
    }
    write_file(site, top | {"networks": networks}, web={"networks": [*networks]})
    assert "old settings" not in site.run("raftyard up --yes") + site.run("raftyard status")

    write_file(site, top | {"networks": dict.fromkeys(networks)}, web={"networks": [*networks]})
    site.run("raftyard up --yes")
    status = site.run("raftyard status")
    assert "site_local of site_web keeps its old settings" in status
    has_old_subnet = "172.29.41." in site.run("raftyard exec site_web.1 ip address")
    assert ("site_fixed of site_web keeps its old settings" in status) == has_old_subnet
