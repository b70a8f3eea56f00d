"""Start Raftyard: the same command as `raftyard serve`."""

import sys

if sys.version_info < (3, 11):  # noqa: UP036  # pip has refused to install it, and this says why.
    raise SystemExit(f"Raftyard needs Python 3.11 or later; this is {sys.version_info[0]}.{sys.version_info[1]}")
try:
    from raftyard.cli import main
except ModuleNotFoundError as missing:
    print(
        f"Raftyard is not installed here ({missing}); run: python3 -m venv .venv && .venv/bin/pip install -e . && .venv/bin/python run.py",
        file=sys.stderr,
    )
    raise SystemExit(2) from None
if __name__ == "__main__":
    main()
