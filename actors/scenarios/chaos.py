"""Random faults that only depend on the seed, after which the cluster must recover in time."""

from random import Random
from typing import Any

from ..causes.kinds import ChaosFault
from ..causes.stored import encode
from .format import PART_FAULTS, Chaos
from .quantities import ns_of
lazy from .simulation import Simulation

KEYS = ("x", "y", "z")
CLIENT_PAUSE_NS = 100_000_000
_DISK_FAULTS: tuple[dict[str, Any], ...] = (
    {"slow": 0.2},
    {"full": True},
    {"failing": 0.3},
    {"lose_power": True},
)


_ENGINE_FAULTS: tuple[dict[str, Any], ...] = (
    {"slow": 0.3},
    {"slow_pulls": 10.0},
    {"lost_events": 1.0},
    {"away": True},
    {"restart": True},
    {"lose_containers": True},
    {"out_of_memory": 2},
)


def play_chaos(sim: Simulation, chaos: Chaos) -> None:
    """Inject faults for `chaos.for_`, while clients read and write, if there are any. Then end all faults, and wait
    until the cluster settles."""
    end_ns = sim.now_ns + ns_of(chaos.for_)
    if chaos.clients:
        existing = [service.name for service in sim.view.services]
        sim._client_services = [key for key in KEYS if key not in existing]
    for client in range(chaos.clients):
        _Client(sim, client, chaos.clients, end_ns).act_later()
    number, node_count = 0, len(sim.names())
    random = Random(f"chaos/{sim.seed}")
    verbs, weights = list(chaos.faults), list(chaos.faults.values())
    while any(weights) and sim.now_ns < end_ns:
        sim.pass_until(min(end_ns, sim.now_ns + _about(random, chaos.every)))
        if sim.now_ns >= end_ns:
            break
        number += 1
        verb = random.choices(verbs, weights)[0]
        # On the live clock, the time may already be over.
        lasting_s = max(0, min(_about(random, chaos.lasting), end_ns - sim.now_ns)) / 1e9
        if chaos.only is not None and number not in chaos.only:
            continue
        # A separate stream for each fault, so that omitting one does not change the others.
        sim.random = Random(f"chaos/{sim.seed}/{number}")
        what = encode(ChaosFault(number=number, fault=f"{verb} for {lasting_s:.3f}s"))
        sim.emit("scenario-step", step=number, verb=verb, what=what)
        _strike(sim, verb, lasting_s, node_count)
    sim.pass_until(end_ns)
    sim.emit("scenario-log", text="chaos is over: everything is healed")
    sim.settle(chaos.settle)


def _about(random: Random, time: str) -> int:
    """Draw a random duration in ns, between half and one and a half times `time`."""
    return round(ns_of(time) * random.uniform(0.5, 1.5))


def _strike(sim: Simulation, verb: str, for_: float, node_count: int) -> None:
    random, names = sim.random, sim.names()
    if verb == "remove" and len(names) < node_count:
        sim.begin_addition()  # It makes up for an earlier removal.
        return
    if len(names) < 2:
        return
    leader = sim.view.leader
    target = leader if random.random() < 0.4 and leader in names else "one"
    pair = random.sample(names, 2)

    def select() -> list[str]:
        """Select by name, because random faults may well hit the same node twice."""
        return list(sim.nodes_of(target))

    match verb:
        case "cut":
            sim.cut("->".join(pair) if random.random() < 0.5 else "-".join(pair), for_=for_)
        case "isolate":
            sim.isolate(select(), for_=for_)
        case "partition":
            sim.partition(random.choice(("halves", "majority", "ring", "bridge")), for_=for_)
        case "crash" | "lose" | "reboot":
            getattr(sim, verb)(select(), for_=for_)
        case "break":
            part = random.choice(list(PART_FAULTS))
            fault = random.choice(PART_FAULTS[part])
            of, to = pair if part == "path" else (select()[0], None)
            sim.break_part(of, part, fault, to=to, for_=for_)
        case "pause":
            sim.pause(select(), for_=for_)
        case "loss" | "duplicate" | "reorder":
            getattr(sim, verb)(random.choice((0.05, 0.2, 0.5)), for_=for_)
        case "delay":
            sim.delay(random.uniform(0.0, 0.1), jitter=random.uniform(0.0, 0.05), for_=for_)
        case "drain":
            sim.begin_drain(select(), for_=for_)
        case "remove":
            sim.begin_removal(select())
        case "clock":
            settings = _clock_fault(random)
            sim.clock(select(), **settings, for_=for_)
        case "engine":
            sim.engine(**random.choice(_ENGINE_FAULTS), for_=for_)
        case "disk":
            settings = random.choice(_DISK_FAULTS)
            sim.disk(select(), **settings, for_=for_)


def _clock_fault(random: Random) -> dict[str, Any]:
    if random.random() < 0.5:
        return {"leap": random.choice((0.1, 1.0, 10.0))}
    return {"rate": random.choice((0.5, 0.9, 1.1, 2.0))}


class _Client:
    """Write and read repeatedly, until the random faults end."""

    def __init__(self, sim: Simulation, number: int, many: int, until_ns: int) -> None:
        self._sim = sim
        self._many = many
        self._name = f"client {number}"
        self._random = Random(f"client/{sim.seed}/{number}")
        self._number = number
        self._count = 0
        self._until_ns = until_ns

    def act_later(self) -> None:
        pause_ns = round(self._random.uniform(0.2, 2.0) * CLIENT_PAUSE_NS)
        self._sim.later(pause_ns, self._act)

    def _act(self) -> None:
        sim = self._sim
        if sim.now_ns >= self._until_ns:
            return
        key = self._random.choice(KEYS)
        self._count += 1
        if self._random.random() < 0.5:
            # A different value each time, so that each read identifies its write.
            value = self._count * self._many + self._number
            sim.begin_write({key: value}, f"{self._name}.{self._count}", 3.0)
        elif names := sim.names():
            sim.begin_read(key, self._random.choice(names), f"{self._name}.{self._count}")
        self.act_later()
