"""The lines that engines exchange with the driver, and the specs that cannot have standbys."""

from typing import Any

import pytest
from database_hosts import shop

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.standbys.driver import DriverReport, MemberOrder, order_line, read_report
from raftyard.actors.standbys.election import MemberState, Order
from raftyard.actors.standbys.reach import must_restart_together
from raftyard.actors.state.values.standbys import Position


def test_an_order_is_one_line_of_words() -> None:
    follow = Order("d", 4, "follow", ((0, 0), (4, 90)))
    given = MemberOrder(group="ab", member=1, order=follow, address="10.0.0.2", password="ff")
    assert order_line(given) == b"ab d 2 4 follow 10.0.0.2 0:0,4:90 ff\n"
    given = MemberOrder(group="ab", member=0, order=Order("d", 5, "seal"), address="", password="ff")
    assert order_line(given) == b"ab d 1 5 seal - - ff\n"


def test_reports_are_read_without_the_words_and_members_that_are_unknown() -> None:
    assert read_report(b"- d 0 empty 0 - copies=1") == DriverReport(
        group="", said=MemberState("d", 0, "empty"), copies=True
    )
    assert read_report(b"ab d 5 sealed 95 0:0,4:90").said.position == Position(((0, 0), (4, 90)), 95)
    serving = read_report(b"ab d 5 serving 0 - lags=2:0,3:12,7:1 later=1 trouble=limits")
    assert (serving.lags, serving.trouble, serving.rank) == (((1, 0), (2, 12)), "limits", "ab:000000000005")


def test_other_lines_are_no_reports() -> None:
    lines = [b"", b"sh: not found", b"\xff d 1 busy 0 -", b"ab d 1 asleep 0 -", b"ab d -1 busy 0 -"]
    lines += [b"ab d 1 sealed 5 -", b"ab d 1 sealed 99999999999999999999 0:0", b"ab d 1 serving 0 - lags=2"]
    assert [line for line in lines if read_report(line)] == []


@pytest.mark.parametrize(
    ("changed", "reason"),
    [
        ({"standbys": 1}, "only one standby"),
        ({"standbys": 3}, "3 standbys"),
        ({"deploy": {"replicas": 2}}, "has one primary"),
        ({"deploy": {"mode": "global"}}, "cannot be global"),
        ({"network_mode": "host"}, "has no network_mode"),
        ({"environment": {"POSTGRES_INITDB_WALDIR": "/wal"}}, "need the WAL in the data directory"),
        ({"volumes": []}, "need a local named volume"),
        ({"volumes": ["/srv/db:/data"]}, "a directory of one host"),
    ],
)
def test_a_spec_that_cannot_have_standbys_is_refused(changed: dict[str, Any], reason: str) -> None:
    with pytest.raises(InvalidCall, match=reason):
        read_stack("shop", shop(**changed), {})


def test_a_report_can_say_what_is_wrong() -> None:
    report = read_report(b"ab d 5 serving 0 - in_touch=1 stalled=1 cramped=1 strays=1 error=FATAL:~a=b\x1b")
    assert (report.in_touch, report.cramped, report.strays, report.commits) == (True, True, True, False)
    assert report.error == "FATAL: a=b"


@pytest.mark.parametrize(
    ("changed", "together"),
    [
        ({"environment": {"PGPORT": "5433"}}, True),
        ({"command": "postgres -c port=5433"}, True),
        ({"command": "-p 5433"}, True),
        ({"command": "postgres -p5432 -c work_mem=8MB"}, False),
        ({"command": "-p 5433", "volumes": ["data:/elsewhere"]}, False),
    ],
)
def test_members_restart_together_for_a_new_port(changed: dict[str, Any], together: bool) -> None:
    old, new = (dict(read_stack("shop", file, {}).services)["shop_db"] for file in (shop(), shop(**changed)))
    assert must_restart_together(old, new) == together
