"""Where Compose files and their variables come from, and which variables are withheld from them.

The environment also tells this client where the server is (`DEFAULT_HOST`, `PORT`) and what its token is (`TOKEN`),
and so does the `.env` beside the server's data. A Compose file with `${PORT:-3000}` means the port of its application,
so it does not receive these.
"""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit
lazy from tempfile import TemporaryDirectory

from ..storage.text_files import read_text
from .dotenv_file import decode_variables, parse_variables
from .file import WrongFile
from .home import find_sudo_home, home_variables
from .server_folder import is_server_folder

NAMES = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
"""The names under which Compose looks for the files of a project, in its order."""
OVERRIDE_NAMES = tuple(f"{name}.override.{end}" for name in ("compose", "docker-compose") for end in ("yml", "yaml"))
CONNECTION = ("DEFAULT_HOST", "PORT", "TOKEN")
"""The settings with which a client finds the server."""
NO_FILE = f"there is no {' or '.join(NAMES[::2])} here; change to its directory, or specify the file"


class Sources(NamedTuple):
    """Which files to read, and how. Without `files`, Compose looks for compose.yaml and its override."""

    files: tuple[str, ...] = ()
    env_files: tuple[str, ...] = ()
    profiles: tuple[str, ...] = ()
    project_directory: str = ""
    """The directory for relative paths and `.env`. By default, it is the first file's directory."""
    url: str = ""
    """The server's URL, if it was given in another way than by the variables in CONNECTION."""
    variables: tuple[tuple[str, str], ...] = ()
    """Names and values that are added to the environment."""
    home: str = ""
    """What `~` means. By default, the home directory of the user, also under sudo."""

    @property
    def label(self) -> str:
        """The files as named in messages."""
        return ", ".join(self.files or [file.name for file in compose_files(self)]) or "compose.yaml"

    def options(self, stack: str) -> list[str]:
        """Write these sources as options of `docker compose`."""
        return ["-p", project_name(stack), *self.file_options()]

    def file_options(self) -> list[str]:
        """Write the options that select the files, which `raftyard stack deploy` has, too."""
        pairs = [("-f", file) for file in self.files]
        pairs += [("--env-file", file) for file in self.env_files]
        pairs += [("--profile", profile) for profile in self.profiles]
        pairs += [("--project-directory", self.project_directory)] if self.project_directory else []
        return [word for pair in pairs for word in pair]

    def variable(self, name: str) -> str:
        """Look up a variable that selects the Compose files. This cannot use `environment`, which depends on those
        files."""
        return dict(self.variables).get(name, os.environ.get(name, ""))

    def environment(self) -> dict[str, str]:
        """Return the environment without the variables that are for this client only."""
        withheld = withheld_variables(os.environ, self.url)
        environment = {name: value for name, value in os.environ.items() if name not in withheld}
        if home := self.home or find_sudo_home():
            environment |= home_variables(home, (*compose_files(self), *variable_files(self)))
        return environment | dict(self.variables)


def project_name(stack: str) -> str:
    """Return the name of the stack in the form that Compose allows for projects."""
    return re.sub(r"[^a-z0-9_-]", "", stack.lower()).lstrip("_-") or "stack"


def withheld_variables(environ: Mapping[str, str], url: str = "") -> tuple[str, ...]:
    """List the variables that are withheld from Compose files, because they say where the server is and what its token
    is. If `url` or RAFTYARD_API names a different server than DEFAULT_HOST and PORT do, these two are meant for the
    Compose file, and are not withheld. The same applies to TOKEN if RAFTYARD_TOKEN has a different value."""
    url = url or environ.get("RAFTYARD_API", "")
    if url.startswith("ssh://"):
        return ()
    parts = urlsplit(url if "//" in url else f"//{url}")
    port = re.search(r":(\d+)$", parts.netloc)
    used = {
        "DEFAULT_HOST": parts.hostname,
        "PORT": port and port[1],
        "TOKEN": environ.get("RAFTYARD_TOKEN"),
    }
    return tuple(name for name in CONNECTION if name in environ and (used[name] or environ[name]) == environ[name])


