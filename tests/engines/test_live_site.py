"""Empty servers go through docs/one-server.md and docs/tutorial.md, command by command, and then through restarts, an
upgrade, the removal of Raftyard and two disasters. Each test continues where the previous one has ended."""

import json
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator

import pytest
import yaml
from network_hosts import skip_without_namespaces
from python_mirror import MAKE_ENVIRONMENT
from reader import Block, Told, blocks_of, commands_of, is_shown
from rented_servers import OUTSIDE, PACKAGES, SERVERS, Rented, rented_servers
from waiting import attempts, until

from raftyard.actors.projects.docker_compose import find_compose

pytestmark = [pytest.mark.engines, pytest.mark.story, pytest.mark.timeout(1800), pytest.mark.release("tutorial")]

PAGES = ONE_SERVER, THREE_SERVERS = "docs/one-server.md", "docs/tutorial.md"
PATIENCE_S = 120.0
STAND_INS = {
    "[compose] @ git+https://git.example.com/you/raftyard.git@COMMIT": "",  # The runner gets this machine's Compose.
    " @ git+https://git.example.com/you/raftyard.git": "",  # pip finds its wheel.
    "CERTIFICATES=letsencrypt": "CERTIFICATES=https://acme.example.com:14000/dir",
    "https://s3.example.com/": "http://s3.example.com:9000/",
    "https://ntfy.sh/": "ntfy://ntfy.example.com:8080/",
}
"""All differences between the pages and what is typed. rented_servers.py lists what stands in for the internet."""
ASKS = re.compile(r"curl |raftyard (status|host list|volume backups \w+$|exec .*\"SELECT)")
"""Repeated until they print what the page shows, because a reader is slower than this test."""
EDITS = re.compile(
    r"(?:add these lines to `(?P<added>\S+)`|In `(?P<changed>\S+)`, replace the line `(?P<line>.+)` with):\s*$"
)
CHECKOUT = "/srv/checkout"
VISIT = "curl --fail --silent --show-error --max-time 5 --cacert /srv/authorities.pem"
REFUSED = 7
"""The exit code of curl at a closed port."""
CDN = f"""
listen edge
  mode http
  bind :80
  server host {SERVERS["server1"]}:443 ssl verify none sni req.hdr(host),field(1,:)
"""


def compose_program() -> str:
    """Return the file of this machine's Docker Compose, which can be a plugin of `docker`."""
    first, *plugin = find_compose().command
    if not plugin:
        return shutil.which(first)
    listed = subprocess.check_output(["docker", "info", "--format", "{{json .ClientInfo.Plugins}}"])
    return next(one["Path"] for one in json.loads(listed) if one["Name"] == "compose")


def here(text: str) -> str:
    for written, typed in STAND_INS.items():
        text = text.replace(written, typed)
    return text


