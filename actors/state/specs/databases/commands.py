"""Tells commands that start a database server from clients, dumps and shells. No log entry depends on this."""

import posixpath
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

from .images import POSTGRES, REDIS, Database

_SEPARATORS = frozenset(";&|\n")
_BEFORE_PROGRAM = re.compile(r"exec|then|else|nohup|--|-[elux]*c[elux]*|.*\.sh")
"""The words of a command after which a program is named."""
_USER_SWITCHES = ("gosu", "su-exec")
_LAUNCHERS = frozenset("env timeout time nice ionice numactl setsid stdbuf sudo tini dumb-init".split())
"""Programs that run the program named after their options."""
_OPTION_WITH_WORD = re.compile(r"-[a-zA-Z]*[ug]|--user|--group|--interleave")
"""Matches the options of launchers whose value could be mistaken for the program, as in `sudo -u postgres psql`."""
_VARIABLE = re.compile(r"[A-Z_][A-Z0-9_]*")
_CLIENT = re.compile(r"psql|pg_(?!ctl)\w+|\w+db|pgbench")
"""Matches database clients, whose arguments can look like a program: `pg_dump -c postgres` dumps the database with that
name."""
_WITHOUT_SERVING = frozenset("--version -V --help -? --describe-config --initialize --initialize-insecure".split())
_ENTRYPOINTS = ("docker-entrypoint.sh", "entrypoint.sh")


def split_command(command: Iterable[str]) -> list[str]:
    """Split a command into words, including any script in it. An option and its value become two words."""
    return re.findall(r"[;&|\n]|[^\s;&|='\"]+", " ".join(command))


def has_only_options(words: Sequence[str]) -> bool:
    """Check whether a command leaves the choice of the program to its image."""
    return not words or words[0].startswith("-")


def runs_server(database: Database, words: Sequence[str]) -> bool:
    """Check whether a command starts the server in an image of this database. `pg_dump -U postgres` does not."""
    if has_only_options(words) or (database is REDIS and words[0].endswith(".conf")):
        return _WITHOUT_SERVING.isdisjoint(words)
    return names_server(database, words)


def names_server(database: Database, words: Sequence[str]) -> bool:
    """Check whether a command starts the server by its name, as it would in any image."""
    servers = database.programs.split()
    for command in _split_script(words):
        if not _WITHOUT_SERVING.isdisjoint(command):
            continue
        for program in _list_programs(command):
            if program in servers:
                return True
            if program == "pg_ctl" and database is POSTGRES and ("start" in command or "restart" in command):
                return True
            if _is_client(program):
                break
    return False


def _split_script(words: Sequence[str]) -> list[list[str]]:
    commands: list[list[str]] = [[]]
    for word in words:
        if word in _SEPARATORS:
            commands.append([])
        else:
            commands[-1].append(word)
    return commands


def _list_programs(command: Sequence[str]) -> Iterator[str]:
    """Yield the program of a single command, and the programs that it passes control to."""
    for place in range(len(command)):
        follows_user = place >= 2 and posixpath.basename(command[place - 2]) in _USER_SWITCHES
        if place == 0 or follows_user or _BEFORE_PROGRAM.fullmatch(command[place - 1]):
            yield _find_launched_program(command[place:])


def _find_launched_program(command: Sequence[str]) -> str:
    """Skip variables and launchers, as in `TZ=UTC timeout 60 postgres`. Empty if no program follows them."""
    is_value = False
    has_launcher = False
    for word in command:
        program = posixpath.basename(word)
        if is_value and not _is_client(word):  # An empty value leaves no word.
            is_value = False
        elif _VARIABLE.fullmatch(word) or (has_launcher and _OPTION_WITH_WORD.fullmatch(word)):
            is_value = True
        elif program in _LAUNCHERS:
            has_launcher = True
        elif not (has_launcher and word[0] in "-0123456789"):
            return program
    return ""


def _is_client(program: str) -> bool:
    is_tool = program.endswith(".sh") and any(job in program for job in ("backup", "dump", "restore"))
    return is_tool or _CLIENT.fullmatch(program) is not None


def without_entrypoint(words: Sequence[str]) -> Sequence[str]:
    """Drop the entrypoint of a database's image from the complete command of a container."""
    for place, word in enumerate(words):
        if posixpath.basename(word) in _ENTRYPOINTS:
            return words[place + 1 :]
    return words


def list_stated_directories(database: Database, env: Mapping[str, str], words: Sequence[str]) -> list[tuple[str, str]]:
    """List the settings that name a directory for the files, each with its value. Later ones take precedence."""
    settings = database.settings.split()
    stated = [(name, value) for name, value in (*env.items(), *pairwise(words)) if name in settings and value]
    return sorted(stated, key=lambda setting: setting[0].endswith("directory"))
