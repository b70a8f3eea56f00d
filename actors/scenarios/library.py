"""The built-in scenarios by name: `raftyard scenario list`, `show NAME`, `run NAME`."""

from pathlib import Path

from .document import nearest
from .parsing import read_scenario_file

_FOLDER = Path(__file__).with_name("stories")
_END = ".scenario.yaml"


def stories() -> dict[str, Path]:
    """The file of each scenario by name, in alphabetical order."""
    files = sorted(_FOLDER.glob(f"*/*{_END}"), key=lambda file: file.name)
    return {file.name.removesuffix(_END): file for file in files}


def find_scenario(file: str) -> str:
    """The path if such a file exists, otherwise the file of the built-in scenario. Raises FileNotFoundError with the
    available names."""
    path = Path(file)
    if path.exists() and not path.is_dir():
        return file
    known = stories()
    if file in known:
        return str(known[file])
    raise FileNotFoundError(f"no file or built-in scenario {file!r}{nearest(file, known)}")


def describe_stories() -> list[tuple[str, str, str]]:
    """(name, title, what to look for) of each scenario."""
    read = ((name, read_scenario_file(file)) for name, file in stories().items())
    return [(name, scenario.title, scenario.about) for name, scenario in read]
