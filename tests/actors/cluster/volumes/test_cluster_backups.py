"""The cluster itself is backed up on a schedule, and comes back on one new machine with its volumes."""

import gzip
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace
from protected_volumes import EVERY_S, Protected
from restored_cluster import ACCESS, SNAPSHOT, Restored

from raftyard.actors import requests as r
from raftyard.actors.errors import Conflict, InvalidRequest
from raftyard.actors.leader.volumes.creation_turns import TURN_S
from raftyard.actors.messages import ARCHIVER, NodeAnswer, cluster_actor
from raftyard.actors.system import Actor
from raftyard.cli.backups.download import decode_archive
from raftyard.cli.backups.hosts import Replay
from raftyard.cli.backups.whole_cluster import prepare_copies
from raftyard.cli.errors import Failed
from raftyard.server.archive import portable_settings
from raftyard.server.settings import load

pytestmark = pytest.mark.slow

RECORDED = Path(__file__).with_name("cluster_backup_1.json.gz")
BACKED_UP = {"x-raftyard": {"backup": {"to": ACCESS.to, "password": ACCESS.password}}}


class FakeArchiver(Actor):
    problem = ""
    count = 0
    finds_loss = False

    def on_receive(self, message: Any) -> None:
        problem = self.problem if message.attempt.settings.password == ACCESS.password else "wrong password"
        self.count += not problem
        made = replace(SNAPSHOT, time_ms=message.attempt.began_ms, follows_repair=self.finds_loss)
        snapshot = None if problem else made
        result = replace(message.attempt, snapshot=snapshot, problem=problem)
        self.context.send(message.reply_to, NodeAnswer(ref=message.ref, node=ARCHIVER, value=result))


def test_backups_follow_their_schedule_and_the_status_says_when_there_are_none() -> None:
    with Protected() as yard:
        yard.system.spawn(FakeArchiver, ARCHIVER)
        yard.deploy(schedule="")
        archiver = yard.system.peek(ARCHIVER)
        health = yard.ask(r.DescribeHealth())
        assert health["level"] != "warning" and f"`raftyard backup --to {ACCESS.to}`" in health["details"]
        yard.ask(r.ScheduleClusterBackups(to=ACCESS.to, schedule=f"*/{EVERY_S} * * * * *"))
        assert (yard.problems(), archiver.count) == ([], 1)
        with pytest.raises(Conflict, match="wrong password"):
            yard.ask(r.ScheduleClusterBackups(to="sftp:other:/srv", password="typo"))
        for wrong in ({"to": "nas"}, {"to": "/srv"}, {"to": ACCESS.to, "schedule": "daily"}):
            with pytest.raises(InvalidRequest):
                yard.ask(r.ScheduleClusterBackups(**wrong))
        assert (yard.problems(), yard.ask(r.DescribeClusterBackups())["to"]) == ([], ACCESS.to)

        yard.until(lambda: archiver.count == 2, EVERY_S + 5)
        yard.ask(r.TransferRequest(target=next(node for node in yard.engines if node != yard.leader())))
        yard.run(EVERY_S + 5)
        assert archiver.count == 3
        archiver.problem = "no space left"
        yard.until(lambda: yard.problems() == ["The last backup of the cluster failed."], EVERY_S + 5)
        archiver.problem = ""
        yard.ask(r.BackUpCluster())
        assert yard.problems() == []
        yard.ask(r.StopClusterBackups())
        yard.run(EVERY_S + 5)
        assert archiver.count == 4


def test_a_loss_is_reported_for_everything_in_the_repository_until_a_backup_finds_none() -> None:
    with Protected() as yard:
        yard.system.spawn(FakeArchiver, ARCHIVER)
        yard.deploy(schedule="")
        yard.back_up()
        yard.run(1)
        yard.system.peek(ARCHIVER).finds_loss = True
        yard.ask(r.ScheduleClusterBackups(to=f"{ACCESS.to}/"))
        [warning] = yard.problems()
        assert warning.startswith("The repository of the cluster and of shop_data has lost data")
        yard.run(1)
        yard.back_up()
        assert yard.problems() == []


