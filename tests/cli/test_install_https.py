"""What `raftyard install` asks and says about HTTPS. The installation itself only writes the settings here."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import CliRunner, Result

from raftyard.cli.install import commands, listening, settings_file
from raftyard.cli.install.here import Installed

ACCEPT = "sudo raftyard install --set CERTIFICATES=letsencrypt"


@pytest.fixture(autouse=True)
def settings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name, file in {"SETTINGS": "raftyard.env", "KEPT": "kept", "UNIT": "unit"}.items():
        monkeypatch.setattr(settings_file, name, tmp_path / file)
    monkeypatch.setattr(commands, "check_machine", lambda _: None)
    monkeypatch.setattr(commands, "_has_terminal", lambda: True)
    monkeypatch.setattr(listening, "is_service_active", lambda: False)
    monkeypatch.setattr(
        commands, "install_here", lambda given, *_: Installed("url", settings_file.write_settings(given), True)
    )
    return tmp_path / "raftyard.env"


def install(*options: str, typed: str = "") -> Result:
    return CliRunner().invoke(commands.install, options, input=typed)


@pytest.mark.parametrize(("typed", "issuer"), [("y\n", "letsencrypt"), ("maybe\nNo\n", "local")])
def test_an_answered_question_is_not_asked_again(settings: Path, typed: str, issuer: str) -> None:
    asked = install(typed=typed).output
    assert "terms of service" in asked and ACCEPT not in asked
    assert f"CERTIFICATES={issuer}\n" in settings.read_text()
    again = install()
    assert again.exit_code == 0 and "Encrypt" not in again.output


def test_enter_postpones_the_question(settings: Path) -> None:
    postponed = install(typed="\n")
    assert postponed.exit_code == 0 and ACCEPT in postponed.output
    assert "CERTIFICATES" not in settings.read_text()
    install(typed="y\n")
    assert "CERTIFICATES=letsencrypt\n" in settings.read_text()


@pytest.mark.parametrize("options", [("--yes",), ()])
def test_neither_yes_nor_a_script_accepts_the_terms(
    settings: Path, monkeypatch: pytest.MonkeyPatch, options: tuple[str, ...]
) -> None:
    monkeypatch.setattr(commands, "_has_terminal", lambda: bool(options))
    assert ACCEPT in install(*options, typed="y\n").output
    assert "CERTIFICATES" not in settings.read_text()
    assert "Encrypt" not in install(*ACCEPT.split()[3:]).output


def test_a_dashboard_without_a_trusted_certificate_is_pointed_out() -> None:
    printed = install("--set", "DASHBOARD_DOMAIN=Admin.example.com", "--set", "CERTIFICATES=local").output
    assert "https://admin.example.com;" in printed and ACCEPT in printed


@pytest.mark.parametrize("name", ["https://a.example", "*.example.com", "a.example:443", "a.example/b", "10.0.0.1"])
def test_the_dashboard_needs_a_plain_domain(settings: Path, name: str) -> None:
    ended = install("--yes", "--set", f"DASHBOARD_DOMAIN={name}")
    assert ended.exit_code == 2 and "expected one domain name" in ended.output and not settings.exists()


def test_the_dashboard_does_not_take_the_domain_of_a_site(settings: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    shop = {"name": "shop_web", "spec": {"domains": [{"name": "shop.example.com"}]}}
    monkeypatch.setattr(listening, "is_service_active", lambda: True)
    monkeypatch.setattr(listening, "installed_client", lambda _: SimpleNamespace(services=lambda: [shop]))
    ended = install("--yes", "--set", "DASHBOARD_DOMAIN=shop.example.com")
    assert ended.exit_code == 2 and "shop_web" in ended.output and not settings.exists()
