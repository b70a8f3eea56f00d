"""On a bare system, the commands of the README lead to a server that survives a restart. With one more
command, another machine joins it."""

import pytest
from fresh_machine import Machine
from installed_server import (
    PATIENCE_S,
    is_well,
    other as other,
    program_of,
    readme_blocks,
    server as server,
    type_in_clone,
    write_files,
)
from python_mirror import DOWNLOADED, VERSION
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600)]
LOOPBACK = ("127.0.0.1", "[::1]")
SERVES = "'exec python3 -m http.server $PORT'"
ENDS = "'trap exit TERM; sleep 1000 & wait'"
"""At once, which process 1 of a container otherwise does not."""
BUILT = {
    "compose.override.yaml": "services: {app: {build: app, env_file: app.env, init: true, "
    "deploy: {update_config: {order: start-first, monitor: 1s}}}}",
    "app/Dockerfile": "FROM busybox:1\nRUN --mount=type=cache,target=/cache mkdir /site\n"
    "CMD echo $RELEASE >/site/index.html && exec httpd -f -h /site\n",
    "app.env": "RELEASE=one",
}
"""Adds a service to the README's project that needs Docker Compose and BuildKit."""


def running(machine: Machine) -> int:
    """The number of replicas."""
    return machine.run("raftyard ps").stdout.count(" up ")


def answers(machine: Machine) -> bool:
    """Whether the site does, at its port and at its domain, over IPv4 and IPv6."""
    places = ["localhost:81", *(f"--resolve site.localhost:443:{at} https://site.localhost" for at in LOOPBACK)]
    return all(machine.run(f"curl --fail --silent --insecure {place}").returncode == 0 for place in places)


def test_a_system_without_our_python_gets_one_that_the_service_cannot_change(server: Machine) -> None:
    executable = server.shell("readlink /proc/$(systemctl show --property MainPID --value raftyard)/exe")

    assert executable == f"{DOWNLOADED}/bin/python{VERSION}\n"
    assert server.shell(f"runuser -u raftyard -- find {DOWNLOADED} -writable") == ""
    assert server.shell(f"ls {DOWNLOADED}/lib/python{VERSION}/__pycache__/wave.*"), "every start would compile it"


def test_the_readme_leads_to_a_site_and_to_addresses_that_survive_updates(server: Machine) -> None:
    up = readme_blocks()[1][-1]
    assert "https://shop.example.com" in type_in_clone(server, up)
    server.shell("curl --fail --insecure --resolve shop.example.com:443:127.0.0.1 https://shop.example.com")

    write_files(server.path("/srv/raftyard"), BUILT)
    type_in_clone(server, up)
    # Like nginx, this client resolves the name only once.
    address = server.shell("raftyard exec raftyard_web -- nslookup -type=a app").split()[-1]
    type_in_clone(server, f"echo RELEASE=two >app.env && {up}")
    assert server.shell(f"raftyard exec raftyard_web -- wget -q -T 10 -O- {address}") == "two\n"
    assert ":7999" not in server.shell("ss -lntu")
    server.shell("raftyard stack remove raftyard")


@pytest.mark.release("long-host-tests")
def test_the_api_makes_room_for_a_project_on_port_8000(server: Machine) -> None:
    web = "{image: busybox:1, init: true, command: httpd -f -h /site, ports: ['8000:80'], volumes: ['./site:/site']}"
    write_files(server.path("/srv/wiki"), {"compose.yaml": f"services: {{web: {web}}}", "site/index.html": "wiki"})
    server.shell("cp /etc/raftyard/raftyard.env /srv/settings")

    assert "Raftyard now answers at http://localhost:8100" in server.shell("cd /srv/wiki && raftyard up --yes 2>&1")

    assert server.shell("curl --silent 127.0.0.1:8000") == "wiki"
    server.shell("raftyard down -p wiki && cp /srv/settings /etc/raftyard/raftyard.env && raftyard install")


def test_an_installed_server_and_its_services_survive_a_restart(server: Machine) -> None:
    assert server.shell("systemd-analyze verify raftyard.service 2>&1") == ""
    server.shell(f"raftyard service create site -p 81:80 --domain site.localhost -- sh -c {SERVES}")
    server.shell(f"raftyard service create db --image busybox:1 -- sh -c {ENDS}")
    until(lambda: running(server) == 2, PATIENCE_S)
    until(lambda: answers(server), PATIENCE_S)
    # Raftyard gets no warning. Docker does, because version 20.10 does not always start again after it was killed.
    server.shell("systemctl kill --signal STOP raftyard && systemctl stop docker.socket docker containerd")
    server.power_off()
    server.start()
    server.shell("timeout 300 docker info || { systemctl list-jobs; journalctl --boot --lines 100; false; }")
    until(lambda: answers(server), PATIENCE_S)
    until(lambda: running(server) == 2 and is_well(server), PATIENCE_S)
    # The process sees a visitor with a public address as a stranger.
    server.shell("ip address add 198.51.100.7 dev lo && curl --fail --silent 198.51.100.7:81/?stranger")
    visit = until(lambda: server.run("raftyard logs site | grep stranger").stdout, PATIENCE_S)
    assert "192.88.99.1" in visit


