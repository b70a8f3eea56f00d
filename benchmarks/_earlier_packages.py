"""Finds the packages that an earlier Raftyard needs instead of the installed ones. `.ci/earlier-packages` gets them."""

from pathlib import Path

from . import UsageError

EARLIER_PACKAGES = Path(__file__).parent.parent / "build/earlier-packages"


def find_earlier_packages(source: Path) -> list[Path]:
    """Return the folders that must come before the installed packages to run the Raftyard in this source tree."""
    # The commit that made Raftyard work with Waitress 3.1.1 is the first to require an exact version.
    if "waitress==" in (source / "setup.cfg").read_text(encoding="utf-8"):
        return []
    if not EARLIER_PACKAGES.is_dir():
        raise UsageError("this version of Raftyard needs older packages; run .ci/earlier-packages to install them")
    return [EARLIER_PACKAGES]
