"""Machines whose database is backed up on a schedule."""

from typing import Any

from volume_machines import Machines

from raftyard.actors.requests import BackUpVolume, ChangeStack, DescribeHealth, DescribeVolumeBackups

EVERY_S = 20


class Protected(Machines):
    """A database on node_1, which is backed up every 20 s."""

    def __init__(self, *, has_data: bool = True) -> None:
        super().__init__(*(["node_1"] if has_data else []))
        self.repositories = self.engines["node_0"].volumes.repositories
        for engine in self.engines.values():
            engine.volumes.repositories = self.repositories
        self.repositories.epoch_ns = self.system.wall_ns

    def deploy(self, **settings: Any) -> None:
        self.put(**settings)
        self.until(lambda: self.where() == ["node_1"], 10)

    def put(self, on_loss: Any = None, stack: str = "shop", **backup: Any) -> None:
        backup = {"to": "sftp:nas:/srv", "password": "secret", "schedule": f"*/{EVERY_S} * * * * *"} | backup
        db = {"image": "postgres", "volumes": ["data:/data"]}
        volumes = {"data": {"x-raftyard": {"backup": backup, "on_loss": on_loss}}}
        self.ask(ChangeStack(stack=stack, body={"services": {"db": db}, "volumes": volumes}))

    def backups(self, volume: str = "shop_data") -> Any:
        return self.ask(DescribeVolumeBackups(volume=volume))

    def back_up(self) -> Any:
        """The backup that this has made."""
        self.ask(BackUpVolume(volume="shop_data"))
        self.until(lambda: not self.backups()["under_way"], 5)
        return self.backups()["results"][0]

    def problems(self) -> list[str]:
        return [one["sentence"] for one in self.ask(DescribeHealth())["problems"]]
