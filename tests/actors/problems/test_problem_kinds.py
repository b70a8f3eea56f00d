"""Every kind of problem: it has an example, a sentence, and a command that exists."""

import re
import shlex

import click
import pytest
from problem_examples import EXAMPLES

from raftyard.actors.problems.kinds import KINDS, problem
from raftyard.cli import main


def test_every_kind_has_an_example():
    assert {one["kind"] for one in EXAMPLES.values()} == set(KINDS)


@pytest.mark.parametrize("sentence", EXAMPLES)
def test_a_problem_is_described_in_whole_sentences(sentence):
    found = EXAMPLES[sentence]

    assert found["sentence"] == sentence
    assert not found["reason"] or re.fullmatch(r"[A-Z0-9n].*\.", found["reason"], re.DOTALL)
    assert not re.search(r"\{(?!\w+: )", found["sentence"] + found["reason"])  # Advice may contain YAML.


@pytest.mark.parametrize("sentence", EXAMPLES)
def test_the_command_that_helps_exists(sentence, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("fullchain.pem", "privkey.pem"):
        (tmp_path / name).touch()
    command = EXAMPLES[sentence]["command"]
    if not command:
        return
    name, *words = shlex.split(command)
    if name in ("df", "apt-get", "sudo", "docker"):
        return
    assert name == "raftyard"
    found = main
    while isinstance(found, click.Group):
        found = found.get_command(click.Context(found), words.pop(0))
    found.make_context(found.name, words)


def test_names_from_users_are_quoted_in_commands():
    found = problem("no-label", service="a b", replicas="1 replica of a b", label="x=$(reboot)", node="NODE")

    assert found["command"] == "raftyard node update NODE --label 'x=$(reboot)'"
