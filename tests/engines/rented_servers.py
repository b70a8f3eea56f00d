"""Three empty servers, and a fourth machine that stands in for the internet. Nothing else can be reached from them.

| on the internet | here |
| --- | --- |
| DNS | pebble's name server |
| Let's Encrypt | pebble |
| Docker Hub | a registry, with the images of .ci/engines |
| Debian's mirror | the packages that .ci/long downloads to build/debian or build/packages |
| PyPI | the wheels in build/debian, and wheels of what is installed beside the tests |
| Astral's builds of Python | python_mirror.py |
| S3 | object_store.py |
| ntfy.sh | a web server that stores what it is sent |
| the reader's laptop, the backup account, GitHub's runner | the fourth machine itself |
"""

import json
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import count
from pathlib import Path

from debian_servers import stopped_debian_server
from fresh_machine import Machine, fresh_machine
from network_hosts import Namespace
from python_mirror import MIRROR, offer_python
from waiting import until
from wheelhouse import pack_requirements
from yard_process import ROOT

from raftyard.cli.install.wheel import pack_wheel

PACKAGES = ROOT / "build/packages"
SERVERS = {f"server{number}": f"203.0.113.{number}" for number in (1, 2, 3)}
OUTSIDE = "203.0.113.9"
NAMES = ("acme", "backup", "hub", "ntfy", "s3")
"""Those of the fourth machine, below example.com."""
REMOVED = "certbot docker.io haproxy podman restic wireguard-go wireguard-tools"
"""This machine has these packages, but an empty server does not."""
NTFY = """
from http.server import BaseHTTPRequestHandler, HTTPServer
class Topic(BaseHTTPRequestHandler):
    def do_POST(self):
        with open("/srv/messages", "ab") as file:
            file.write(self.rfile.read(int(self.headers["Content-Length"])) + b"\\n")
        self.send_response(200); self.end_headers()
HTTPServer(("", 8080), Topic).serve_forever()
"""
DOCKER = {"registry-mirrors": ["http://hub.example.com:5000"], "insecure-registries": ["203.0.113.0/24"]}
FILES = {
    "etc/apt/sources.list": "deb [trusted=yes] file:/srv/packages ./\n",
    "etc/docker/daemon.json": json.dumps(DOCKER),
    "etc/environment": "",
    "etc/pip.conf": f"[global]\nno-index = true\nfind-links = /srv/wheels /{MIRROR}\n",
    "etc/resolv.conf": f"nameserver {OUTSIDE}\n",
    "etc/ssh/ssh_config.d/new.conf": "StrictHostKeyChecking accept-new\nLogLevel ERROR\n",
}
BEGIN = """
set -e
rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/* /var/lib/docker/* /usr/sbin/policy-rc.d /usr/local/bin/docker
rm -f /etc/ssh/sshd_not_to_be_run /etc/ssh/ssh_host_*
sed -i s#:/root:#:/home/root:# /etc/passwd
mkdir -p /home/root/.ssh && chmod 700 /home/root /home/root/.ssh
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
systemctl enable ssh
systemctl restart ssh
"""


class Rented:
    """The machines, connected by a switch."""

    def __init__(self, machines: dict[str, Machine], switch: Namespace, servers: dict[str, str]) -> None:
        self.machines, self.servers = machines, servers
        self.outside = machines["outside"]
        self._switch = switch
        self._ports = count(1)

    def power_on(self, name: str) -> None:
        machine, address, port = self.machines[name], self.servers.get(name, OUTSIDE), f"port{next(self._ports)}"
        machine.start()
        peer = f"peer name eth0 address 02:00:00:00:00:0{address[-1]} netns {machine.pid}"
        self._switch.run(*f"ip link add {port} up master bridge type veth {peer}".split())
        machine.shell(f"ip address add {address}/24 dev eth0 && ip link set eth0 up")
        if machine is not self.outside:
            machine.shell(f"ip route add default via {OUTSIDE}")

    def type(self, name: str, command: str, user: str = "root") -> subprocess.CompletedProcess[str]:
        """What a command does in an SSH session, with a key that only the agent of the laptop has."""
        remote = shlex.quote(f"exec 2>&1; set -o pipefail; {command}")
        return self.outside.run(f"SSH_AUTH_SOCK=/run/agent ssh -A -n {user}@{self.servers[name]} {remote}")

    def add_record(self, name: str, address: str) -> None:
        record = json.dumps({"host": name, "addresses": [address]})
        until(lambda: self.outside.run(f"curl --fail localhost:8055/add-a -d '{record}'").returncode == 0)

    def clear_records(self, name: str) -> None:
        self.outside.shell(f"curl --fail localhost:8055/clear-a -d '{json.dumps({'host': name})}'")

    def messages(self) -> str:
        """What ntfy has received."""
        return self.outside.run("cat /srv/messages").stdout