class Newcomer:
    """Types on the first server, unless the page says otherwise, and also does what its prose asks for."""

    def __init__(self, rented: Rented) -> None:
        self._rented = rented
        self.token = ""
        """The last one that a command has printed."""

    def follow(self, block: Block) -> None:
        for name, address in re.findall(r"^\| `(\S+)` \| A \| `(\S+)` \|$", block.prose, re.MULTILINE):
            self._rented.add_record(name, address)
        for name in re.findall(r"Power off `(\w+)`", block.prose):
            self._rented.machines[name].power_off()
        for name in re.findall(r"Power on `(\w+)`", block.prose):
            self._rented.power_on(name)
        if block.kind in ("yaml", "dockerfile", "text"):
            self._save(block)
        elif block.kind != "end":
            assert block.kind in ("", "console"), f"{block.place}: what is a block of {block.kind!r}?"
            for name in SERVERS if "on each host:" in block.prose else ["server1"]:
                for told in commands_of(block):
                    self._type(name, told)
        for promised in re.findall(r"your phone tells you", block.prose):
            assert until(lambda: "shop_db" in self._rented.messages(), PATIENCE_S), promised

    def _type(self, name: str, told: Told) -> None:
        for _ in attempts(PATIENCE_S if ASKS.match(told.command) else 0):
            ran = self._rented.type(name, here(told.command).replace("curl ", "curl --silent --show-error "))
            if ran.returncode == told.code and (told.shown is None or is_shown(here(told.shown), ran.stdout)):
                break
        else:
            printed = f"ends with {ran.returncode}, and prints:\n{ran.stdout}{ran.stderr}"
            pytest.fail(f"{told.place}: {name}$ {told.command}\n{printed}The page shows:\n{told.shown}", pytrace=False)
        print(f"{name}$ {told.command}\n{ran.stdout}")
        if told.command.startswith("raftyard token create") or told.command.endswith(".token"):
            self.token = ran.stdout.strip()

    def _save(self, block: Block) -> None:
        if edit := EDITS.search(block.prose):
            self._edit(edit["added"] or edit["changed"], edit["line"], here(block.text))
            return
        found = re.search(r"[Ss]ave [^`]*`([^`]+)`[^\n]*:\s*$", block.prose)
        assert found, f"{block.place}: under which name is this saved?"
        if "in the repository" in found[0]:
            file = self._rented.outside.path(f"{CHECKOUT}/{found[1]}")
            file.parent.mkdir(parents=True, exist_ok=True)
        else:
            file = self._rented.machines["server1"].path(f"/home/root/{found[1]}")
        file.write_text(here(block.text))
        if "workflows" in found[1]:
            self._push(block.text)

    def _edit(self, name: str, line: str | None, text: str) -> None:
        """Replace a line of a file on the first server with the text. Without a line, append the text."""
        file = self._rented.machines["server1"].path(f"/home/root/{name}")
        lines = file.read_text().splitlines(keepends=True)
        if line is None:
            lines.append(text)
        else:
            lines[[written.strip() for written in lines].index(line)] = text
        file.write_text("".join(lines))

    def _push(self, workflow: str) -> None:
        """Run the steps as GitHub would, with the secrets that the page has its reader add."""
        server, runner = self._rented.machines["server1"], self._rented.outside
        project = server.shell("cat /home/root/compose.yaml").replace("image: traefik/whoami", "build: .")
        runner.path(f"{CHECKOUT}/compose.yaml").write_text(project)
        runner.path("/srv/variables").write_text(server.shell("cat /home/root/.env"))
        secrets = dict(line.split("=") for line in server.shell("cat /home/root/.env").split())
        values = {f"secrets.{name}": value for name, value in (secrets | {"RAFTYARD_TOKEN": self.token}).items()}
        (job,) = yaml.safe_load(re.sub(r"\$\{\{ (\S+) }}", lambda one: values[one[1]], here(workflow)))["jobs"].values()
        variables = shlex.join(f"{name}={value}" for name, value in job["env"].items())
        runner.shell(f"{MAKE_ENVIRONMENT} /srv/runner")  # In place of setup-python.
        shutil.copy(compose_program(), runner.path("/srv/runner/bin/docker-compose"))  # GitHub's runners have it.
        for command in [step["run"] for step in job["steps"] if "run" in step]:
            printed = runner.shell(f"cd {CHECKOUT} && . /srv/runner/bin/activate && export {variables} && {command}")
            print(f"runner$ {command}\n{printed}")


@pytest.fixture(scope="module", params=["trixie", pytest.param("bookworm", marks=pytest.mark.extended)])
def rented(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Rented]:
    """Servers with Debian 13, with which the pages begin, or with Debian 12."""
    skip_without_namespaces()
    if not PACKAGES.is_dir():
        pytest.skip("needs the packages that .ci/long downloads")
    with rented_servers(tmp_path_factory.mktemp("rented"), suite=request.param) as made:
        yield made


def typed(rented: Rented, name: str, command: str, user: str = "root") -> str:
    ran = rented.type(name, command, user)
    assert ran.returncode == 0, f"{name}$ {command}\n{ran.stdout}{ran.stderr}"
    return ran.stdout


def wait_until_it_works(rented: Rented) -> None:
    """Until Raftyard says so, each server answers visitors, and each web replica reaches the database by name."""
    visit = VISIT + " --resolve shop.example.com:443:{} https://shop.example.com"
    ask = "echo not a client of PostgreSQL | nc -w 5 db 5432"
    replicas = "docker ps --quiet --filter label=raftyard.service=shop_web"
    own = ("raftyard status | grep 'All is well'", "raftyard exec shop_db -- psql -U postgres -c 'TABLE orders'")
    checks = [(rented.machines["server1"], command) for command in own]
    checks += [(rented.outside, visit.format(address)) for address in SERVERS.values()]
    checks += [(rented.machines[name], f"{replicas} | xargs -I ID docker exec ID sh -c '{ask}'") for name in SERVERS]
    for _ in attempts(PATIENCE_S):
        failed = next((ran for machine, command in checks if (ran := machine.run(command)).returncode), None)
        if failed is None:
            return
    pytest.fail(f"{failed}\n{rented.type('server1', 'raftyard status; raftyard ps').stdout}")


def wait_for_a_clean_status(rented: Rented) -> None:
    for _ in attempts(PATIENCE_S):
        if (ran := rented.type("server1", "raftyard status --exit-code")).returncode == 0:
            return
    pytest.fail(ran.stdout)


def split_first_page() -> tuple[list[Block], list[Block]]:
    """Return the blocks before the section on the domain, and the others."""
    blocks = blocks_of(ONE_SERVER)
    domain = next(number for number, block in enumerate(blocks) if "Add a domain" in block.prose)
    return blocks[:domain], blocks[domain:]


