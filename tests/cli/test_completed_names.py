"""The shell completes the names of objects whose lists have no pages."""

import click.testing
import pytest

from raftyard.api.client import Client
from raftyard.cli import main


@pytest.mark.parametrize(
    ("command", "path", "row"),
    [("host", "clusters/0/hosts", {"id": "found"}), ("certificate", "certificates", {"name": "found"})],
)
def test_hosts_and_certificates_complete(monkeypatch, command, path, row):
    asked = []

    def answer(_client, _method, path, _body=None, *, timeout_s=None, **query):
        asked.append((path, query))
        return {"metadata": {"count": 1}, "results": [row]}

    monkeypatch.setattr(Client, "ask_server", answer)
    words = f"raftyard {command} remove --cluster 0 f"
    shell = {"COMP_WORDS": words, "COMP_CWORD": "5", "_RAFTYARD_COMPLETE": "bash_complete"}
    server = {"RAFTYARD_API": "http://server.invalid", "RAFTYARD_TOKEN": "token"}
    ran = click.testing.CliRunner().invoke(main, prog_name="raftyard", env=shell | server)
    assert (ran.stdout.split(), asked) == (["plain,found"], [(path, {})])
