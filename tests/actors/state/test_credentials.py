"""Which texts of a spec are credentials, and that hiding them loses nothing."""

import pytest
from msgspec.structs import replace

from raftyard.actors.state.specs.containers import EngineOptions, Healthcheck, Mount, StartCommand
from raftyard.actors.state.specs.credentials import (
    HIDDEN,
    hidden_text,
    hidden_values,
    names_credential,
)
from raftyard.actors.state.specs.redaction import (
    exposed_credential,
    redacted,
    unknown_credential,
    with_credentials_of,
)
from raftyard.actors.state.specs.service import ServiceSpec


@pytest.mark.parametrize(
    "name",
    "DB_PASSWORD PGPASSWORD MYSQL_PWD API_KEY TOKEN dbPassword REDIS_AUTH SENTRY_DSN AWS_SECRET_ACCESS_KEY "
    "SECRET_KEY_BASE ADMIN_PASS DBPASS APP_KEY AUTH_SALT jwt.secret smtp-password".split(),
)
def test_a_credential_is_known_by_its_name(name):
    assert names_credential(name)
    assert hidden_values({name: "hunter2"}) == {name: HIDDEN}
    assert hidden_values({name: "false"}) == {name: "false"}


@pytest.mark.parametrize(
    "name", "MODE PATH MONKEY KEYCLOAK_URL PUBLIC_KEY AUTH_TYPE TOKEN_TTL POSTGRES_PASSWORD_FILE PORT".split()
)
def test_other_names_are_not_taken_for_credentials(name):
    assert hidden_values({name: "value"}) == {name: "value"}


TEXTS = {
    "postgres://shop:p@ss/w@db/shop": "postgres://shop:<hidden>@db/shop",
    "https://0123456789abcdef0123@example.com/x": "https://<hidden>@example.com/x",
    "redis://db:6379/0": "redis://db:6379/0",
    "Host=db;Username=shop;Password=hunter2;Timeout=5": "Host=db;Username=shop;Password=<hidden>;Timeout=5",
    "username=shop,password=hunter2,vers=3.0": "username=shop,password=<hidden>,vers=3.0",
    "redis-server\0--requirepass\0two words\0--port\0007": "redis-server\0--requirepass\0<hidden>\0--port\0007",
    "redis-cli -a hunter2 ping": "redis-cli -a <hidden> ping",
    "mysqladmin ping -u root -phunter2 || exit 1": "mysqladmin ping -u root -p<hidden> || exit 1",
    "app --password 'two words' --name x": "app --password <hidden> --name x",
    "app --password $DB_PASSWORD --token-file /run/token": "app --password $DB_PASSWORD --token-file /run/token",
    "admin:$apr1$abcdefgh$0123456789": "admin:<hidden>",
    "curl -H 'Authorization: Bearer abcdefgh12345'": "curl -H 'Authorization: <hidden>'",
    "the password is good": "the password is good",
    "-----BEGIN RSA PRIVATE KEY-----\nMC4C\n-----END RSA PRIVATE KEY-----\n": "<hidden>",
}


@pytest.mark.parametrize(("text", "shown"), TEXTS.items())
def test_credentials_in_texts_are_hidden_and_come_back(text, shown):
    assert hidden_text(text) == shown
    before = ServiceSpec(command=tuple(text.split("\0")))
    assert with_credentials_of(redacted(before), before) == before
    assert not exposed_credential(redacted(before), before)


SPEC = ServiceSpec(
    image="shop",
    env={"DB_PASSWORD": "hunter2", "DB": "postgres://shop:hunter2@db", "MODE": "fast"},
    container_labels={"basicauth.users": "admin:$apr1$abcdefgh$hunter2"},
    command=("serve", "--api-key", "hunter2"),
    entrypoint=("sh", "-c", 'TOKEN=hunter2 exec "$@"'),
    healthcheck=Healthcheck(test=("CMD-SHELL", "redis-cli -a hunter2 ping")),
    engine_options=EngineOptions(
        post_start=(StartCommand(command=("mc", "--password", "hunter2"), env={"MC_SECRET": "hunter2"}),)
    ),
    volumes=(Mount(target="/files", source="files", driver_opts={"type": "cifs", "o": "user=a,password=hunter2"}),),
)


