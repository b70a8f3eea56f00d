"""Run one benchmark: `python -m benchmarks NAME [--option value] --json` prints one JSON object on standard output.

Each file `benchmarks/NAME.py` with `run(options) -> dict` is a benchmark. The keys that all of them share (machine,
commit, load, defaults) are added here. Messages go to standard error. Exit code 0: it ran; 2: usage.
"""

import contextlib
import difflib
import importlib
import inspect
import json
import os
import platform
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from raftyard.actors.raft.config import RaftConfig

from . import Options, UsageError, talk
from ._beside import compare_with_commit

HERE = Path(__file__).parent
USAGE = "usage: python -m benchmarks NAME [--option value] [--beside COMMIT] --json"


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the benchmark in the arguments, and return the exit code."""
    given = list(sys.argv[1:] if arguments is None else arguments)
    if not given or given[0] in ("-h", "--help"):
        talk(f"{USAGE}\nNAME is one of: {', '.join(names())}")
        return 0 if given else 2
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # An installed program has its bytecode.
    try:
        module = importlib.import_module(f"benchmarks.{known(given[0])}")
        if {"-h", "--help"} & set(given[1:]):
            talk(f"{inspect.getdoc(module)}\n\nOptions: {inspect.getdoc(module.run)}")
            return 0
        options = parsed(given[1:])
        report = common(given[0], options)
        own_options = {name: value for name, value in options.items() if name not in ("json", "beside")}
        if "beside" in options:
            report |= compare_with_commit(str(options["beside"]), given[0], own_options)
        else:
            # The library of a peer may print, but standard output must only contain the object.
            with contextlib.redirect_stdout(sys.stderr):
                report |= module.run(own_options)
    except UsageError as error:
        talk(str(error))
        return 2
    print(json.dumps(report, indent=None if options.get("json") else 2))
    return 0


def names() -> list[str]:
    """The available benchmarks, which are the files in this folder."""
    return sorted(file.stem for file in HERE.glob("*.py") if not file.stem.startswith("_"))


def known(name: str) -> str:
    """The name, if there is such a benchmark. Raises UsageError with a suggestion otherwise."""
    if name in names():
        return name
    near = difflib.get_close_matches(name, names(), n=1, cutoff=0.4)
    hint = f"did you mean {near[0]}?" if near else f"there are: {', '.join(names())}"
    raise UsageError(f"no benchmark is called {name}; {hint}")


def parsed(words: Sequence[str]) -> Options:
    """`--name value` and `--flag` as a mapping. Dashes in names become underscores."""
    options: dict[str, str | bool] = {}
    waiting = ""
    for word in words:
        if word.startswith("--") and len(word) > 2:
            waiting, _, value = word[2:].partition("=")
            waiting = waiting.replace("-", "_")
            options[waiting] = value or True
        elif waiting and options[waiting] is True:
            options[waiting] = word
        else:
            raise UsageError(f"{word}: an option starts with --; {USAGE}")
    return options


def common(name: str, options: Options) -> dict[str, Any]:
    """The keys of all reports, determined before the run."""
    defaults = RaftConfig()
    runs = options.get("runs")
    return {
        "name": name,
        "machine": {"cpu": cpu_model(), "cores": os.cpu_count(), "python": platform.python_version()},
        "commit": commit(),
        "load_before": round(os.getloadavg()[0], 2),
        "runs": int(runs) if isinstance(runs, str) and runs.isdigit() else None,
        "heartbeat_ms": defaults.heartbeat_ms,
        "election_min_ms": defaults.election_min_ms,
    }


def cpu_model() -> str:
    """The name of the processor according to Linux or, on other systems, to Python."""
    with contextlib.suppress(OSError):
        for line in Path("/proc/cpuinfo").read_text(encoding="utf-8").splitlines():
            if line.startswith("model name"):
                return line.partition(":")[2].strip()
    return platform.processor() or platform.machine()


def commit() -> str | None:
    """The measured commit, with "-dirty" if files differ from it. None outside of a checkout."""
    command = ("git", "-C", str(HERE), "describe", "--always", "--dirty", "--abbrev=12", "--exclude=*")
    try:
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()
    except OSError, subprocess.CalledProcessError:
        return None


if __name__ == "__main__":
    sys.exit(main())
