"""The command reads the specs of a later server, or says what to do."""

import pytest

from raftyard.cli.client.answered_specs import decode_spec
from raftyard.cli.errors import Failed


def test_an_unknown_setting_asks_for_an_upgrade():
    assert decode_spec({"image": "web"}).image == "web"
    with pytest.raises(Failed, match=r"`later`.*upgrade the raftyard command"):
        decode_spec({"image": "web", "placement": {"later": True}})