@contextmanager
def rented_servers(
    folder: Path, servers: dict[str, str] = SERVERS, equipped: tuple[str, ...] = (), suite: str = ""
) -> Iterator[Rented]:
    """With a `suite`, the servers have a minimal installation of that Debian release. Otherwise, they have this
    machine's system, and the `equipped` ones keep Docker and the other programs, which saves time."""
    downloads = _downloads(folder / "downloads")
    with ExitStack() as stack:
        switch = Namespace()
        stack.callback(switch.close)
        switch.run("ip", "link", "add", "bridge", "up", "type", "bridge")
        machines = {"outside": stack.enter_context(_machine(folder / "outside"))}
        for name in servers:
            machines[name] = stack.enter_context(_machine(folder / name, suite))
        rented = Rented(machines, switch, servers)
        for name, machine in rented.machines.items():
            shutil.copytree(downloads, machine.files / "srv", dirs_exist_ok=True)
            rented.power_on(name)
            machine.shell(BEGIN)
        _start_internet(rented)
        key, authorities = (rented.outside.shell(f"cat /srv/{name}") for name in ("key.pub", "authorities.pem"))
        for name in servers:
            machine = rented.machines[name]
            machine.path("/home/root/.ssh/authorized_keys").write_text(key)
            machine.shell(f"echo '{authorities}' >>/etc/ssl/certs/ca-certificates.crt")
            if suite:
                machine.use_packages_of(suite)
            else:
                machine.shell(f"dpkg --purge {'podman' if name in equipped else REMOVED}")
        yield rented


@contextmanager
def _machine(folder: Path, suite: str = "") -> Iterator[Machine]:
    folder.mkdir()
    if suite:
        stopped = stopped_debian_server(suite, folder)
        files = FILES
    else:
        stopped = fresh_machine(folder)
        # All files of such a machine are in an overlay, on which Docker cannot put another.
        files = FILES | {"etc/docker/daemon.json": json.dumps(DOCKER | {"storage-driver": "vfs"})}
    with stopped as machine:
        if not suite:
            offer_python(machine.files)
        names = {"etc/hostname": f"{folder.name}\n", "etc/hosts": f"127.0.0.1 localhost\n127.0.1.1 {folder.name}\n"}
        for path, text in (files | names).items():
            (machine.files / path).parent.mkdir(parents=True, exist_ok=True)
            (machine.files / path).write_text(text)
        yield machine


def _downloads(folder: Path) -> Path:
    """What apt and pip find."""
    shutil.copytree(PACKAGES, folder / "packages")
    entry = 'dpkg-deb --field $f; echo "Filename: ./$f\nSize: $(stat -c %s $f)\nSHA256: $(sha256sum <$f | cut -c-64)\n"'
    subprocess.run(["sh", "-ec", f"for f in *.deb; do {entry}; done >Packages"], cwd=folder / "packages", check=True)
    (folder / "wheels").mkdir()
    pack_requirements("raftyard", ("hosts", "notify"), folder / "wheels")
    pack_wheel(folder / "wheels")
    return folder


def _start_internet(rented: Rented) -> None:
    outside = rented.outside
    pebble = {"listenAddress": ":14000", "managementListenAddress": ":15000", "httpPort": 80, "tlsPort": 443}
    pebble |= {"certificate": "acme.pem", "privateKey": "acme.key"}
    hub = {"version": "0.1", "http": {"addr": ":5000"}, "storage": {"filesystem": {"rootdirectory": "/srv/hub"}}}
    files = {"pebble.json": json.dumps({"pebble": pebble}), "ntfy.py": NTFY, "hub.yaml": json.dumps(hub)}
    files["object_store.py"] = Path(__file__).with_name("object_store.py").read_text()
    for name, text in files.items():
        outside.path(f"/srv/{name}").write_text(text)
    outside.shell(
        "cd /srv && openssl req -x509 -newkey rsa:2048 -nodes -days 9 -subj /CN=acme -keyout acme.key -out acme.pem "
        "-addext subjectAltName=DNS:acme.example.com"
    )
    for program in (
        f"pebble-challtestsrv -http01= -https01= -tlsalpn01= -defaultIPv4= -defaultIPv6= -dns01 {OUTSIDE}:53",
        f"env PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config pebble.json -dnsserver {OUTSIDE}:53",
        "docker-registry serve hub.yaml",
        "python3 ntfy.py",
        "python3 object_store.py",
        "ssh-agent -D -a /run/agent",
    ):
        outside.shell(f"systemd-run --working-directory=/srv {program}")
    for name in NAMES:
        rented.add_record(f"{name}.example.com", OUTSIDE)
    fetch = "curl --fail --silent --cacert /srv/acme.pem https://acme.example.com:15000/roots/0"
    until(lambda: outside.run(f"{fetch} >/srv/authorities.pem").returncode == 0)
    outside.shell(
        """set -e; cd /srv
        cat acme.pem >>authorities.pem
        cat authorities.pem >>/etc/ssl/certs/ca-certificates.crt
        ssh-keygen -q -t ed25519 -N '' -f key && SSH_AUTH_SOCK=/run/agent ssh-add key
        useradd --create-home shop && install -D -o shop key.pub /home/shop/.ssh/authorized_keys
        systemctl start docker
        """
    )
    socket = f"unix://{outside.path('/run/docker.sock')}"
    subprocess.run([ROOT / ".ci/engines", "import", socket, "busybox", "postgres", "redis", "whoami"], check=True)
    for image in ("library/busybox:1", "library/postgres:15", "library/redis:7", "traefik/whoami"):
        outside.shell(f"docker tag {image} hub.example.com:5000/{image} && docker push hub.example.com:5000/{image}")
