"""Records which images this installation has pulled, and what their names referred to at the time. Other images are
never removed."""

from pathlib import Path
from threading import Lock

import msgspec

from ....storage.durable_files import make_folder, replace_file
from ....storage.expendable_files import read_expendable

MAX_TIMES = 1_000


class ImageRecords:
    """Stores the pulled images in `file`, and the names, builds, holds and times of pulls in files next to it."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._names_file = file.with_name(f"{file.stem}-names.json")
        self._builds_file = file.with_name(f"{file.stem}-builds.json")
        self._holds_file = file.with_name(f"{file.stem}-holds.json")
        self._times_file = file.with_name(f"{file.stem}-times.json")
        self._lock = Lock()

    def pulled(self) -> set[str]:
        """Return the recorded names, digests and IDs. An entry `NAME ID` means that the name once referred to this
        image; the user may have reassigned it since. An entry `ID PINNED` pairs an image with its pinned name."""
        return set(_read(self._file, list[str], []))

    def add(self, *entries: str) -> None:
        with self._lock:
            _write(self._file, sorted(self.pulled().union(entries)))

    def remove(self, *entries: str) -> None:
        with self._lock:
            _write(self._file, sorted(self.pulled().difference(entries)))

    def pulled_s(self, tag: str) -> float:
        """Return when a tag with a pull interval was last pulled, in seconds since 1970, or 0."""
        return _read(self._times_file, dict[str, float], {}).get(tag, 0.0)

    def set_pulled(self, tag: str, time_s: float) -> None:
        with self._lock:
            others = [item for item in _read(self._times_file, dict[str, float], {}).items() if item[0] != tag]
            _write(self._times_file, dict([*others, (tag, time_s)][-MAX_TIMES:]))

    def builds(self) -> dict[str, str]:
        """Return the IDs of the images that deployments have built, by tag. The one that was used last comes last."""
        return _read(self._builds_file, dict[str, str], {})

    def set_build(self, tag: str, id: str | None) -> None:
        """Record a build as the latest one, or forget it."""
        with self._lock:
            others = {other: known for other, known in self.builds().items() if other != tag}
            _write(self._builds_file, others if id is None else others | {tag: id})

    def holds(self) -> dict[str, list[str]]:
        """Return the pinned names for which images are held (`holds.py`), by the IDs of these images."""
        return _read(self._holds_file, dict[str, list[str]], {})

    def add_hold(self, id: str, pinned: str) -> None:
        with self._lock:
            holds = self.holds()
            if pinned not in holds.get(id, ()):
                _write(self._holds_file, holds | {id: [*holds.get(id, ()), pinned]})

    def remove_hold(self, id: str) -> None:
        with self._lock:
            _write(self._holds_file, {other: names for other, names in self.holds().items() if other != id})

    def other_meaning(self, name: str, pinned: str) -> str | None:
        """Return what the service's image name referred to on this machine when its pinned image arrived from
        elsewhere.

        The result is the content digest of that other image, an empty string if the name was unused, or None if the
        name referred to the pinned image.
        """
        return _read(self._names_file, dict[str, str], {}).get(f"{name} {pinned}")

    def set_meaning(self, name: str, pinned: str, content: str | None) -> None:
        """Store what `other_meaning` returns."""
        with self._lock:
            known = _read(self._names_file, dict[str, str], {})
            key = f"{name} {pinned}"
            if known.get(key) != content:
                changed = {other: meant for other, meant in known.items() if other != key}
                _write(self._names_file, changed if content is None else changed | {key: content})

    def forget_meanings(self, digests: frozenset[str]) -> None:
        """Forget what is known about these images, which have been removed."""
        with self._lock:
            known = _read(self._names_file, dict[str, str], {})
            kept = {key: meant for key, meant in known.items() if _digest(key) not in digests}
            if kept != known:
                _write(self._names_file, kept)


def _digest(key: str) -> str:
    return key.rpartition(" ")[2].rpartition("@")[2]


def _read[Content](file: Path, kind: type[Content], default: Content) -> Content:
    lost = "images that were pulled so far are never removed automatically; remove unused ones with the engine"
    return read_expendable(file, kind, if_lost=lost) or default


def _write(file: Path, value: object) -> None:
    make_folder(file.parent)
    replace_file(file, msgspec.json.encode(value))
