"""An installed server gets the settings that `raftyard install` has checked, also after an upgrade."""

from pathlib import Path

import pytest

from raftyard.cli.errors import Invalid
from raftyard.cli.install import settings_file, shared_settings
from raftyard.cli.install.earlier_settings import with_values_kept
from raftyard.cli.install.rollback import with_variables
from raftyard.cli.install.service_environment import write_environment
from raftyard.cli.settings_text import variables_in, with_setting


@pytest.mark.parametrize(
    ("saved", "for_systemd"),
    [
        (b"export KEY_FILE=/etc/key\n", "KEY_FILE=/etc/key\n"),
        ("KEY_FILE=/etc/key\r\n".encode("utf-8-sig"), "KEY_FILE=/etc/key\n"),
        ("KEY_FILE=/etc/key\r\n".encode("utf-16"), "KEY_FILE=/etc/key\n"),
        (b"KEY_FILE = /etc/key # keep a copy", "KEY_FILE=/etc/key\n"),
        (b"# C:\\keys\\\nPLAIN_HTTP=0\n", "PLAIN_HTTP=0\n"),
        (b"TOKEN=abc\\def$x%y\n", 'TOKEN="abc\\\\def$x%y"\n'),
        (b"HTTPS_PROXY='a \"b\" #c'\nRUNTIME=\n", 'HTTPS_PROXY="a \\"b\\" #c"\nRUNTIME=\n'),
    ],
)
def test_systemd_gets_the_settings_in_a_form_with_one_meaning(saved: bytes, for_systemd: str, tmp_path: Path) -> None:
    (tmp_path / "settings").write_bytes(saved)
    write_environment(tmp_path / "settings", tmp_path / "environment", tmp_path / "address")
    assert (tmp_path / "environment").read_text() == for_systemd
    assert (tmp_path / "environment").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("line", ['KEY_FILE="/etc/key', "KEY_FILE /etc/key", "KEY_FILE", "KEY-FILE=x", "; a comment"])
def test_a_line_without_effect_is_refused(line: str) -> None:
    with pytest.raises(Invalid, match="raftyard.env:3: expected NAME=VALUE"):
        settings_file.checked(f"PORT=9000\n\n{line}\n")


@pytest.mark.parametrize("value", ["9000", "", "a #b", "'a'", 'a"\\n$b\\1', "two\nlines"])
@pytest.mark.parametrize("text", ["", "A=1\n\nexport NAME = 1 # old\nB=2", "#NAME=1\n"])
def test_a_changed_setting_has_exactly_its_value(text: str, value: str) -> None:
    changed = with_setting(text, "NAME", value)
    assert variables_in(changed) == variables_in(text) | {"NAME": value}
    assert with_setting(changed, "NAME", value) == changed


@pytest.mark.parametrize(
    ("text", "kept", "notes"),
    [
        ("# The port.\nPORT=9000\nA='b c'\n", {"PORT": "9000", "A": "b c"}, []),
        ("; The port.\nPORT=9000\n", {"PORT": "9000"}, []),
        ("TOKEN=abc\\def\n", {"TOKEN": "abcdef"}, ["TOKEN was rewritten to keep its value"]),
        ("ALLOW_MOUNTS=/a,\\\n/b\n", {"ALLOW_MOUNTS": "/a,/b"}, ["ALLOW_MOUNTS was rewritten to keep its value"]),
        ("A=\"b\\tc\\$\" 'd'e\n", {"A": "b\\tc$de"}, ["A was rewritten to keep its value"]),
        ("export KEY_FILE=/k\n", {"KEY_FILE": "/k"}, ["KEY_FILE was ignored so far, and takes effect now"]),
        ("PORT=9000 # note\n", {"PORT": "9000"}, ["the comment after PORT is no longer a part of its value"]),
        ('PORT="9000" # note\n', {"PORT": "9000"}, ["the comment after PORT is no longer a part of its value"]),
    ],
)
def test_an_upgrade_keeps_what_systemd_has_read(text: str, kept: dict[str, str], notes: list[str]) -> None:
    changed, told = with_values_kept(text)
    assert (variables_in(changed), told) == (kept, notes)
    assert with_values_kept(changed)[0] == changed, "an installation may be interrupted and repeated"


def test_only_the_settings_of_an_earlier_version_are_rewritten(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    settings, unit, key = tmp_path / "raftyard.env", tmp_path / "unit", tmp_path / "key # keep a copy"
    for name, path in {"SETTINGS": settings, "UNIT": unit, "KEPT": tmp_path / "kept"}.items():
        monkeypatch.setattr(settings_file, name, path)
    key.touch()
    settings.write_text(f"KEY_FILE={key}\n")
    unit.write_text(Path(settings_file.__file__).with_name("raftyard.service").read_text())
    assert settings_file.write_settings({}).key_file == tmp_path / "key"
    unit.write_text(f"[Service]\nEnvironmentFile={settings}\n")
    assert settings_file.write_settings({}).key_file == key


def test_a_rollback_restores_the_values_and_keeps_the_comments() -> None:
    edited = "# Mine.\nPORT=22\nCLOCK=virtual\nPAGE=off # too\n"
    running = {"PORT": "9000", "PAGE": "off", "TOKEN": "a b"}
    assert with_variables(edited, running) == '# Mine.\nPORT=9000\nPAGE=off # too\n\nTOKEN="a b"\n'


def test_a_new_host_gets_the_shared_settings_unless_it_has_its_own(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(shared_settings, "SETTINGS", tmp_path / "etc/raftyard.env")
    (tmp_path / "ca.pem").write_text("authority")
    first = {"TOKEN": "secret", "DEFAULT_HOST": "10.0.0.1", "ALLOW_MOUNTS": "/a b", "ALLOW_PRIVILEGED": "1"}
    for name, data in shared_settings.pack_shared_settings(first | {"CERTIFICATES_ROOT": f"{tmp_path}/ca.pem"}).items():
        (tmp_path / name).write_bytes(data)

    copied = shared_settings.unpack_shared_settings(tmp_path, {"ALLOW_PRIVILEGED": "0"})

    assert Path(copied.pop("CERTIFICATES_ROOT")).read_text() == "authority"
    assert copied == {"ALLOW_MOUNTS": "/a b"}
    assert "add: --set ALLOW_PRIVILEGED=1" in capsys.readouterr().out
