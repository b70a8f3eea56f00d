"""The certificate of a server: created once, readable only by its owner, valid for the address that it listens on."""

import ssl
from pathlib import Path

import pytest

from raftyard.actors.storage.folder import DataFolder
from raftyard.server.https_certificate import FILE, CertificateBroken, open_certificate
from raftyard.server.plain_http import plain_http


def test_it_outlives_restarts_and_only_its_owner_can_read_the_key(tmp_path: Path) -> None:
    first = open_certificate(tmp_path, "10.0.0.1")

    assert open_certificate(tmp_path, "10.0.0.1").der == first.der
    assert open_certificate(tmp_path, "0.0.0.0").der == first.der
    assert [file.name for file in tmp_path.iterdir()] == [FILE]
    assert (tmp_path / FILE).stat().st_mode & 0o777 == 0o600


def test_a_new_address_gets_a_new_certificate_with_the_same_key(tmp_path: Path) -> None:
    first = open_certificate(tmp_path, "10.0.0.1")
    key = (tmp_path / FILE).read_text().partition("-----BEGIN CERT")[0].partition("\n")[2]
    moved = open_certificate(tmp_path, "fd00::5")

    assert moved.der != first.der
    assert key in (tmp_path / FILE).read_text()


@pytest.mark.slow
def test_standard_clients_accept_it_for_its_names(tmp_path: Path) -> None:
    server = open_certificate(tmp_path, "10.0.0.1")
    client = ssl.create_default_context(cadata=server.der)

    def shake_hands(name: str) -> None:
        to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
        ends = [client.wrap_bio(to_client, to_server, server_hostname=name)]
        ends.append(server.context.wrap_bio(to_server, to_client, server_side=True))
        for end in (*ends, *ends):
            try:
                end.do_handshake()
            except ssl.SSLWantReadError:
                continue

    for name in ("10.0.0.1", "localhost", "::1"):
        shake_hands(name)
    with pytest.raises(ssl.SSLCertVerificationError):
        shake_hands("10.0.0.2")


def test_a_damaged_file_is_named_and_not_replaced(tmp_path: Path) -> None:
    (tmp_path / FILE).write_text("names: 10.0.0.1\nnonsense")
    for address in ("10.0.0.1", "10.0.0.2"):
        with pytest.raises(CertificateBroken, match="delete it"):
            open_certificate(tmp_path, address)


def test_only_installations_from_before_https_accept_plain_http(tmp_path: Path) -> None:
    new, old = DataFolder(tmp_path / "new"), DataFolder(tmp_path / "old")
    for folder in (new, old):
        folder.path.mkdir()
    (old.path / "0").mkdir()
    (old.path / "0/home.json").touch()

    assert plain_http(None, new) == (False, False)
    (new.path / "0").mkdir()
    (new.path / "0/home.json").touch()
    assert plain_http(None, new) == (False, False)
    assert plain_http(None, old) == (True, False)
    assert plain_http(None, None) == (False, False)
    assert plain_http(False, old) == (False, True)
    assert plain_http(True, new) == (True, True)


def test_a_public_address_is_added_once(tmp_path: Path) -> None:
    private = open_certificate(tmp_path, "10.0.0.1")
    public = open_certificate(tmp_path, "10.0.0.1", "203.0.113.1")
    assert bytes([203, 0, 113, 1]) in public.der and public.der != private.der
    assert open_certificate(tmp_path, "10.0.0.1", "203.0.113.1").der == public.der