class CreatingArchiver(Actor):
    """Takes longer than a turn lasts to create a simulated repository, and destroys it if somebody else has done so
    meanwhile."""

    def __init__(self, is_intact: dict[str, bool]) -> None:
        super().__init__()
        self.is_intact = is_intact
        self.creating: Any = None

    def on_receive(self, message: Any) -> None:
        if message == "created":
            self.is_intact[ACCESS.to] = ACCESS.to not in self.is_intact
            self.answer(self.creating)
        elif ACCESS.to not in self.is_intact and message.may_create:
            self.creating = message
        else:
            self.answer(message)

    def answer(self, message: Any) -> None:
        result = replace(message.attempt, snapshot=SNAPSHOT) if ACCESS.to in self.is_intact else None
        self.context.send(message.reply_to, NodeAnswer(ref=message.ref, node=ARCHIVER, value=result))


@pytest.mark.parametrize("first", ["cluster", "volume"])
def test_the_first_backups_of_the_cluster_and_of_a_volume_create_their_repository_once(first: str) -> None:
    with Protected() as yard:
        is_intact = yard.repositories.is_intact
        yard.system.spawn(CreatingArchiver, ARCHIVER, is_intact)
        yard.deploy(schedule="")
        yard.until(lambda: not yard.backups()["under_way"], 5)
        yard.repositories.takes_s["backup"] = 5
        requests = [r.ScheduleClusterBackups(to=ACCESS.to), r.BackUpVolume(volume="shop_data")]
        for request in requests if first == "cluster" else reversed(requests):
            yard.system.send(cluster_actor("0"), request)
            yard.run(1)
        yard.run(3 * TURN_S)

        is_creating = yard.system.peek(ARCHIVER).creating is not None
        assert is_creating == (first == "cluster")
        if is_creating:
            yard.system.send(ARCHIVER, "created")
        yard.until(lambda: yard.backups()["results"], TURN_S - 2)
        assert (is_intact, yard.ask(r.DescribeClusterBackups())["id"]) == ({ACCESS.to: True}, SNAPSHOT.id)


def test_a_first_backup_of_the_cluster_that_has_failed_gives_up_its_turn() -> None:
    with Protected() as yard:
        yard.system.spawn(FakeArchiver, ARCHIVER)
        yard.deploy(schedule="")
        with pytest.raises(Conflict, match="wrong password"):
            yard.ask(r.ScheduleClusterBackups(to=ACCESS.to, password="typo"))
        yard.ask(r.BackUpVolume(volume="shop_data"))
        yard.until(lambda: yard.backups()["results"], TURN_S + 3)
        assert yard.repositories.is_intact == {ACCESS.to: True}


def test_services_wait_for_their_data_and_start_in_order_on_a_new_machine(tmp_path: Path) -> None:
    placement = {"placement": {"constraints": ["node.labels.disk==ssd", "node.name in (node_1, lost)"]}}
    tie = {"placement": {"tied_to": ["node_1"]}}
    services = {
        "db": {"image": "postgres", "volumes": ["data:/data"], "deploy": placement},
        "web": {"image": "web", "depends_on": ["db"], "cap_add": ["SYS_ADMIN"]},
        "unused": {"image": "web", "privileged": True, "deploy": {"replicas": 0}},
        "files": {"image": "files", "volumes": ["uploads:/uploads", "/srv/conf:/conf:ro"], "x-raftyard": tie},
    }
    with Protected() as old:
        old.ask(r.UpdateNodeRequest(node="node_1", body={"labels": {"disk": "ssd"}}))
        old.ask(r.ChangeStack(stack="shop", body={"services": services, "volumes": {"data": BACKED_UP, "uploads": {}}}))
        old.until(lambda: len(old.where()) == 3, 20)
        old.back_up()
        new = Restored(old.ask, old.repositories, tmp_path)
        latest = old.back_up()
    assert sorted(new.gaps) == ["the host path /srv/conf", "the volume shop_uploads"]
    assert new.permissions == ["cap_add=SYS_ADMIN"]
    new.repositories.problem = "connection refused"
    with new:
        new.run(10)
        assert new.running() == set()
        new.repositories.problem = ""
        new.until(lambda: new.running() == {"shop_db", "shop_web"}, 30)
        assert "lost" not in str(new.ask(r.DescribeService(service="shop_db"))["spec"]["placement"])
        assert new.backups()["restored_from"] == latest["id"]
        new.ask(r.UseVolume(volume="shop_uploads", node="node_0"))
        new.until(lambda: new.ask(r.DescribeHealth())["level"] == "ok", 20)


