"""Check the types of the examples in the guides and in examples/, as their readers do, and of planted_mistakes.py.

Run it where Raftyard is installed regularly: .venv-types/bin/python tests/project/check_examples.py [mypy|pyright]
"""

import json
import re
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).parents[2]
GUIDES = (
    "docs/state-machines.md",
    "docs/state-machine-api.md",
    "docs/embedding.md",
    "docs/actors.md",
    "docs/python-api.md",
)
MISTAKES = Path(__file__).with_name("planted_mistakes.py")
# FastAPI need not be installed. If Raftyard were missing, no planted mistake would be found.
CHECKERS = {
    "mypy": ("mypy", "--strict", "--disable-error-code=import-not-found", "."),
    "pyright": ("pyright", "--pythonpath", sys.executable),
}
PYRIGHT_SETTINGS = {"reportMissingImports": False, "reportMissingModuleSource": False}


def examples() -> dict[str, str]:
    """By file name."""
    found = {path.name: path.read_text() for path in (*(ROOT / "examples").glob("*.py"), MISTAKES)}
    for guide in GUIDES:
        blocks = re.findall(r"```python\n(.*?)```", (ROOT / guide).read_text(), re.DOTALL)
        found |= {f"{Path(guide).stem}_{number}.py": block for number, block in enumerate(blocks, 1)}
    return found


def main(checker: str = "mypy") -> int:
    with TemporaryDirectory() as folder:
        for name, text in (examples() | {"pyrightconfig.json": json.dumps(PYRIGHT_SETTINGS)}).items():
            (Path(folder) / name).write_text(text)
        command = [sys.executable, "-m", *CHECKERS[checker]]
        report = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True, check=False).stdout
    reported = set(re.findall(r"([\w-]+\.py:\d+)(?::|:\d+ -) error", report))
    lines = enumerate(MISTAKES.read_text().splitlines(), 1)
    marks = ("  # wrong", f"  # wrong for {checker}")
    planted = {f"{MISTAKES.name}:{number}" for number, line in lines if line.endswith(marks)}
    if reported != planted:
        print(report, f"not expected: {sorted(reported - planted)}", f"missed: {sorted(planted - reported)}", sep="\n")
        return 1
    print(f"{checker} accepts the examples, and finds all {len(planted)} planted mistakes")
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
