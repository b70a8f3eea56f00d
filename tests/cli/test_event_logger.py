"""The server's log says what happened, within its rate limit and without secrets."""

import logging

import pytest

from raftyard.actors.system.events import EventLog
from raftyard.cli.server.event_logger import MAX_LINES, MAX_REPEATS, WINDOW_S, EventLogger, logging_events


@pytest.fixture
def events(caplog):
    caplog.set_level(logging.INFO, "raftyard.events")
    return EventLog(lambda: 0)


def test_changes_and_decisions_are_logged_without_output_or_credentials(events, caplog):
    with logging_events(events):
        events.emit("stack-removed", cluster="0", stack="shop", author="anna")
        events.emit("committed", cluster="0", index=7)
        events.emit("replica-exited", cluster="0", service="web", slot=1, exit_code=3, reason="ended\nhunter22")
        events.emit("volume-backup-failed", cluster="0", volume="db", reason="no http://a:hunter22@nas\nmore")
        events.emit("decision", cluster="1", action="mark node_2 as down", reason="it is silent")
    assert caplog.messages == [
        "Stack shop removed by anna",
        "Replica 1 of web exited with code 3",
        "Backup of db failed: no http://a:<hidden>@nas",
        "Decided to mark node_2 as down: it is silent cluster=1",
    ]


@pytest.mark.parametrize(("services", "logged"), [(1, MAX_REPEATS), (300, MAX_LINES["activity"])])
def test_a_flood_is_counted_and_hides_no_change(events, caplog, services, logged):
    logger = EventLogger(events)
    for number in range(300):
        events.emit("replica-exited", service=f"web{number % services}", slot=1, exit_code=3)
    events.emit("service-removed", service="web0", author="anna")
    logger.log_new_events(0)
    events.emit("replica-exited", service="web0", slot=2, exit_code=3)
    logger.log_new_events(WINDOW_S)
    logger.log_new_events(2 * WINDOW_S)
    assert caplog.messages[logged:] == [
        "web0 removed by anna",
        f"{300 - logged} events not logged because of the rate limit; see raftyard events",
        "Replica 2 of web0 exited with code 3",
    ]
