"""The help: one screen of everyday commands, the list of all, and when `raftyard` alone prints it."""

import re
import sys

import click
import pytest
from click.testing import CliRunner

from raftyard import command as installed_command
from raftyard.cli import main, without_command
from raftyard.cli.command_table import MODULES, UNLISTED


def run(*words):
    shown = CliRunner().invoke(main, words, prog_name="raftyard", terminal_width=78)
    assert shown.exit_code == 0, shown.output
    return shown.output


def listed_in(page):
    return dict(re.findall(r"^  ([a-z-]+)  +(.*)$", page.partition("\nOptions:")[0], re.MULTILINE))


def test_the_help_fits_on_a_screen_and_begins_with_up():
    page = run("--help")
    assert len(page.splitlines()) < 24
    assert max(map(len, page.splitlines())) < 80
    assert next(iter(listed_in(page))) == "up"
    assert {"serve", "scenario"} <= set(listed_in(page))
    assert "--data" not in page
    assert run("help") == run("-h") == page


def test_the_full_list_has_a_sentence_for_each_command_and_the_options():
    page = run("help", "--all")
    assert set(listed_in(page)) == set(MODULES) - set(UNLISTED)
    assert [text for text in listed_in(page).values() if not re.fullmatch(r"[A-Z].*[^.]\.", text)] == []
    assert "--ephemeral" in page


@pytest.mark.slow
def test_only_hidden_commands_are_unlisted():
    assert {name for name, command in main.commands.items() if command.hidden} == set(UNLISTED)


@pytest.mark.slow
def test_no_group_cuts_off_a_description():
    groups = [name for name, command in main.commands.items() if isinstance(command, click.Group)]
    assert [name for name in groups if "..." in run(name, "--help").partition("\nCommands:")[2]] == []


@pytest.mark.parametrize("words", ["ps", "volume", "volume restore", "service ls", "help"])
def test_help_describes_a_command_as_its_option_does(words):
    assert run("help", *words.split()) == run(*words.split(), "--help")


def test_help_ignores_the_arguments_of_a_command():
    assert run("help", "logs", "web") == run("logs", "--help")


def test_help_suggests_the_command_that_was_meant():
    shown = CliRunner().invoke(main, ["help", "volume", "restor"])
    assert shown.exit_code == 2
    assert "'restore'" in shown.output


def test_version_is_also_a_command():
    assert run("version") == run("--version")


@pytest.mark.parametrize("alias", ["service ps", "service logs", "service scale", "stack ps", "stack services"])
def test_a_duplicate_exists_but_is_not_listed(alias):
    group, name = alias.split()
    assert run(group, name, "--help").startswith(f"Usage: raftyard {alias} ")
    assert f"\n  {name} " not in run(group, "--help")


@pytest.mark.parametrize(
    ("file", "terminals", "words", "is_help"),
    [
        ("project/app/compose.yaml", "stdin stdout", [], True),
        ("project/docker-compose.yml", "stdin stdout", [], True),
        ("raftyard.service", "stdin stdout", [], True),
        ("project/app/.env", "stdin stdout", [], False),
        ("project/app/compose.yaml", "stdin", [], False),
        ("raftyard.service", "stdout", [], False),
        ("project/app/compose.yaml", "stdin stdout", ["--ephemeral"], False),
    ],
)
def test_without_a_command_people_get_help_where_a_server_would_surprise_them(
    monkeypatch, capsys, tmp_path, file, terminals, words, is_help
):
    started = []
    (tmp_path / "project/app").mkdir(parents=True)
    (tmp_path / file).touch()
    monkeypatch.chdir(tmp_path / "project/app")
    monkeypatch.setattr(without_command, "UNIT", tmp_path / "raftyard.service")
    monkeypatch.setattr("raftyard.cli.server.commands.run", lambda *arguments: started.append(arguments))
    monkeypatch.setattr("gc.set_threshold", lambda *_: None)
    monkeypatch.setattr(sys, "argv", ["raftyard", *words])
    for name in ("stdin", "stdout"):
        monkeypatch.setattr(getattr(sys, name), "isatty", lambda name=name: name in terminals)

    with pytest.raises(SystemExit, match="0"):
        installed_command.main()

    assert capsys.readouterr().out.startswith("Usage: ") == is_help
    assert bool(started) != is_help