def crash_the_web_server(rented: Rented, url: str) -> None:
    """Kill its process, and wait until another one answers visitors."""
    look = "docker inspect --format '{{.State.Pid}}' $(docker ps --quiet --filter label=raftyard.service=shop_web)"
    crashed = typed(rented, "server1", look).strip()
    typed(rented, "server1", f"kill -KILL {int(crashed)}")
    until(lambda: (ran := rented.type("server1", look)).returncode == 0 and ran.stdout.strip() != crashed, PATIENCE_S)
    until(lambda: "Hostname: " in rented.outside.run(f"{VISIT} {url}").stdout, PATIENCE_S)


def test_a_server_alone_is_enough_for_a_site_that_survives_a_crash(rented: Rented) -> None:
    assert all(any(written in block.text for page in PAGES for block in blocks_of(page)) for written in STAND_INS)
    newcomer, url = Newcomer(rented), f"http://{SERVERS['server1']}:8080"
    for block in split_first_page()[0]:
        newcomer.follow(block)
    assert "Hostname: " in rented.outside.shell(f"{VISIT} {url}")
    crash_the_web_server(rented, url)


def test_the_site_gets_a_trusted_domain_a_trusted_dashboard_and_a_backup(rented: Rented) -> None:
    newcomer = Newcomer(rented)
    for block in split_first_page()[1]:
        newcomer.follow(block)
    assert "Hostname: " in rented.outside.shell(f"{VISIT} https://shop.example.com")
    assert "<title>" in rented.outside.shell(f"{VISIT} -H 'Accept: text/html' https://admin.example.com")
    assert rented.outside.run(f"{VISIT} http://{SERVERS['server1']}:8080").returncode == REFUSED
    crash_the_web_server(rented, "https://shop.example.com")
    backups = "https://admin.example.com/clusters/0/volumes/shop_data/backups"
    assert "401" in rented.outside.run(f"{VISIT} {backups}").stderr
    assert rented.outside.run(f"curl --insecure https://{SERVERS['server1']}:8000").returncode == REFUSED
    signed_in = f"{VISIT} -H 'Origin: https://admin.example.com' -H 'Authorization: Bearer {newcomer.token}'"
    rented.outside.shell(f"{signed_in} -X POST {backups}")  # The button "Back up".
    until(lambda: json.loads(rented.outside.shell(f"{signed_in} {backups}"))["results"], PATIENCE_S)
    wait_for_a_clean_status(rented)
    assert "local" not in typed(rented, "server1", "raftyard certificate list")


def test_a_domain_behind_a_proxy_that_only_uses_https_gets_its_first_certificate(rented: Rented) -> None:
    """So does Cloudflare in the mode Full, after it has redirected the authority to HTTPS."""
    rented.outside.path("/srv/cdn.cfg").write_text(CDN)
    rented.outside.shell("systemd-run --unit cdn /usr/sbin/haproxy -db -f /srv/cdn.cfg")
    rented.add_record("blog.example.com", OUTSIDE)
    typed(rented, "server1", "raftyard service create blog --image traefik/whoami --domain blog.example.com --wait")
    direct = f"--resolve blog.example.com:443:{SERVERS['server1']} https://blog.example.com"
    assert "Hostname: " in rented.outside.shell(f"{VISIT} {direct}")
    typed(rented, "server1", "raftyard service remove blog")


def test_every_command_of_the_tutorial_does_what_the_page_shows(rented: Rented) -> None:
    newcomer = Newcomer(rented)
    for block in blocks_of(THREE_SERVERS):
        newcomer.follow(block)
    wait_until_it_works(rented)
    for name, address in SERVERS.items():
        rented.outside.shell(f"{VISIT} --resolve admin.example.com:443:{address} https://admin.example.com/readyz")
        user = typed(rented, name, "ps -o user= -p $(systemctl show --property MainPID --value raftyard)")
        assert user.strip() == "raftyard"


def test_the_site_works_again_after_restarts_and_a_reboot_of_the_database_s_server(rented: Rented) -> None:
    for service in ("raftyard", "docker"):
        typed(rented, "server3", f"systemctl restart {service}")
        wait_until_it_works(rented)
    assert "shop_db, which stays with its data" in typed(rented, "server1", "raftyard node drain server3 --wait")
    rented.machines["server3"].power_off()
    rented.power_on("server3")
    typed(rented, "server1", f"raftyard node activate {SERVERS['server3']}")
    web = "docker ps --quiet --filter label=raftyard.service=shop_web"
    until(lambda: all(len(typed(rented, name, web).split()) == 1 for name in SERVERS), PATIENCE_S)
    wait_until_it_works(rented)
    assert "Status: active" in typed(rented, "server3", "ufw status")


