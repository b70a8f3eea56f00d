"""Reads `logging`: the log driver of a service, and its options."""

from .notes import Draft, Notes
from .values import mib, pairs, text, whole


def read_logging(given: object, draft: Draft, notes: Notes) -> None:
    """Read `logging`. Docker gets the options unchanged; Podman and processes only get the size and number of files."""
    path = f"{draft.path}.logging"
    wanted = notes.keys(given, path, ("driver", "options"))
    driver = text(wanted.get("driver") or "", f"{path}.driver")
    options = pairs(wanted.get("options"), f"{path}.options", "max-size=10m")
    options = {name: value for name, value in options.items() if value and (name, value) != ("max-size", "-1")}
    if driver:
        draft.put("logging.driver", "logging.driver", driver)
    if options:
        draft.put("logging.options", "logging.options", options)
    if driver not in ("", "json-file", "local"):
        return
    if "max-size" in options:
        size = mib(options["max-size"], f"{path}.options.max-size")
        draft.put("logging.max_size_mib", "logging.options.max-size", size)
    if "max-file" in options:
        files = whole(options["max-file"], f"{path}.options.max-file")
        draft.put("logging.max_files", "logging.options.max-file", files)
