"""A careless operator deploys to three simulated hosts, which fail meanwhile."""

import json
import random
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from typing import Any

import pytest
from careless_checks import KEPT_S, DataCheck, GuardCheck, SuccessCheck, check_writers
from failing_hosts import FailingHosts

from raftyard.actors import requests as r
from raftyard.actors.errors import RaftyardError, TimedOut
from raftyard.actors.replicas.engine import cleanup
from raftyard.actors.rollouts.waiting import versions_in
from raftyard.actors.runtimes.simulated.runtime import EngineFaults
from raftyard.actors.state.services import removals
from raftyard.server.assembly import RAFT_BETWEEN_HOSTS

HASH = "$apr1$abcdefgh$H1Dvq9XFZuqalot7iQyDm1"
CRASHES, CANNOT_START = {"run_s": 0.5, "exit_code": 1}, {"fails_to_start": True}


def service(image: str, **settings: Any) -> dict[str, Any]:
    return {"image": image, "restart": "always", "stop_grace_period": "3s", **settings}


@dataclass(frozen=True)
class ShopFile:
    """What the operator edits. `user` guards the whole site, and `admin` only its path."""

    web: str = "web"
    db: str = "db"
    queue: str = "queue"
    release: int = 1
    defect: Any = None
    failure_action: str = "rollback"
    user: str = ""
    admin: str = ""

    def as_document(self) -> dict[str, Any]:
        domains = [{"name": "shop.test", "password": f"{self.user}:{HASH}"} if self.user else "shop.test"]
        domains += [{"name": "shop.test/admin", "password": f"{self.admin}:{HASH}"}] if self.admin else []
        update = {"failure_action": self.failure_action, "monitor": "3s"}
        deploy = {"replicas": 2, "update_config": update}
        web = service("web", environment={"RELEASE": str(self.release)}, deploy=deploy)
        services = {
            self.web: web | {"x-raftyard": {"domains": domains, "simulate": self.defect or {}}},
            self.db: service("db", volumes=["data:/data"]),
            self.queue: service("queue", volumes=["/data"]),
            "tools": service("tools", volumes=["/data"]),
        }
        return {"services": services, "volumes": {"data": {"name": "shop_data"}}}


