"""The packages that `setup.cfg` lists."""

import configparser
from pathlib import Path

ROOT = Path(__file__).parents[2]


def listed() -> list[str]:
    config = configparser.ConfigParser()
    config.read(ROOT / "setup.cfg", encoding="utf-8")
    return config["options"]["packages"].split()
