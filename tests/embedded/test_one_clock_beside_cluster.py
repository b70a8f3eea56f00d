"""A Pykka program shares one clock with a simulated cluster, however the cluster was created."""

import threading
import time

import pykka
import pytest

from raftyard import Yard
from raftyard.actors.scenarios import Simulation
from raftyard.actors.system.one_clock import polling

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("error::RuntimeWarning")]


def check_that_timer_fires_while_cluster_waits(cluster):
    fired = threading.Event()
    with cluster.system.capture_pykka():
        threading.Timer(3, fired.set).start()
        cluster.wait("2s")
        assert not fired.is_set()
        cluster.wait("2s")
        assert fired.is_set()


def test_a_yard_accepts_one_clock():
    with Yard(1, clock="virtual", one_clock=True) as yard:
        check_that_timer_fires_while_cluster_waits(yard)


@pytest.mark.parametrize("cluster", [{"nodes": 1, "one_clock": True}, {"hosts": 1, "one_clock": True}], indirect=True)
def test_the_fixture_accepts_one_clock(cluster):
    check_that_timer_fires_while_cluster_waits(cluster)


@pytest.mark.parametrize("size", [{"nodes": 3}, {"hosts": 3}])
def test_the_cluster_runs_while_the_program_sleeps(size):
    with Simulation(**size, one_clock=True) as simulation, simulation.system.capture_pykka():
        simulation.eventually("leader is not None")
        former_leader = simulation.view.leader
        simulation.isolate("leader")
        time.sleep(5)
        assert simulation.view.leader not in (None, former_leader)


class Poller(pykka.ThreadingActor):
    rounds = 0

    def on_receive(self, message):
        self.rounds += 1
        self.actor_ref.tell(message)


def test_an_actor_that_polls_does_not_slow_down_separate_hosts(monkeypatch):
    monkeypatch.setattr(polling, "FREE_ROUNDS_ON_ONE_CLOCK", 10)
    monkeypatch.setattr(polling, "SECOND_PHASE_NS", 0)
    with Simulation(hosts=1, one_clock=True) as simulation, simulation.system.capture_pykka():
        poller = Poller.start()
        poller.tell("poll")
        time.sleep(0.1)
        assert poller.proxy().rounds.get() < 1_000


@pytest.mark.parametrize("create", [Yard, Simulation])
def test_one_clock_is_refused_in_real_time(create):
    with pytest.raises(ValueError, match="one_clock needs virtual time"):
        create(clock="live", one_clock=True)
