"""The random stories of volumes and of copies, with containers that are kept and crash often."""

from contextlib import suppress
from random import Random

import pytest
from campaign_slices import slice_of
from copies_story import DURATIONS_S, FAULTS, disturb
from kept_shop import LIKE, KeptShop
from volume_story import VolumeStory

from raftyard.actors.requests import ChangeStack
from raftyard.actors.scenarios import Simulation, StepFailed
from raftyard.actors.scenarios.format import ClusterShape

pytestmark = pytest.mark.campaign


class KeptStory(VolumeStory):
    """Restarts are delayed, so that ended containers are there while their data moves."""

    def change_service(self):
        services = {
            name: {
                "image": f"db:{self.chance.choice((1, 1, 1, 2))}",
                "volumes": [f"{name}:/data"],
                "deploy": {"restart_policy": {"delay": "3s"}},
            }
            for name in ("data", "logs")
        }
        volumes = {name: {"name": name} for name in services}
        self.yard.later(ChangeStack(stack="shop", body={"services": services, "volumes": volumes} | LIKE))

    def step(self):
        engine, now_ns = self.chance.choice([*self.engines.values()]), self.yard.system.now_ns
        running = [one.id for one in engine.seen() if one.state == "running"]
        if running and self.chance.random() < 0.3:
            engine.stop_container(now_ns, self.chance.choice(running))
        else:
            engine.kill(now_ns)
        super().step()


@pytest.mark.parametrize("seed", slice_of(range(200), 2))
def test_a_kept_container_never_starts_without_the_newest_data(seed):
    KeptStory(seed).tell(steps=20)


@pytest.mark.parametrize("seed", slice_of(range(100), 1))
def test_kept_containers_of_a_stack_with_copies_write_on_one_host_at_a_time(seed):
    random = Random(seed)
    with Simulation(cluster=ClusterShape(hosts=3), seed=seed, always=()) as sim:
        shop = KeptShop(sim)
        for _ in range(3):
            shop.deploy()
            shop.until(lambda: shop.is_protected() and not any(shop.pool.move_round), 120)
            nodes = [shop.source, *shop.targets, *shop.others]
            for _ in range(random.randint(1, 4)):
                with suppress(StepFailed):
                    disturb(shop, random, nodes, random.choice(FAULTS))
                sim.wait(random.choice((0.1, 2, 6, 16, 26)) * random.uniform(0.8, 1.2))
                engine = shop.engine(random.choice(nodes[:2]))
                engine.kill(engine._now_ns)
            sim.wait(max(DURATIONS_S) + 5)
            shop.check_one_writer()
            shop.check_nothing_is_deleted()
