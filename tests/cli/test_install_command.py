"""The parts of `raftyard install` that need no machine of their own, and what it says where it cannot work."""

import configparser
import os
from importlib.metadata import version
from pathlib import Path
from types import SimpleNamespace
from zipfile import ZipFile

import click.testing
import pytest

from raftyard.cli import main
from raftyard.cli.backups import installed_data
from raftyard.cli.client import installed_server
from raftyard.cli.client.server_address import load_for_client
from raftyard.cli.errors import Failed, Invalid
from raftyard.cli.install import machine, removal, settings_file
from raftyard.cli.install.service_environment import write_environment
from raftyard.cli.install.wheel import pack_wheel
from raftyard.server import installed_settings
from raftyard.server.tokens import findable_token


def run(*words: str) -> tuple[int, str]:
    ended = click.testing.CliRunner().invoke(main, words)
    return ended.exit_code, ended.output


@pytest.mark.slow
def test_equal_programs_become_equal_wheels_with_everything_that_is_needed(tmp_path: Path) -> None:
    wheel = pack_wheel(tmp_path)
    packed = wheel.read_bytes()
    assert pack_wheel(tmp_path).read_bytes() == packed
    folder = f"raftyard-{version('raftyard')}.dist-info"
    with ZipFile(wheel) as opened:
        names = set(opened.namelist())
        assert b"raftyard = raftyard.command:main" in opened.read(f"{folder}/entry_points.txt")
        record = opened.read(f"{folder}/RECORD").decode().splitlines()
    assert {line.split(",")[0] for line in record} == names
    assert {
        f"{folder}/METADATA",
        "raftyard/__init__.py",
        "raftyard/actors/node.py",
        "raftyard/api/page/nodes/yard.js",
    } < names
    assert "raftyard/cli/install/raftyard.service" in names


def test_a_machine_without_systemd_or_root_is_told_what_to_do(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(machine, "SYSTEMD", Path("/nowhere"))
    with pytest.raises(Failed, match="does not use systemd.* start `raftyard serve`"):
        machine.check_machine("install")
    monkeypatch.setattr(machine, "SYSTEMD", Path("/"))
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(Failed, match="needs root: sudo .* uninstall"):
        machine.check_machine("uninstall")


def test_a_token_does_not_belong_on_a_command_line() -> None:
    code, told = run("install", "--set", "TOKEN=secret")
    assert code == 2 and "write TOKEN to /etc/raftyard/raftyard.env" in told


def test_a_setting_is_changed_in_its_place_or_added() -> None:
    text = "# The port.\nPORT=8000\n#TOKEN=\n"
    assert settings_file.with_setting(text, "PORT", "9000") == "# The port.\nPORT=9000\n#TOKEN=\n"
    assert settings_file.with_setting(text, "TOKEN", "x") == f"{text}\nTOKEN=x\n"


def test_an_invalid_setting_is_refused_with_the_name_of_the_file(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(Invalid, match=r"PORT=x: expected .*; set PORT in /etc/raftyard/raftyard.env$"):
        settings_file.checked("PORT=x\n")
    with pytest.raises(Invalid, match="mount it at /var/lib/raftyard"):
        settings_file.checked("DATA_DIR=/srv\n")
    assert settings_file.checked("PROT=1\nPORT=9000\n").port == 9000
    assert "/etc/raftyard/raftyard.env: PROT is not a setting" in capsys.readouterr().err


def test_the_settings_that_an_installation_begins_with_are_valid_for_systemd() -> None:
    """It knows neither inline comments nor other sections than these."""
    folder = Path(settings_file.__file__).parent
    lines = (folder / "raftyard.env").read_text().splitlines()
    assert all("#" not in line or line.startswith("#") for line in lines)
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.optionxform = str  # type: ignore[assignment, method-assign]
    unit.read(folder / "raftyard.service")
    assert unit.sections() == ["Unit", "Service", "Install"]
    assert unit["Service"]["KillMode"] == "process"


def test_root_finds_the_installed_server_unless_it_names_another_one(tmp_path: Path) -> None:
    def installed() -> dict[str, str]:
        return {"PORT": "9000", "TOKEN": "secret"}

    assert load_for_client(tmp_path, {}, installed) == ("http://localhost:9000", "secret")
    assert load_for_client(tmp_path, {"PORT": "8500"}, installed) == ("http://localhost:8500", None)
    assert load_for_client(tmp_path, {"RAFTYARD_TOKEN": "of-ci"}, installed) == ("http://localhost:9000", "of-ci")
    (tmp_path / "data/0").mkdir(parents=True)
    (tmp_path / "data/lock").touch()
    (tmp_path / ".env").write_text("PORT=3000\n")
    assert load_for_client(tmp_path, {}, installed) == ("http://localhost:9000", "secret"), "a project's files"
    (tmp_path / "data/0/home.json").touch()
    assert load_for_client(tmp_path, {}, installed) == ("http://localhost:3000", None)


@pytest.mark.parametrize("dotenv", [b"DATA_DIR=" + b"x" * 5000, b"DATA_DIR=a\0b", b"\xff", b"PORT=http\nLOG_LEVEL=x"])
def test_no_dotenv_of_a_project_hides_the_installed_server(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, dotenv: bytes
) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "settings").touch()
    (tmp_path / ".env").write_bytes(dotenv)
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("DATA_DIR", raising=False)
    monkeypatch.setattr(installed_data, "SETTINGS", tmp_path / "settings")
    assert load_for_client(tmp_path, {}, lambda: {"PORT": "9000"})[0] == "http://localhost:9000"
    assert installed_data.settings_for(None).data_dir == installed_data.DATA


def test_other_users_learn_the_port_of_the_installed_server_but_not_its_token(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "settings").write_text("export PORT=8100 # moved\nTOKEN=secret\n")
    write_environment(tmp_path / "settings", tmp_path / "environment", tmp_path / "address")
    monkeypatch.setattr(installed_settings, "SETTINGS", tmp_path / "unreadable")
    monkeypatch.setattr(installed_server, "ADDRESS", tmp_path / "address")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert load_for_client(tmp_path, {}, installed_server.find_installed_server) == ("http://localhost:8100", None)
    with findable_token("of their own server", None, 8000):
        assert load_for_client(tmp_path, {}, installed_server.find_installed_server)[0] == "http://localhost:8000"


@pytest.mark.parametrize(("here", "others"), [([True, False, False], 2), ([False, False], 0), ([True], 0)])
def test_only_a_host_that_has_not_left_is_missed(
    monkeypatch: pytest.MonkeyPatch, here: list[bool], others: int
) -> None:
    server = SimpleNamespace(ask=lambda *_: {"results": [{"is_here": one} for one in here]})
    monkeypatch.setattr(removal, "installed_client", lambda _: server)
    assert removal.other_hosts() == others


def test_the_servers_own_error_is_found_among_its_other_output() -> None:
    log = "raftyard: a warning\nraftyard: port 80 is in use\n  stop it\nnew key in /etc/key\n"
    assert machine.last_error_in(log) == "port 80 is in use\n  stop it"
    assert machine.last_error_in("Traceback:\nOSError: no\n") == "\n  Traceback:\n  OSError: no"
