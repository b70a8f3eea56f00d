"""`raftyard volume move` says what is being done, and how it has ended."""

import click
import pytest
from answering_server import AnsweringServer

from raftyard.actors import NoLeader
from raftyard.api.calling import polling
from raftyard.cli.errors import Failed
from raftyard.cli.output.volume_moves import described, follow_move


def move(**fields):
    return {
        "node": "node_2",
        "state": "copying",
        "round": 1,
        "done_mib": 0,
        "total_mib": None,
        "volumes": ["shop_data"],
        "services": ["shop_db"],
        "problem": "",
    } | fields


def volume(now, *, on="node_2"):
    return {"name": "shop_data", "move": now, "copies": [{"nodes": [on], "data": "current"}]}


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    monkeypatch.setattr(polling.time, "sleep", lambda _: None)


def follow(*answers):
    server = AnsweringServer("volumes/shop_data", *answers)
    follow_move(server, "volumes/shop_data", volume(move()), "10.0.0.3:8001")


def test_each_phase_is_a_line(capsys):
    follow(
        volume(move(done_mib=512, total_mib=1536)),
        NoLeader("no leader yet"),
        volume(move(round=2, done_mib=12)),
        volume(move(round=2, state="stopping")),
        volume(move(round=3, state="finishing", done_mib=1)),
        volume(None),
    )
    assert capsys.readouterr().out.splitlines() == [
        "shop_data  copying",
        "shop_data  copying, 512 MiB of 1.5 GiB",
        "shop_data  copying what has changed, 12 MiB",
        "shop_data  stopping shop_db",
        "shop_data  copying the last changes while shop_db waits, 1 MiB",
        "shop_data is on node_2",
    ]


def test_a_failed_or_cancelled_move_is_an_error():
    with pytest.raises(Failed, match="shop_data was not moved: the disk of node_2 is full"):
        follow(volume(move(state="failed", problem="the disk of node_2 is full")))
    with pytest.raises(Failed, match="the move of shop_data to node_2 was cancelled"):
        follow(volume(None, on="node_1"))


def test_ctrl_c_only_ends_the_waiting(monkeypatch, capsys):
    def interrupt(_seconds):
        raise KeyboardInterrupt

    monkeypatch.setattr(polling.time, "sleep", interrupt)
    with pytest.raises(click.exceptions.Exit) as ended:
        follow(volume(move()))
    assert ended.value.exit_code == 130
    assert "no longer waiting; the move continues" in capsys.readouterr().err


def test_a_volume_says_where_it_is_going():
    assert described(move(total_mib=800)) == "It is moving to node_2: copying, 0 MiB of 800 MiB."
    failed = move(state="failed", problem="node_2 is down")
    assert described(failed) == "It could not be moved to node_2: node_2 is down."
