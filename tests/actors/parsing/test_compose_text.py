"""Compose files that arrive as text: what they mean without a folder and an environment, and where mistakes are."""

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.errors import InvalidCall

SHOP = """
services:
  web:
    image: nginx:${TAG:-1.27}
    deploy: {replicas: 3}
  debug:
    image: debug
    profiles: [debug]
"""


def test_variables_have_their_defaults_and_profiles_are_not_enabled():
    [(name, spec)] = read_stack("shop", SHOP).services
    assert (name, spec.image, spec.replicas) == ("shop_web", "nginx:1.27", 3)


@pytest.mark.parametrize(
    ("text", "message", "hint"),
    [
        ("nginx", "line 1: expected an object, got the string 'nginx'", ""),
        ("services:\n  web:\n    imag: nginx", "line 3: unknown key imag", "did you mean image?"),
        ("services:\n  web:\n\t  image: nginx", "line 3: the line is indented with a tab; use spaces", ""),
        ("services:\n  web:\n    image: a\n    image: b", "line 4: duplicate key 'image'", ""),
        ("services:\n  web:\n    image: nginx:$TAG", "line 3: TAG has no value here", "${TAG:-VALUE}"),
        ("services:\n  web:\n    image: ${TAG:?name it}", "line 3: TAG is not set: name it", ""),
        (f"# {'x' * 70_000}", "the file has 70,002 characters", "raftyard stack deploy"),
        ("include: [a.yaml]\nservices: {}", "line 1: include names a file", "raftyard stack deploy"),
        ("services:\n  web:\n    env_file: .env", "line 3: env_file names a file", "raftyard stack deploy"),
        ("services:\n  web:\n    image: a\n    volumes: [./a:/a]", "line 4: './a' is a relative path", ""),
    ],
)
def test_mistakes_name_their_line(text, message, hint):
    with pytest.raises(InvalidCall) as caught:
        read_stack("shop", text)
    assert caught.value.message.startswith(message)
    assert hint in caught.value.hint
