"""Reads the shell programs that ship as files, where ShellCheck sees them."""

from pathlib import Path


def read_script(beside: str, name: str) -> str:
    """Read the script in the folder of the module file `beside`, for `sh -c`. Comment lines are left out, because
    the text appears in process lists."""
    lines = Path(beside).with_name(name).read_text(encoding="utf-8").splitlines()
    return "\n".join([line for line in lines if line and not line.lstrip().startswith("#")])
