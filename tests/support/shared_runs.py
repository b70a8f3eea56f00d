"""A plugin of pytest with which several runs share their tests: each takes the next file that no other has taken.

The workers of xdist cannot do this for tests with engines, because each of them needs engines of its own.
"""

from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--share", type=Path, metavar="DIR", help="share the tests with other runs that name this folder")


def group_of(item: pytest.Item) -> str:
    """Return the name of the tests that one run takes together. Those in the lab of hosts start it only once."""
    return "lab" if "lab" in item.fixturenames else item.path.stem


def claim(folder: Path, group: str) -> bool:
    """Take a group of tests, and return whether it was still free."""
    try:
        (folder / group).touch(exist_ok=False)
    except FileExistsError:
        return False
    return True


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session: pytest.Session) -> bool | None:
    folder = session.config.option.share
    if folder is None or session.testsfailed:  # pytest itself reports errors of the collection.
        return None
    groups: dict[str, list[pytest.Item]] = {"lab": []}  # The longest group begins first.
    for item in session.items:
        groups.setdefault(group_of(item), []).append(item)
    for name, items in groups.items():
        if not items or not claim(folder, name):
            continue
        for item, following in zip(items, [*items[1:], None], strict=True):
            session.config.hook.pytest_runtest_protocol(item=item, nextitem=following)
            if session.shouldfail:
                raise session.Failed(session.shouldfail)
    return True
