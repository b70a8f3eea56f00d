"""The command line itself: help, version, and wrong usage, without a server."""

import re
from pathlib import Path

import click.testing
import pytest

from raftyard.actors import errors
from raftyard.actors.messages import NodeSpec
from raftyard.cli import main
from raftyard.cli.server import serve
from raftyard.server.assembly import Advice, open_node_ports
from raftyard.server.settings import Settings


def run(*arguments: str) -> click.testing.Result:
    return click.testing.CliRunner().invoke(main, arguments)


def test_the_help_of_serve_names_every_setting() -> None:
    shown = re.findall(r"\w+", run("serve", "--help").output)
    guide = (Path(__file__).parents[2] / "docs/settings.md").read_text()
    settings = re.findall(r"`([A-Z_]+)`", " ".join(re.findall(r"^\|[^|]+", guide, re.MULTILINE)))
    assert len(settings) > 30
    assert [setting for setting in settings if setting not in shown] == []


def test_the_version_is_the_package_s() -> None:
    assert run("--version").output.startswith("raftyard, version ")


def test_a_misspelt_command_is_named_with_the_right_one() -> None:
    shown = run("bakup")
    assert shown.exit_code == 2
    assert "Did you mean 'backup'?" in shown.output


@pytest.mark.parametrize("setting", ["PORT=0", "NODES=0", "CAPACITY=-1", "LOG_LEVEL=LOUD", "DEFAULT_HOST=example"])
def test_a_setting_that_cannot_be_used_ends_it_with_one_line(monkeypatch: pytest.MonkeyPatch, setting: str) -> None:
    monkeypatch.setenv(*setting.split("="))
    shown = run()
    assert shown.exit_code == 2
    assert shown.output.startswith(f"raftyard: {setting}: expected ")
    assert shown.output.count("\n") == 1


def test_a_misspelt_setting_in_the_file_is_pointed_out(
    monkeypatch: pytest.MonkeyPatch, tmp_path_factory: pytest.TempPathFactory
) -> None:
    folder = tmp_path_factory.mktemp("misspelt")
    (folder / ".env").write_text("PROT=9000\n")
    monkeypatch.chdir(folder)
    monkeypatch.setenv("DEFAULT_HOST", "0.0.0.0")  # so that it ends by itself: there is no token
    monkeypatch.delenv("TOKEN", raising=False)
    shown = run()
    assert shown.exit_code == 2
    assert "PROT is not a setting and is ignored; did you mean PORT?" in shown.output


@pytest.mark.parametrize("words", [["serve", "--data", "KEPT"], ["--data", "KEPT", "serve"], ["--data", "KEPT"]])
def test_the_data_folder_may_be_given_before_or_after_the_command(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, words: list[str]
) -> None:
    assert _data_of(monkeypatch, tmp_path, *words) == Path("KEPT")


@pytest.mark.parametrize("words", [["serve", "--ephemeral"], ["--ephemeral", "serve"], ["--ephemeral"]])
def test_ephemeral_may_be_given_before_or_after_the_command(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, words: list[str]
) -> None:
    assert _data_of(monkeypatch, tmp_path, *words) is None


@pytest.mark.parametrize("words", [["serve", "--port", "9000"], ["--port", "9000", "serve"], ["--port", "9000"]])
def test_the_port_may_be_given_as_an_option(monkeypatch: pytest.MonkeyPatch, tmp_path: Path, words: list[str]) -> None:
    monkeypatch.setenv("PORT", "8500")
    assert _settings_of(monkeypatch, tmp_path, *words).port == 9000


def _data_of(monkeypatch: pytest.MonkeyPatch, folder: Path, *words: str) -> Path | None:
    return _settings_of(monkeypatch, folder, *words).data_dir


def _settings_of(monkeypatch: pytest.MonkeyPatch, folder: Path, *words: str) -> Settings:
    started: list[Settings] = []
    monkeypatch.chdir(folder)
    monkeypatch.delenv("DATA_DIR", raising=False)
    monkeypatch.setattr("raftyard.cli.server.commands.run", lambda settings, order: started.append(settings))
    shown = run(*words)
    assert shown.exit_code == 0, shown.output
    return started[0]


def test_backup_and_restore_take_the_folder_before_the_command_too(tmp_path: Path) -> None:
    folder, file = str(tmp_path / "none"), str(tmp_path / "file")
    assert f"{folder} contains no clusters" in run("--data", folder, "backup", file).output
    Path(file).write_text("no backup")
    assert f"{file} is not a readable backup" in run("--data", folder, "restore", file).output
    assert "--ephemeral stores nothing that could be backed up" in run("--ephemeral", "backup", file).output


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["--data", "a", "serve", "--ephemeral"], "--data and --ephemeral cannot be combined"),
        (["--ephemeral", "serve", "--data", "a"], "--data and --ephemeral cannot be combined"),
        (["--data", "a", "serve", "--data", "b"], "--data is given twice, as a and as b; specify only one directory"),
        (["--clock", "virtual", "--data", "a"], "simulated time keeps data in memory only; omit --data"),
        (["--data", "a", "scenario", "list"], "--data does not apply to `scenario`; omit it"),
        (["--ephemeral", "plan", "loss"], "--ephemeral does not apply to `plan`; omit it"),
    ],
)
def test_an_option_before_the_command_that_cannot_be_meant_is_refused_by_name(words: list[str], said: str) -> None:
    shown = run(*words)
    assert shown.exit_code == 2
    assert said in shown.output and shown.output.count("\n") == 1


def test_the_line_at_the_start_names_the_ports_that_nodes_have(capsys: pytest.CaptureFixture[str]) -> None:
    ports = (9502, 9503, 9504, 9506, 9501)  # one node was replaced
    specs = tuple(NodeSpec(name=f"node_{port}", host="localhost", port=port, capacity=1) for port in ports)
    serve._announce(specs, Settings(port=9500), "")
    assert "(cluster 0: 5 nodes on ports 9501 to 9504, 9506)" in capsys.readouterr().out


def test_a_port_of_a_node_that_cannot_be_opened_is_named_with_the_reason() -> None:
    class Ports:
        def open(self, *where: object) -> None:
            raise errors.Conflict("cannot listen there: Permission denied", hint="choose another port")

    node = NodeSpec(name="node_0", host="localhost", port=81, capacity=1)
    with pytest.raises(serve.CannotStart, match="port 81 of node_0: .*Permission denied; choose another port"):
        open_node_ports(Ports(), (node,), Advice("", ""))  # type: ignore[arg-type]
