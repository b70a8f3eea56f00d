"""The files of the dashboard that browsers load."""

from pathlib import Path

TYPES = {
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".svg": "image/svg+xml",
}


def assets(folder: Path = Path(__file__).parent) -> dict[str, Path]:
    """Return the dashboard's files, keyed by their paths relative to `folder`, such as `nodes/yard.js`."""
    return {file.relative_to(folder).as_posix(): file for file in sorted(folder.rglob("*")) if file.suffix in TYPES}
