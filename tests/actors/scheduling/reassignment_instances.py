"""Small problems of the machine reassignment challenge, made from a seed; their first assignment keeps every rule."""

import random

import numpy as np

from benchmarks._roadef import (
    Goal,
    Instance,
    Machine,
    Process,
    Resource,
    Service,
)
from raftyard.actors.scheduling import Reassignment
from raftyard.actors.state.values.number_runs import Ints


def instance(seed: int, *, machines: int = 4, processes: int = 8, tight: bool = True) -> Instance:
    rng = random.Random(seed)
    kinds = rng.randrange(1, 4)
    services = rng.randrange(-(-processes // machines), processes + 1)
    place_of: list[int] = []
    service_of: list[int] = []
    for _ in range(processes):
        free = [
            (service, machine)
            for service in range(services)
            for machine in range(machines)
            if (service, machine) not in set(zip(service_of, place_of, strict=True))
        ]
        service, machine = rng.choice(free)
        service_of.append(service)
        place_of.append(machine)
    needs = [tuple(rng.randrange(10) for _ in range(kinds)) for _ in range(processes)]
    location = [rng.randrange(1 + machines // 2) for _ in range(machines)]
    neighborhood = [rng.randrange(rng.choice((1, 2, machines))) for _ in range(machines)]
    made = []
    for machine in range(machines):
        there = [need for need, place in zip(needs, place_of, strict=True) if place == machine]
        used = [sum(amounts) for amounts in zip(*there, strict=True)] or [0] * kinds
        capacity = tuple(use + rng.randrange(8 if tight else 40) for use in used)
        safety = tuple(rng.randrange(limit + 1) for limit in capacity)
        price = tuple(0 if other == machine else rng.randrange(3) for other in range(machines))
        made.append(Machine(neighborhood[machine], location[machine], capacity, safety, price))
    at = list(zip(service_of, place_of, strict=True))
    locations = [{location[machine] for service, machine in at if service == s} for s in range(services)]
    near = [{neighborhood[machine] for service, machine in at if service == s} for s in range(services)]
    return Instance(
        resources=tuple(Resource(rng.random() < 0.4, rng.randrange(1, 11)) for _ in range(kinds)),
        machines=tuple(made),
        services=tuple(
            Service(
                rng.randrange(len(locations[s]) + 1),
                tuple(
                    on for on in range(services) if on != s and near[s] <= near[on] and rng.random() < 1.5 / services
                ),
            )
            for s in range(services)
        ),
        processes=tuple(Process(s, need, rng.randrange(3)) for s, need in zip(service_of, needs, strict=True)),
        goals=tuple(Goal(0, kinds - 1, rng.randrange(1, 4), rng.randrange(1, 11)) for _ in range(rng.randrange(2))),
        process_weight=rng.choice((0, 1)),
        service_weight=rng.choice((0, 0, 10)),
        machine_weight=rng.choice((0, 5)),
        initial=tuple(place_of),
    )


def cost(fleet: Reassignment, assignment: Ints) -> int:
    """What the assignment costs, counted afresh."""
    load = np.zeros_like(fleet.capacity)
    np.add.at(load, assignment, fleet.requirement)
    total = (np.maximum(load - fleet.safety, 0) * fleet.resource_weight).sum()
    return int(total + fleet.task_move_weight * fleet.task_move_cost[assignment != fleet.home].sum())


def broken_rules(fleet: Reassignment, assignment: Ints) -> list[str]:
    """What the assignment breaks, in words and counted afresh; none when it may be carried out."""
    load = np.zeros_like(fleet.capacity)
    np.add.at(load, assignment, fleet.requirement)
    found = [f"node {node} holds too much" for node in np.flatnonzero((load > fleet.capacity).any(axis=1))]
    held_by, tasks_there = np.unique(np.stack((fleet.service, assignment)), axis=1, return_counts=True)
    crowded = tasks_there > fleet.max_per_node[held_by[0]]
    return found + [f"node {node} holds too many tasks of service {s}" for s, node in held_by[:, crowded].T.tolist()]
