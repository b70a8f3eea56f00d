"""The order in which commands act on services."""

from raftyard.projects.ordering import WaitingLine


def list_turns(waits_for):
    line, turns = WaitingLine(waits_for), []
    while line:
        turns.append(line.take_ready())
        assert not line.take_ready()
        for name in turns[-1]:
            line.finish(name)
    return turns


def test_each_service_follows_those_that_it_waits_for():
    waits_for = {"web": ["db", "cache"], "db": [], "cache": ["unknown"], "proxy": ["web"]}
    assert list_turns(waits_for) == [["db", "cache"], ["web"], ["proxy"]]


def test_a_circle_is_handed_out_as_a_whole_once_nothing_else_is_left():
    assert list_turns({"a": ["b", "db"], "b": ["a"], "db": []}) == [["db"], ["a", "b"]]
