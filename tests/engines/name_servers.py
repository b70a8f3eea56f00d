"""Real BIND and PowerDNS, each with one zone, on a host of a network that reaches nothing else."""

import shutil
import sqlite3
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import NamedTuple

import pytest
from network_hosts import NetworkHost, skip_without_namespaces
from waiting import until
from yard_process import ROOT

WHEELS = ROOT / "build" / "dns-wheels"
PIP_SETTINGS = {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(WHEELS), "PIP_CONFIG_FILE": "/dev/null"}
KEY = "c2VjcmV0IG9mIHRoZSB0ZXN0cyBvZiBETlM="
OTHER_RECORDS = (
    "ZONE SOA ns.ZONE. admin.ZONE. 1 60 60 600 60",
    "ZONE NS ns.ZONE.",
    "ZONE MX 10 mail.ZONE.",
    'ZONE CAA 0 issue "letsencrypt.org"',
    "ns.ZONE A 192.0.2.53",
    "mail.ZONE A 192.0.2.25",
    "www.ZONE CNAME ZONE.",
    '_dmarc.ZONE TXT "v=DMARC1; p=none"',
)
_BIND = """
options {{
    directory "{folder}"; pid-file none; session-keyfile none; listen-on port 5353 {{ any; }}; listen-on-v6 {{ none; }};
    recursion no; notify no; dnssec-validation no;
}};
controls {{}};
key raftyard {{ algorithm hmac-sha256; secret "{key}"; }};
key reader {{ algorithm hmac-sha256; secret "{key}"; }};
zone "{zone}" {{
    type primary; file "zone";
    update-policy {{ deny raftyard name denied.{zone}. A; grant raftyard zonesub A AAAA; }};
    allow-transfer {{ key raftyard; key reader; 127.0.0.1; }};
}};
"""


class NameServer(NamedTuple):
    host: NetworkHost
    port: int
    zone: str
    provider: str
    settings: dict[str, str]

    def addresses(self, name: str, kind: str = "A") -> list[str]:
        return sorted(self.host.shell(f"dig @127.0.0.1 -p {self.port} +short '{name}{self.zone}' {kind}").split())

    def records(self) -> set[str]:
        """List the whole zone but its serial number."""
        lines = self.host.shell(f"dig @127.0.0.1 -p {self.port} +noall +answer {self.zone} AXFR", None).splitlines()
        return {" ".join(line.split()) for line in lines if "SOA" not in line and not line.startswith(";")} - {""}


def skip_without_name_servers() -> None:
    skip_without_namespaces()
    if not all(map(shutil.which, ("named", "pdns_server", "dig"))) or not WHEELS.exists():
        pytest.skip("`bash .ci/long dns` installs what this needs")


@contextmanager
def running(host: NetworkHost, command: str) -> Iterator[None]:
    with (host.folder / "programs.log").open("ab") as log:
        inside = host.inside("sh", "-c", f"exec {command}")
        program = subprocess.Popen(inside, cwd=host.folder, env=host.environment, stdout=log, stderr=log)
    try:
        yield
    finally:
        program.kill()
        program.wait()


@contextmanager
def bind(host: NetworkHost, zone: str, records: Sequence[str] = ()) -> Iterator[NameServer]:
    lines = [f"{name}. 60 IN {kind} {value}\n" for name, kind, value in _rows(zone, records)]
    (host.folder / "zone").write_text("".join(lines))
    (host.folder / "named.conf").write_text(_BIND.format(folder=host.folder, key=KEY, zone=zone))
    settings = {"HOST": host.address, "PORT": "5353", "KEY_NAME": "raftyard", "KEY_SECRET": KEY}
    server = NameServer(host, 5353, zone, "bind", settings)
    with running(host, "named -g -n1 -c named.conf"):
        until(server.records)
        yield server


@contextmanager
def powerdns(host: NetworkHost, zone: str, records: Sequence[str] = ()) -> Iterator[NameServer]:
    with closing(sqlite3.connect(host.folder / "zones.db")) as db, db:
        db.executescript(Path("/usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql").read_text())
        db.execute("insert into domains (id, name, type) values (1, ?, 'NATIVE')", (zone,))
        rows = [(name, kind, value.removeprefix("10 ").rstrip(".")) for name, kind, value in _rows(zone, records)]
        db.executemany("insert into records (domain_id, name, type, content, ttl, prio) values (1,?,?,?,60,10)", rows)
    server = NameServer(host, 53, zone, "powerdns", {"HOST": host.address, "API_KEY": KEY})
    command = (
        "pdns_server --no-config --launch=gsqlite3 --gsqlite3-database=zones.db --local-address=0.0.0.0 "
        f"--socket-dir=. --api=yes --api-key={KEY} --webserver-address={host.address} --webserver-allow-from=0.0.0.0/0 "
        "--security-poll-suffix= --disable-syslog"
    )
    with running(host, command):
        until(server.records)
        yield server


def _rows(zone: str, records: Sequence[str]) -> list[list[str]]:
    return [line.replace("ZONE", zone).split(" ", 2) for line in (*OTHER_RECORDS, *records)]
