"""`--beside COMMIT`: runs a benchmark with the program of another commit, and compares the reports.

Both sides use today's benchmarks, Python and dependencies, so that only Raftyard differs. Nothing is downloaded,
because `.ci/engines run` has no network.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
import sysconfig
import venv
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from . import Options, UsageError, talk

ROOT = Path(__file__).parent.parent


def run_at_commit(commit: str, name: str, options: Options) -> dict[str, Any]:
    """Return the report of a benchmark for the program at a commit."""
    commit = _resolve_commit(commit)
    clone = ROOT / "build" / "beside" / commit
    if not (clone / ".venv/bin/raftyard").exists():
        _install_commit(commit, clone)
    shutil.copytree(ROOT / "benchmarks", clone / "benchmarks", dirs_exist_ok=True)
    arguments = [f"--{option}" if value is True else f"--{option}={value}" for option, value in options.items()]
    talk(f"measuring {commit}")
    # The working directory stays, because options may name files.
    program = f"import runpy, sys; sys.path[0] = {str(clone)!r}; runpy.run_module('benchmarks', run_name='__main__')"
    ran = subprocess.run([clone / ".venv/bin/python", "-c", program, name, *arguments], stdout=subprocess.PIPE)
    if ran.returncode:
        raise UsageError(f"{name} failed at {commit}; its own words are above")
    report: dict[str, Any] = json.loads(ran.stdout)
    return report | {"commit": commit}


def _resolve_commit(name: str) -> str:
    command = ["git", "rev-parse", "--verify", "--short=12", "--end-of-options", f"{name}^{{commit}}"]
    ran = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    if ran.returncode:
        raise UsageError(f"--beside {name}: expected a commit of this clone, such as --beside HEAD~1")
    return ran.stdout.strip()


def _install_commit(commit: str, clone: Path) -> None:
    shutil.rmtree(clone, ignore_errors=True)
    subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, clone], check=True)
    subprocess.run(["git", "checkout", "--quiet", "--detach", commit], cwd=clone, check=True)
    (clone / "build").mkdir()
    (clone / "build/engines").symlink_to(ROOT / "build/engines")
    venv.create(clone / ".venv", symlinks=True)
    [packages] = clone.glob(".venv/lib/*/site-packages")
    (packages / "dependencies.pth").write_text(sysconfig.get_path("purelib"), encoding="utf-8")
    install = ["install", "--quiet", "--no-index", "--no-deps", "--no-build-isolation", "--ignore-installed", "-e"]
    subprocess.run([clone / ".venv/bin/python", "-m", "pip", *install, clone], check=True, stdout=sys.stderr)


def divide_figures(ours: Mapping[str, Any], theirs: Mapping[str, Any]) -> dict[str, Any]:
    """Divide each figure by its namesake in another report. Samples are compared by their medians."""
    ratios: dict[str, Any] = {}
    for key in ours:
        own, other = _median_of(ours[key]), _median_of(theirs.get(key))
        if isinstance(own, dict) and isinstance(other, dict):
            ratios[key] = divide_figures(own, other)
        elif isinstance(own, int | float) and isinstance(other, int | float) and other:
            ratios[key] = round(own / other, 2)
    return ratios


def _median_of(figure: Any) -> Any:
    return figure.get("median", figure) if isinstance(figure, dict) else figure