def test_the_second_installation_only_applies_changed_settings(server: Machine) -> None:
    process = "systemctl show --property MainPID raftyard"
    before = server.shell(process)
    assert "already runs" in server.shell("raftyard install")
    assert "set PORT in /etc/raftyard/raftyard.env" in server.run("raftyard install --set PORT=x").stderr
    assert server.shell(process) == before
    server.shell(r"""printf '%s\n' 'export NOTE=a\b"c $d # comment' >>/etc/raftyard/raftyard.env""")
    assert "runs at http://localhost:9000" in server.shell(
        "raftyard install --set PORT=9000 --set KEY_FILE=/etc/raftyard/key"
    )
    environment = server.shell(f"cat /proc/$({process} --value)/environ").split("\0")
    assert {"KEY_FILE=/etc/raftyard/key", 'NOTE=a\\b"c $d'} <= set(environment)
    assert "it is encrypted" in server.shell("raftyard backup /tmp/monday.raftyard")


@pytest.mark.release("long-host-tests")
def test_the_installer_replaces_its_damaged_python(server: Machine) -> None:
    before = running(server)
    server.shell(f"rm {DOWNLOADED}/lib/python{VERSION}/ssl.py")

    assert "Raftyard runs" in server.shell("raftyard install")

    assert server.path(f"{DOWNLOADED}/lib/python{VERSION}/ssl.py").exists()
    until(lambda: running(server) == before and is_well(server), PATIENCE_S)


@pytest.mark.release("long-host-tests")
def test_another_machine_joins_and_is_upgraded_over_ssh(server: Machine, other: Machine) -> None:
    before = running(server)
    server.shell("raftyard install --set DEFAULT_HOST=10.0.0.1 --set PORT=9000")
    assert "belongs to this cluster" in server.shell(
        "SUDO_USER=me raftyard install root@10.0.0.2 --set RUNTIME=process"
    )
    hosts = server.shell("raftyard host list")
    assert "10.0.0.1:9000" in hosts and "10.0.0.2:8000" in hosts
    until(lambda: is_well(other), PATIENCE_S)
    assert other.run("test -e /etc/raftyard/first-start.env").returncode != 0
    # Before, its node gets no processes.
    until(lambda: "runtimes" in server.run("raftyard node inspect node_1 -o json").stdout, PATIENCE_S)
    server.shell("raftyard service create jobs --replicas 4 -- sleep 1234")
    until(lambda: running(server) == before + 4, PATIENCE_S)

    # Another version, although its number is the same.
    old = program_of(server)
    for machine in (server, other):
        machine.shell(f"echo '# newer' | tee -a {old}/lib/python3*/site-packages/raftyard/__init__.py")
    new = program_of(server)
    for machine in (server, other):
        machine.shell(f"cp -a {old} {new} && sed -i s#{old}#{new}# {new}/bin/raftyard")
    replicas = other.shell("pgrep --full --exact 'sleep 1234'")
    assert "10.0.0.2: upgraded" in server.shell(f"SUDO_USER=me {new}/bin/raftyard upgrade --user root")
    assert other.shell("readlink --canonicalize /opt/raftyard/current").strip() == str(new)
    assert other.shell("pgrep --full --exact 'sleep 1234'") == replicas
    assert "RY1-" not in server.shell("journalctl --unit raftyard")


def test_uninstall_leaves_only_the_data(server: Machine) -> None:
    assert "are in /var/lib/raftyard" in server.shell("raftyard uninstall --yes")
    left = server.shell("find /etc /opt /usr /var -xdev -name '*raftyard*' -not -path '/var/lib/raftyard/*'")
    outside_docker = [path for path in left.split() if not path.startswith("/var/lib/docker/")]
    assert outside_docker == ["/etc/raftyard", "/var/lib/raftyard"]
    assert server.shell("docker ps --all --format '{{.Names}}'") == ""
    assert server.shell("docker volume ls --quiet --filter name=raftyard") == "raftyard_data\n"
    assert server.shell("ls /etc/raftyard").split() == ["key"]
    assert server.run("id raftyard").returncode != 0
