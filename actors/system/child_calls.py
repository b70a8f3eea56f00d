"""Calls a function in a short-lived process, so that the libraries it imports do not stay in the server's memory."""

import pickle
import subprocess
import sys
from collections.abc import Callable

_LONGEST_S = 60.0
_CODE = "import pickle as p, sys; call, given = p.load(sys.stdin.buffer); p.dump(call(*given), sys.stdout.buffer)"


def call_without_loading[*Arguments, Result](
    library: str, function: Callable[[*Arguments], Result], *arguments: *Arguments
) -> Result:
    """Call a function without side effects in a child process, unless this process has already imported `library`. If
    the child fails, the function is called in this process, where it raises its errors. Arguments are passed through a
    pipe, so they may contain secrets."""
    if library in sys.modules:
        return function(*arguments)
    try:
        ended = subprocess.run(
            [sys.executable, "-P", "-c", _CODE],
            input=pickle.dumps((function, arguments)),
            capture_output=True,
            timeout=_LONGEST_S,
            check=True,
        )
        result: Result = pickle.loads(ended.stdout)
    except OSError, subprocess.SubprocessError, pickle.UnpicklingError:
        return function(*arguments)
    return result
