"""Where the project and the shared harnesses of its tests are."""

import os
from pathlib import Path

ROOT = Path(__file__).parents[2]
HARNESSES = os.pathsep.join(
    str(ROOT / "tests" / name) for name in ("support", "support/clusters", "support/cores", "support/parts", "engines")
)
"""The PYTHONPATH of a program that imports a harness."""
