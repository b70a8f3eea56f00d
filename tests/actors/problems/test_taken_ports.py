"""A port that another program has is named as such, although the engine reports it like a crash."""

import pytest
from problem_examples import loop, service

from raftyard.actors.causes.kinds import NotStarted
from raftyard.actors.causes.stored import encode
from raftyard.actors.state.tables.exit_history import Exit


def describe_failure(reason):
    return service("dns", 1, loop=loop(is_crash=True), exit=Exit(task=7, slot=1, code=128, reason=reason))


@pytest.mark.parametrize(
    ("error", "port", "advice"),
    [
        ("Error starting userland proxy: listen udp4 0.0.0.0:53: bind: address already in use", 53, "systemd-resolved"),
        ("failed to bind host port for 0.0.0.0:53:172.18.0.2:53/tcp: address already in use", 53, "systemd-resolved"),
        ("failed to bind host port [::]:25/tcp: address already in use", 25, "sport = :25"),
        ("Bind for 0.0.0.0:8080 failed: port is already allocated", 8080, "sport = :8080"),
        ("cannot listen on the TCP port: listen tcp4 :8080: bind: address already in use", 8080, "sport = :8080"),
    ],
)
def test_a_taken_port_is_no_crash(error, port, advice):
    found = describe_failure(encode(NotStarted(error)))
    assert found["sentence"] == f"dns cannot start: another program uses port {port} on its host."
    assert advice in found["reason"]


def test_a_taken_port_is_also_named_if_the_engine_refuses_the_start():
    reason = encode(NotStarted("failed to bind host port for 0.0.0.0:25:10.64.3.1:25/tcp: address already in use"))
    found = service("mail", 1, exit=Exit(task=7, slot=1, code=None, reason=reason), is_rejected=True)
    assert found["sentence"] == "mail cannot start: another program uses port 25 on its host."


def test_a_program_that_cannot_bind_inside_its_container_has_crashed():
    assert describe_failure("exit code 1\nlisten tcp 0.0.0.0:53: bind: address already in use")["kind"] == "crashing"
