"""The recipes of docs/recipes.md work as written, on an installed server with the real SOPS, Git and systemd."""

import json
import re

import pytest
from fresh_machine import Machine
from installed_server import server as server, write_files
from waiting import until
from yard_process import ROOT

pytestmark = [pytest.mark.engines, pytest.mark.release("recipes")]

TIMER_S = 180.0
"""The timer fires every minute, and systemd may delay it by another."""
GIT = "git -c user.name=ann -c user.email=ann@example.com"
WITH_SECRET = """
services:
  db: {image: "busybox:1", command: sleep 1000, init: true, secrets: [password]}
secrets:
  password: {environment: DB_PASSWORD}
"""
WITH_DATA = """
name: blog
services:
  web:
    image: busybox:1
    command: httpd -f -h /data
    init: true
    volumes: ["data:/data"]
    x-raftyard: {domains: ["${DOMAIN}"]}
volumes:
  data:
    x-raftyard: {backup: {to: /var/lib/raftyard/repository, password: secret}}
"""
SITE = """
services:
  web:
    image: busybox:1
    command: sh -c '{start} && exec httpd -f'
    init: true
    ports: ["8080:80"]
    deploy: {{update_config: {{monitor: 2s}}}}
"""


def read_blocks(heading: str) -> list[str]:
    """Return the code blocks of a recipe."""
    page = (ROOT / "docs/recipes.md").read_text(encoding="utf-8")
    recipe = page.partition(f"## {heading}\n")[2].partition("\n## ")[0]
    return re.findall(r"^```\w*\n(.*?)^```", recipe, re.MULTILINE | re.DOTALL)


def type_in(server: Machine, folder: str, commands: str) -> str:
    return server.shell(f"set -e; cd {folder}; {commands}")


def test_sops_provides_a_secret_which_the_cluster_keeps(server: Machine) -> None:
    if server.run("command -v sops && command -v age-keygen").returncode != 0:
        pytest.skip("needs sops and age, which .ci/long installs")
    [deploy] = read_blocks("Secrets from a manager")
    write_files(server.path("/srv/vault"), {"compose.yaml": WITH_SECRET, "secrets.env": "DB_PASSWORD=one $two\n"})
    server.shell("mkdir -p ~/.config/sops/age && age-keygen -o ~/.config/sops/age/keys.txt")
    type_in(server, "/srv/vault", "sops -e -i --age $(age-keygen -y ~/.config/sops/age/keys.txt) secrets.env")
    assert "$two" not in server.shell("cat /srv/vault/secrets.env")
    read_secret = "raftyard exec vault_db -- cat /run/secrets/password"

    type_in(server, "/srv/vault", deploy)
    assert server.shell(read_secret) == "one $two"

    type_in(server, "/srv/vault", """sops set secrets.env '["DB_PASSWORD"]' '"three"'""")
    server.shell("raftyard service restart vault_db --wait")
    assert server.shell(read_secret) == "one $two"

    type_in(server, "/srv/vault", deploy)
    assert server.shell(read_secret) == "three"


def visit(server: Machine, domain: str) -> str:
    return server.shell(f"curl --fail --insecure --resolve {domain}:443:127.0.0.1 https://{domain}").strip()


def test_staging_has_its_own_domain_data_and_backups(server: Machine) -> None:
    variables, deploy = read_blocks("Staging beside production")
    files = {"compose.yaml": WITH_DATA, ".env": "DOMAIN=blog.example.com", "staging.env": variables}
    write_files(server.path("/srv/blog"), files)
    server.shell("raftyard install --set ALLOW_MOUNTS=/var/lib/raftyard/repository")
    type_in(server, "/srv/blog", "raftyard up")

    printed = type_in(server, "/srv/blog", deploy)

    assert "stack staging deployed, release 1" in printed
    for stack in ("blog", "staging"):
        server.shell(f"raftyard exec {stack}_web -- sh -c 'echo {stack} >/data/index.html'")
        server.shell(f"raftyard volume backup {stack}_data")
    server.shell("raftyard volume restore blog_data --yes")  # The newest backup in the repository is staging's.
    assert visit(server, "blog.example.com") == "blog"
    assert visit(server, "staging.example.com") == "staging"


def push(server: Machine, start: str) -> None:
    """Push a site that runs this command before it serves."""
    write_files(server.path("/srv/laptop"), {"compose.yaml": SITE.format(start=start)})
    type_in(server, "/srv/laptop", f"git add . && {GIT} commit -m 'Change the site' && git push origin HEAD")


def read_page(server: Machine) -> str:
    return server.run("curl --fail --silent localhost:8080").stdout.strip()


def count_releases(server: Machine) -> int:
    return len(json.loads(server.shell("raftyard -p shop releases --json"))["results"])


def test_a_timer_deploys_each_push_once(server: Machine) -> None:
    service, timer, enable = read_blocks("Deploy on push, without CI")
    write_files(server.path("/etc/systemd/system"), {"deploy-shop.service": service, "deploy-shop.timer": timer})
    type_in(server, "/srv", "git init --bare origin.git && git clone origin.git laptop")
    push(server, "echo one >index.html")
    type_in(server, "/srv", "git clone origin.git shop && cd shop && raftyard up")

    server.shell(enable)
    push(server, "echo two >index.html")
    until(lambda: "release 2" in server.shell("journalctl -u deploy-shop"), TIMER_S)
    assert read_page(server) == "two"

    server.shell("systemctl stop deploy-shop.timer")  # From here on, the test decides when the service runs.
    until(lambda: server.run("systemctl is-active deploy-shop").stdout == "inactive\n")
    push(server, "false")
    assert server.run("systemctl start deploy-shop").returncode != 0
    assert read_page(server) == "two"

    releases = count_releases(server)
    server.shell("systemctl start deploy-shop")
    assert count_releases(server) == releases

    push(server, "echo three >index.html")
    server.shell("systemctl start deploy-shop")
    assert read_page(server) == "three"
