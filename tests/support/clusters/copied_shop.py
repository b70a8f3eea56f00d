"""A stack with copies on simulated hosts, and the checks that hold whatever happens to them."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import combinations
from typing import Any

from raftyard.actors.copies.orders import SnapshotId
from raftyard.actors.requests import DescribeHealth, MoveVolume, UseVolume
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.format import ClusterShape

VOLUMES = ("shop_data", "shop_uploads")


@contextmanager
def copied_shop(hosts: int = 3, copies: int = 2, seed: int = 1, **settings: Any) -> Iterator[CopiedShop]:
    with Simulation(cluster=ClusterShape(hosts=hosts), seed=seed, always=()) as sim:
        shop = CopiedShop(sim)
        shop.deploy(copies, **settings)
        shop.until(lambda: shop.is_running() and (hosts < 3 or copies < 2 or shop.is_protected()))
        yield shop
        shop.check_one_writer()
        shop.check_old_sources_are_silent()


class CopiedShop:
    """Hosts are given by the names of their nodes."""

    def __init__(self, sim: Simulation) -> None:
        self.sim = sim

    def deploy(self, copies: int = 2, data: Any = None, **more: Any) -> None:
        """`data` is the `x-raftyard` of that volume, and `more` are further services."""
        services = {
            "db": {"image": "db", "volumes": ["data:/data"], "restart": "no"},
            "web": {"image": "web", "volumes": ["uploads:/uploads"]},
        }
        volumes = {"data": {"x-raftyard": data or {}}, "uploads": None, "more": None}
        line = {"x-raftyard": {"copies": copies}} if copies > 1 else {}
        self.sim.deploy({"stack": "shop", "services": services | more, "volumes": volumes} | line)

    def move(self, node: str) -> None:
        self.sim.ask(MoveVolume(volume="shop_data", node=node), "move")

    def use(self, node: str, *, accept_loss: bool = True) -> None:
        self.sim.ask(UseVolume(volume="shop_data", node=node, accept_loss=accept_loss), "use")

    def lose_fence_program(self, node: str) -> None:
        """It cannot be started again, so only the server can close the fence."""
        pools = self.engine(node).pools
        pools.tell_leases(())
        pools.tell_leases = lambda _: None

    def until(self, holds: Callable[[], Any], limit_s: float = 60) -> None:
        end_s = self.sim.now + limit_s
        while not holds():
            assert self.sim.now < end_s, f"not within {limit_s} s: {self.pool}\n{self.sim.status()}"
            self.sim.wait(0.5)

    def list_problems(self) -> dict[str, Any]:
        """By kind."""
        return {problem["kind"]: problem for problem in self.sim.ask(DescribeHealth(), "status")["problems"]}

    def is_well(self) -> bool:
        return self.sim.status().level == "ok"

    # -- what the log says

    @property
    def state(self) -> Any:
        return max([node.state for node in self.sim.inside.members()], key=lambda state: state.applied_index)

    @property
    def pool(self) -> Any:
        return self.state.volume_table().pools.get("shop")

    def _node(self, engine: str) -> str:
        return self.state.node_table().with_engine(engine)[0].name

    @property
    def source(self) -> str:
        return self._node(self.pool.source)

    @property
    def targets(self) -> list[str]:
        return [self._node(engine) for engine in self.pool.target_engines]

    @property
    def others(self) -> list[str]:
        return [node.name for node in self.state.nodes() if node.name not in (self.source, *self.targets)]

    # -- what the hosts do

    def engine(self, node: str) -> Any:
        return self.sim.hosts.find_host(node).engine

    def running(self, node: str) -> list[str]:
        return sorted(one.service for one in self.engine(node).seen() if one.state == "running")

    def is_running(self, *nodes: str) -> bool:
        nodes = nodes or tuple(node.name for node in self.state.nodes())
        return {"shop_db", "shop_web"} <= {service for node in nodes for service in self.running(node)}

    def is_protected(self) -> bool:
        """Whether the stack runs, and exactly as many heirs as it needs could take over."""
        pool = self.pool
        if pool is None or pool.volumes != pool.wanted or len(pool.targets) != pool.count - 1 or not pool.targets:
            return False
        newest = [self.engine(node).pools.open("shop").snapshots for node in self.targets]
        have_copies = all(any(f"-{pool.revision}-" in name for name in names) for names in newest)
        return have_copies and all(target.heir_since for target in pool.targets) and self.is_running(self.source)

    def lost_s(self) -> float:
        return max(self.sim.hosts.lost_data.measure_losses(()).values())

    def count_starts(self) -> int:
        return sum(len(host.engine.starts) for host in self.sim.hosts.hosts)

    def count_full_copies(self) -> int:
        return sum(host.engine.pools.full_copies for host in self.sim.hosts.hosts)

    # -- checks

    def _list_uses(self) -> list[tuple[str, Any]]:
        return [(host.name, use) for host in self.sim.hosts.hosts for use in host.engine.volumes.uses]

    def check_one_writer(self) -> None:
        for (host, one), (other_host, other) in combinations(self._list_uses(), 2):
            overlap_ns = min(one.until_ns, other.until_ns) - max(one.started_ns, other.started_ns)
            assert one.name != other.name or overlap_ns <= 0, f"{host} and {other_host} both write to {one.name}"

    def check_old_sources_are_silent(self) -> None:
        """Once another host has continued a volume, the data that it has replaced never gets another write."""
        first_uses: dict[int, tuple[str, Any]] = {}
        for host, use in sorted(self._list_uses(), key=lambda pair: pair[1].started_ns):
            began_ns = first_uses.setdefault(id(use.volume), (host, use))[1].started_ns
            for other_host, other in self._list_uses():
                has_replaced = other_host != host and other.name == use.name and other.started_ns > began_ns
                assert not has_replaced or use.until_ns <= other.started_ns, f"{host} writes after {other_host} began"

    def check_nothing_is_deleted(self) -> None:
        """Each write is in the current data, or in a volume that was kept."""
        volumes = [item for host in self.sim.hosts.hosts for item in host.engine.volumes.named.items()]
        for host, use in self._list_uses():
            kept_ns = [data.written_ns.get(use.wanted.key, 0) for name, data in volumes if name.startswith(use.name)]
            assert max(kept_ns) >= use.until_ns, f"writes to {use.name} on {host} are gone"

    def check_well_means_protected(self) -> None:
        """If the status says that all is well, an heir has a snapshot from a source that knew about it."""

        def has_heir() -> bool:
            pool, heirs = self.pool, [target for target in self.pool.targets if target.heir_since]
            stored = [(heir, self.engine(self._node(heir.engine)).pools.all.get("shop")) for heir in heirs]
            copies = [(heir, SnapshotId.parse(name)) for heir, own in stored if own for name in own.snapshots]
            return any(copy.epoch == pool.epoch and copy.revision >= heir.heir_since for heir, copy in copies)

        def is_safe() -> bool:
            return self.pool is None or not self.pool.wanted or has_heir()

        was_safe = is_safe()  # Time passes until the status arrives.
        assert not self.is_well() or was_safe or is_safe(), f"all is well, but no copy would take over: {self.pool}"

    def check_takeover_once_well(self, limit_s: float = 120) -> None:
        """Wait until the status says that all is well, and put that to the test."""
        self.until(self.is_well, limit_s)
        source, targets = self.source, self.targets
        with self.sim.lose(source):
            self.until(lambda: any(map(self.is_running, targets)), 40)
