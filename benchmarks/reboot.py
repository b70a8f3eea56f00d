"""How long after a reboot two sites answer, under Docker Compose and after Raftyard has taken them over.

The machine is that of the tests: namespaces with systemd, Docker and an installed Raftyard. Requires `.ci/engines run`.
"""

import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from shlex import quote
from tempfile import TemporaryDirectory
from typing import Any

lazy from fresh_machine import fresh_machine
lazy from wheelhouse import pack_requirements

from raftyard.actors.projects.loader import reference_loader
from raftyard.cli.install.wheel import pack_wheel

from . import Options, UsageError, number, sample, talk
from ._server import PATIENCE_S, ROOT, until

_ORDERS = r"""mkdir -p /www/cgi-bin && cd /www && cat >cgi-bin/index.cgi <<END
#!/bin/sh
printf 'PING\r\nQUIT\r\n' | nc -w 1 db 6379 | grep -q PONG || printf 'HTTP/1.0 503 No database\r\n'
printf 'Content-Type: text/plain\r\n\r\n'
END
chmod +x cgi-bin/index.cgi && exec httpd -f -p 80"""
"""A site that only works while it reaches its database by name."""
_SERVICE = {"restart": "unless-stopped", "init": True}
_CHECK = {"test": ["CMD", "redis-cli", "ping"], "interval": "5s"}
PROJECTS = {
    "blog": {"services": {"web": _SERVICE | {"image": "traefik/whoami", "ports": ["8081:80"]}}},
    "shop": {
        "services": {
            "db": _SERVICE | {"image": "redis:7", "volumes": ["data:/data"], "healthcheck": _CHECK},
            "web": _SERVICE
            | {
                "image": "busybox:1",
                "command": ["sh", "-c", _ORDERS],
                "ports": ["8082:80"],
                "depends_on": {"db": {"condition": "service_healthy"}},
            },
        },
        "volumes": {"data": {}},
    },
}
_VISITOR = """import http.client, time
for port in (8081, 8082):
    while True:
        try:
            connection = http.client.HTTPConnection("127.0.0.1", port, timeout=2)
            connection.request("GET", "/")
            if connection.getresponse().status == 200:
                break
        except (OSError, http.client.HTTPException):
            pass
        time.sleep(0.05)
print(time.monotonic())"""
_CALLER = """import json, sys, urllib.request
token = open("/var/lib/raftyard/data/.token").read().strip()
headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
for call in range(int(sys.argv[1])):
    body = json.dumps({"container": {"id": 5, "replicas": 20 if call % 2 else 25}}).encode()
    request = urllib.request.Request("http://127.0.0.1:8000/clusters/0/service?wait=executed", body, headers)
    urllib.request.urlopen(request, timeout=60).read()"""
"""Fills the server's log with service calls. Their replicas are simulated, so no more containers have to start."""


def run(options: Options) -> dict[str, Any]:
    """--runs (3), --calls (1200) after which the server counts as used"""
    runs, calls, compose = number(options, "runs", 3), number(options, "calls", 1200), reference_loader()
    if compose is None or "RAFTYARD_TEST_DOCKER" not in os.environ:
        raise UsageError("this needs Docker and Docker Compose: .ci/engines run .venv/bin/python -m benchmarks reboot")
    sys.path[:0] = [str(ROOT / "tests" / folder) for folder in ("engines", "support")]
    with TemporaryDirectory() as folder, fresh_machine(Path(folder)) as machine:
        Path(folder, "docker").mkdir()
        wheel = _prepare_files(machine.files)
        machine.start()
        machine.shell("rm -f /usr/local/bin/docker; systemctl enable --now docker")
        socket = f"unix://{machine.path('/run/docker.sock')}"
        subprocess.run([ROOT / ".ci/engines", "import", socket, "busybox", "redis", "whoami"], check=True)
        for project in PROJECTS:
            machine.shell(f"cd /srv/{project} && {' '.join(compose)} up -d --wait")
        under_compose = sample(_time_reboot_s(machine, "Compose") for _ in range(runs))
        machine.shell(f"cd /srv && {sys.executable} -m venv .venv && .venv/bin/pip install --no-compile {wheel.name}")
        machine.shell("/srv/.venv/bin/raftyard install --yes")
        for project in PROJECTS:
            machine.shell(f"cd /srv/{project} && raftyard up --yes")
        under_raftyard = sample(_time_reboot_s(machine, "Raftyard") for _ in range(runs))
        machine.shell(f"python3 -c {quote(_CALLER)} {calls}")
        when_used = sample(_time_reboot_s(machine, "Raftyard, used") for _ in range(runs))
    return {
        "runs": runs,
        "compose_s": under_compose,
        "raftyard_s": under_raftyard,
        "used_s": when_used,
        "later_s": round(under_raftyard["median"] - under_compose["median"], 2),
        "raftyard_of_compose": round(under_raftyard["median"] / under_compose["median"], 2),
        "used_of_compose": round(when_used["median"] / under_compose["median"], 2),
    }


def _prepare_files(files: Path) -> Path:
    """Write the projects and the packages for the installation. Returns Raftyard's wheel."""
    texts = {f"srv/{name}/compose.yaml": json.dumps(project) for name, project in PROJECTS.items()}
    texts["etc/pip.conf"] = "[global]\nno-index = true\nfind-links = /srv\n"
    texts["etc/resolv.conf"] = "nameserver 127.0.0.1\n"
    for name, text in texts.items():
        (files / name).parent.mkdir(parents=True, exist_ok=True)
        (files / name).write_text(text, encoding="utf-8")
    pack_requirements("raftyard", ("hosts", "notify"), files / "srv")
    return pack_wheel(files / "srv")


def _time_reboot_s(machine: Any, program: str) -> float:
    """Shut the machine down in order, and measure the time from its start until both sites answer."""
    machine.shut_down()
    before, began_s = machine.pid, time.monotonic()

    def visit_s() -> float:
        until(lambda: machine.pid != before)
        visitor = ["nsenter", "--target", str(machine.pid), "--net", sys.executable, "-c", _VISITOR]
        return float(subprocess.check_output(visitor, timeout=PATIENCE_S)) - began_s

    with ThreadPoolExecutor() as threads:
        visiting = threads.submit(visit_s)
        machine.start()  # It ends with the thread that starts it.
    took_s = visiting.result()
    talk(f"{program}: {took_s:.2f} s")
    return took_s