def test_a_user_with_sudo_and_an_ssh_agent_upgrades_all_servers(rented: Rented) -> None:
    typed(rented, "server1", "apt-get install -y sudo && echo 'me ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/me")
    typed(rented, "server1", "useradd -m -s /bin/bash me && install -d -o me ~me/.ssh && cp .ssh/auth* ~me/.ssh")
    # Another version, although its number is the same.
    typed(rented, "server1", "echo '# newer' | tee -a .venv/lib/python3*/site-packages/raftyard/__init__.py")
    look = "readlink /opt/raftyard/current; docker ps --quiet --filter label=raftyard.stack=shop"
    before = [typed(rented, name, look).split() for name in SERVERS]
    printed = typed(rented, "server1", "sudo /home/root/.venv/bin/raftyard upgrade --user root", user="me")
    assert printed.count(": upgraded") == len(SERVERS)
    wait_until_it_works(rented)
    for name, (program, *replicas) in zip(SERVERS, before, strict=True):
        new_program, *same_replicas = typed(rented, name, look).split()
        assert new_program != program and same_replicas == replicas


def test_a_server_leaves_and_nothing_of_raftyard_remains_there(rented: Rented) -> None:
    typed(rented, "server2", "raftyard leave && systemctl stop raftyard && raftyard uninstall --delete-data --yes")
    assert typed(rented, "server2", "docker ps --all --quiet") == ""
    assert rented.type("server2", "pgrep haproxy || id raftyard || ls /opt/raftyard").returncode != 0
    until(lambda: "server2" not in typed(rented, "server1", "raftyard host list"), PATIENCE_S)
    assert "Hello from CI" in typed(rented, "server1", "curl https://shop.example.com")


def test_the_status_names_the_forgotten_dns_record_until_it_is_removed(rented: Rented) -> None:
    problem = f"DNS sends visitors of shop.example.com to {SERVERS['server2']}"
    until(lambda: problem in rented.type("server1", "raftyard status").stdout, PATIENCE_S)
    rented.clear_records("shop.example.com")
    for name in ("server1", "server3"):
        rented.add_record("shop.example.com", SERVERS[name])
    wait_for_a_clean_status(rented)


def test_the_last_server_continues_alone_with_encrypted_data(rented: Rented) -> None:
    typed(rented, "server1", "raftyard install --set KEY_FILE=/etc/raftyard/key && raftyard rotate-key")
    wait_for_a_clean_status(rented)
    assert "it is encrypted" in typed(rented, "server1", "raftyard backup monday.raftyard")
    rented.machines["server3"].power_off()
    typed(rented, "server1", "systemctl stop raftyard && raftyard recover --accept-loss && systemctl start raftyard")
    until(lambda: "other data" in rented.type("server1", "raftyard volume list").stdout, PATIENCE_S)
    typed(rented, "server1", "raftyard volume remove shop_data --node server1 --accept-loss")  # from before the trial
    restore_the_database(rented, "server1")


def test_an_empty_server_continues_with_the_backups(rented: Rented) -> None:
    for file in ("/home/root/monday.raftyard", "/etc/raftyard/key"):
        shutil.copy(rented.machines["server1"].path(file), rented.machines["server2"].path("/srv"))
    rented.machines["server1"].power_off()
    settings = here(f"DEFAULT_HOST={SERVERS['server2']} --set KEY_FILE=/srv/key --set CERTIFICATES=letsencrypt")
    for command in (
        "docker volume rm shop_data",
        "apt-get install -y pipx",
        f"{MAKE_ENVIRONMENT} && .venv/bin/pip install 'raftyard[hosts]'",
        "KEY_FILE=/srv/key .venv/bin/raftyard restore /srv/monday.raftyard --data /var/lib/raftyard/data",
        f".venv/bin/raftyard install --yes --set {settings}",
    ):
        typed(rented, "server2", command)
    restore_the_database(rented, "server2", lacks_image=True)


def restore_the_database(rented: Rented, name: str, *, lacks_image: bool = False) -> None:
    """Visitors get the site with its certificate afterwards."""
    until(lambda: "shop_data" in rented.type(name, "raftyard volume list").stdout, PATIENCE_S)
    typed(rented, name, f"raftyard volume restore shop_data --to {name}")
    if lacks_image:  # Backups do not contain it.
        up = f"raftyard up --env-file /srv/variables --no-wait --url ssh://root@{SERVERS[name]}"
        rented.outside.shell(f"cd {CHECKOUT} && . /srv/runner/bin/activate && SSH_AUTH_SOCK=/run/agent {up}")
    for command, expected in {
        "raftyard exec shop_db -- psql -U postgres -c 'TABLE orders'": "a teapot",
        f"curl --resolve shop.example.com:443:{SERVERS[name]} https://shop.example.com": "Hello from CI",
    }.items():
        until(lambda: expected in rented.type(name, command).stdout, PATIENCE_S)  # noqa: B023
