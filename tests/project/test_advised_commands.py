"""A command that a message advises works when it is typed, whatever the names and paths in it contain.

So in an f-string, each value within a command is quoted: `f"run `raftyard restore {quote(file)}`"`.
"""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SOURCES = ("actors", "api", "cli", "raftyard")
VALUE = "\0"
COMMAND = re.compile(
    r"(?:^|`|: |  |\bwith |\brun |&& )(?:sudo|raftyard|docker|podman|restic|systemctl|journalctl|ssh|curl|chown|chmod) "
    r"(?!is |has |needs |cannot |ended )[^`;\n(),]*"
)
"""A command reaches from its program to a backtick, a punctuation mark, or the end of the text."""
QUOTES = ("quote", "shlex.quote", "shlex.join", "command_line")
NEEDS_NO_QUOTES = {
    "actors/causes/kinds.py": ("self.command",),
    "actors/problems/kinds.py": ("PROVIDE_STRANGER",),
    "actors/problems/services/wording.py": ("port", "command"),
    "actors/projects/path_decisions.py": ("revoke",),
    "actors/projects/relative_paths.py": ("options.in_place_command",),
    "actors/runtimes/containers/access/mount_rules.py": ("revoke",),
    "actors/runtimes/containers/client/podman_removals.py": ("row['Id'][:12]",),
    "actors/scenarios/summary.py": ("outcome.seed", "where"),
    "actors/state/services/running_jobs.py": ("ending_command",),
    "actors/state/volumes/restores.py": ("record.job.kind",),
    "api/certificate_proof.py": ("token", "side"),
    "api/rights.py": ("options",),
    "cli/backups/commands.py": ("meant",),
    "cli/backups/new_server.py": ("runtimes",),
    "cli/habits/usage_errors.py": ("path", "known[0]"),
    "cli/install/commands.py": ("f'grep TOKEN {SETTINGS}' if done.settings.token else f'cat {DATA}/.token'",),
    "cli/install/firewall.py": ("command",),
    "cli/install/machine.py": ("command",),
    "cli/server/serve.py": ("_other_port(settings)", "authorization", "address"),
    "cli/stacks/comparison.py": ("names",),
    "cli/stacks/host_firewall.py": ("number", "protocol"),
    "cli/stacks/takeover.py": ("_names_of(running)", "_names_of(others)"),
    "raftyard/server/host_process.py": ("token",),
}
"""By file: the values that are numbers, our own words, the names of containers, or already quoted."""


def find_unquoted(source: str) -> Iterator[tuple[int, ast.FormattedValue]]:
    for text in ast.walk(ast.parse(source)):
        if not isinstance(text, ast.JoinedStr):
            continue
        values = [part for part in text.values if isinstance(part, ast.FormattedValue)]
        pattern = "".join([part.value if isinstance(part, ast.Constant) else VALUE for part in text.values])
        for command in COMMAND.finditer(pattern):
            first = pattern.count(VALUE, 0, command.start())
            for value in values[first : first + command[0].count(VALUE)]:
                if not (isinstance(value.value, ast.Call) and ast.unparse(value.value.func) in QUOTES):
                    yield value.lineno, value


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ('f"{file} is done; restore it with: raftyard restore {file}"', ["file"]),
        ('f"run `docker stop {quote(name)}` on {host}, or `raftyard stop {job.name}`"', ["job.name"]),
        ('f"raftyard: {name} has stopped"', []),
    ],
)
def test_values_in_commands_are_found(source: str, expected: list[str]) -> None:
    assert [ast.unparse(value.value) for _, value in find_unquoted(source)] == expected


@pytest.mark.slow
def test_each_value_in_an_advised_command_is_quoted() -> None:
    unquoted = []
    for file in sorted(file for folder in SOURCES for file in (ROOT / folder).rglob("*.py")):
        name = file.relative_to(ROOT).as_posix()
        for line, value in find_unquoted(file.read_text("utf-8")):
            if ast.unparse(value.value) not in NEEDS_NO_QUOTES.get(name, ()):
                unquoted.append(f"{name}:{line}: {ast.unparse(value.value)}")
    assert unquoted == [], "use shlex.quote, or list the value in NEEDS_NO_QUOTES"
