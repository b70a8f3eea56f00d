"""Good and bad releases with `raftyard up` and a file that says next to nothing about updates, under constant requests.
`tests/actors/cluster/releases/test_canaries.py` has more of them, in virtual time."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from http.client import HTTPException
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import ProxyHandler, build_opener

import pytest
from campaign_slices import only_in_full
from conftest import Raftyard
from moving_project import MovingProject

pytestmark = [pytest.mark.engines, pytest.mark.timeout(300)]

FILE = """
services:
  web:
    image: busybox:1
    init: true
    command: [sh, -c, 'mkdir -p /www/cgi-bin && cd /www && cp /page cgi-bin/index.cgi && {program}']
    configs: [{{source: page, target: /page, mode: 0755}}]
    ports: ["127.0.0.1:{port}:80"]
    deploy: {{replicas: {replicas}, update_config: {{monitor: {monitor_s}s}}}}
configs:
  page:
    content: |
      #!/bin/sh
      printf 'Status: {status}\\r\\n\\r\\n{release}'
"""
SERVE = "exec httpd -f"


class Site(MovingProject):
    def __init__(self, folder: Path, environment: dict[str, str], port: int) -> None:
        super().__init__(folder, environment)
        self._port = port

    def visit(self) -> str:
        try:
            with build_opener(ProxyHandler({})).open(f"http://127.0.0.1:{self._port}/", timeout=5) as answer:
                return answer.read().decode()
        except HTTPError as error:
            return str(error.code)
        except (OSError, HTTPException) as error:
            return repr(error)

    def release(self, release: str, *, code: int = 0, **changes: object) -> tuple[str, set[str]]:
        """Return the output of `up`, and what visitors have got meanwhile."""
        usual = {"program": SERVE, "replicas": 2, "monitor_s": 1, "status": "200 OK"}
        self.write(FILE.format(port=self._port, release=release, **usual | changes))
        answers: Counter[str] = Counter()
        with ThreadPoolExecutor() as pool:
            up = pool.submit(self.run, "raftyard up --yes", code=code)
            while wait([up], 0.05).not_done:
                answers[self.visit()] += 1
        print(answers)
        return up.result(), set(answers)

    def list_containers(self) -> dict[str, str]:
        lines = self.run("docker ps -f label=raftyard.service=site_web --format '{{.Names}} {{.ID}}'").splitlines()
        return dict(line.split() for line in lines)


@pytest.fixture
def site(raftyard: Raftyard, tmp_path: Path) -> Iterator[Site]:
    made = Site(tmp_path / "site", raftyard.environment, raftyard.port + 20)
    yield made
    made.run("raftyard down")


@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
def test_only_requests_to_a_bad_canary_fail(site: Site) -> None:
    site.release("one")
    before = site.list_containers()

    said, answers = site.release("crash", code=1, program="echo no database; exit 3")
    assert "1 of 2 replicas failed with exit code 3" in said and "no database" in said
    assert (answers, site.list_containers()) == ({"one"}, before)

    said, answers = site.release("errors", code=1, status="500 Broken", monitor_s=60)
    assert "requests with errors" in said and "Migrations are not undone" in said
    assert (answers, site.list_containers()) == ({"one", "500"}, before)

    _, answers = site.release("two", program=f"sleep 1 && {SERVE}")
    assert answers == {"one", "two"} and {site.visit() for _ in range(4)} == {"two"}
    after = site.list_containers()
    assert after.keys() == {"site-web-1", "site-web-2"} and not {*after.values()} & {*before.values()}
    assert site.run("raftyard exec web.1 -- wget -q -O- http://web-2") == "two"


@only_in_full
@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
def test_the_successor_of_a_single_replica_gets_its_names_and_can_listen_at_that_of_the_service(site: Site) -> None:
    program = SERVE + ' -p $$(ping -c 1 -w 1 web | head -n 1 | grep -oE "([0-9]+[.]){3}[0-9]+"):80'
    site.release("one", replicas=1)
    _, answers = site.release("two", replicas=1, program=program)
    assert answers == {"one", "two"} and site.list_containers().keys() == {"site-web-1"}
    assert site.run("raftyard exec web.1 -- wget -q -O- http://web-1") == "two"
