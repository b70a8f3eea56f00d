"""Loads Compose files exactly as Compose does, with `docker compose config`.

That command needs no engine. It finds the files, merges them, replaces variables from the environment and `.env`, and
resolves `include`, `extends`, `profiles` and `env_file`. If Docker Compose is not installed, `plain.py` reads
projects without `include`, `extends` and `env_file`.
"""

import re
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import msgspec

from ..parsing.compose.pre_start import list_steps, omit_inherited
from ..parsing.compose.profiles import INACTIVE, NONE_ENABLED, record_choice
from ..parsing.printable import printable
from ..storage.text_files import decoded
from .binds import Bind, binds_in, relative_sources
from .compose_versions import ask_compose_version
from .docker_compose import (
    COMPLETE,
    DockerCompose,
    find_compose,
    find_newer_compose,
    installation_advice,
    parse_version,
    upgrade_advice,
)
from .dotenv_file import variables_of
from .file import NotYaml, WrongFile, read_standard_input, read_yaml
from .included_variables import check_included_settings, included_variable_files, notes_on_included_extensions
from .limits import check_limits
from .lines import located
from .plain import read_plain
from .printed_config import (
    list_unstated_binds,
    may_lack_line_breaks,
    parse_config,
    restore_line_breaks,
    without_escapes,
)
from .seccomp import add_profiles
from .secrets import CopiedFile, add_contents, add_included_contents, list_copied_files, variables_in
from .sources import (
    NO_FILE,
    Sources,
    compose_files,
    may_have_profiles,
    notes_on_unread_files,
    notes_on_withheld,
    project_folder,
    project_name,
    readable,
    variable_files,
)
lazy from ..parsing.compose.document import read_stack
lazy from ..parsing.errors import InvalidCall

TIMEOUT_S = 60.0
NOT_ENABLED = f"{NONE_ENABLED}; enable one with --profile"
_NONE_SELECTED = "no service selected"
_VAGUE = ("additional properties", "false schema", "strconv", "decoding failed", "must be a mapping")
"""Error messages that do not say what is valid."""
_NEWER_KEY = r"propert(y|ies) .{0,200}\b(jobs|pre_start)\b.{0,200} not allowed"
"""How Compose refuses a key that only its later versions know."""
_HINTS = {
    _NONE_SELECTED: NOT_ENABLED,
    "refers to undefined (network|volume|secret|config)": "declare it at the top level of the file",
    r"UTF-8 octet|\\xff\\xfe|\\xfe\\xff": "save the file as UTF-8",
    _NEWER_KEY: f"this Docker Compose is too old for that key; {upgrade_advice()}",
    "time.Time": "put the date in quotes",
    r"env file .* not found": "create it, or write it as {path: FILE, required: false}",
    r"label file .* not found": "create it, or remove it from label_file",
}
"""Advice for the user, by a pattern that matches Compose's error message."""
_LOG_LINE = re.compile(r'time="[^"]*" level=(?P<level>\w+) msg="(?P<text>(?:[^"\\]|\\.)*)"')
_UNSET = re.compile(r'The "(\w+)" variable is not set')
_HARMLESS = re.compile(r"is (obsolete|deprecated)|for boolean is not supported|\bSwarm\b|^Found multiple|^Using ")
"""Warnings of Compose that are hidden: about notations that still work, about keys for Swarm, which do apply here, and
about things that we report ourselves."""
_CHECKED_BY_US = ("depends on undefined service", "has neither an image nor a build context")
"""Errors of Compose that may not apply here: an optional dependency that is missing, and a command without an image."""


class Loaded(msgspec.Struct, frozen=True, kw_only=True):
    """A single document for all files, with everything resolved, and the warnings of the reader."""

    document: dict[str, Any]
    warnings: tuple[str, ...] = ()
    relative: dict[str, str] = {}
    """The sources of mounts that were written as relative paths, each with that path."""
    unset: tuple[str, ...] = ()
    """The variables that are empty because they are not set."""
    copied: tuple[CopiedFile, ...] = ()

    def list_project_binds(self, folder: Path) -> list[Bind]:
        """List the mounts of relative paths, and of other paths in the project's folder."""
        binds = binds_in(self.document)
        return [bind for bind in binds if bind.source in self.relative or Path(bind.source).is_relative_to(folder)]


