"""`raftyard volume backup` and `restore` wait for the end, and say what has happened."""

import io
from types import SimpleNamespace

import pytest
from answering_server import AnsweringServer

from raftyard.actors import NoLeader
from raftyard.api.calling import polling
from raftyard.cli.errors import Failed
from raftyard.cli.output.printing import Rows
from raftyard.cli.output.volume_backups import (
    backups_shown,
    confirm_restore,
    count_running,
    echo_other_choice,
    follow_backup,
    follow_restart,
    follow_restore,
)

NEWEST = {"id": "4bba301e", "time": "2026-12-24T03:30:00+00:00", "node": "node_1", "size_mib": 812}


def backups(**fields):
    plain = {"name": "shop_data", "service": "shop_db", "to": "/srv/backups", "under_way": "", "problem": ""}
    return plain | {"restore_problem": "", "next_backup": None, "results": [NEWEST]} | fields


def answering(*answers):
    return AnsweringServer("volumes/shop_data/backups", *answers)


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    monkeypatch.setattr(polling.time, "sleep", lambda _: None)


def test_a_backup_ends_with_its_id(capsys):
    server = answering(backups(under_way="backup"), NoLeader("no leader yet"), backups(under_way="check"))
    follow_backup(server, "volumes/shop_data")
    assert capsys.readouterr().out == "shop_data backed up to /srv/backups as 4bba301e\n"


def test_what_fails_is_an_error():
    with pytest.raises(Failed, match="shop_data was not backed up: wrong password"):
        follow_backup(answering(backups(problem="wrong password")), "volumes/shop_data")
    with pytest.raises(Failed, match="shop_data was not restored: wrong password"):
        follow_restore(answering(*2 * [backups(restore_problem="wrong password")]), "volumes/shop_data")


@pytest.mark.parametrize(
    ("service", "when"),
    [
        ({"mode": "replicated", "replicas": 1}, ""),
        ({"mode": "replicated", "replicas": 0}, " when it is started"),
        ({"mode": "cron", "replicas": 0, "is_stopped": True}, " when it is started"),
    ],
)
def test_a_restore_says_which_backup_it_takes_and_how_old_that_is(capsys, service, when):
    shown = backups(restored_from="4bba301e", results=[NEWEST | {"age_s": 18 * 60}])
    server = answering(shown | {"under_way": "restore"}, shown)
    server.services = lambda: [service | {"name": "shop_db"}]
    follow_restore(server, "volumes/shop_data")
    assert capsys.readouterr().out.splitlines() == [
        "restoring shop_data from backup 4bba301e, which is 18 minutes old (2026-12-24T03:30:00+00:00)",
        f"shop_data restored; shop_db continues with it{when}",
    ]


@pytest.mark.parametrize(("reason", "unread"), [("about to be placed", 0), ("its volume shop_logs is on node_1", 2)])
def test_a_restore_waits_for_a_service_that_was_down_unless_it_lacks_more(reason, unread):
    down = {"name": "shop_db", "mode": "replicated", "replicas": 1, "placed": 0, "running": 0}
    down |= {"completed": 0, "given_up": 0}
    answers = [down, down | {"reason": reason}, down | {"placed": 1}, down | {"placed": 1, "running": 1}]
    server = SimpleNamespace(services=lambda: [answers.pop(0)], ask=lambda *_: {"services": ["shop_db"]})
    follow_restart(server, count_running(server, "volumes/shop_data"))
    assert len(answers) == unread


def test_a_restore_waits_for_the_replicas_that_it_has_stopped():
    def db(running, given_up=0):
        return [{"name": "shop_db", "replicas": 2, "running": running, "completed": 0, "given_up": given_up}]

    answers = [db(0), db(1), db(2), db(0, given_up=2)]
    server = SimpleNamespace(services=lambda: answers.pop(0))
    follow_restart(server, {"shop_db": 2})
    assert len(answers) == 1
    with pytest.raises(Failed, match="the data was restored, but shop_db did not start again"):
        follow_restart(server, {"shop_db": 2})


def test_a_backup_says_once_what_it_waits_for(capsys):
    waiting = backups(under_way="backup", waits_for="shop_files")
    follow_backup(answering(waiting, waiting, backups()), "volumes/shop_data")
    assert capsys.readouterr().err == "shop_data  waiting while shop_files uses the repository\n"


def test_the_list_says_where_backups_are_and_when_the_next_one_is_due():
    line, rows = backups_shown(backups(next_backup="2026-12-25T03:30:00+00:00"))
    assert line == "shop_data is backed up to /srv/backups; the next one is due at 2026-12-25T03:30:00+00:00."
    assert isinstance(rows, Rows)


def test_the_question_names_the_choice_of_the_server_and_its_answer_holds_for_that_backup(capsys, monkeypatch):
    older = NEWEST | {"id": "11aa22bb", "age_s": 3 * 86_400}
    newest = NEWEST | {"age_s": 120, "lacks": ["/data/logs"]}
    shown = backups(results=[newest, older], to_restore="4bba301e", other_choice="11aa22bb")
    monkeypatch.setattr("sys.stdin", io.StringIO("y\nn\n"))
    echo_other_choice(shown)
    assert confirm_restore(shown, None, ["shop_db"], accepts_loss=False) == "4bba301e"
    said = " ".join(capsys.readouterr().err.split())
    assert "the other choice is backup 11aa22bb" in said and "returns to backup 4bba301e" in said
    with pytest.raises(Failed, match="nothing was changed"):
        confirm_restore(shown, "11aa", [], accepts_loss=True)


def test_a_restore_to_a_node_promises_no_backup_of_the_data_on_other_hosts(capsys, monkeypatch):
    monkeypatch.setattr("sys.stdin", io.StringIO("y\n"))
    confirm_restore(backups(results=[NEWEST]), None, [], accepts_loss=False, node="node_2")
    assert "Only the data that is already on node_2 is backed up first." in " ".join(capsys.readouterr().err.split())


def test_consent_to_a_damaged_backup_does_not_give_up_the_current_data(capsys, monkeypatch):
    shown = backups(results=[NEWEST | {"is_damaged": True}], to_restore="4bba301e")
    assert confirm_restore(shown, None, [], accepts_loss=False) == "4bba301e"
    assert not capsys.readouterr().err, "nobody is asked about a restore that the server refuses"
    monkeypatch.setattr("sys.stdin", io.StringIO("y\n"))
    confirm_restore(shown, None, [], accepts_loss=True)
    said = " ".join(capsys.readouterr().err.split())
    assert "it is damaged" in said and "Its current data is backed up first." in said
