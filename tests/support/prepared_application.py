"""The examples of docs/prepare-your-application.md."""

import re

from yard_process import ROOT

PAGE = (ROOT / "docs/prepare-your-application.md").read_text(encoding="utf-8")


def read_example(heading: str, language: str = "yaml") -> str:
    """Return the first code block in this language below a heading."""
    section = re.split(f"(?m)^#+ {re.escape(heading)}\n", PAGE)[1]
    return re.search(f"```{language}\n(.*?)```", section, re.DOTALL)[1]
