"""A Pykka program shares one clock with a simulated cluster, however the cluster was created."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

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


def run_autoscaler(wait):
    """Scale a service from a thread while the test waits. Returns the digest of the run."""
    with Yard(3, clock="virtual", one_clock=True) as yard, ThreadPoolExecutor() as pool:

        def add_replicas():
            for _ in range(3):
                time.sleep(5)
                yard.scale({"web": yard.service("web")["replicas"] + 1}, within="5s")

        yard.update({"web": {"image": "nginx", "replicas": 1}}, within="30s")
        scaling = pool.submit(add_replicas)
        wait(yard)
        assert scaling.done()
        scaling.result()
        assert yard.service("web")["running"] == 4
        return yard.digest()


@pytest.mark.parametrize("wait", [lambda yard: yard.wait("30s"), lambda _: time.sleep(30)], ids=["wait", "sleep"])
def test_a_thread_uses_the_verbs_of_a_yard_reproducibly(wait):
    assert run_autoscaler(wait) == run_autoscaler(wait)


@pytest.mark.parametrize(
    "start", [partial(Yard, 3, clock="virtual"), partial(Simulation, hosts=3)], ids=["yard", "hosts"]
)
def test_a_thread_uses_faults_and_conditions(start):
    with start(one_clock=True) as cluster, ThreadPoolExecutor() as pool:

        def disturb():
            former = cluster.leader()
            cluster.crash("leader")
            assert cluster.view.node(former).role == "down"
            cluster.eventually(f"leader not in (None, {former!r})")
            cluster.restart("leader")
            cluster.eventually(f"node({former!r}).role == 'follower'", within="30s")
            cluster.isolate("follower", for_="2s")
            time.sleep(3)
            return [link for link in cluster.view.links if link.cut]

        assert pool.submit(disturb).result() == [], "a timed fault also ends while everybody sleeps"


def test_a_yard_closes_while_a_thread_is_using_it():
    with Yard(1, clock="virtual", one_clock=True) as yard:

        def keep_asking():
            while True:
                yard.services()
                yard.wait("1s")

        thread = threading.Thread(target=keep_asking)
        thread.start()
        yard.wait("2500ms")
    assert not thread.is_alive()