@contextmanager
def readable(sources: Sources) -> Iterator[Sources]:
    """Yield the sources with temporary UTF-8 copies of their variable files if Compose would misread the originals
    (PowerShell writes UTF-16, and old Macs used other line breaks), or if they contain settings of the server, which
    the copies omit. Raises WrongFile."""
    files = variable_files(sources)
    try:
        contents = [file.read_bytes() for file in files]
    except OSError:
        contents = []  # Compose reports missing files.
    pairs = zip(files, contents, strict=False)
    texts = [_without_settings(file, decode_variables(file, content), sources) for file, content in pairs]
    if all(text.encode() == content.replace(b"\r\n", b"\n") for text, content in zip(texts, contents, strict=True)):
        yield sources
        return
    with TemporaryDirectory(prefix="raftyard-") as copies:
        names = [Path(copies) / f"{i}.env" for i in range(len(texts))]
        for name, text in zip(names, texts, strict=True):
            name.write_text(text, encoding="utf-8")
        yield sources._replace(env_files=tuple(map(str, names)))


def _without_settings(file: Path, text: str, sources: Sources) -> str:
    """Return the text without the variables in CONNECTION, if they are the server's."""
    variables = parse_variables(text, str(file))
    withheld = withheld_variables(os.environ, sources.url)
    is_of_server = file.name == ".env" and is_server_folder(file.parent, os.environ)
    for variable in reversed(variables):
        if variable.name in CONNECTION and (
            is_of_server or (variable.name in withheld and variable.literal == os.environ[variable.name])
        ):
            text = text[: variable.start] + text[variable.end :]
    return text


def notes_on_withheld(sources: Sources) -> tuple[str, ...]:
    """Say what to do if the files refer to variables that are withheld from them."""
    withheld = withheld_variables(os.environ, sources.url)
    texts = []
    for file in compose_files(sources):
        try:
            texts.append(re.sub(r"(^|\s)#.*|\$\$\{?\w*", "", read_text(file)))  # `$$` is no reference.
        except OSError, ValueError:
            continue  # Reported by whoever reads it.
    used = [
        name
        for name in withheld
        if any(re.search(rf"\$\{{?{name}\b|(?<![\w.-]){name}(?![\w.-]|\s*[:=])", text) for text in texts)
    ]
    if not used:
        return ()
    others = ["RAFTYARD_TOKEN"] if "TOKEN" in used else []
    others += ["RAFTYARD_API"] if set(used) - {"TOKEN"} else []
    return (
        f"{' and '.join(used)} in the environment: taken as the server's, not passed to the file; "
        f"to set them for the file, tell raftyard about the server with {' and '.join(others)}",
    )


def compose_files(sources: Sources) -> list[Path]:
    """List the files that Compose reads, as far as they have names: the given ones, those in COMPOSE_FILE, or the usual
    one."""
    if sources.files:
        return [Path(file) for file in sources.files if file != "-"]
    return _listed_files(sources) or [files[0] for files in _usual_files(sources)]


def may_have_profiles(sources: Sources) -> bool:
    """Check, without parsing the files, whether they or the files that they refer to could have profiles."""
    files = [file for file in compose_files(sources) if file.is_file()]
    return any(re.search(rb"profiles|include|extends", file.read_bytes()) for file in files)


def notes_on_unread_files(sources: Sources) -> tuple[str, ...]:
    """Say which files are not read because another one has a name that Compose prefers."""
    if sources.files or _listed_files(sources):
        return ()
    unread = [(first, other) for first, *others in _usual_files(sources) for other in others]
    return tuple(f"{other.name} is not read, because there is also {first.name}" for first, other in unread)


