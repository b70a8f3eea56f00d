"""`--beside COMMIT`: runs a benchmark in turns with today's program and another commit's, and compares the reports.

Both sides use today's benchmarks, Python and dependencies, so that only Raftyard differs. The exceptions are in
`.ci/earlier-packages.txt`. Nothing is downloaded, because `.ci/engines run` has no network.
"""

import json
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from . import Options, UsageError, talk
from ._earlier_packages import find_earlier_packages

ROOT = Path(__file__).parent.parent

Report = dict[str, Any]


def compare_with_commit(commit: str, name: str, options: Options) -> Report:
    """Return today's figures of a benchmark, the figures at a commit as `beside`, and their `ratios`."""
    commit = _resolve_commit(commit)
    clone = ROOT / "build" / "beside" / commit
    if not (clone / ".venv/bin/raftyard").exists():
        _install_commit(commit, clone)
    shutil.copytree(ROOT / "benchmarks", clone / "benchmarks", dirs_exist_ok=True)
    ours = partial(_run_benchmark, ROOT, Path(sys.executable), name, options)
    theirs = partial(_run_benchmark, clone, clone / ".venv/bin/python", name, options)
    report = compare_in_turns(ours, theirs)
    report["beside"]["commit"] = commit  # The clone looks changed, because it has today's benchmarks.
    return report


def compare_in_turns(ours: Callable[[], Report], theirs: Callable[[], Report]) -> Report:
    """Measure each side twice. We take the two turns in the middle, so that a steady drift affects both sides alike."""
    their_first = theirs()
    our_first = ours()
    our_second = ours()
    their_second = theirs()
    figures = merge_figures(our_first, our_second)
    other = merge_figures(their_first, their_second)
    return figures | {"beside": other, "ratios": divide_figures(figures, other)}


def _run_benchmark(checkout: Path, python: Path, name: str, options: Options) -> Report:
    arguments = [f"--{option}" if value is True else f"--{option}={value}" for option, value in options.items()]
    talk(f"measuring {checkout}")
    # The working directory stays, because options may name files.
    program = f"import runpy, sys; sys.path[0] = {str(checkout)!r}; runpy.run_module('benchmarks', run_name='__main__')"
    ran = subprocess.run([python, "-c", program, name, *arguments], stdout=subprocess.PIPE)
    if ran.returncode:
        raise UsageError(f"{name} failed in {checkout}; its own words are above")
    report: Report = json.loads(ran.stdout)
    return report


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
    # The helper containers of 0.9.0 cannot run a Python that is reached through a link, as pyenv's can be.
    python = Path(sys.executable).resolve()
    subprocess.run([python, "-m", "venv", "--without-pip", clone / ".venv"], check=True)
    [packages] = clone.glob(".venv/lib/*/site-packages")
    folders = [*find_earlier_packages(clone), sysconfig.get_path("purelib")]
    (packages / "dependencies.pth").write_text("\n".join(map(str, folders)), encoding="utf-8")
    install = ["install", "--quiet", "--no-index", "--no-deps", "--no-build-isolation", "--ignore-installed", "-e"]
    subprocess.run([clone / ".venv/bin/python", "-m", "pip", *install, clone], check=True, stdout=sys.stderr)


def merge_figures(first: Any, second: Any, key: str = "") -> Any:
    """Combine the reports of two turns, or their figures with this key. A range covers both, other numbers become their
    mean, and anything else is taken from the first turn."""
    if isinstance(first, dict) and isinstance(second, dict):
        return {name: merge_figures(figure, second.get(name), name) for name, figure in first.items()}
    if first == second or not (isinstance(first, int | float) and isinstance(second, int | float)):
        return first
    if key == "min":
        return min(first, second)
    if key == "max":
        return max(first, second)
    return round((first + second) / 2, 6)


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
