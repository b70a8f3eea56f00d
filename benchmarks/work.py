"""The function calls of fixed stories in virtual time, compared with those in `work.json`.

Equal code gives equal counts, however busy the machine is, so `.ci/run` can fail for a growth that CPU times would
hide in their noise. Counts miss the time in native code and in the kernel, and differ between versions of Python.
"""

import cProfile
import json
import re
import sys
from collections import Counter, defaultdict
from pathlib import Path
from types import CodeType
from typing import Any

from . import Options, UsageError, talk
from ._stories import play_stories

RECORDED = Path(__file__).with_name("work.json")
MAX_GROWTH = 0.05
MIN_RECORDED_SHARE = 0.002
"""Functions with a smaller share of a story's calls are only recorded in its total."""
MAX_NAMED_FUNCTIONS = 12
PYTHON = f"{sys.version_info.major}.{sys.version_info.minor}"


def run(options: Options) -> dict[str, Any]:
    """--check: fail if a story has grown by more than 5 %. --record: accept the present counts."""
    recorded = json.loads(RECORDED.read_text(encoding="utf-8"))
    if options.get("check") and recorded["python"] != PYTHON:
        raise UsageError(f"the counts are recorded for Python {recorded['python']}, not {PYTHON}; use that version")
    stories = count_stories()
    if options.get("record"):
        recorded["python"] = PYTHON
        recorded["stories"] = {story: summarize_calls(calls) for story, calls in stories.items()}
        RECORDED.write_text(json.dumps(recorded, indent=1) + "\n", encoding="utf-8")
    if options.get("check"):
        check_growth(stories, recorded["stories"])
    return {f"{story}_calls": calls.total() for story, calls in stories.items()}


def count_stories() -> dict[str, Counter[str]]:
    """Play the stories, and return the calls of each by function."""
    profiles: defaultdict[str, cProfile.Profile] = defaultdict(cProfile.Profile)
    play_stories(lambda story: profiles[story])
    return {story: count_calls(profile) for story, profile in profiles.items()}


def count_calls(profile: cProfile.Profile) -> Counter[str]:
    """Return the calls in a profile, under names that do not depend on line numbers or the place of the clone."""
    calls: Counter[str] = Counter()
    for entry in profile.getstats():
        calls[_name_function(entry.code)] += entry.callcount
    return calls


def _name_function(code: CodeType | str) -> str:
    if isinstance(code, str):
        return re.sub(r" at 0x\w+", "", code)
    file = Path(code.co_filename)
    return f"{file.parent.name}/{file.name}:{code.co_qualname}"


def summarize_calls(calls: Counter[str]) -> dict[str, Any]:
    """Return what is recorded of a story."""
    total = calls.total()
    frequent = {name: count for name, count in sorted(calls.items()) if count >= MIN_RECORDED_SHARE * total}
    return {"calls": total, "functions": frequent}


def check_growth(stories: dict[str, Counter[str]], recorded: dict[str, Any]) -> None:
    """End the program with an explanation if a story makes too many calls."""
    grown = [story for story, calls in stories.items() if calls.total() > recorded[story]["calls"] * (1 + MAX_GROWTH)]
    for story in grown:
        talk(_describe_growth(story, stories[story], recorded[story]))
    if grown:
        sys.exit("Avoid this work, or run `python -m benchmarks work --record` and give the reason in your commit.")


def _describe_growth(story: str, calls: Counter[str], recorded: dict[str, Any]) -> str:
    total, before = recorded["calls"], recorded["functions"]
    most_unrecorded = int(MIN_RECORDED_SHARE * total)
    growth = calls - Counter({name: before.get(name, most_unrecorded) for name in calls})
    lines = [f"{story}: {calls.total():,} calls instead of {total:,} ({calls.total() / total - 1:+.1%})"]
    for name, _ in growth.most_common(MAX_NAMED_FUNCTIONS):
        earlier = f"{before[name]:,}" if name in before else f"at most {most_unrecorded:,}"
        lines.append(f"  {name}: {calls[name]:,} instead of {earlier}")
    return "\n".join(lines)
