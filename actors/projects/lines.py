"""Finds the line of a Compose file for an error that only names a path, such as `$.services.web.ports[0]`."""

from ..parsing.yaml_document import Document
from ..storage.text_files import read_text
from .sources import Sources, compose_files


def located(sources: Sources, path: str) -> str:
    """Name the place of a JSON path, such as `compose.yaml:4`, or only the files if the line is not clear."""
    files = compose_files(sources)
    if len(files) != 1 or "-" in sources.files:
        return sources.label
    try:
        document = Document(read_text(files[0]), sources.label, with_aliases=True)
    except OSError, ValueError:
        return sources.label
    steps = document.find(path)
    # What is in an included file is not below `services` here.
    if len(steps) < 2 and path != f"$.{'.'.join(map(str, steps))}":
        return sources.label
    return f"{sources.label}:{document.place(steps, key=True)[0]}"