@pytest.mark.slow
def test_a_credential_is_found_after_a_long_line_of_urls():
    """If each URL was compared with the rest of the line, this would take minutes."""
    line = ",".join(f'"http://web-{number}:8080/"' for number in range(20_000))
    assert hidden_text(f"{line} http://me:geheim@db") == f"{line} http://me:{HIDDEN}@db"


def test_no_part_of_a_spec_shows_its_credentials_and_sending_it_back_changes_nothing():
    shown = redacted(SPEC)
    assert "hunter2" not in repr(shown)
    assert shown.env["MODE"] == "fast"
    assert with_credentials_of(shown, SPEC) == SPEC
    assert with_credentials_of(SPEC, shown) == SPEC


def test_a_hidden_value_that_never_existed_is_named():
    assert unknown_credential(SPEC) == ""
    assert unknown_credential(with_credentials_of(redacted(SPEC), None)) == "env.DB_PASSWORD"
    assert unknown_credential(ServiceSpec(command=("serve", "--api-key", HIDDEN))) == "command"


@pytest.mark.parametrize(
    ("changes", "field"),
    [
        ({"command": ("/start.sh", HIDDEN)}, "command"),
        ({"command": ("serve", "--api-key", f"- {HIDDEN}")}, "command"),
        ({"env": {"DB": f"shop/{HIDDEN}@db"}}, "env.DB"),
        ({"env": {"DB": HIDDEN}}, ""),
        ({"healthcheck": Healthcheck(test=("CMD-SHELL", f"cli -a {HIDDEN} ping"))}, "healthcheck.test"),
        ({"container_labels": {"basicauth.users": f"admin{HIDDEN}"}}, ""),
        ({"command": ("run", "--password", HIDDEN, "--token", "another")}, ""),
        ({"env": {"DB": f"postgres://other:{HIDDEN}@elsewhere"}}, ""),
    ],
)
def test_a_credential_can_only_move_to_a_place_where_it_stays_hidden(changes, field):
    spec = replace(redacted(SPEC), **changes)
    assert exposed_credential(spec, SPEC) == field
    assert ("hunter2" in repr(redacted(with_credentials_of(spec, SPEC)))) == bool(field)


@pytest.mark.slow
@pytest.mark.parametrize(("piece", "shown"), [("key=", f"key={HIDDEN}"), ("eyJ-", None), ("a://b:", None)])
def test_a_megabyte_of_the_same_piece_is_read_once(piece, shown):
    """Reading the rest of the text for each piece would take hours."""
    text = piece * (1_000_000 // len(piece))
    assert hidden_text(text) == (shown or text)


@pytest.mark.parametrize(
    ("name", "shown"),
    [
        ("CHAT", "https://hooks.slack.com/<hidden>"),
        ("DISCORD_WEBHOOK", "https://chat.example.com/<hidden>"),
        ("TARGETS", "gotify://<hidden> tgram://<hidden>,ntfys://<hidden>"),
        ("AFTER", "curl -fsS 'https://hc-ping.com/<hidden>' || true"),
        ("OPTIONS", "--webhook-url=https://example.com/<hidden> --home https://example.com/shop"),
        ("WEBHOOK_URL", "https://n8n.example.com/"),
        ("SHIPPING_URL", "https://example.com/rates"),
        ("CHECK", "curl http://localhost/ping"),
    ],
)
def test_addresses_that_grant_access_are_hidden_and_can_be_sent_back(name, shown):
    spec = ServiceSpec(env={name: shown.replace(HIDDEN, "T0/abc?token=xyz")})
    assert redacted(spec).env == hidden_values(spec.env) == {name: shown}
    assert with_credentials_of(redacted(spec), spec) == spec
    assert not exposed_credential(redacted(spec), spec)


def test_entries_from_before_webhooks_were_hidden_keep_their_meaning():
    spec = ServiceSpec(command=("app", "--password", "hunter2", "https://hooks.slack.com/abc"))
    exported = redacted(spec, rules=10)
    assert exported.command[2:] == (HIDDEN, "https://hooks.slack.com/abc")
    assert with_credentials_of(exported, spec, rules=10) == with_credentials_of(exported, spec) == spec
    assert unknown_credential(with_credentials_of(redacted(spec), spec, rules=10)) == "command"