def load(sources: Sources, stack: str) -> Loaded:
    """Load the files as one document. Raises WrongFile."""
    if not sources.files and not compose_files(sources):
        raise WrongFile(NO_FILE)
    command = reference_loader()
    notes = (*notes_on_unread_files(sources), *notes_on_withheld(sources))
    try:
        with readable(sources) as copied:
            loaded = _load_plain(copied, stack) if command is None else _load(command, copied, stack)
    except WrongFile as error:
        raise WrongFile("\n  ".join((str(error), *notes))) from None
    return msgspec.structs.replace(loaded, warnings=(*notes, *_not_set(loaded.unset), *loaded.warnings))


def _load(command: tuple[str, ...], sources: Sources, stack: str) -> Loaded:
    check_limits(sources, stack)
    ran = _config(command, sources, stack)
    if newer := _find_successor(command, ran):
        command = newer.command
        ran = _config(command, sources, stack)
    if ran.returncode and any(refusal in ran.stderr for refusal in _CHECKED_BY_US):
        ran = _config(command, sources, stack, "--no-consistency")
    warnings, errors, unset = _messages(ran.stderr)
    if ran.returncode:
        if re.search("yaml: |go-yaml|must be a mapping", errors):
            _check_yaml(sources)
        raise WrongFile(f"{sources.label}: {_explained(errors, sources, stack)}")
    document = parse_config(ran.stdout, sources.label)
    if may_lack_line_breaks(ran.stdout):
        as_json = _config(command, sources, stack, "--no-consistency", "--format", "json")
        if not as_json.returncode:
            document = restore_line_breaks(document, msgspec.json.decode(without_escapes(as_json.stdout)))
    if not isinstance(document, dict) or not isinstance(document.get("services"), dict):
        raise WrongFile(f"{sources.label}: it contains no services")
    if not document["services"]:
        raise WrongFile(f"{sources.label}: {NOT_ENABLED}")
    if "x-raftyard" not in document:
        check_included_settings(sources)
    warnings += tuple(notes_on_included_extensions(sources))
    _restore_required_paths(document, command, sources)
    omit_inherited(document)
    _omit_label_files(document)
    record_choice(document, _services_of_all_profiles(command, sources, stack))
    values = _values(command, sources, stack, variables_in(document))
    if missing := tuple(name for name, value in values.items() if value is None):
        for env_files, defined in included_variable_files(sources):
            included = _values(command, sources._replace(env_files=env_files), stack, missing)
            add_included_contents(document, defined, included)
    copied = list_copied_files(document)
    add_contents(document, values)
    add_profiles(document, project_folder(sources), sources.environment())
    written = _with_written_paths(command, sources, stack) if binds_in(document) else None
    relative = relative_sources(document, written, project_folder(sources))
    return Loaded(document=document, warnings=warnings, relative=relative, unset=unset, copied=copied)


def _omit_label_files(document: dict[str, Any]) -> None:
    """Remove `label_file`, which Compose prints although it has already added the labels."""
    for service in document["services"].values():
        for part in (service, *list_steps(service)):
            part.pop("label_file", None)


def _restore_required_paths(document: dict[str, Any], command: tuple[str, ...], sources: Sources) -> None:
    """Put back `create_host_path: false`, which Compose 2 does not print."""
    unstated = list_unstated_binds(document)
    if not unstated or parse_version(ask_compose_version(command))[:1] != (2,):
        return
    is_mentioned = any(b"create_host_path" in file.read_bytes() for file in compose_files(sources) if file.is_file())
    for options in unstated:
        # Beside other options, the key may never have been written.
        if is_mentioned or not options:
            options["create_host_path"] = False


