"""Released log rules never change. A host that knows a number would stop at an entry that was added to it later.

python tests/actors/transport/released_rules.py 0.7.0       records the rules of a release
"""

import json
import sys
from pathlib import Path

from raftyard.actors.state.rules import Rules
from raftyard.actors.state.values.commands import NEWER

RECORDED = Path(__file__).with_name("released_rules.json")


def list_numbers() -> dict[str, int]:
    """Map each named rule, and each class or field in NEWER, to its number."""
    named = {f"Rules.{name}": rules for name, rules in Rules.__members__.items()}
    return {name: int(rules) for name, rules in sorted((named | NEWER).items())}


def describe_changes(released: dict[str, int], now: dict[str, int]) -> str:
    last = max(released.values())
    changed = [name for name, number in released.items() if now.get(name) != number]
    added = [name for name, number in now.items() if number <= last and name not in released]
    lines = [f"{name} was released with rules {released[name]}, and has to keep them." for name in changed]
    lines += [f"Rules {now[name]} are released. Give {name} a rule with the number {last + 1}." for name in added]
    return "\n".join(lines)


def describe_changes_since_release() -> str:
    return describe_changes(json.loads(RECORDED.read_text())["numbers"], list_numbers())


if __name__ == "__main__":
    RECORDED.write_text(json.dumps({"version": sys.argv[1], "numbers": list_numbers()}, indent=1) + "\n")
