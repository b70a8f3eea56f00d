"""Shows the server's errors and warnings about a document with the names of the user's files."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.parsing.compose.extensions import is_wrong_extension
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.lines import located
from raftyard.actors.projects.sources import Sources
lazy from raftyard.actors.responses import StackWarning

from ..errors import failed_by
from ..wrapping import echo_wrapped

_MAX_SHOWN = 20


@contextmanager
def naming(label: str, sources: Sources | None = None) -> Iterator[None]:
    """Add the names of the files to the errors that the server reports, and the line if there are `sources`."""
    try:
        yield
    except InvalidRequest as error:
        raise failed_by(error, label if sources is None else located(sources, error.path)) from None


def echo_note(note: str) -> None:
    echo_wrapped(f"raftyard: {note}", err=True)


def echo_warnings(warnings: list[StackWarning], label: str, tell: Callable[[str], None] = echo_note) -> None:
    """Print the whole path and the reason of each part of a file that has no effect. An invalid `x-raftyard` is always
    printed, and the other lines are passed to `tell`."""
    in_order = sorted(warnings, key=lambda warning: not is_wrong_extension(warning["path"]))
    for warning in in_order[:_MAX_SHOWN]:
        line = printable(f"{label}: {warning['path'].removeprefix('$.')} is {warning['message']}")
        if is_wrong_extension(warning["path"]):
            echo_note(line)
        else:
            tell(line)
    if len(warnings) > _MAX_SHOWN:
        tell(printable(f"{label}: {len(warnings) - _MAX_SHOWN} more keys are ignored; `--json` lists them"))
