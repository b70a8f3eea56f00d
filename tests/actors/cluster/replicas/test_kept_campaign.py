"""Random stories of volumes, copies and names, with containers that are kept and crash often."""

from contextlib import suppress
from random import Random

import pytest
from campaign_slices import slice_of
from copies_story import DURATIONS_S, FAULTS, disturb
from engine_yard import EngineYard
from kept_shop import LIKE, KeptShop
from volume_story import VolumeStory

from raftyard.actors.requests import ChangeStack, RestartService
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


@pytest.mark.parametrize("seed", slice_of(range(100), 2))
def test_containers_have_their_names_after_updates_and_faults(seed):
    """Update services in both orders among faults. Whenever that has settled, each running container has its name."""
    random = Random(seed)

    def deploy(yard):
        services = {
            name: {
                "image": f"{name}:{random.randrange(1_000)}",
                "restart": "always",
                "deploy": {"update_config": {"order": random.choice(("start-first", "stop-first"))}},
            }
            for name in ("web", "api")
        }
        services["web"]["container_name"] = "the-web"
        yard.later(ChangeStack(stack="shop", body={"services": services} | LIKE))

    def restart_program(yard):
        yard.kill_program()
        yard.start_program()

    def list_names(yard):
        return sorted((seen.service, seen.name) for seen in yard.engine.seen() if seen.state == "running")

    events = (
        deploy,
        restart_program,
        lambda yard: yard.later(RestartService(service=random.choice(("shop_web", "shop_api")))),
        lambda yard: yard.engine.kill(yard.system.now_ns),
        lambda yard: yard.engine.restart(yard.system.now_ns, random.uniform(0, 3)),
    )
    with EngineYard(seed, nodes=1) as yard:
        yard.begin()
        deploy(yard)
        yard.until_running(2)
        for _ in range(3):
            deploy(yard)
            for _ in range(random.randrange(4)):
                yard.run(random.choice((0.1, 0.5, 5)) * random.random())
                random.choice(events)(yard)
            yard.run(15)
            yard.until(lambda: list_names(yard) == [("shop_api", "shop-api-1"), ("shop_web", "the-web")], 60)
        assert not yard.engine.broken
