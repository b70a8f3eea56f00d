"""Texts that leave the cluster contain no secrets of services."""

import pytest

from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.state.specs.secrets_in_text import secrets_of, without_secrets

BODY = {
    "image": "shop",
    "env": {"DB_PASSWORD": "correct-horse", "PIN_CODE": "x", "API_KEY": "k3y", "URL": "postgres://me:pa55word@db/shop"},
    "command": ["serve", "--token", "abc123def456"],
    "secrets": [{"target": "/run/secrets/key", "content": "first-line\nsecond-line\n"}],
    "configs": [{"target": "/etc/app", "content": "Zm9v", "is_base64": True}],
}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("cannot log in as shop with correct-horse", "cannot log in as shop with <hidden>"),
        ("connected to db with pa55word", "connected to db with <hidden>"),
        ("the key is k3y, not k3yboard", "the key is <hidden>, not k3yboard"),
        ("abc123def456 has expired", "<hidden> has expired"),
        ("second-line was read", "<hidden> was read"),
        ("ct-horse: no such user", "<hidden>: no such user"),
        ("the check ended with 1: ect-horse", "the check ended with 1: <hidden>"),
        ("a long line that ends with correct-h\nnext", "a long line that ends with <hidden>\nnext"),
        ("SESSION_SECRET=unknown-to-us", "SESSION_SECRET=<hidden>"),
        ("ImportError: no module named shop", "ImportError: no module named shop"),
    ],
)
def test_output_is_shown_without_secrets(text: str, expected: str) -> None:
    assert without_secrets(text, secrets_of([read_spec(BODY)])) == expected


def test_a_list_of_keys_with_the_same_text_between_them_is_found() -> None:
    keys = [f"k{number:04}-0123456789" for number in range(400)]
    config = {"target": "/etc/keys.yaml", "content": "keys:\n" + "".join(f"  - key: {key}\n" for key in keys)}
    secrets = secrets_of([read_spec({"image": "gateway", "configs": [config]})])
    assert secrets == tuple(keys)
    assert without_secrets(f"{keys[7]} has expired", secrets) == "<hidden> has expired"


def test_a_program_prints_a_password_without_its_quotes() -> None:
    secrets = secrets_of([read_spec({"command": ["sh", "-c", "app --password 'two words'"]})])
    assert without_secrets("denied: two words", secrets) == "denied: <hidden>"


def test_what_is_hidden_is_not_searched_again() -> None:
    assert without_secrets("correct-horse", ("correct-horse", "hidden", "<", ">")) == "<hidden>"
    assert without_secrets("ct-horse " * 5_000, ("correct-horse",)) == "<hidden> " * 5_000


@pytest.mark.parametrize(
    "text",
    [
        "keys: not a directory",
        "mkdir /srv/backups/keys: not a directory; giving up",
        "cat: /run/secrets/db_password: Permission denied\nexiting",
        "/etc/app/token: No such file or directory (os error 2)",
    ],
)
def test_an_error_of_the_system_after_a_path_is_not_hidden(text: str) -> None:
    assert without_secrets(text, ()) == text


@pytest.mark.parametrize(
    ("text", "secrets", "expected"),
    [
        ("/srv/keys: hunter2", (), "/srv/keys: <hidden>"),
        ("keys: not a secret", (), "keys: <hidden> a secret"),
        ("password: permission denied4711", (), "password: <hidden> denied4711"),
        ("password=not a directory", (), "password=<hidden> a directory"),
        ("keys: not a directory, token: hunter2", (), "keys: not a directory, token: <hidden>"),
        ("password: not a directory", ("not a directory",), "password: <hidden>"),
        ("password: permission denied", ("permission",), "password: <hidden> denied"),
    ],
)
def test_credentials_that_resemble_such_an_error_are_hidden(text: str, secrets: tuple[str, ...], expected: str) -> None:
    assert without_secrets(text, secrets) == expected


@pytest.mark.parametrize(
    ("output", "shown"),
    [
        ("KeyError: 'SMTP_HOST'", ""),
        ("botocore.NoCredentialsError: Unable to locate credentials", ""),
        ("java.security.InvalidKeyException: Illegal size", ""),
        ("TokenError: password=hunter22", "TokenError: password=<hidden>"),
        ("KeyError: 'postgres://shop:hunter22@db'", "KeyError: 'postgres://shop:<hidden>@db'"),
        ("KeyError: 'known-secret'", "KeyError: '<hidden>'"),
        ("ErrorToken: hunter22", "ErrorToken: <hidden>"),
    ],
)
def test_the_name_of_an_exception_is_not_that_of_a_credential(output, shown):
    assert without_secrets(output, ["known-secret"]) == (shown or output)