def list_disabled_services(sources: Sources, stack: str) -> list[str]:
    """List the services whose profiles are not enabled. Unlike `load`, this needs no secrets. Raises WrongFile."""
    usual = find_compose()
    with readable(sources) as copied:
        if usual is None:
            return list(_read_plain(copied, stack)[0].document.get(INACTIVE, ()))
        command = choose_compose(usual, sources, stack).command
        ran = _config(command, copied, stack, "--services", "--no-consistency")
        errors = _messages(ran.stderr)[1]
        if ran.returncode and errors and _NONE_SELECTED not in errors:
            raise WrongFile(f"{sources.label}: {errors}")
        enabled = set(ran.stdout.split())
        return [name for name in _services_of_all_profiles(command, copied, stack) if name not in enabled]


def _services_of_all_profiles(command: tuple[str, ...], sources: Sources, stack: str) -> list[str]:
    """List the services in the files, whether or not they are enabled. Empty if the files cannot have profiles."""
    if not may_have_profiles(sources):
        return []
    everything = sources._replace(profiles=("*",))
    ran = _config(command, everything, stack, "--services", "--no-consistency")
    if not ran.returncode:
        return ran.stdout.split()
    # A service that is not enabled may lack its env_file.
    files = [file for file in compose_files(sources) if file.is_file()]
    return [name for file in files for name in (read_yaml(file) or {}).get("services") or ()]


def _with_written_paths(command: tuple[str, ...], sources: Sources, stack: str) -> dict[str, Any] | None:
    """Load the document with its relative paths. None if Compose cannot read it again in this way."""
    ran = _config(command, sources, stack, "--no-consistency", "--no-path-resolution")
    return None if ran.returncode else parse_config(ran.stdout, sources.label)


def reference_loader() -> tuple[str, ...] | None:
    """Return the command for Docker Compose on this machine, if there is one."""
    compose = find_compose()
    return None if compose is None else compose.command


def choose_compose(usual: DockerCompose, sources: Sources, stack: str) -> DockerCompose:
    """Return the Compose with which `load` reads these files: the usual one, unless it is too old for them."""
    if usual.version >= COMPLETE or find_newer_compose(usual.command) is None:
        return usual
    with readable(sources) as copied:
        ran = _config(usual.command, copied, stack, "--no-consistency")
    return _find_successor(usual.command, ran) or usual


def _find_successor(command: tuple[str, ...], ran: subprocess.CompletedProcess[str]) -> DockerCompose | None:
    """Find a newer Compose if this one has refused a key that only later versions know. Otherwise the machine's own is
    preferred, because it reads files exactly as the user's `docker compose` does."""
    if ran.returncode and re.search(_NEWER_KEY, ran.stderr):
        return find_newer_compose(command)
    return None


