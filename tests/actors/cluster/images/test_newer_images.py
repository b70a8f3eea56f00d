"""Deploying the same spec again brings a newer image with the same name, to all replicas and on all machines."""

from random import Random
from typing import Any

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import (
    ChangeService,
    ChangeStack,
    DescribeService,
    RemoveStack,
    RestartService,
    RollBackService,
    UpdateNodeRequest,
)
from raftyard.actors.runtimes.simulated.images import SimulatedRegistry
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine

pytestmark = pytest.mark.release("long-tests")

NAME = "app:latest"


class Machines(EngineYard):
    """Three nodes, each with an engine of its own, and one registry."""

    def __init__(self, seed: int = 1) -> None:
        self.registry = SimulatedRegistry()
        self.engines = {
            f"node_{number}": SimulatedEngine(Random(f"{seed}/{number}"), EngineFaults()) for number in range(3)
        }
        for engine in self.engines.values():
            engine.images.registry = self.registry
        own = {f"0/{name}": engine for name, engine in self.engines.items()}
        super().__init__(seed, nodes=3, node_engines=own)

    def deploy(self, *, pull: bool = False, is_patch: bool = False, **spec: Any) -> Any:
        body = {"image": NAME, "replicas": 3, "update": {"monitor_s": 1}, "restart": {"delay_s": 0}} | spec
        body = spec if is_patch else body
        return self.ask(ChangeService(service="web", body=body, pull=pull, is_patch=is_patch))

    def stack(self, *, pull: bool = False, **services: Any) -> Any:
        return self.ask(ChangeStack(stack="shop", body={"services": services}, pull=pull))

    def service(self, name: str = "web") -> Any:
        return self.ask(DescribeService(service=name))

    def images(self, service: str = "web") -> list[str]:
        """The pinned images of all running containers of a service."""
        replicas = [one for engine in self.engines.values() for one in engine._replicas.values()]
        return [one.wanted.image for one in replicas if one.state == "running" and one.wanted.service == service]

    def until_all_have(self, image: str, service: str = "web", many: int = 3) -> None:
        self.until(lambda: self.images(service) == [image] * many, 60)

    def rest(self) -> None:
        """Until updates are complete."""
        self.run(20)


@pytest.fixture
def yard() -> Any:
    with Machines() as yard:
        yard.run(2)
        yield yard


@pytest.mark.parametrize("how", [{"pull_policy": "always"}, {"pull": True}], ids=["always", "pull"])
def test_a_deployment_brings_the_newest_image_of_the_registry_to_all_machines(
    yard: Machines, how: dict[str, Any]
) -> None:
    yard.deploy(**how)
    yard.until_all_have(yard.registry.newest(NAME))
    yard.rest()
    newer = yard.registry.publish(NAME)
    version = yard.deploy(**how)["version"]
    yard.until_all_have(newer)
    yard.rest()
    assert yard.service()["update"]["state"] == "completed"
    assert yard.service()["version"] == version + 1


def test_deploying_again_without_a_newer_image_replaces_nothing(yard: Machines) -> None:
    yard.deploy(pull_policy="always")
    yard.until_all_have(yard.registry.newest(NAME))
    yard.rest()
    before = yard.service()
    for pull in (False, True):
        yard.deploy(pull_policy="always", pull=pull)
        yard.rest()
    assert yard.service()["version"] == before["version"]
    assert sum(sum(engine.starts.values()) for engine in yard.engines.values()) == 3


def test_without_pulling_the_registry_is_not_asked(yard: Machines) -> None:
    yard.deploy()
    yard.until_all_have(before := yard.registry.newest(NAME))
    yard.registry.publish(NAME)
    yard.deploy()
    yard.rest()
    assert yard.images() == [before] * 3


def test_an_image_that_a_user_pulled_on_any_of_the_machines_is_an_update(yard: Machines) -> None:
    yard.deploy()
    yard.until_all_have(yard.registry.newest(NAME))
    newer = yard.registry.publish(NAME)
    yard.engines["node_2"].images.names[NAME] = newer
    yard.rest()
    assert newer not in yard.images(), "only a deployment looks"
    yard.deploy()
    yard.until_all_have(newer)
    yard.deploy()
    yard.rest()
    assert yard.images() == [newer] * 3


def test_an_outdated_name_on_one_machine_is_no_update(yard: Machines) -> None:
    yard.engines["node_1"].images.names[NAME] = "app:latest@sha256:outdated"
    yard.engines["node_1"].images.present["app:latest@sha256:outdated"] = None
    yard.deploy(pull=True)
    yard.until_all_have(newest := yard.registry.newest(NAME))
    for _ in range(2):
        yard.deploy()
        yard.rest()
        assert yard.images() == [newest] * 3


def test_scaling_and_other_changes_do_not_look_for_images(yard: Machines) -> None:
    yard.deploy(pull_policy="always")
    yard.until_all_have(before := yard.registry.newest(NAME))
    newer = yard.registry.publish(NAME)
    yard.deploy(is_patch=True, replicas=2)
    yard.rest()
    assert yard.images() == [before] * 2
    yard.deploy(is_patch=True, image=NAME)
    yard.until_all_have(newer, many=2)


