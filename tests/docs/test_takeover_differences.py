"""The manual explains each difference that the twin test accepts after a takeover."""

from docker_facts import INTENDED
from yard_process import ROOT


def test_each_intended_difference_is_a_row_with_a_reason() -> None:
    page = (ROOT / "docs/compose-differences.md").read_text()
    table = page.partition("| what | difference | reason |\n")[2].partition("\n\n")[0]
    rows = [line.strip("| ").split(" | ") for line in table.splitlines()[1:]]
    assert [[word for word in INTENDED if word in what] for what, _, _ in rows] == [[word] for word in INTENDED]
    assert all(reason.endswith(".") for _, _, reason in rows)
