"""Names and values neither control the terminal, nor start lines of their own, nor turn into options or commands."""

import json
import shlex
import sys
from collections.abc import Iterator

import pytest
from served_simulation import ServedSimulation, served_simulation

from raftyard.actors.errors import InvalidRequest, NotFound
from raftyard.actors.frontdoor.services import new_names
from raftyard.actors.problems.kinds import problem
from raftyard.escaping import escaped_output, unescaped

ESCAPES = "a\x1b]0;title\x07\x1b[2J\x9b\r"
FORGED = "All is well"
NAMES_LIKE_OPTIONS = [
    ("PUT", "services/--help", {"image": "web"}),
    ("PUT", "stacks/-shop", {"services": {"web": {"image": "web"}}}),
    ("PUT", "stacks/blog", {"services": {"-web": {"image": "web"}}}),
    ("POST", "service", {"container": {"name": "-called"}, "replicas": 1}),
    ("POST", "plan", {"service": {"name": "--help", "spec": {"image": "web"}}}),
    ("POST", "plan", {"stack": {"name": "-shop", "document": {"services": {"web": {"image": "web"}}}}}),
]


@pytest.fixture
def served() -> Iterator[ServedSimulation]:
    with served_simulation() as served:
        yield served


def test_printed_text_has_no_control_characters_but_code_that_draws_can_send_them(capsys) -> None:
    with escaped_output():
        print(f"{ESCAPES}é\tb\r\n", end="")
        print(ESCAPES, end="", file=sys.stderr)
        unescaped(sys.stdout).write("\x1b[K")
    escaped = r"a\x1b]0;title\x07\x1b[2J\u009b\r"
    assert capsys.readouterr() == (f"{escaped}é\tb\r\n\x1b[K", escaped)


def test_printed_json_keeps_its_meaning(capsys) -> None:
    text = "".join(map(chr, range(256)))
    with escaped_output():
        print(json.dumps(text, ensure_ascii=False))
    assert json.loads(capsys.readouterr().out) == text


def test_a_problem_is_one_line_and_its_commands_have_each_value_as_one_word() -> None:
    to = f"/my backups; reboot\n{ESCAPES}"
    assert problem("no-cluster-backup", to=to)["sentence"].isprintable()
    advised = problem("no-cluster-backup", to="/my backups; reboot")["sentence"].split("`")[1]
    assert shlex.split(advised) == ["raftyard", "backup", "--to", "/my backups; reboot"]


@pytest.mark.slow
@pytest.mark.parametrize("place", [{}, {"x-raftyard": {}}])
def test_an_unknown_key_is_printed_as_text(served: ServedSimulation, tmp_path, place: dict) -> None:
    service = {"image": "web"} | place
    service.get("x-raftyard", service)[f"{ESCAPES}\n{FORGED}"] = 1
    file = tmp_path / "compose.json"
    file.write_text(json.dumps({"services": {"web": service}}))

    lines = served.run("stack", "deploy", "-c", str(file), "shop", color=True).output.split("\n")

    assert any("title" in line for line in lines)
    assert [line for line in lines if not line.isprintable() or line.startswith(FORGED)] == [], lines


@pytest.mark.slow
def test_a_line_break_in_a_value_does_not_start_a_line(served: ServedSimulation) -> None:
    text = f"a\n{FORGED}"
    spec = {"image": text, "command": [text], "labels": {"a": text}, "env": {"A": text}}
    served.client.ask("PUT", "services/web", spec | {"placement": {"constraints": [f"node.labels.a == {text}"]}})
    served.sleep(30)
    for words in (("status",), ("top", "--once"), ("service", "inspect", "web"), ("service", "list"), ("events",)):
        output = served.run(*words).output
        assert "web" in output
        assert f"\n{FORGED}" not in output, words


@pytest.mark.slow
def test_a_new_name_cannot_begin_with_a_dash(served: ServedSimulation) -> None:
    for request in NAMES_LIKE_OPTIONS:
        with pytest.raises(InvalidRequest, match="would be taken for an option"):
            served.client.ask(*request)
    assert served.client.ask("GET", "services")["results"] == []


@pytest.mark.slow
def test_existing_names_with_a_dash_can_be_changed_and_removed(served: ServedSimulation) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(new_names, "check_new_name", lambda *_: None)  # Earlier releases accepted these names.
        for request in NAMES_LIKE_OPTIONS[:4]:
            served.client.ask(*request)
        served.sleep(5)

    for request in NAMES_LIKE_OPTIONS:
        served.client.ask(*request)
    for words in (("service", "remove", "--", "--help"), ("stack", "remove", "--", "-shop")):
        assert served.run(*words).exit_code == 0
    for name in ("--help", "-shop_web"):
        with pytest.raises(NotFound):
            served.client.service(name)
