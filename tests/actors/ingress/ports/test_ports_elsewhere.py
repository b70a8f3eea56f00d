"""Which hosts receive the clients of a published port, and which number it has, according to their reports."""

import msgspec
from replica import published

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.ports_elsewhere import FORGET_S, SILENT_S, PortsElsewhere, offer_of
from raftyard.actors.ingress.ports.proxy_interface import PortStatus, ProxyState, PublishedPort
from raftyard.actors.messages import Gate, OfferPorts
from raftyard.actors.units import ns_from_s

REPLICA = Backend(host="172.17.0.2", port=80)
B, C = (Gate(host=host, port=7998, key="key") for host in ("10.0.0.2", "10.0.0.3"))
SERVED, EMPTY = published(REPLICA, published=8080), published(published=8080)
FREE = published(REPLICA)


def offer(gate: Gate | None, *ports: PublishedPort, number: int = 0) -> OfferPorts:
    """All of these ports are open, with this number unless it is fixed."""
    statuses = [PortStatus(cluster=port.cluster, service=port.service, port=port.port, number=number) for port in ports]
    return offer_of("", ports, ProxyState(ports=tuple(statuses), gate=gate))


def join(
    elsewhere: PortsElsewhere, hosts: str, now_ns: int, *own: PublishedPort, number: int = 0
) -> tuple[PublishedPort, ...]:
    return elsewhere.join(offer(None, *own, number=number), own, tuple(hosts), now_ns, {})


def test_clients_are_forwarded_to_hosts_with_healthy_replicas() -> None:
    elsewhere = PortsElsewhere()
    elsewhere.hear("b", offer(B, SERVED), 0)
    elsewhere.hear("c", offer(C, EMPTY), 0)
    for own in ((), (EMPTY,)):
        (port,) = join(elsewhere, "bc", 0, *own)
        assert (port.port, port.elsewhere) == (SERVED.port, (B,))
    assert join(elsewhere, "bc", 0, SERVED) == (msgspec.structs.replace(SERVED, elsewhere=(B,)),)


def test_replicas_that_are_cut_off_only_get_clients_while_there_are_no_others() -> None:
    elsewhere, cut_off = PortsElsewhere(), msgspec.structs.replace(SERVED, is_cut_off=True)
    elsewhere.hear("b", offer(B, cut_off), 0)
    for third, backends, gates in ((SERVED, (), (C,)), (cut_off, (REPLICA,), (B, C))):
        elsewhere.hear("c", offer(C, third), 0)
        (port,) = join(elsewhere, "bc", 0, cut_off)
        assert (port.backends, port.elsewhere) == (backends, gates)


def test_a_silent_host_keeps_its_clients_as_long_as_the_service_exists() -> None:
    elsewhere = PortsElsewhere()
    elsewhere.hear("b", offer(B, SERVED), 0)
    silent_ns = ns_from_s(SILENT_S) + 1
    assert join(elsewhere, "bc", silent_ns)[0].elsewhere == (B,)
    elsewhere.hear("c", offer(C, SERVED), silent_ns)
    assert join(elsewhere, "bc", silent_ns)[0].elsewhere == (B, C)
    elsewhere.hear("c", offer(C), silent_ns)
    assert join(elsewhere, "bc", silent_ns) == (), "the service was removed after its replicas had moved"


def test_only_the_latest_primary_gets_clients() -> None:
    def served(now_ns: int, *own: PublishedPort) -> tuple[object, ...]:
        (port,) = join(elsewhere, "bc", now_ns, *own)
        return port.backends, port.elsewhere, port.rank

    first, second, third = (msgspec.structs.replace(SERVED, rank=rank) for rank in "123")
    elsewhere, silent_ns = PortsElsewhere(), ns_from_s(SILENT_S) + 1
    elsewhere.hear("b", offer(B, first), 0)
    elsewhere.hear("c", offer(C, second), 0)
    assert served(0) == served(0, first) == served(silent_ns, EMPTY) == ((), (C,), "2")
    assert served(0, third) == ((REPLICA,), (), "3")
    elsewhere.hear("b", offer(B, first), silent_ns)
    assert served(silent_ns) == ((), (B,), "1"), "the service may have been created again"


def test_a_silent_host_does_not_keep_a_port_from_the_next_service() -> None:
    elsewhere, successor = PortsElsewhere(), published(REPLICA, published=8080, service="other")
    elsewhere.hear("b", offer(B, SERVED), 0)
    assert join(elsewhere, "b", ns_from_s(SILENT_S) + 1, successor) == (successor,)


def test_a_host_that_stays_silent_is_forgotten() -> None:
    elsewhere = PortsElsewhere()
    elsewhere.hear("b", offer(B, SERVED), 0)
    assert join(elsewhere, "b", ns_from_s(FORGET_S)) != ()
    assert join(elsewhere, "b", ns_from_s(FORGET_S) + 1) == ()


def test_a_removed_host_gets_no_clients() -> None:
    elsewhere = PortsElsewhere()
    elsewhere.hear("b", offer(B, SERVED), 0)
    assert join(elsewhere, "c", 0) == ()


def test_a_port_without_a_fixed_number_gets_that_of_the_first_host_with_replicas() -> None:
    elsewhere = PortsElsewhere()
    assert join(elsewhere, "b", 0, FREE) == (FREE,), "this host chooses"
    elsewhere.hear("b", offer(B, FREE), 0)
    assert join(elsewhere, "b", 0) == (), "host b has not chosen yet"
    elsewhere.hear("b", offer(B, FREE, number=30_005), 0)
    assert join(elsewhere, "b", 0) == (msgspec.structs.replace(FREE, backends=(), elsewhere=(B,), number=30_005),)
    assert join(elsewhere, "b", 0, FREE)[0].number == 30_005


def test_hosts_that_have_chosen_different_numbers_agree_on_one() -> None:
    """On that of most hosts, or else on the highest."""
    for b, c, own, agreed in ((1, 2, 1, 1), (1, 2, 2, 2), (1, 0, 2, 2), (2, 0, 1, 2), (3, 2, 1, 3)):
        elsewhere = PortsElsewhere()
        elsewhere.hear("b", offer(B, FREE, number=b), 0)
        elsewhere.hear("c", offer(C, FREE, number=c), 0)
        assert join(elsewhere, "bc", 0, FREE, number=own)[0].number == agreed


def test_an_offer_lists_each_port_where_the_previous_release_looks_for_it() -> None:
    datagrams = published(REPLICA, published=53, protocol="udp")
    told = offer(B, SERVED, FREE, datagrams)
    assert [one.port for one in told.ports] == [SERVED.port]
    assert [one.port for one in told.more] == [FREE.port, datagrams.port]
