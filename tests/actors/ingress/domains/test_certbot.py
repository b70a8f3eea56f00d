"""Certificates from an ACME authority, with a script in certbot's place."""

import shutil
import time
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

import pytest
from made_certificates import Made, rsa_key
from waiting import until

from raftyard.actors.ingress.domains.authority import issue, new_authority, record_of
from raftyard.actors.ingress.domains.certbot import Certbot
from raftyard.actors.ingress.domains.certbot_run import CertbotRun
from raftyard.actors.ingress.domains.issuer import Obtained
from raftyard.actors.problems.domains import PENDING
from raftyard.actors.state.values.certificates import CertificateRecord

NOW_S = time.time()
AUTHORITY = new_authority(NOW_S)
SHOP = issue(AUTHORITY, "shop.example.com", NOW_S)
LOCAL = (record_of(SHOP, "local"), record_of(issue(AUTHORITY, "new.example.com", NOW_S), "local"))
"""What domains have while they wait for the authority."""
REFUSAL = """\
Certbot failed to authenticate some domains. The Certificate Authority reported these problems:
  Domain: shop.example.com
  Type:   dns
  Detail: NXDOMAIN looking up A for shop.example.com; check that it exists
"""


@pytest.fixture
def certbot(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Certbot:
    """One that finds the script of `installed` in its PATH."""
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    install(tmp_path, f"cat <<'END'\n{REFUSAL}END\nexit 1")
    return Certbot(tmp_path / "data", "https://10.0.0.9/directory")


def install(folder: Path, script: str) -> None:
    (folder / "certbot").write_text(f"#!/bin/sh\n{script}\n")
    (folder / "certbot").chmod(0o755)


def obtained(certbot: Certbot, now_s: float, known: Sequence[CertificateRecord] = LOCAL) -> Obtained:
    """Once it is no longer pending."""

    def settled() -> Obtained | None:
        found = certbot.obtain(["shop.example.com"], known, now_s)
        return None if PENDING in found.problems.values() else found

    return until(settled)


def install_issuing(folder: Path, pem: str = SHOP) -> Path:
    """A certbot that obtains this certificate, and keeps a copy of its key, as version 2.1 does. Returns its folder."""
    (folder / "both").write_text(pem)
    config = folder / "data/.domains/certbot/config"
    live = config / "live/shop.example.com"
    files = f"{live}/fullchain.pem {live}/privkey.pem {config}/keys/0000_key-certbot.pem"
    install(folder, f"mkdir -p {live} {config}/keys; tee {files} <{folder}/both")
    return config


def test_a_certificate_moves_from_certbots_folder_to_the_log(certbot: Certbot, tmp_path: Path) -> None:
    config = install_issuing(tmp_path)
    assert certbot.obtain(["shop.example.com"], LOCAL, NOW_S).problems == {"shop.example.com": PENDING}
    ((record, before),) = obtained(certbot, NOW_S + 5).certificates
    assert (record.name, record.source, before) == ("shop.example.com", "acme", "")
    assert record.pem == f"Authority: https://10.0.0.9/directory\n{SHOP}"
    assert not list(config.rglob("*.pem"))
    settings = (tmp_path / "data/.domains/certbot/cli.ini").read_text()
    assert "server = https://10.0.0.9/directory\n" in settings
    assert certbot.obtain(["shop.example.com"], (record,), NOW_S + 9) == Obtained()


def test_a_refusal_is_explained_and_not_repeated_at_once(certbot: Certbot, tmp_path: Path) -> None:
    certbot.obtain(["shop.example.com"], LOCAL, NOW_S)
    port = certbot.port
    told = obtained(certbot, NOW_S + 5).problems["shop.example.com"]
    assert told == (
        "the certificate authority says: NXDOMAIN looking up A for shop.example.com, check that it exists; "
        "point the domain's DNS record to this cluster"
    )
    assert certbot.port != port, "another program may have taken it"
    install(tmp_path, "touch $0.again; exit 1")
    certbot.obtain(["shop.example.com"], LOCAL, NOW_S + 30)
    assert not (tmp_path / "certbot.again").exists()
    certbot.obtain(["shop.example.com"], LOCAL, NOW_S + 70)
    assert until((tmp_path / "certbot.again").exists)
    certbot.close()


def test_a_domain_can_be_served_with_https_before_the_authority_is_asked(certbot: Certbot, tmp_path: Path) -> None:
    """A CDN may redirect the authority's request to HTTPS."""
    known: list[CertificateRecord] = []
    for source in ("authority", "local"):
        found = certbot.obtain(["shop.example.com"], known, NOW_S)
        known += [one for one, _ in found.certificates]
        assert (known[-1].source, found.problems) == (source, {"shop.example.com": PENDING})
    assert not (tmp_path / "data").exists()
    assert "NXDOMAIN" in obtained(certbot, NOW_S, known).problems["shop.example.com"]


@pytest.mark.parametrize(
    ("detail", "advice"),
    [
        ("2001:db8::1: Invalid response from https://shop.example.com/x: 526", "set its SSL/TLS mode to Full"),
        ("2001:db8::1: Invalid response from https://shop.example.com/x: 525", "check that port 443"),
        ("192.0.2.1: Invalid response from http://shop.example.com/x: 522 ", "open ports 80 and 443"),
        ("192.0.2.1: Fetching https://shop.example.com/x: Redirect loop detected", "redirects in a circle"),
        ("192.0.2.1: Invalid response from http://shop.example.com/526: 404", "another web server answers"),
    ],
)
def test_the_errors_of_a_cdn_are_explained(certbot: Certbot, tmp_path: Path, detail: str, advice: str) -> None:
    install(tmp_path, f"echo '  Type:   unauthorized\n  Detail: {detail}'; exit 1")
    assert advice in obtained(certbot, NOW_S).problems["shop.example.com"].partition("; ")[2]


def test_names_that_only_exist_here_are_never_sent_to_the_authority(certbot: Certbot) -> None:
    private = ["shop.localhost", "shop", "shop.internal"]
    ((authority, _),) = certbot.obtain(private, (), NOW_S).certificates
    found = certbot.obtain(private, (authority,), NOW_S + 5)
    assert [one.source for one, _ in found.certificates] == ["local"] * 3
    assert not found.problems


def test_users_learn_that_certbot_is_missing(certbot: Certbot, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    assert certbot.obtain(["shop.example.com"], LOCAL, NOW_S).lacks == "certbot"


def test_only_the_first_domain_waits_until_all_hosts_forward_the_proof(certbot: Certbot, tmp_path: Path) -> None:
    install(tmp_path, """echo "$@" >>$0.told; exit 1""")
    told = tmp_path / "certbot.told"
    certbot.obtain(["shop.example.com"], LOCAL, NOW_S)
    until(lambda: certbot.obtain(["shop.example.com"], LOCAL, NOW_S + 1).problems["shop.example.com"] != PENDING)
    assert "--pre-hook sleep" in told.read_text()
    certbot.obtain(["shop.example.com"], LOCAL, NOW_S + 3)
    both = ["shop.example.com", "new.example.com"]
    until(lambda: certbot.obtain(both, LOCAL, NOW_S + 4).problems["new.example.com"] != PENDING)
    assert "--pre-hook" not in told.read_text().splitlines()[1]


@pytest.mark.parametrize(
    ("mark", "accounts", "is_replaced"),
    [
        ("Authority: https://10.0.0.8/directory\n", [], True),
        ("Authority: https://10.0.0.9/directory\n", ["10.0.0.8", "10.0.0.9"], False),
        ("", ["10.0.0.8"], True),
        ("", ["10.0.0.9"], False),
    ],
)
def test_a_certificate_of_another_authority_is_replaced(
    certbot: Certbot, tmp_path: Path, mark: str, accounts: list[str], is_replaced: bool
) -> None:
    """Earlier versions left no mark, so the accounts of certbot decide."""
    config = install_issuing(tmp_path)
    for host in accounts:
        (config / "accounts" / host / "directory/1f").mkdir(parents=True)
        (config / "accounts" / host / "directory/1f/regr.json").touch()
    certbot, old = Certbot(tmp_path / "data", "https://10.0.0.9/directory"), record_of(mark + SHOP, "acme")
    assert certbot.obtain(["shop.example.com"], (old,), NOW_S) == Obtained(), "the old one is served meanwhile"
    assert (config.parent / "output").exists() == is_replaced
    if is_replaced:
        ((new, before),) = until(lambda: certbot.obtain(["shop.example.com"], (old,), NOW_S).certificates)
        assert before == old.digest
        assert not certbot.obtain(["shop.example.com"], (new,), NOW_S).problems


def test_users_learn_at_once_that_the_new_authority_refuses(certbot: Certbot) -> None:
    old = record_of(f"Authority: https://10.0.0.8/directory\n{SHOP}", "acme")
    assert "NXDOMAIN" in until(lambda: certbot.obtain(["shop.example.com"], (old,), NOW_S).problems)["shop.example.com"]


def test_the_time_that_the_authority_names_is_waited_for(certbot: Certbot, tmp_path: Path) -> None:
    then = f"{datetime.fromtimestamp(NOW_S + 9_000, UTC):%Y-%m-%d %H:%M:%S} UTC"
    install(tmp_path, f"echo too many certificates already issued, retry after {then}: see there; exit 1")
    told = obtained(certbot, NOW_S).problems["shop.example.com"]
    assert told.endswith(f"; wait until {then}, when the request is repeated")
    (tmp_path / "data/.domains/certbot/output").unlink()
    install_issuing(tmp_path)
    certbot.obtain(["shop.example.com"], LOCAL, NOW_S + 8_990)
    assert not (tmp_path / "data/.domains/certbot/output").exists()
    assert until(lambda: certbot.obtain(["shop.example.com"], LOCAL, NOW_S + 9_000).certificates)


def test_a_certificate_that_cannot_be_served_is_not_stored(certbot: Certbot, tmp_path: Path) -> None:
    install_issuing(tmp_path, Made("shop.example.com", key=rsa_key(1024)).pem)
    found = obtained(certbot, NOW_S)
    assert not found.certificates
    assert "cannot be served: the certificate has an RSA key of only 1,024 bits" in found.problems["shop.example.com"]


def test_a_certbot_that_hangs_is_ended_for_the_next_domain(certbot: Certbot, tmp_path: Path) -> None:
    install(tmp_path, "exec sleep 600")
    both = ["shop.example.com", "new.example.com"]
    certbot.obtain(both, LOCAL, NOW_S)
    problems = certbot.obtain(both, LOCAL, NOW_S + 301).problems
    certbot.close()
    assert problems["shop.example.com"].startswith("certbot did not finish in time")
    assert problems["new.example.com"] == PENDING


def test_a_wildcard_is_never_requested_and_needs_a_certificate_of_the_user(certbot: Certbot, tmp_path: Path) -> None:
    assert "raftyard certificate add" in certbot.obtain(["*.example.com"], (), NOW_S).problems["*.example.com"]
    own = record_of(Made("example.com", "*.example.com").pem, "own")
    assert certbot.obtain(["*.example.com", "shop.example.com"], (own,), NOW_S) == Obtained()
    assert not (tmp_path / "data").exists()


def test_the_root_of_a_private_authority_may_be_saved_as_utf_16(certbot: Certbot, tmp_path: Path) -> None:
    root = Made().certificate
    install(tmp_path, 'cp "$REQUESTS_CA_BUNDLE" $0.root; exit 1')
    certbot = Certbot(tmp_path / "data", "https://10.0.0.9/directory", tmp_path / "root.pem")
    assert obtained(certbot, NOW_S).problems["shop.example.com"].endswith("; correct CERTIFICATES_ROOT")
    (tmp_path / "root.pem").write_text(root, encoding="utf-16")
    until(lambda: "certbot obtained no" in obtained(certbot, NOW_S + 60).problems["shop.example.com"])
    assert (tmp_path / "certbot.root").read_text() == root


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("certbot", path="/usr/bin") is None, reason="apt-get install certbot")
@pytest.mark.parametrize("flags", ["", " -E"])
def test_the_parser_of_certbot_ignores_the_settings_of_the_machine(tmp_path: Path, flags: str) -> None:
    """The script uses the parser as certbot does, with another file than /etc/letsencrypt/cli.ini."""
    (tmp_path / "machine.ini").write_text("staging = True\n")
    program = tmp_path / "certbot"
    program.write_text(
        f"#!/usr/bin/python3{flags}\nimport configargparse\n"
        f"files = dict(default_config_files=['{tmp_path}/machine.ini'], args_for_setting_config_path=['--config'])\n"
        "parser = configargparse.ArgParser(**files)\n"
        "parser.add('--server'); parser.add('--staging', action='store_true')\n"
        "found, _ = parser.parse_known_args(); print(found.staging, found.server)\n"
    )
    program.chmod(0o755)
    until(CertbotRun(str(program), tmp_path, "https://10.0.0.9/directory", None, "shop.example.com", []).has_ended)
    assert (tmp_path / "output").read_text() == "False https://10.0.0.9/directory\n"


@pytest.mark.slow
def test_a_deployment_tries_again_at_once_but_only_five_times_an_hour(certbot: Certbot, tmp_path: Path) -> None:
    obtained(certbot, NOW_S)
    for _ in range(4):
        certbot.retry(["shop.example.com"])
        assert certbot.obtain(["shop.example.com"], LOCAL, NOW_S).problems == {"shop.example.com": PENDING}
        assert obtained(certbot, NOW_S).problems["shop.example.com"].endswith("to this cluster")
    install_issuing(tmp_path)
    certbot.retry(["shop.example.com"])
    assert "allow no attempt now" in obtained(certbot, NOW_S).problems["shop.example.com"]
    assert obtained(certbot, NOW_S + 3_601).certificates


LOGGED_REFUSAL = """\
2027-01-31 12:00:00,001:DEBUG:acme.client:Received response:
HTTP 201

{{"status": "valid"}}
2027-01-31 12:00:00,002:DEBUG:acme.client:Received response:
HTTP 429
Content-Type: application/problem+json
{header}

{{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many new orders"}}
2027-01-31 12:00:00,003:DEBUG:certbot._internal.log:Exiting abnormally:
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("header", "advice"),
    [
        ("Retry-After: 9000", "wait until 20"),
        ("Retry-After: Fri, 31 Jan 2098 12:00:00 GMT", "wait until 2098-01-31 12:00:00 UTC"),
        ("Retry-After: soon", "read .domains/certbot/logs"),
    ],
)
def test_a_refusal_that_certbot_only_logs_is_told(certbot: Certbot, tmp_path: Path, header: str, advice: str) -> None:
    (tmp_path / "log").write_text(LOGGED_REFUSAL.format(header=header))
    logs = tmp_path / "data/.domains/certbot/logs"
    crash = 'echo Saving debug log; echo "AttributeError: can\'t set attribute"; exit 1'
    install(tmp_path, f"mkdir -p {logs}; cp {tmp_path}/log {logs}/letsencrypt.log; {crash}")
    told = obtained(certbot, NOW_S).problems["shop.example.com"]
    assert f"the certificate authority says: too many new orders; {advice}" in told
