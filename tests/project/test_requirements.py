"""A library's release cannot break an installation by changing the private names that we use."""

import configparser
import re
from importlib.metadata import version

import pytest
from listed_packages import ROOT

# Each library, and a file that uses its private or undocumented names.
PRIVATE_USES = {
    "pykka": "actors/system/pykka_bridge.py",
    "waitress": "api/listening/event_loop.py",
    "docker": "actors/runtimes/containers/client/sdk_internals.py",
    "urllib3": "actors/runtimes/containers/client/ssh.py",
    "python-dotenv": "cli/settings_text.py",
}


def read_setup() -> configparser.ConfigParser:
    setup = configparser.ConfigParser()
    setup.read(ROOT / "setup.cfg", encoding="utf-8")
    return setup


@pytest.mark.parametrize("library", PRIVATE_USES)
def test_a_library_whose_private_names_we_use_is_pinned_to_the_tested_version(library: str) -> None:
    requirements = read_setup()["options"]["install_requires"].splitlines()
    assert f"{library}=={version(library)}" in requirements, f"{PRIVATE_USES[library]} uses private names of {library}"


def test_octodns_is_pinned_because_we_read_the_private_type_of_its_records() -> None:
    assert re.search(r"^octodns==[\d.]+$", read_setup()["options.extras_require"]["dns"], re.MULTILINE)
