"""The text of a Compose file without its credentials, in all the ways in which they can be written."""

import pytest

from raftyard.actors.parsing.compose.credentials import without_credentials
from raftyard.actors.parsing.compose.document import read_stack

HEAD = "services:\n  db:\n    image: postgres:17 # ours\n"


def shown(text):
    return without_credentials(text, "shop", dict(read_stack("shop", text).services))


@pytest.mark.parametrize(
    ("written", "hidden"),
    [
        ("    ports: ['80:80']\n", "    ports: ['80:80']\n"),
        ("    environment: {DB_PASSWORD: ge heim, A: b}\n", '    environment: {DB_PASSWORD: "<hidden>", A: b}\n'),
        ("    environment: ['DB_PASSWORD=ge heim', A=b]\n", '    environment: ["DB_PASSWORD=<hidden>", A=b]\n'),
        (
            "    environment:\n      DB_PASSWORD: >-\n        ge\n        heim\n      A: b\n",
            '    environment:\n      DB_PASSWORD: "<hidden>"\n      A: b\n',
        ),
        (
            "    environment:\n      DB_PASSWORD: ${PW:-geheim}\n",
            '    environment:\n      DB_PASSWORD: "<hidden>"\n',
        ),
        ('    command: run --token geheim --to "a"\n', '    command: "run --token <hidden> --to \\"a\\""\n'),
        (
            "  debug:\n    image: a\n    profiles: [debug]\n    command: [a, --token, geheim]\n",
            '  debug:\n    image: a\n    profiles: [debug]\n    command: [a, --token, "<hidden>"]\n',
        ),
        ("    # command: [a, --token, geheim]\n", "    # <hidden>\n"),
        ('    # "DB_PASSWORD": "geheim",\n', "    # <hidden>\n"),
        (
            "    # DB_PASSWORD: ge heim\n    init: true # token: geheim\n",
            "    # DB_PASSWORD: <hidden>\n    init: true # token: <hidden>\n",
        ),
    ],
)
def test_credentials_are_hidden_wherever_they_are(written, hidden):
    assert shown(HEAD + written) == HEAD + hidden
    assert shown(HEAD + hidden) == HEAD + hidden