class CarelessStory(FailingHosts):
    """The four checks run after every step of the simulation. Seven days last KEPT_S."""

    keeps_history = True
    raft = RAFT_BETWEEN_HOSTS
    step_s = 0.025

    def __init__(self, seed: int) -> None:
        self.is_checking = False
        super().__init__()
        self.random = random.Random(seed)
        self.file = ShopFile(user=self.random.choice(("", "first")))
        self.edits = 1
        self.failing = ""
        self.applied_index, self.services = 0, ()
        self.data, self.guards, self.success = DataCheck(), GuardCheck(), SuccessCheck()
        self.awaited: list[dict[str, Any]] = []
        """The answers to changes that have no final verdict yet."""
        for name in self.hosts:
            self.engine(name).faults = EngineFaults(ignored_signals=0.8, lost_events=0.1)

    def tell(self, steps: int = 12) -> None:
        actions = [self.release, self.change_guard, self.rename, self.roll_back_stack, self.roll_back_service] * 2
        actions += [self.rename, self.rename]
        actions += [self.deploy_wrong_file, self.deploy_under_wrong_name, self.forget_profile, self.forget_variable]
        actions += [self.remove_service, self.remove_stack, self.bring_back_service, self.free_volumes]
        with self, pytest.MonkeyPatch.context() as patch, ExitStack() as fault:
            patch.setattr(cleanup, "PRUNE_S", 2.0)
            patch.setattr(removals, "KEPT_MS", KEPT_S * 1_000)
            self.is_checking = True
            self.deploy()
            self.wait(7)
            for _ in range(steps):
                if self.random.random() < (0.5 if self.failing else 0.2):
                    fault.close() if self.failing else fault.enter_context(self.fail_host())
                action = self.random.choice(actions)
                print(f"{self.now_s:6.1f} s: {action.__name__}")
                action()
                self.wait(self.random.choice((0, 0, 1, 4, 8, 12)))
            fault.close()
            self.recover()

    def recover(self) -> None:
        """Deploy the right file, which has to succeed."""
        self.wait(5)
        self.request(r.RemoveStack(stack="copy"))
        self.wait(10)
        self.edit(defect=None, release=self.edits + 1)
        last = self.awaited[-1]
        for _ in range(90):
            if last not in self.awaited:
                break
            self.wait(1)
        assert self.success.confirmed[-1:] == [last], "the right file does not succeed"

    # -- the operator

    def release(self) -> None:
        defect, action = self.random.choice((None, CRASHES, CANNOT_START)), self.random.choice(("rollback", "pause"))
        guard = self.another_guard() if self.random.random() < 0.4 else {}
        self.edit(release=self.edits + 1, defect=defect, failure_action=action, **guard)

    def change_guard(self) -> None:
        self.edit(**self.another_guard())

    def another_guard(self) -> dict[str, str]:
        return {self.random.choice(("user", "admin")): f"user{self.edits}" if self.random.random() < 0.85 else ""}

    def rename(self) -> None:
        role = self.random.choice(("web", "db", "db", "queue"))
        self.edit(**{role: f"new-{role}" if getattr(self.file, role) == role else role})

    def deploy_wrong_file(self) -> None:
        name = self.random.choice(("blog", self.file.web, self.file.queue))
        self.change(r.ChangeStack(stack="shop", body={"services": {name: service("blog")}}))

    def deploy_under_wrong_name(self) -> None:
        document = self.file.as_document()
        document["services"] = {"db": document["services"][self.file.db]}
        self.change(r.ChangeStack(stack="copy", body=document))

    def forget_profile(self) -> None:
        document, existed = self.file.as_document(), self.state().service("shop_tools") is not None
        del document["services"]["tools"]
        self.deploy(document | {"x-raftyard-inactive": ["tools"]})
        assert not existed or self.state().service("shop_tools"), "a forgotten profile has removed its service"

    def forget_variable(self) -> None:
        """Send the file without the variable that has the password of its site."""
        if self.file.user:
            text = json.dumps(self.file.as_document()).replace(f"{self.file.user}:{HASH}", "${LOGIN}")
            self.change(r.ChangeStack(stack="shop", body=text.replace(HASH, HASH.replace("$", "$$"))))

    def remove_service(self) -> None:
        name = self.random.choice((self.file.web, self.file.db, self.file.queue))
        self.request(r.RemoveService(service=f"shop_{name}"))

    def remove_stack(self) -> None:
        self.request(r.RemoveStack(stack="shop"))

    def roll_back_stack(self) -> None:
        self.change(r.RollBackStack(stack="shop", confirm=True))

    def roll_back_service(self) -> None:
        if record := self.state().service(f"shop_{self.file.web}"):
            versions = [version for version, _ in record.earlier]
            version = self.random.choice(versions) if versions and self.random.random() < 0.4 else None
            self.change(r.RollBackService(service=record.name, to_version=version, confirm=True))

    def bring_back_service(self) -> None:
        if removed := list(self.state()._tables.removed):
            name = self.random.choice(removed)
            print(f"          {name}")
            self.change(r.RollBackService(service=name, confirm=True))

    def free_volumes(self) -> None:
        for volume in (self.request(r.DescribeVolumes()) or {}).get("results", ()):
            if "removed_service" in volume and volume["copies"]:
                self.data.give_up(volume["name"].partition(".")[0])
                node = volume["copies"][0]["nodes"][0]
                self.request(r.RemoveVolume(volume=volume["name"], node=node, accept_loss=True))

    def edit(self, **changes: Any) -> None:
        print(f"          {changes}")
        self.edits += 1
        self.file = replace(self.file, **changes)
        self.deploy()

    def deploy(self, document: dict[str, Any] | None = None) -> None:
        self.guards.announce(self.file.user, self.file.admin)
        if self.change(r.ChangeStack(stack="shop", body=document or self.file.as_document())):
            self.guards.confirm()

    def change(self, request: Any) -> Any:
        if answer := self.request(request):
            self.awaited.append(answer)
        return answer

    def request(self, request: Any) -> Any:
        """Send a request to a working host. Return None if it is refused."""
        try:
            return self.ask(self.working_host(), request)
        except TimedOut:
            self.wait(5)  # It may still take effect.
        except RaftyardError as error:
            print(f"          refused: {error}")
        return None

    def wait(self, seconds: int) -> None:
        """Let time pass, and ask for the verdicts on changes."""
        for _ in range(seconds):
            self.run(1.0)
            for answer in list(self.awaited):
                with suppress(RaftyardError):
                    verdict = self.ask(self.working_host(), r.DescribeRollout(services=versions_in([answer])))
                    if verdict["is_final"]:
                        print(f"{self.now_s:6.1f} s: {answer['log_index']} {verdict['state']} {verdict['message']}")
                        self.awaited.remove(answer)
                    if verdict["state"] == "succeeded":
                        self.success.check_answer(answer, self.now_s)

    # -- the hosts

    @contextmanager
    def fail_host(self) -> Iterator[None]:
        self.failing = self.random.choice("abc")
        fault = self.random.choice((self.dead_server, self.dead_host, self.cut_off))
        print(f"{self.now_s:6.1f} s: {fault.__name__} {self.failing}")
        with fault(self.failing):
            yield
        print(f"{self.now_s:6.1f} s: {self.failing} is back")
        self.run(1.0)
        self.failing = ""

    def working_host(self) -> str:
        return "b" if self.failing == "a" else "a"

    def state(self) -> Any:
        """Return the state of the node that has applied the most."""
        running = [(name, f"node_{number}") for number, name in enumerate("abc") if self.hosts[name].system]
        nodes = filter(None, [self.node(*place) for place in running])
        return max([node.state for node in nodes], key=lambda state: state.applied_index)

    def step(self) -> None:
        super().step()
        if self.is_checking:
            engines = [self.engine(name) for name in self.hosts]
            if (state := self.state()).applied_index > self.applied_index:
                # A leader that has failed may have applied more than the others.
                self.applied_index, self.services = state.applied_index, state.services()
                self.guards.check_routes(self.services)
            check_writers(engines)
            self.data.check_volumes(engines, self.services, self.now_s)
            self.success.note_replicas(engines, self.now_s, has_fault=bool(self.failing))
