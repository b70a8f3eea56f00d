"""Doors in virtual time: the replicas that the Engine reports reach the proxy, and the proxy's results return."""

import msgspec
from published_replicas import HTTP, ONE, TWO, serve

from raftyard.actors.ingress.ports.ports_elsewhere import offer_of
from raftyard.actors.ingress.ports.proxy_interface import ProxyState, SimulatedProxy
from raftyard.actors.ingress.ports.publisher import (
    PORT_PUBLISHER,
    PortPublisher,
    PortsServed,
    ServePorts,
)
from raftyard.actors.messages import Gate, OfferPorts
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.state.nodes.hosts import HostRecord, Hosts
from raftyard.actors.system import Probe, Virtual


def test_the_proxy_serves_what_was_said_last() -> None:
    proxy = SimulatedProxy()
    with Virtual(seed=1) as system:
        engine = Probe(system, "engine")
        system.spawn(PortPublisher, PORT_PUBLISHER, proxy)
        engine.send(PORT_PUBLISHER, serve(1, ONE))
        engine.send(PORT_PUBLISHER, serve(2, ONE, TWO))
        answer = engine.expect(PortsServed)
        assert (answer.ref, answer.ports[0].number) == (2, 8080)
        assert proxy.served == {("0", "web", HTTP): (ONE, TWO)}


def test_a_port_that_cannot_be_opened_says_why_and_is_tried_again() -> None:
    taken = ["port 8080 is in use"]
    with Virtual(seed=1) as system:
        engine = Probe(system, "engine")
        system.spawn(PortPublisher, PORT_PUBLISHER, SimulatedProxy(lambda _: taken[0]))
        engine.send(PORT_PUBLISHER, serve(1, ONE))
        assert engine.expect(PortsServed).ports[0].problem == "port 8080 is in use"
        taken[0] = ""
        assert engine.expect(PortsServed).ports[0].number == 8080


def test_a_proxy_that_comes_back_is_told_again_who_serves() -> None:
    proxy = SimulatedProxy()
    with Virtual(seed=1) as system:
        engine = Probe(system, "engine")
        system.spawn(PortPublisher, PORT_PUBLISHER, proxy)
        engine.send(PORT_PUBLISHER, serve(1, ONE))
        engine.expect(PortsServed)
        proxy.is_away, proxy.served = True, {}
        assert engine.expect(PortsServed).ports[0].problem == "the simulated proxy is away"
        proxy.is_away = False
        assert engine.expect(PortsServed).ports[0].number == 8080
        assert proxy.served == {("0", "web", HTTP): (ONE,)}


def test_a_port_is_served_by_replicas_of_both_engines_and_each_is_answered() -> None:
    proxy = SimulatedProxy()
    with Virtual(seed=1) as system:
        containers, processes = Probe(system, "engine"), Probe(system, "processes")
        system.spawn(PortPublisher, PORT_PUBLISHER, proxy)
        containers.send(PORT_PUBLISHER, serve(1, ONE))
        processes.send(PORT_PUBLISHER, msgspec.structs.replace(serve(7, TWO), reply_to="processes"))
        assert processes.expect(PortsServed).ref == 7
        assert containers.expect(PortsServed).ref == 1
        assert proxy.served == {("0", "web", HTTP): (ONE, TWO)}


def test_ports_of_an_earlier_life_stay_open_until_every_engine_knows_its_own() -> None:
    proxy = SimulatedProxy()
    proxy.served = {("0", "old", HTTP): (ONE,)}
    with Virtual(seed=1) as system:
        containers, processes = Probe(system, "engine"), Probe(system, "processes")
        system.spawn(PortPublisher, PORT_PUBLISHER, proxy, ("engine", "processes"))
        containers.send(PORT_PUBLISHER, serve(1, TWO))
        containers.expect(PortsServed)
        assert ("0", "old", HTTP) in proxy.served
        processes.send(PORT_PUBLISHER, ServePorts(reply_to="processes", ref=1, ports=()))
        processes.expect(PortsServed)
        assert proxy.served == {("0", "web", HTTP): (TWO,)}