def _listed_files(sources: Sources) -> list[Path]:
    """Return the files in COMPOSE_FILE."""
    named = sources.variable("COMPOSE_FILE") or _named_in_dotenv("COMPOSE_FILE", sources)
    separator = sources.variable("COMPOSE_PATH_SEPARATOR") or _named_in_dotenv("COMPOSE_PATH_SEPARATOR", sources)
    return [Path(file) for file in named.split(separator or os.pathsep) if file]


def _usual_files(sources: Sources) -> list[list[Path]]:
    """Return the candidates for the project's file and, if there are any, for its override."""
    here = Path(sources.project_directory).resolve()
    folder = next((folder for folder in (here, *here.parents) if _has_compose_file(folder)), None)
    if folder is None:
        return []
    candidates = [[folder / name for name in names if (folder / name).is_file()] for names in (NAMES, OVERRIDE_NAMES)]
    return list(filter(None, candidates))


def select_paths(sources: Sources, paths: Sequence[Path]) -> Sources:
    """Return sources that read these files or, given a single directory, the files that `up` would read in it. Raises
    WrongFile."""
    if not paths:
        raise WrongFile("the list of Compose files is empty; name a file or a directory")
    paths = [Path(os.path.abspath(path)) for path in paths]
    env_files = tuple(map(os.path.abspath, sources.env_files))
    sources = sources._replace(env_files=env_files)
    if len(paths) != 1 or not os.path.isdir(paths[0]):
        for file in (*map(str, paths), *env_files):
            if not os.path.isfile(file):
                raise WrongFile(f"{file} {'is not a file' if os.path.exists(file) else 'does not exist'}")
        return sources._replace(files=tuple(map(str, paths)))
    [folder] = paths
    in_folder = sources._replace(project_directory=str(folder))
    files = compose_files(in_folder)
    if not files:
        raise WrongFile(f"{folder} contains no compose.yaml; write the path of the file")
    if all(file.parent == folder.resolve() for file in files):
        return in_folder
    # The files are in a parent directory, or in COMPOSE_FILE, which Compose would resolve in our working directory.
    sources = sources._replace(files=tuple(str(folder / file) for file in files))
    all_env_files = dict.fromkeys((*variable_files(sources), *variable_files(in_folder)))
    return sources._replace(env_files=tuple(map(str, all_env_files)))


def project_folder(sources: Sources) -> Path:
    """Return the directory to which paths in the files are relative."""
    files = compose_files(sources)
    return Path(sources.project_directory or (files[0].resolve().parent if files else "")).resolve()


def _named_in_dotenv(name: str, sources: Sources) -> str:
    """Look up the value of a variable in the files that Compose reads before it knows the project."""
    files = [Path(file) for file in sources.env_files] or [Path(sources.project_directory, ".env")]
    try:
        variables = [variable for file in files for variable in parse_variables(read_text(file), str(file))]
    except OSError, ValueError:
        return ""
    return next((variable.literal for variable in reversed(variables) if variable.name == name), "")


def variable_files(sources: Sources) -> list[Path]:
    """List the files from which Compose reads variables. Later ones take precedence."""
    named = sources.env_files or tuple(filter(None, sources.variable("COMPOSE_ENV_FILES").split(",")))
    if named:
        return [Path(file) for file in named]
    if sources.project_directory:
        folders = [Path(sources.project_directory)]
    elif sources.files:
        folders = [Path() if sources.files[0] == "-" else Path(sources.files[0]).parent]
    else:
        # Compose also looks for its file in the parent directories, but a `.env` in the current one takes precedence.
        files = compose_files(sources)
        folders = list(dict.fromkeys((files[0].resolve().parent if files else Path.cwd(), Path.cwd())))
    return [folder / ".env" for folder in folders if (folder / ".env").is_file()]


def _has_compose_file(folder: Path) -> bool:
    return any((folder / name).is_file() for name in NAMES)