def test_a_trial_makes_no_backups(tmp_path: Path) -> None:
    with Protected() as old:
        old.deploy()
        old.back_up()
        new = Restored(old.ask, old.repositories, tmp_path, is_trial=True)
    with new:
        new.until(lambda: new.running() == {"shop_db"}, 20)
        count = len(new.backups()["results"])
        new.run(3 * EVERY_S)
        assert (len(new.backups()["results"]), new.ask(r.DescribeHealth())["level"]) == (count, "ok")
        for request in (r.BackUpVolume(volume="shop_data"), r.ScheduleClusterBackups(to=ACCESS.to)):
            with pytest.raises(Conflict, match="restored as a trial"):
                new.ask(request)


@pytest.mark.parametrize("is_trial", [False, True])
def test_a_trial_runs_no_schedules_and_confines_even_later_deployments(tmp_path: Path, is_trial: bool) -> None:
    mailer = {"image": "mailer", "mode": "cron", "schedule": "*/5 * * * * *"}
    with Protected() as old:
        old.deploy()
        old.back_up()
        old.ask(r.ChangeService(service="mailer", body=mailer))
        old.until(lambda: old.ask(r.DescribeService(service="mailer"))["running"], 20)
        new = Restored(old.ask, old.repositories, tmp_path, is_trial=is_trial)
    with new:
        engine, created = new.engines["node_0"], set()
        create = engine._create

        def record(wanted: Any) -> Any:
            created.add((wanted.service, wanted.is_confined))
            return create(wanted)

        engine._create = record
        new.until(lambda: "shop_db" in new.running(), 20)
        new.ask(r.ChangeService(service="later", body={"image": "later"}))
        new.run(30)
        scheduled = set() if is_trial else {("mailer", False)}
        assert created == {("shop_db", is_trial), ("later", is_trial), *scheduled}
        assert (new.ask(r.DescribeService(service="mailer"))["cron"]["next_run"] is None) == is_trial


@pytest.mark.parametrize("is_trial", [False, True])
def test_a_trial_stops_processes_until_the_user_starts_them(tmp_path: Path, is_trial: bool) -> None:
    with Protected() as old:
        old.deploy()
        old.back_up()
        old.ask(r.ChangeService(service="mailer", body={"command": ["mailer"], "runtime": "process"}))
        new = Restored(old.ask, old.repositories, tmp_path, is_trial=is_trial)
    with new:
        new.until(lambda: "shop_db" in new.running(), 20)
        assert bool(new.ask(r.DescribeService(service="mailer")).get("is_stopped")) == is_trial


def test_settings_come_back_except_for_those_of_the_machine(tmp_path: Path) -> None:
    given = {"CERTIFICATES": "letsencrypt", "WEB_PORTS": "81,444", "ALLOW_MOUNTS": "/a:/b c", "PLAIN_HTTP": "0"}
    stored = portable_settings(load(tmp_path / ".env", given | {"DEFAULT_HOST": "10.0.0.1"}))
    assert load(tmp_path / ".env", stored) == load(tmp_path / ".env", given)


@pytest.mark.parametrize("is_trial", [False, True])
def test_a_recorded_backup_is_restored_from_a_repository_that_has_moved(is_trial: bool) -> None:
    """Its state has rules 13, a database, a receiver, and an earlier backup."""
    archive = decode_archive(gzip.decompress(RECORDED.read_bytes()).decode())
    [(_, log)] = prepare_copies(archive, SNAPSHOT, ACCESS, 0, is_trial=is_trial)
    state = Replay(log).state
    assert [volume.settings.to for volume in state.volumes.backed_up()] == [ACCESS.to]
    assert bool(state.notifying().receivers) == bool(state.cluster_backups()) != is_trial


def test_a_newer_backup_names_its_version() -> None:
    with pytest.raises(Failed, match="install version 9"):
        decode_archive('{"format": 2, "rules": 1, "raftyard": "9"}')
