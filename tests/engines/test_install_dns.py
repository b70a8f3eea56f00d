"""An installed server obtains octoDNS when a zone is added, and keeps it through an upgrade."""

import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from fresh_machine import Machine, fresh_machine
from name_servers import KEY, WHEELS, NameServer, bind, skip_without_name_servers
from network_hosts import PATIENCE_S, NetworkHost
from waiting import until
from wheelhouse import pack_requirements

from raftyard.cli.install.wheel import pack_wheel

pytestmark = [pytest.mark.engines, pytest.mark.release("long-engine-tests"), pytest.mark.timeout(600)]
ADD = "raftyard dns add shop.test --provider bind --settings-file"


@pytest.fixture
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    skip_without_name_servers()
    with fresh_machine(tmp_path_factory.mktemp("server")) as machine:
        shutil.copytree(WHEELS, machine.files / "srv")
        pack_requirements("raftyard", ("hosts", "notify"), machine.files / "srv")
        wheel = pack_wheel(machine.files / "srv").name
        machine.start()
        machine.path("/etc/pip.conf").write_text("[global]\nno-index = true\nno-compile = true\nfind-links = /srv\n")
        machine.shell(f"cd /srv && {sys.executable} -m venv venv && venv/bin/pip install ./{wheel}")
        yield machine


@pytest.fixture
def server(machine: Machine, tmp_path: Path) -> Iterator[NameServer]:
    """Its host is the machine's router, which does not forward anything."""
    host = NetworkHost(1, tmp_path / "host")
    host.shell(f"ip link add eth0 up type veth peer name eth0 netns {machine.pid}; ip address add 10.0.0.1/24 dev eth0")
    machine.shell("ip address add 10.0.0.2/24 dev eth0 && ip link set eth0 up && ip route add default via 10.0.0.1")
    with bind(host, "shop.test", ["ZONE A 203.0.113.1"]) as started:
        yield started
    host.close()


def test_a_server_behind_nat_manages_a_zone_before_and_after_an_upgrade(machine: Machine, server: NameServer) -> None:
    machine.shell("/srv/venv/bin/raftyard install --yes --set RUNTIME=process")
    machine.shell("raftyard service create web --domain shop.test --wait -- sh -c 'exec python3 -m http.server $PORT'")
    machine.path("/srv/dns.env").write_text("".join(f"{name}={value}\n" for name, value in server.settings.items()))
    assert "raftyard install --set PUBLIC_HOST=" in machine.run(f"{ADD} /srv/dns.env").stderr
    machine.shell("raftyard install --set PUBLIC_HOST=203.0.113.1")
    assert not machine.shell("find /opt/raftyard /var/lib/raftyard -name octodns")
    assert "REFUSED" in machine.run(f"sed s/raftyard/reader/ /srv/dns.env | {ADD} -").stderr
    assert "up to date" in machine.shell(f"{ADD} /srv/dns.env")

    program, records = machine.shell("readlink /opt/raftyard/current"), server.records()
    machine.shell("rm /srv/octodns*; echo '# newer' | tee -a /srv/venv/lib/*/site-packages/raftyard/__init__.py")
    machine.shell("/srv/venv/bin/raftyard install --yes")
    assert machine.shell("readlink /opt/raftyard/current") != program
    machine.shell("raftyard service update web --domain shop.test --domain new.shop.test --wait")

    assert until(lambda: server.records() ^ records, PATIENCE_S) == {"new.shop.test. 60 IN A 203.0.113.1"}
    assert KEY not in machine.shell("journalctl -u raftyard; raftyard dns list -o json; raftyard events --all -o json")
    assert "new.shop.test" in until(lambda: machine.shell("raftyard events --kind dns-changed"))
