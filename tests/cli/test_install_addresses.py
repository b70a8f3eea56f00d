"""Which addresses the installer chooses. `tests/engines/test_install_providers.py` has real networks."""

from types import SimpleNamespace

import pytest

from raftyard.cli.install import listening, new_host


@pytest.mark.parametrize(
    ("own", "given", "expected"),
    [
        ("172.31.0.1", "203.0.113.1", {"DEFAULT_HOST": "172.31.0.1", "PUBLIC_HOST": "203.0.113.1"}),
        ("203.0.113.11", "203.0.113.1", None),
        ("172.31.0.1", "172.31.0.11", None),
        ("172.31.0.1", "2001:db8::1", None),
        ("172.31.0.1", "0.0.0.0", None),
        ("172.31.0.1", "db1", None),
        ("", "203.0.113.1", None),
    ],
)
def test_only_a_public_address_of_a_private_machine_is_taken_for_nat(
    monkeypatch: pytest.MonkeyPatch, own: str, given: str, expected: dict[str, str] | None
) -> None:
    monkeypatch.setattr(listening, "main_address", lambda: own)
    assert listening.with_translated_addresses({"DEFAULT_HOST": given}) == (expected or {"DEFAULT_HOST": given})


@pytest.mark.parametrize("is_neighbor", [True, False])
def test_a_public_interface_is_only_opened_for_a_host_outside_of_the_private_network(
    monkeypatch: pytest.MonkeyPatch, is_neighbor: bool
) -> None:
    settings, client = {"PEER_HOST": "10.0.0.1"}, SimpleNamespace(url="http://localhost:8000")

    def answer(machine: str, script: str) -> str:
        reached = "10.0.0.1" if is_neighbor else settings.get("PUBLIC_HOST", "")
        return f"Welcome!\nraftyard: caller 203.0.113.1\n{reached and f'raftyard: reached {reached}'}"

    monkeypatch.setattr(new_host, "read_there", answer)
    monkeypatch.setattr(new_host, "is_own", lambda address: True)
    monkeypatch.setattr(new_host, "settings_of_installed_server", lambda: settings)
    monkeypatch.setattr(new_host, "installed_client", lambda timeout_s: client)
    monkeypatch.setattr(new_host, "install_here", settings.update)
    monkeypatch.setattr(new_host, "wait_until_joined", lambda: None)

    found = new_host.find_join_address(client, "root@db2", "10.0.0.1:7999")

    assert found == ("10.0.0.1:7999" if is_neighbor else "203.0.113.1:7999")
    assert ("PUBLIC_HOST" in settings) != is_neighbor
