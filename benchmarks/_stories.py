"""The fixed stories whose function calls `work` counts. They run in virtual time, so equal code does equal work."""

from collections.abc import Callable
from contextlib import AbstractContextManager

from raftyard.actors.requests import ChangeStack, DescribeHealth, DescribeServices
from raftyard.actors.scenarios import Simulation

Counting = Callable[[str], AbstractContextManager[object]]
"""Adds the calls of a block to the story with this name."""

SERVICES = 20
RESTARTS = 10
CALLS_BETWEEN_RESTARTS = 7


def play_stories(counting: Counting) -> None:
    """Play all stories."""
    play_stack(counting)
    play_service_calls(counting)


def play_stack(counting: Counting) -> None:
    """Release twenty websites on one host, leave them alone for a minute, and ask how they are."""
    with Simulation(hosts=1, always=(), seed=1) as simulation:
        _release(simulation, "app:1")
        with counting("release"):
            _release(simulation, "app:2")
        with counting("idle_minute"):
            simulation.wait(60)
        with counting("status"):
            for question in (DescribeHealth, DescribeServices) * 10:
                simulation.ask(question(), "read")


def play_service_calls(counting: Counting) -> None:
    """Send the original's call to five nodes, and restart them all. The work of a restart depends on the entries since
    the last snapshot, so there are several, at different ages."""
    with Simulation(nodes=5, always=(), seed=1) as simulation:
        _request_service(simulation, 25)
        for number in range(1, RESTARTS * CALLS_BETWEEN_RESTARTS + 1):
            replicas = 20 if number % 2 else 25
            with counting("requests"):
                _request_service(simulation, replicas)
            if number % CALLS_BETWEEN_RESTARTS == 0:
                simulation.crash("all")
                with counting("restarts"):
                    simulation.restart("all")
                    _request_service(simulation, replicas)


def _release(simulation: Simulation, image: str) -> None:
    services = {
        f"s{number}": {"image": image, "restart": "always", "ports": [f"{32600 + number}:80"]}
        for number in range(SERVICES)
    }
    document = {"services": services, "x-raftyard": {"like_compose": True}}
    simulation.ask(ChangeStack(stack="shop", body=document), "deploy")
    simulation.wait(30)


def _request_service(simulation: Simulation, replicas: int) -> None:
    simulation.submit({"container": {"id": 5, "replicas": replicas}}, within="30s")
