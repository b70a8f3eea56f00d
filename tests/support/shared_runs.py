"""A plugin of pytest with which several runs share their tests: each takes the next file that no other has taken, or
the next seed of a campaign.

The workers of xdist cannot do this for tests with engines, because each of them needs engines of its own.
"""

from collections.abc import Iterator
from itertools import chain, pairwise
from pathlib import Path
from urllib.parse import quote

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--share", type=Path, metavar="DIR", help="share the tests with other runs that name this folder")


def group_of(item: pytest.Item) -> str:
    """Return the name of the tests that one run takes together. Those in the lab of hosts start it only once."""
    return "lab" if "lab" in item.fixturenames else item.path.stem


def is_seed(item: pytest.Item) -> bool:
    """Whether a test is one seed of a campaign, which any run can play by itself."""
    return group_of(item) != "lab" and hasattr(item, "callspec") and "seed" in item.callspec.params


def claim_tests(folder: Path, group: str, items: list[pytest.Item]) -> Iterator[pytest.Item]:
    """Yield the tests of a group that this run gets. Each seed is only taken when it is asked for."""
    others = [item for item in items if not is_seed(item)]
    if others and claim(folder, group):
        yield from others
    for item in filter(is_seed, items):
        if claim(folder, quote(f"{group}::{item.name}", safe="")):
            yield item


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
        # A test must know the following one, so that the fixtures of their file last.
        for item, following in pairwise(chain(claim_tests(folder, name, items), [None])):
            session.config.hook.pytest_runtest_protocol(item=item, nextitem=following)
            if session.shouldfail:
                raise session.Failed(session.shouldfail)
    return True
