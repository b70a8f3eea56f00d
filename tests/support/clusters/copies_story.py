"""A random story of faults and commands for a stack with copies."""

from contextlib import suppress
from random import Random

from copied_shop import CopiedShop, copied_shop

from raftyard.actors.scenarios import StepFailed

DURATIONS_S = (1, 4, 8, 14, 18, 23, 25, 27, 32, 45)
"""Around the limits of the fence."""
PLANNED = ("reboot", "reboot", "drain", "slow", "move")
FAULTS = ("lose", "lose", "isolate", "isolate", "cut", "split", "loss", "gone", "frozen", "move", "remove", *PLANNED)


def tell_story(seed: int, episodes: int = 4) -> None:
    random = Random(seed)
    copies = random.choice((2, 2, 3))
    with copied_shop(hosts=random.choice((3, 3, 5)), copies=copies, seed=seed) as shop:
        for _ in range(episodes):
            nodes = [shop.source, *shop.targets, *shop.others]
            shop.sim.wait(random.uniform(0, 10))
            kinds, lost_s = PLANNED if random.random() < 0.25 else FAULTS, shop.lost_s()
            if kinds is FAULTS and random.random() < 0.4:
                node, fault = random.choice([nodes[0], *nodes]), random.choice(("gone", "frozen"))
                print(f"{shop.sim.now:.1f} s: {fault} {node}")
                shop.sim.break_part(node, "server", fault, for_=random.choice(DURATIONS_S))
            for _ in range(random.randint(1, 4)):
                with suppress(StepFailed):
                    disturb(shop, random, nodes, random.choice(kinds))
                shop.sim.wait(random.choice((0.1, 1, 2, 6, 16, 26)) * random.uniform(0.8, 1.2))
                shop.check_well_means_protected()
            shop.sim.wait(max(DURATIONS_S) + 5)
            shop.deploy(copies)
            shop.until(lambda: shop.is_protected() and not any(shop.pool.move_round), 120)
            shop.check_one_writer()
            shop.check_old_sources_are_silent()
            assert kinds is FAULTS or shop.lost_s() == lost_s, "planned work loses nothing"
            shop.check_nothing_is_deleted()
            assert shop.sim.view.happened("volume-used") or not shop.lost_s(), "only a takeover loses writes"


def disturb(shop: CopiedShop, random: Random, nodes: list[str], kind: str) -> None:
    sim, for_s = shop.sim, random.choice(DURATIONS_S)
    node = random.choice([nodes[0], nodes[0], nodes[1], *nodes])
    other = random.choice([one for one in nodes if one != node])
    print(f"{sim.now:.1f} s: {kind} {node} {other} for {for_s} s")
    match kind:
        case "lose":
            sim.lose(node, for_=for_s)
        case "isolate":
            sim.isolate(node, for_=for_s)
        case "cut":
            sim.break_part(node, "path", to=other, for_=for_s)
        case "split":
            sim.partition([[node, other], [one for one in nodes if one not in (node, other)]], for_=for_s)
        case "loss":
            sim.loss(0.2, for_=for_s)
        case "slow":
            sim.break_part(node, "path", "slow", to=other, for_=for_s)
        case "gone" | "frozen":
            sim.break_part(node, "server", kind, for_=for_s)
        case "reboot":
            sim.reboot(node, for_=for_s)
        case "drain":
            sim.begin_drain(node, for_=for_s)
        case "move":
            shop.move(other)
        case "remove":
            shop.deploy(1)
