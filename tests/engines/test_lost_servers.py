"""Three installed servers with the shop are destroyed. On a new one, the installation and one more command bring it
back. Each test continues where the previous one has ended."""

import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from network_hosts import skip_without_namespaces
from python_mirror import MAKE_ENVIRONMENT
from rented_servers import PACKAGES, SERVERS, Rented, rented_servers
from waiting import until
from yard_process import ROOT

pytestmark = [pytest.mark.engines, pytest.mark.story, pytest.mark.timeout(1200), pytest.mark.release("lost-servers")]

PATIENCE_S = 180.0
FILES = ROOT / "build/engines/shop.tar"
NEW = {"successor": "203.0.113.4"}
REPOSITORY = "sftp:shop@backup.example.com:backups"
ACME = "CERTIFICATES=https://acme.example.com:14000/dir"
INSTALL = f"{MAKE_ENVIRONMENT} && .venv/bin/pip install -q --no-compile raftyard && .venv/bin/raftyard install --yes"
RESTORE = f"RESTIC_PASSWORD=teapot raftyard restore --from {REPOSITORY}"
SHARE_LAYERS = """
systemctl stop docker
mkdir -p /var/lib/docker && mount -t tmpfs tmpfs /var/lib/docker && sed -i s/vfs/overlay2/ /etc/docker/daemon.json
"""
"""Otherwise, each container of the shop would keep two copies of its image in memory."""
ORDERS = ["before-both-backups", "between-the-backups"]


class Owner:
    """The owner of the shop, who also visits it."""

    def __init__(self, rented: Rented) -> None:
        self.rented = rented
        self.certificate = ""

    def type(self, server: str, command: str, code: int = 0) -> str:
        ran = self.rented.type(server, command)
        print(f"{server}$ {command}\n{ran.stdout[-3_000:]}{ran.stderr}", flush=True)
        assert ran.returncode == code, self.rented.type(server, "raftyard status; journalctl -n 40 -u raftyard").stdout
        return ran.stdout

    def visit(self, server: str, path: str, options: str = "") -> str:
        """Return the answer, which is empty after a failure."""
        trust = f"--cacert /srv/authorities.pem --resolve shop.example.com:443:{self.rented.servers[server]}"
        return self.rented.outside.run(f"curl -fs -m 20 {trust} {options} https://shop.example.com/{path}").stdout

    def orders(self, server: str) -> list[str]:
        return sorted(json.loads(until(lambda: self.visit(server, "orders"), PATIENCE_S)))

    def fingerprint(self, server: str) -> str:
        connect = f"openssl s_client -connect {self.rented.servers[server]}:443 -servername shop.example.com </dev/null"
        return self.rented.outside.shell(f"{connect} | openssl x509 -noout -fingerprint")

    def push_images(self) -> None:
        outside, shop = self.rented.outside, Path(__file__).with_name("month") / "shop"
        socket, hub = f"unix://{outside.path('/run/docker.sock')}", "hub.example.com:5000/library"
        script = f"""
            docker import {FILES} shop-base
            docker build -q --tag {hub}/nginx:1.22 nginx
            docker build -q --tag {hub}/shop:1 app
            for image in nginx:1.22 shop:1; do docker push -q {hub}/$image; done
        """
        variables = os.environ | {"DOCKER_HOST": socket, "DOCKER_BUILDKIT": "0"}
        subprocess.run(["sh", "-ec", script], cwd=shop, env=variables, check=True)
        shutil.copytree(shop, self.rented.machines["server1"].path("/home/root/shop"))

    def install_servers(self) -> None:
        """The successor is installed meanwhile, with the defaults, which saves time."""
        with ThreadPoolExecutor() as pool:
            steps = [pool.submit(self.push_images), pool.submit(self.type, "successor", INSTALL)]
            self.type("server1", f"{INSTALL} --set DEFAULT_HOST={SERVERS['server1']} --set {ACME}")
            joins = [f"raftyard install root@{SERVERS[name]} --yes --set {ACME}" for name in ("server2", "server3")]
            steps += [pool.submit(self.type, "server1", command) for command in joins]
        for step in steps:
            step.result()

    def open_shop(self) -> None:
        for name in ("shop", "direct"):
            for address in SERVERS.values():
                self.rented.add_record(f"{name}.example.com", address)
        back_up = f"RESTIC_PASSWORD=teapot raftyard backup --to {REPOSITORY}"
        key = re.search("restrict,.* raftyard", self.type("server1", back_up, code=1))[0]
        self.rented.outside.shell(f"echo '{key}' >>/home/shop/.ssh/authorized_keys")
        self.type("server1", f"cd shop && BACKUPS={REPOSITORY} BACKUP_PASSWORD=teapot raftyard up")
        self.type("server1", "raftyard notify add ntfy://ntfy.example.com:8080/topic --name phone")
        assert self.orders("server1") == []
        self.certificate = self.fingerprint("server1")


@pytest.fixture(scope="module")
def owner(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Owner]:
    skip_without_namespaces()
    if not PACKAGES.is_dir() or not FILES.exists():
        pytest.skip("needs the packages and the shop that .ci/long prepares")
    with rented_servers(tmp_path_factory.mktemp("rented"), SERVERS | NEW, equipped=tuple(SERVERS)) as rented:
        for machine in rented.machines.values():
            machine.shell(SHARE_LAYERS)
        for name in ("outside", *SERVERS):
            rented.machines[name].shell("systemctl start docker")
        owner = Owner(rented)
        owner.install_servers()
        owner.open_shop()
        yield owner


def test_the_command_that_the_status_advises_backs_up_the_cluster(owner: Owner) -> None:
    assert owner.visit("server1", "order", f"-d key={ORDERS[0]}")
    advised = re.search("`(raftyard backup [^`]*)`", owner.type("server2", "raftyard status --json"))
    assert f"raftyard restore --from {REPOSITORY}" in owner.type("server2", advised[1])
    assert owner.visit("server2", "order", f"-d key={ORDERS[1]}")
    owner.type("server3", "raftyard volume backup shop_db")
    assert "one of several hosts" in owner.type("server3", RESTORE, code=1)
    for name in SERVERS:
        owner.rented.machines[name].power_off()


def test_the_installation_and_one_command_bring_back_the_orders_and_the_certificate(owner: Owner) -> None:
    assert "wrong password" in owner.type("successor", RESTORE.replace("teapot", "typo"), code=1)
    assert "Point the DNS records of direct.example.com, shop.example.com" in owner.type("successor", RESTORE)
    assert owner.orders("successor") == ORDERS
    assert owner.fingerprint("successor") == owner.certificate
    assert owner.visit("successor", "order", "-d key=afterwards")
    owner.type("successor", "raftyard backup --now && raftyard volume backup shop_db && raftyard notify test phone")
    assert "is not empty" in owner.type("successor", RESTORE, code=1)
