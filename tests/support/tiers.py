"""A plugin of pytest that puts each test into one stage of one gate, by its marker, and selects stages.

| marker             | stage                 | gate                           |
| ------------------ | --------------------- | ------------------------------ |
| none               | `quick`               | a plain `pytest`, and .ci/run  |
| `slow`, `browser`  | `slow`                | .ci/run                        |
| `engines`          | `engines`             | .ci/run                        |
| `campaign`         | `campaign-slice`      | .ci/long release               |
| `release("STAGE")` | STAGE                 | .ci/long release               |
| `extended`         | `extended`            | .ci/long further               |

A marker on a test or parameter can postpone what the file says. Of two stages of a release, the closer one counts.
"""

import re
from pathlib import Path

import pytest

CI_STAGES = ("quick", "slow", "engines")
FILE_WITHOUT_QUICK_TESTS = re.compile(
    r"^pytestmark = (\[\n)?.*mark\.(slow|browser|engines|campaign|release|extended)\b", re.MULTILINE
)


def stage_of(item: pytest.Item) -> str:
    """Return the name of the stage that runs a test."""
    of_parameters = item.callspec.marks if hasattr(item, "callspec") else []
    closest_first = [*of_parameters, *item.iter_markers()]
    names = {marker.name for marker in closest_first}
    if "extended" in names:
        return "extended"
    for marker in closest_first:
        if marker.name == "release":
            return marker.args[0]
        if marker.name == "campaign":
            return "campaign-slice"
    if "engines" in names:
        return "engines"
    return "slow" if names & {"slow", "browser"} else "quick"


def is_quick_run(config: pytest.Config) -> bool:
    """Whether no tests were named or selected."""
    option = config.option
    return not (option.all or option.stages or option.file_or_dir or option.keyword or option.markexpr)


def is_left_out(file: Path, config: pytest.Config) -> bool:
    """Whether a quick run skips a file without quick tests. Importing a file takes longer than most of its tests."""
    if not is_quick_run(config) or not file.match("test_*.py"):
        return False
    return bool(FILE_WITHOUT_QUICK_TESTS.search(file.read_text("utf-8")))


def is_selected(stage: str, config: pytest.Config) -> bool:
    """Whether a run includes the tests of a stage. Naming a file is not enough to start campaigns."""
    option = config.option
    if option.stages:
        return stage in option.stages or "any" in option.stages
    if option.markexpr:
        return stage != "extended" or "extended" in option.markexpr
    if option.file_or_dir or option.keyword:
        return stage not in ("campaign-slice", "extended")
    return stage in CI_STAGES if option.all else stage == "quick"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--all", action="store_true", help="run all tests of .ci/run, not only the quick ones")
    parser.addoption(
        "--stage",
        action="append",
        dest="stages",
        metavar="NAME",
        help="run the tests of this stage of .ci/run or .ci/long, or of `any`; can be repeated",
    )


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    return is_left_out(collection_path, config) or None


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item], config: pytest.Config) -> None:
    selected, left_out = [], []
    for item in items:
        (selected if is_selected(stage_of(item), config) else left_out).append(item)
    config.hook.pytest_deselected(items=left_out)
    items[:] = selected