def test_a_newer_image_that_fails_is_rolled_back_without_the_registry(yard: Machines) -> None:
    policy = {"monitor_s": 5, "failure_action": "rollback"}
    yard.deploy(pull_policy="always", update=policy)
    yard.until_all_have(before := yard.registry.newest(NAME))
    yard.rest()
    newer = yard.registry.publish(NAME)
    yard.deploy(pull_policy="always", update=policy)
    yard.until(lambda: newer in yard.images(), 60)
    yard.registry.is_away = True
    for engine in yard.engines.values():
        for replica in engine._replicas.values():
            if replica.wanted.image == newer and replica.state == "running":
                engine.kill(yard.system.now_ns, 9)
                break
    yard.until(lambda: yard.service()["update"]["state"] == "rollback_completed", 120)
    assert yard.images() == [before] * 3


def test_while_the_registry_is_away_replicas_keep_their_image_and_the_service_says_why(yard: Machines) -> None:
    yard.deploy(pull_policy="always")
    yard.until_all_have(before := yard.registry.newest(NAME))
    yard.rest()
    newer = yard.registry.publish(NAME)
    yard.registry.is_away = True
    yard.deploy(pull_policy="always")
    yard.rest()
    assert yard.images() == [before] * 3
    told = yard.service()
    assert told["image_check"]["state"] == "failed"
    assert "the registry does not answer" in told["image_check"]["message"]
    yard.ask(RestartService(service="web"))
    assert "image_check" not in yard.service(), "a problem of a deployment does not concern other changes"
    yard.rest()
    yard.registry.is_away = False
    yard.deploy(pull_policy="always")
    yard.until_all_have(newer)
    yard.rest()
    assert "image_check" not in yard.service()


def test_a_changed_service_is_replaced_once_with_the_newest_image(yard: Machines) -> None:
    yard.deploy()
    yard.until_all_have(yard.registry.newest(NAME))
    yard.rest()
    newer = yard.registry.publish(NAME)
    yard.deploy(pull=True, env={"A": "1"})
    yard.until_all_have(newer)
    yard.rest()
    assert sum(sum(engine.starts.values()) for engine in yard.engines.values()) == 6


def test_a_stack_updates_after_its_job_has_run_with_the_new_image(yard: Machines) -> None:
    services = {
        "migrate": {"image": NAME, "restart": "no", "x-raftyard": {"mode": "replicated-job", "simulate": {"run_s": 3}}},
        "web": {"image": NAME, "depends_on": {"migrate": {"condition": "service_completed_successfully"}}},
    }
    yard.stack(pull=True, **services)
    yard.until_all_have(yard.registry.newest(NAME), "shop_web", many=1)
    yard.rest()
    newer = yard.registry.publish(NAME)
    yard.stack(pull=True, **services)
    yard.until(lambda: yard.images("shop_migrate") == [newer], 30)
    assert newer not in yard.images("shop_web")
    yard.until_all_have(newer, "shop_web", many=1)


def test_images_that_are_built_are_not_looked_for_in_a_registry(yard: Machines) -> None:
    services = {"web": {"image": "shop-web", "build": "."}}
    yard.stack(**services)
    yard.until_all_have(built := yard.registry.newest("shop-web"), "shop_web", many=1)
    yard.registry.publish("shop-web")
    yard.stack(pull=True, **services)
    yard.rest()
    assert yard.images("shop_web") == [built]


def test_a_node_that_is_down_is_not_waited_for(yard: Machines) -> None:
    yard.deploy()
    yard.until_all_have(yard.registry.newest(NAME))
    yard.engines["node_2"].faults = EngineFaults(is_away=True)
    yard.deploy()
    yard.run(60)
    assert "image_check" not in yard.service()


def test_a_restart_keeps_the_image(yard: Machines) -> None:
    yard.deploy(pull_policy="always")
    yard.until_all_have(before := yard.registry.newest(NAME))
    yard.rest()
    yard.registry.publish(NAME)
    yard.ask(RestartService(service="web"))
    yard.rest()
    assert yard.images() == [before] * 3
    assert sum(sum(engine.starts.values()) for engine in yard.engines.values()) == 6


def test_a_drained_service_still_finds_its_newer_image(yard: Machines) -> None:
    yard.deploy(pull_policy="always", replicas=1)
    yard.until_all_have(yard.registry.newest(NAME), many=1)
    newer = yard.registry.publish(NAME)
    yard.deploy(is_patch=True, replicas=0)
    yard.rest()
    yard.deploy(pull_policy="always", replicas=0)
    yard.rest()
    yard.ask(UpdateNodeRequest(node="node_0", body={"availability": "drain"}))
    yard.deploy(is_patch=True, replicas=1)
    yard.until_all_have(newer, many=1)


def test_a_rollback_by_hand_returns_to_the_previous_image(yard: Machines) -> None:
    first = yard.deploy(pull_policy="always")["version"]
    yard.until_all_have(before := yard.registry.newest(NAME))
    yard.rest()
    for to_version in (None, first):
        newer = yard.registry.publish(NAME)
        yard.deploy(pull_policy="always")
        yard.until_all_have(newer)
        yard.rest()
        yard.ask(RollBackService(service="web", to_version=to_version))
        yard.until_all_have(before)
        yard.rest()


