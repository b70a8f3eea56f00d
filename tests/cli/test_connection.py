"""Commands get the same kind of client, however they reach their server."""

import pytest

from raftyard.cli.client.connection import connect


@pytest.mark.parametrize("url", ["http://server.invalid", "ssh://me@server.invalid"])
def test_a_question_mark_in_a_name_begins_no_query(monkeypatch, url):
    monkeypatch.setenv("RAFTYARD_TOKEN", "token")
    assert not connect(url, None).reads_queries
