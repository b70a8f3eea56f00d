"""Wheels of what is installed beside the tests, for machines without a network."""

import re
from importlib.metadata import Distribution, distribution
from pathlib import Path
from zipfile import ZipFile

from packaging.requirements import Requirement

NOT_PACKED = ("INSTALLER", "REQUESTED", "direct_url.json")


def pack_requirements(name: str, extras: tuple[str, ...], folder: Path) -> None:
    """Write the wheels of all packages that this one needs with these extras."""
    seen, left = set(), [(name, extras)]
    while left:
        name, extras = left.pop()
        for line in distribution(name).requires or ():
            needed = Requirement(line)
            is_needed = any(not needed.marker or needed.marker.evaluate({"extra": one}) for one in ("", *extras))
            if is_needed and needed.name not in seen:
                seen.add(needed.name)
                pack(distribution(needed.name), folder)
                left.append((needed.name, tuple(needed.extras)))


def pack(installed: Distribution, folder: Path) -> None:
    """As it was before pip has installed it."""
    tags = [line.split("-") for line in re.findall(r"^Tag: (\S+)", installed.read_text("WHEEL") or "", re.MULTILINE)]
    tag = "-".join([".".join(dict.fromkeys(parts)) for parts in zip(*tags, strict=True)])
    name = installed.metadata["Name"].replace("-", "_").replace(".", "_")
    with ZipFile(folder / f"{name}-{installed.version}-{tag}.whl", "w") as wheel:
        for file in installed.files or ():
            if ".." not in file.parts and "__pycache__" not in file.parts and file.name not in NOT_PACKED:
                wheel.write(file.locate(), str(file))
            elif file.parent.name == "bin" and file.name not in installed.entry_points.names:
                wheel.write(file.locate(), f"{name}-{installed.version}.data/scripts/{file.name}")
