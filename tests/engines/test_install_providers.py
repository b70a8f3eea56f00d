"""A server that was installed with the defaults gains a host at another provider, while it serves its site."""

from contextlib import closing

import pytest
from fresh_machine import Machine
from installed_server import PATIENCE_S, is_well, other, server, type_in_clone, write_files
from provider_networks import Internet
from waiting import until

__all__ = ["other", "server"]

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600), pytest.mark.release("providers")]

COMPOSE = """
services:
  db: {image: "busybox:1", init: true, command: httpd -f -h /etc}
  web: {image: "busybox:1", init: true, command: nc -ll -p 80 -e nc db 80, ports: ["81:80"]}
"""
VISIT = "curl --silent --max-time 20 --output /dev/null --write-out '%{http_code}\\n' 127.0.0.1:81/hostname"
ADD = "SUDO_USER=me raftyard install root@203.0.113.2 --set RUNTIME=process"


def test_two_servers_behind_nat_need_no_setting(server: Machine, other: Machine) -> None:
    visitor = f"while [ ! -e /srv/enough ]; do {VISIT}; sleep 0.1; done >/srv/answers"
    write_files(server.path("/srv"), {"raftyard/compose.yaml": COMPOSE, "visitor.sh": visitor})
    server.shell("ip link delete eth0")
    with closing(Internet()) as internet:
        internet.plug_in(server.pid, "172.31.0.1", provider="first")
        internet.translate("172.31.0.1", "203.0.113.1")
        internet.plug_in(other.pid, "10.128.0.2", provider="second")
        internet.translate("10.128.0.2", "203.0.113.2")
        type_in_clone(server, "raftyard up")
        until(lambda: server.run(VISIT).stdout == "200\n", PATIENCE_S)
        server.shell("systemd-run sh /srv/visitor.sh")

        internet.run("nft", "add table closed; add chain closed passing { type filter hook forward priority 0; }")
        internet.run("nft", "add rule closed passing tcp dport 7999 drop")
        assert "at 172.31.0.1 or 203.0.113.1; open TCP and UDP ports 7998 and 7999" in server.run(ADD).stderr
        internet.run("nft", "delete table closed")
        print(server.shell(ADD), server.shell("raftyard host list"))

        until(lambda: other.run(VISIT).stdout == "200\n" and is_well(server), PATIENCE_S)
        answers = server.shell("touch /srv/enough; cat /srv/answers").split()
        print(len(answers), "requests")
        assert set(answers) == {"200"}
        assert server.shell("raftyard host list").count("127.0.0.1:8000") == 2
        assert "203.0.113.2: upgraded" in server.shell("SUDO_USER=me raftyard upgrade --user root")

        assert "PUBLIC_HOST=203.0.113.1" in server.shell("raftyard install --set DEFAULT_HOST=203.0.113.1")
        other.path("/srv/server.pem").write_text(server.shell("openssl x509 -in /var/lib/raftyard/data/.https.pem"))
        other.shell("curl --fail --cacert /srv/server.pem https://203.0.113.1:8000/healthz")