def _config(command: tuple[str, ...], sources: Sources, stack: str, *more: str) -> subprocess.CompletedProcess[str]:
    words = [*command, *sources.options(stack), "config", *more]
    try:
        ran = subprocess.run(
            words,
            input=decoded(read_standard_input(), "replace") if "-" in sources.files else None,
            env=sources.environment(),
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise WrongFile(f"{sources.label}: Docker Compose did not finish within {TIMEOUT_S:g} s") from None
    except OSError as error:
        raise WrongFile(f"{sources.label}: Docker Compose cannot be started: {error}") from None
    if not ran.stdout:
        ran.returncode = ran.returncode or 1  # The command of the package compose-go hides the exit code.
    return ran


def _values(command: tuple[str, ...], sources: Sources, stack: str, names: tuple[str, ...]) -> dict[str, str | None]:
    """Look up the values of variables in the environment and `.env`, with all of their lines; None if one is not
    set."""
    if not names:
        return {}
    # `config --environment` prints several lines without saying where a value ends.
    service = {"image": "none", "environment": list(names)}
    with TemporaryDirectory(prefix="raftyard-") as folder:
        file = Path(folder) / "variables.json"
        file.write_bytes(msgspec.json.encode({"services": {"variables": service}}))
        env_files = tuple(str(file) for file in variable_files(sources))
        asking = Sources(files=(str(file),), env_files=env_files, url=sources.url, home=sources.home)
        ran = _config(command, asking, stack, "--format", "json")
    if ran.returncode:
        raise WrongFile(f"{sources.label}: {_messages(ran.stderr)[1]}")
    return dict(msgspec.json.decode(without_escapes(ran.stdout))["services"]["variables"]["environment"])


def _messages(stderr: str) -> tuple[tuple[str, ...], str, tuple[str, ...]]:
    """Split the output of Compose into its warnings without duplicates, its errors, and the variables that are not
    set."""
    warnings: dict[str, None] = {}
    unset: dict[str, None] = {}
    errors = []
    for line in stderr.splitlines():
        logged = _LOG_LINE.fullmatch(line.strip())
        if logged is None:
            errors.append(line)
        elif logged["level"] == "warning" and not _HARMLESS.search(logged["text"]):
            text = re.sub(r"\\(.)", r"\1", logged["text"])
            variable = _UNSET.match(text)
            if variable is None:
                warnings[text] = None
            else:
                unset[variable[1]] = None
    text = "\n".join(errors).strip().removesuffix(": invalid compose project")
    return tuple(warnings), re.sub(r"^(validating|failed to parse) [^:]*: +", "", text), tuple(unset)


def _not_set(names: tuple[str, ...]) -> tuple[str, ...]:
    """Write one line for all variables without a value, in order."""
    return (f"not set, so empty: {', '.join(sorted(names))}",) if names else ()


def _check_yaml(sources: Sources) -> None:
    """Raise NotYaml for invalid YAML. Unlike Compose, our own reader says what to do about it."""
    for file in compose_files(sources):
        try:
            read_yaml(file)
        except NotYaml:
            raise
        except WrongFile:
            pass  # Compose has said why it cannot be read.


def _explained(errors: str, sources: Sources, stack: str) -> str:
    """Explain why Compose rejects the files, and what to do."""
    if any(vague in errors for vague in _VAGUE) or not re.search(r"services[.\[]\w", errors):
        ours = _place_and_hint(sources, stack)
        if ours:
            return ours
    for refusal, hint in _HINTS.items():
        if re.search(refusal, errors):
            return f"{errors}\n  {hint}"
    return errors or "Docker Compose cannot read it and does not say why"


def _place_and_hint(sources: Sources, stack: str) -> str:
    """Return our own reader's explanation of the mistake, or an empty string if it has none. If the reader can locate
    the mistake, raise WrongFile with the position and a suggestion instead."""
    try:
        document = _load_plain(sources, stack).document
        if not document["services"] and any(
            isinstance(part, dict) and {"image", "build"} & part.keys() for part in document.values()
        ):
            return "there is nothing below services:; put the services under services: and indent them"
        for service in document["services"].values():
            if isinstance(service, dict) and service.get("build"):
                service.setdefault("image", "built")
        read_stack(stack, document)
    except InvalidCall as error:
        text = f"{error.message}\n  at {printable(error.path)}\n  {error.hint}"
        raise WrongFile(f"{located(sources, error.path)}: {text}") from None
    except WrongFile:
        pass
    return ""


def _load_plain(sources: Sources, stack: str) -> Loaded:
    loaded, variables = _read_plain(sources, stack)
    document = loaded.document
    if not document["services"] and INACTIVE in document:
        raise WrongFile(f"{sources.label}: {NOT_ENABLED}")
    copied = list_copied_files(document)
    add_contents(document, variables)
    add_profiles(document, project_folder(sources), variables)
    return msgspec.structs.replace(loaded, copied=copied)


def _read_plain(sources: Sources, stack: str) -> tuple[Loaded, dict[str, str]]:
    """Merge the files without Docker Compose. Also returns the variables."""
    if "-" in sources.files:
        raise WrongFile(f"standard input can only be read with Docker Compose; {installation_advice()}")
    folder = project_folder(sources)
    unset: dict[str, None] = {}
    variables = variables_of(folder, tuple(variable_files(sources)), sources.environment(), unset)
    variables["COMPOSE_PROJECT_NAME"] = project_name(stack)
    document, relative = read_plain(
        compose_files(sources), folder=folder, profiles=sources.profiles, variables=variables, unset=unset
    )
    return Loaded(document=document, relative=relative, unset=tuple(unset)), variables
