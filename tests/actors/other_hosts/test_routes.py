"""Which addresses a host tries for another one."""

import msgspec
import pytest

from raftyard.actors.other_hosts.hosts_file import HostsFile
from raftyard.actors.other_hosts.routes import MAX_GUESSES, Routes

HOST, NEIGHBOR = "10.0.0.1:7999", "10.0.0.2:7999"


@pytest.fixture
def routes() -> Routes:
    made = Routes()
    made.set_hosts([HOST, NEIGHBOR])
    return made


def test_a_guess_is_only_tried_for_a_missing_host_and_only_used_once_it_answers(routes: Routes) -> None:
    routes.guess(HOST, "::ffff:203.0.113.1")
    assert routes.ips_to_try(HOST, is_connected=True) == ()
    assert routes.ips_to_try(HOST, is_connected=False) == ("203.0.113.1",)
    assert routes.ip_of(HOST) == "10.0.0.1"


def test_a_detour_ends_when_the_host_answers_at_its_own_address(routes: Routes) -> None:
    routes.use(HOST, "203.0.113.1")
    assert (routes.ip_of(HOST), routes.ips_to_try(HOST, is_connected=True)) == ("203.0.113.1", ("10.0.0.1",))
    routes.use(HOST, "10.0.0.1")
    assert routes.detours == {}


@pytest.mark.parametrize("text", ["", "db1", "127.0.0.1", "0.0.0.0", "fe80::1%eth0", "10.0.0.2", "203.0.113.1:80"])
def test_what_cannot_be_the_address_of_that_host_is_not_tried(routes: Routes, text: str) -> None:
    routes.guess(HOST, text)
    assert routes.all_ips_of(HOST) == ("10.0.0.1",)


def test_only_the_latest_guesses_are_kept(routes: Routes) -> None:
    for number in range(1, 10):
        routes.guess(HOST, f"203.0.113.{number}")
    tried = routes.ips_to_try(HOST, is_connected=False)
    assert (tried[0], len(tried)) == ("203.0.113.9", MAX_GUESSES)


def test_stored_detours_last_until_their_host_moves() -> None:
    stored = b'{"id": "0000000a", "key": "k", "hosts": {}, "detours": {"10.0.0.1:7999": "203.0.113.1"}}'
    routes = Routes(msgspec.json.decode(stored, type=HostsFile).detours)
    routes.set_hosts([HOST])
    assert routes.ip_of(HOST) == "203.0.113.1"
    routes.set_hosts(["10.0.0.9:7999"])
    assert routes.detours == {}
