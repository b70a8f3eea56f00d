"""The anonymous volumes below a volume are backed up and restored with it, by the real restic."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from engine_case import ENGINES, HOME, ask_engine, clear, engine_socket, output, wanted
from msgspec.structs import replace
from restic_case import DATA, RESTIC, repository_in, task

from raftyard.actors.runtimes.containers.access.policy import Policy
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import EngineConflict, EngineRefused
from raftyard.actors.runtimes.restic import restore
from raftyard.actors.state.specs.backups import Keep
from raftyard.actors.state.specs.containers import Mount
from raftyard.actors.state.values.volume_backups import AnonymousPath, ReplicaMount

pytestmark = [pytest.mark.engines, pytest.mark.skipif(RESTIC is None, reason="apt-get install restic")]
LONG = pytest.mark.release("long-engine-tests")
PATH = "/data/old orders+*"
BELOW = AnonymousPath(service="shop_web", path=PATH, is_below=True)
WEB = ReplicaMount(service="shop_web", number=0, slot=1, target="/data")


class Shop:
    """A service with the volume `data`, and an anonymous volume below it."""

    def __init__(self, containers: DockerRuntime, folder: Path) -> None:
        self._containers, self.to = containers, repository_in(folder)
        self.mount = WEB

    def run(self, script: str) -> list[str]:
        replica = wanted(1, "sh", "-c", script, kind="container", image="busybox:1", volumes=(DATA, Mount(target=PATH)))
        id = self._containers.create(replace(replica, service=self.mount.service, number=self.mount.number))
        lines = output(self._containers, id)
        self._containers.remove(id)
        return lines

    def write(self, text: str) -> None:
        self.run(f"echo {text} >/data/own && echo {text} >'{PATH}/{text}' && chown 999 '{PATH}'")

    def read(self) -> list[str]:
        return self.run(f"cat /data/own '{PATH}'/*; ls -A '{PATH}'; stat -c %u '{PATH}'")

    def lose_data(self) -> None:
        self._containers.volumes.remove("shop_data")
        self.lose_anonymous_volume()

    def lose_anonymous_volume(self) -> None:
        self._containers.volumes.remove_unused(tuple(volume.name for volume in self._containers.volumes.unused()))

    def carry_out(self, kind: str, **settings):
        settings = {"cluster": "0", "anonymous": (BELOW,), "mounts": (self.mount,), "may_pause": True} | settings
        return self._containers.volumes.back_up(task(kind, self.to, **settings))


@pytest.fixture(params=ENGINES)
def shop(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Shop]:
    containers = DockerRuntime(engine_socket(request.param), HOME, tmp_path, Policy(mounts=(str(tmp_path),)))
    yield Shop(containers, tmp_path)
    clear(containers)
    ask_engine(engine_socket(request.param), "volume", "rm", "--force", "shop_data")  # A restore gives it no labels.


def test_a_new_host_gets_the_anonymous_volume_even_for_a_renamed_service(shop: Shop) -> None:
    shop.write("first")
    made = shop.carry_out("backup")[-1]
    assert (made.lacks, made.no_copy_reason) == ((), "")
    shop.lose_data()
    shop.mount = replace(WEB, service="shop_site", number=7)

    shop.carry_out("restore", snapshot=made.id)

    assert shop.read() == ["first", "first", "first", "999"]


@LONG
def test_keep_spares_the_last_backup_before_the_anonymous_volume_was_created_again(shop: Shop) -> None:
    shop.write("first")
    first = shop.carry_out("backup")[-1]
    shop.lose_anonymous_volume()
    shop.write("second")
    shop.carry_out("backup")

    *earlier, _ = shop.carry_out("backup", keep=Keep(last=1))

    assert earlier[1:] == [first]


def test_a_backup_does_not_create_the_directory_of_a_repository_that_is_away(shop: Shop) -> None:
    shop.to.rename(shop.to.with_name("away"))
    with pytest.raises(EngineRefused, match="^the repository has disappeared"):
        shop.carry_out("backup", is_first=False)
    assert not shop.to.exists()


@LONG
def test_a_backup_of_version_0_10_is_restored(shop: Shop, tmp_path: Path) -> None:
    shop.to = repository_in(tmp_path / "backups", "recorded_nested_volume.tar.gz")

    shop.carry_out("restore", snapshot=shop.carry_out("list")[-1].id)

    assert shop.read() == ["first", "first", "first", "999"]


@LONG
@pytest.mark.parametrize("may_pause", [True, False])
def test_a_restore_replaces_both_volumes_and_can_be_undone(shop: Shop, may_pause: bool) -> None:
    shop.write("first")
    first = shop.carry_out("backup", may_pause=may_pause)[-1]
    shop.write("second")

    replaced = shop.carry_out("restore", snapshot=first.id, may_pause=may_pause)[-1]
    assert shop.read() == ["first", "first", "first", "999"]
    shop.carry_out("restore", snapshot=replaced.id, accepts_loss=True)
    assert shop.read() == ["second", "first", "second", "first", "second", "999"]


@LONG
def test_a_restore_that_has_replaced_one_volume_is_continued(shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail_at_the_volume(repository, directory: str, what: str, step: str) -> str:
        if (directory, step) == ("/data", "replace_data"):
            raise EngineRefused("the power has failed")
        return run_step(repository, directory, what, step)

    shop.write("first")
    made = shop.carry_out("backup")[-1]
    shop.write("second")
    run_step = restore._run_step
    monkeypatch.setattr(restore, "_run_step", fail_at_the_volume)
    with pytest.raises(EngineConflict, match="incomplete until"):
        shop.carry_out("restore", snapshot=made.id, accepts_loss=True)
    monkeypatch.undo()

    shop.carry_out("restore", snapshot="not looked up")

    assert shop.read() == ["first", "first", "first", "999"]


@LONG
def test_a_backup_that_lacks_the_anonymous_volume_says_so_and_leaves_it_alone(shop: Shop) -> None:
    shop.write("first")
    made = shop.carry_out("backup", mounts=())[-1]  # A leader with 0.9.0 sends none.
    assert made.lacks == (PATH,)
    shop.write("second")

    shop.carry_out("restore", snapshot=made.id, accepts_loss=True)

    assert shop.read() == ["first", "first", "second", "first", "second", "999"]


@LONG
def test_files_that_no_service_would_see_are_not_dropped_without_consent(shop: Shop) -> None:
    shop.write("first")
    made = shop.carry_out("backup")[-1]
    shop.write("second")
    moved = (replace(WEB, target=PATH),)

    with pytest.raises(EngineRefused, match="no service mounts shop_data above that path"):
        shop.carry_out("restore", snapshot=made.id, mounts=moved)
    assert shop.read()[0] == "second"
    shop.carry_out("restore", snapshot=made.id, mounts=moved, accepts_loss=True)
    assert shop.run("cat /data/own; ls -A /data") == ["first", "old orders+*", "own"]
