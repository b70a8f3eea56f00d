"""Controls who is killed when memory runs out. An installed server is among the last, and its child processes inherit
that protection. That suits the proxy and HAProxy, but not replicas and the commands that run for them."""

from collections.abc import Sequence
from functools import cache
from pathlib import Path

_FILE = "/proc/self/oom_score_adj"
_RESET = f'{{ echo 0 >{_FILE}; }} 2>/dev/null; exec "$@"'


@cache
def protection() -> int:
    """Return the negative score of this process if it is protected, and otherwise 0."""
    try:
        return min(int(Path(_FILE).read_text(encoding="ascii")), 0)
    except OSError, ValueError:
        return 0


def unprotected(argv: Sequence[str]) -> tuple[str, ...]:
    """Wrap a command so that it runs with the score of an ordinary process."""
    return ("/bin/sh", "-c", _RESET, "sh", *argv) if protection() else tuple(argv)
