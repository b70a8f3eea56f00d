"""A site on real engines, of which `raftyard up` deploys new versions."""

from collections import Counter
from concurrent.futures import ThreadPoolExecutor, wait
from http.client import HTTPException
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import ProxyHandler, build_opener

from moving_project import MovingProject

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


class ReleasedSite(MovingProject):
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