def test_the_next_run_of_a_cron_service_has_the_newest_image(yard: Machines) -> None:
    cron = {"mode": "cron", "schedule": "* * * * *", "pull_policy": "always", "simulate": {"run_s": 20}}
    yard.deploy(**cron, replicas=1)
    yard.until(lambda: yard.images() == [yard.registry.newest(NAME)], 90)
    before = yard.images()
    newer = yard.registry.publish(NAME)
    yard.deploy(**cron, replicas=1)
    yard.run(5)
    assert yard.images() == before, "a run is not interrupted"
    yard.until(lambda: yard.images() == [newer], 90)


def bring_image(yard: Machines, node: str = "node_0") -> str:
    """Pull a newer image by hand."""
    yard.registry.publish(NAME)
    return yard.engines[node].images.pull(NAME, asks_registry=True)


def test_an_edit_keeps_the_image_on_machines_with_an_outdated_name_or_none(yard: Machines) -> None:
    def deploy_on(node: int, colour: str, pull: bool = False) -> None:
        yard.deploy(replicas=1, placement={"constraints": [f"node.id==node_{node}"]}, env={"A": colour}, pull=pull)
        yard.rest()

    deploy_on(0, "red")
    second = yard.registry.publish(NAME)
    deploy_on(1, "green", pull=True)
    yard.registry.publish(NAME)
    for node, colour in ((0, "red"), (0, "blue"), (2, "white"), (2, "black")):
        deploy_on(node, colour)
        assert yard.images() == [second]


def test_an_edit_and_an_image_on_any_machine_replace_the_replicas_once(yard: Machines) -> None:
    yard.deploy()
    yard.rest()
    newer = bring_image(yard, "node_2")
    yard.deploy(env={"A": "1"})
    yard.until_all_have(newer)
    assert sum(sum(engine.starts.values()) for engine in yard.engines.values()) == 6


def test_after_a_rollback_only_a_pull_or_a_new_image_changes_the_image(yard: Machines) -> None:
    yard.deploy()
    yard.rest()
    good, rejected = yard.images(), bring_image(yard)
    yard.deploy()
    yard.rest()
    yard.ask(RollBackService(service="web"))
    yard.rest()
    for edit in ({}, {"env": {"A": "1"}}, {"is_patch": True, "force_update": 7}, {}):
        yard.deploy(**edit)
        yard.rest()
        assert yard.images() == good and yard.service()["has_rejected_image"]
    yard.deploy(pull=True)
    yard.until_all_have(rejected)
    fixed = bring_image(yard)
    yard.deploy()
    yard.until_all_have(fixed)


def test_an_image_that_has_failed_is_tried_again_by_the_same_deployment_but_not_by_an_edit(yard: Machines) -> None:
    settings = {"replicas": 1, "update": {"monitor_s": 5, "failure_action": "rollback"}}
    settings["placement"] = {"constraints": ["node.id==node_0"]}
    yard.deploy(**settings)
    yard.rest()
    good, bad = yard.images(), bring_image(yard)
    for _ in range(2):
        yard.deploy(**settings)
        yard.until_all_have(bad, many=1)
        yard.engines["node_0"].kill(yard.system.now_ns)
        yard.rest()
        assert yard.images() == good
    yard.deploy(**settings, env={"A": "1"})
    yard.rest()
    assert yard.images() == good


def test_an_edited_cron_service_keeps_its_image(yard: Machines) -> None:
    cron = {"mode": "cron", "schedule": "* * * * *", "replicas": 1, "simulate": {"run_s": 5}}
    yard.deploy(**cron, placement={"constraints": ["node.id==node_0"]})
    yard.until(lambda: yard.images(), 90)
    before = yard.images()
    yard.registry.publish(NAME)
    yard.deploy(**cron, placement={"constraints": ["node.id==node_1"]}, env={"A": "1"})
    yard.rest()
    yard.until(lambda: yard.images(), 90)
    assert yard.images() == before


def test_a_stack_that_returns_after_its_removal_has_its_image_unless_there_is_a_new_one(yard: Machines) -> None:
    def deploy_anew(*, pulls: bool = False) -> list[str]:
        yard.ask(RemoveStack(stack="shop"))
        yard.rest()
        if pulls:
            bring_image(yard)
        yard.stack(web=web)
        yard.rest()
        return yard.images("shop_web")

    web = {"image": NAME, "deploy": {"placement": {"constraints": ["node.id==node_0"]}}}
    yard.stack(web=web)
    yard.rest()
    good, rejected = yard.images("shop_web"), bring_image(yard)
    yard.stack(web=web)
    yard.until_all_have(rejected, "shop_web", many=1)
    yard.ask(RollBackService(service="shop_web"))
    yard.rest()
    assert deploy_anew() == good
    assert deploy_anew(pulls=True) == [yard.registry.newest(NAME)]