def test_hosts_tell_each_other_which_ports_have_replicas() -> None:
    a, b = (HostRecord(id=id, address=f"10.0.0.{id}:7999", key="") for id in "12")
    proxy, gate = SimulatedProxy(), Gate(host="10.0.0.2", port=7998, key="2")
    with Virtual(seed=1) as system:
        engine, other = Probe(system, "engine"), Probe(system, f"{PORT_PUBLISHER}@2")
        system.spawn(PortPublisher, PORT_PUBLISHER, proxy, ("engine",))
        engine.send(PORT_PUBLISHER, HostTable(a, Hosts(all=(a, b), founder="1")))
        engine.send(PORT_PUBLISHER, ServePorts(reply_to="engine", ref=1, ports=(), is_complete=False))
        system.run(2.0)
        assert not other.received, "after a start, others would close ports that are still served"
        engine.send(PORT_PUBLISHER, serve(2, ONE))
        engine.expect(PortsServed)
        while not (offer := other.expect(OfferPorts)).ports:
            pass
        assert offer.ports[0].is_served
        assert offer.gate == Gate(host="10.0.0.1", port=7998, key="2")
        engine.send(PORT_PUBLISHER, ServePorts(reply_to="engine", ref=3, ports=()))
        other.send(PORT_PUBLISHER, offer_of(f"{PORT_PUBLISHER}@2", serve(1, ONE).ports, ProxyState(gate=gate)))
        assert system.run_until(lambda: proxy.elsewhere == {("0", "web", HTTP): (gate,)}, 1.0)


GATES = {id: Gate(host=f"10.0.0.{id}", port=7998, key=id) for id in "23"}
WEB = ("0", "web", HTTP)


def start_on_the_first_of_three_hosts(system: Virtual, proxy: SimulatedProxy, *heard: str) -> Probe:
    """These other hosts report a replica. Returns the engine."""
    records = tuple(HostRecord(id=id, address=f"10.0.0.{id}:7999", key="") for id in "123")
    engine = Probe(system, "engine")
    system.spawn(PortPublisher, PORT_PUBLISHER, proxy, ("engine",))
    engine.send(PORT_PUBLISHER, HostTable(records[0], Hosts(all=records, founder="1")))
    for id in heard:
        offer = offer_of(f"{PORT_PUBLISHER}@{id}", serve(1, TWO).ports, ProxyState(gate=GATES[id]))
        engine.send(PORT_PUBLISHER, offer)
    return engine


def test_a_restarted_server_keeps_routing_to_local_replicas_and_to_hosts_whose_server_is_down() -> None:
    proxy = SimulatedProxy()
    with Virtual(seed=1) as system:
        start_on_the_first_of_three_hosts(system, proxy, "2", "3").send(PORT_PUBLISHER, serve(1, ONE))
        system.run(1.0)
    with Virtual(seed=1) as system:
        engine = start_on_the_first_of_three_hosts(system, proxy, "2")
        system.run(10.0)
        assert (proxy.served[WEB], proxy.elsewhere[WEB]) == ((ONE,), (GATES["2"], GATES["3"]))
        engine.send(PORT_PUBLISHER, serve(1))
        system.run(1.0)
        assert (proxy.served[WEB], proxy.elsewhere[WEB]) == ((), (GATES["2"], GATES["3"]))


def test_hosts_on_the_same_address_leave_the_port_to_the_one_with_replicas() -> None:
    a, b = (HostRecord(id=id, address=f"127.0.0.1:{id}000", key="") for id in "12")
    proxy, gate = SimulatedProxy(), Gate(host="127.0.0.1", port=7998, key="2")
    with Virtual(seed=1) as system:
        engine = Probe(system, "engine")
        system.spawn(PortPublisher, PORT_PUBLISHER, proxy, ("engine",))
        engine.send(PORT_PUBLISHER, HostTable(a, Hosts(all=(a, b), founder="1")))
        engine.send(PORT_PUBLISHER, offer_of(f"{PORT_PUBLISHER}@2", serve(1, ONE).ports, ProxyState(gate=gate)))
        engine.send(PORT_PUBLISHER, ServePorts(reply_to="engine", ref=1, ports=()))
        engine.expect(PortsServed)
        assert proxy.served == {}


def test_a_port_of_another_host_that_cannot_be_opened_here_is_reported() -> None:
    a, b = (HostRecord(id=id, address=f"10.0.0.{id}:7999", key="") for id in "12")
    with Virtual(seed=1) as system:
        engine = Probe(system, "engine")
        system.spawn(PortPublisher, PORT_PUBLISHER, SimulatedProxy(lambda _: "port 8080 is in use"), ("engine",))
        engine.send(PORT_PUBLISHER, HostTable(a, Hosts(all=(a, b), founder="1")))
        engine.send(PORT_PUBLISHER, ServePorts(reply_to="engine", ref=1, ports=()))
        engine.expect(PortsServed)
        engine.send(PORT_PUBLISHER, offer_of(f"{PORT_PUBLISHER}@2", serve(1, ONE).ports, ProxyState()))
        (port,) = engine.expect(PortsServed).ports
        assert (port.service, port.problem) == ("web", "port 8080 is in use")
