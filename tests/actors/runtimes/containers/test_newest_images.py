"""Which image a name means, which of them are removed, and which stay, for each kind of image store."""

import time
from pathlib import Path
from typing import Any

import pytest
from image_store import KINDS, ImageStore, Registry, digest

from raftyard.actors.runtimes.containers.client.api import EngineFailure
from raftyard.actors.runtimes.containers.images import store
from raftyard.actors.runtimes.containers.images.names import build_mark
from raftyard.actors.runtimes.containers.images.store import Images
from raftyard.actors.runtimes.interface import EngineRefused, WantedImage
from raftyard.actors.state.specs.containers import EngineOptions
from raftyard.actors.state.specs.service import ServiceSpec

APP = "registry.example/app:1"
DAILY = EngineOptions(pull_interval_s=86_400)


class Machine:
    """An engine with its images, and the part of Raftyard that manages them."""

    def __init__(self, kind: str, folder: Path, registry: Registry) -> None:
        self.store = ImageStore(kind, registry)
        self.images = Images(self.store, folder / "images.json")  # type: ignore[arg-type]

    def pin(self, image: str, name: str = "", pinned: str = "", **spec: Any) -> str:
        return self.images.pin(ServiceSpec(image=image, **spec), lambda progress: None, name, pinned)

    def newest(self, pinned: str, image: str = APP, **spec: Any) -> str:
        return self.images.newest(ServiceSpec(image=image, **spec), lambda progress: None, pinned)


@pytest.fixture
def registry() -> Registry:
    registry = Registry()
    registry.images[APP] = "one"
    return registry


@pytest.fixture(params=KINDS)
def machine(request: pytest.FixtureRequest, tmp_path: Path, registry: Registry) -> Machine:
    return Machine(request.param, tmp_path / "first", registry)


@pytest.fixture
def other(machine: Machine, tmp_path: Path, registry: Registry) -> Machine:
    return Machine(machine.store.kind, tmp_path / "second", registry)


def test_an_image_that_was_pulled_by_its_digest_is_removed(machine: Machine) -> None:
    machine.pin(f"registry.example/app@{digest('one')}")
    machine.images.prune(frozenset())
    assert machine.store.contents() == set()


def test_the_image_that_a_tag_meant_before_is_removed(machine: Machine, registry: Registry) -> None:
    machine.pin(APP)
    registry.images[APP] = "two"
    pinned = machine.pin(APP, pull_policy="always")
    machine.images.prune(frozenset({pinned}))
    assert machine.store.contents() == {"two"}
    machine.images.prune(frozenset())
    assert machine.store.contents() == set()


def test_the_image_for_a_rollback_stays(machine: Machine, registry: Registry) -> None:
    before = machine.pin(APP)
    registry.images[APP] = "two"
    pinned = machine.pin(APP, pull_policy="always")
    machine.images.prune(frozenset({before, pinned}))
    assert machine.store.contents() == {"one", "two"}


@pytest.mark.parametrize("pinned", ["sha256:there", "app@sha256:there"])
def test_an_image_that_another_machine_has_under_another_id_is_found_and_removed(machine: Machine, pinned: str) -> None:
    machine.store.give_name("app:old", "content")
    id = machine.store.inspect_image("app:old")["Id"]
    machine.store.names.clear()
    machine.store.dangling["content"] = None
    machine.images.received("sha256:there", WantedImage(image=pinned, name="app", pinned=pinned), id)
    assert machine.images.pin(ServiceSpec(image=pinned, pull_policy="never"), lambda _: None) == id
    assert machine.images.volumes(pinned) == ()
    machine.images.prune(frozenset({pinned}))
    assert machine.store.contents() == {"content"}
    machine.images.prune(frozenset())
    assert machine.store.contents() == set()


def test_an_image_that_a_container_uses_is_removed_later(machine: Machine) -> None:
    machine.pin(APP)
    machine.store.in_use = {"one"}
    machine.images.prune(frozenset())
    assert machine.store.contents() == {"one"}
    machine.store.in_use = set()
    machine.images.prune(frozenset())
    assert machine.store.contents() == set()


def test_images_that_the_user_pulled_stay(machine: Machine, registry: Registry) -> None:
    machine.store.give_name("registry.example/other:1", "other")
    machine.store.give_name(APP, "one")
    machine.pin(APP)
    machine.pin("registry.example/other:1")
    machine.images.prune(frozenset())
    assert machine.store.contents() == {"one", "other"}


def test_a_name_that_the_user_gave_to_an_image_that_was_also_pulled_here_stays(machine: Machine) -> None:
    machine.pin(APP)
    machine.store.give_name("mine:1", "one")
    machine.images.prune(frozenset())
    assert [name for name in machine.store.names if "@" not in name] == ["mine:1"]


def test_a_newer_image_that_the_user_pulled_under_the_same_name_stays(machine: Machine) -> None:
    machine.pin(APP)
    machine.store.give_name(APP, "pulled by the user")
    machine.images.prune(frozenset())
    assert machine.store.contents() == {"pulled by the user"}


def test_old_builds_are_removed_and_the_last_one_stays(machine: Machine) -> None:
    for content in ("one", "two"):
        machine.store.build("shop-web:latest", content, {"com.docker.compose.project": "shop"})
        pinned = machine.pin("shop-web")
    machine.images.prune(frozenset({pinned}))
    assert machine.store.contents() == {"two"}
    machine.images.prune(frozenset())
    assert machine.store.contents() == {"two"}


def deploy_build(machine: Machine, tag: str, content: str) -> str:
    machine.store.build(tag, content)
    return machine.pin(tag, force_update=build_mark(machine.store.inspect_image(tag)))


@pytest.mark.parametrize("tag", ["app:{}", "app:latest"])
def test_builds_of_earlier_releases_are_removed_unless_they_are_needed(machine: Machine, tag: str) -> None:
    pinned = [deploy_build(machine, tag.format(release), release) for release in ("8", "9", "10")]
    machine.images.prune(frozenset(pinned[1:]))
    assert machine.store.contents() == {"9", "10"}
    machine.images.prune(frozenset())
    assert machine.store.contents() == {"10"}


def test_tags_that_the_user_has_set_stay_among_those_of_builds(machine: Machine) -> None:
    deploy_build(machine, "app:1", "one")
    machine.store.give_name("app:good", "one")
    machine.pin("app:good")
    deploy_build(machine, "app:2", "two")
    machine.store.give_name("app:2", "the user's")
    deploy_build(machine, "app:3", "three")
    machine.images.prune(frozenset())
    assert machine.store.contents() == {"one", "the user's", "three"}


def test_the_stored_list_of_builds_stays_readable(machine: Machine, tmp_path: Path) -> None:
    machine.store.give_name("app:9", "old")
    id = machine.store.inspect_image("app:9")["Id"]
    (tmp_path / "first").mkdir()
    (tmp_path / "first/images-builds.json").write_text(f'{{"app:9":"{id}","app:10":"sha256:0"}}')
    machine.images.prune(frozenset())
    assert machine.store.contents() == set()


def test_an_unnamed_image_that_the_user_built_stays_as_it_would_without_raftyard(machine: Machine) -> None:
    machine.store.build("own:1", "one")
    machine.pin("own:1")
    machine.store.build("own:1", "two")
    machine.images.prune(frozenset())
    assert machine.store.contents() == ({"two"} if machine.store.has_containerd_store else {"one", "two"})


def test_with_the_policy_always_the_registry_says_which_image_is_newest(machine: Machine, registry: Registry) -> None:
    pinned = machine.pin(APP)
    assert machine.newest(pinned, pull_policy="always") == pinned
    registry.images[APP] = "two"
    assert machine.newest(pinned) == pinned, "the registry is not asked"
    newer = machine.newest(pinned, pull_policy="always")
    assert newer == f"registry.example/app@{digest('two')}"
    assert machine.newest(newer, pull_policy="always") == newer


def test_an_image_that_the_user_pulled_or_built_is_newer(machine: Machine) -> None:
    pinned = machine.pin(APP)
    machine.store.give_name(APP, "two")
    newer = machine.newest(pinned)
    assert newer != pinned
    assert machine.newest(newer) == newer
    machine.store.give_name(APP, "one")
    assert machine.newest(newer) == pinned, "an older one is a change as well"


def test_a_build_with_the_same_result_is_not_newer(tmp_path: Path, registry: Registry) -> None:
    machine = Machine("containerd", tmp_path, registry)
    machine.store.build("shop-web:latest", "one, build 1")
    pinned = machine.pin("shop-web")
    machine.store.build("shop-web:latest", "one, build 2")
    assert machine.newest(pinned, "shop-web") == pinned
    machine.store.build("shop-web:latest", "two, build 3")
    assert machine.newest(pinned, "shop-web") != pinned


def test_a_name_that_the_user_removed_is_pulled_again(machine: Machine, registry: Registry) -> None:
    pinned = machine.pin(APP)
    machine.store.in_use = set()
    del machine.store.names[APP]
    machine.store.dangling["one"] = None
    registry.images[APP] = "two"
    assert machine.newest(pinned) == f"registry.example/app@{digest('two')}"


def test_an_outdated_name_on_another_machine_is_not_newer(machine: Machine, other: Machine, registry: Registry) -> None:
    other.store.give_name(APP, "outdated")
    pinned = machine.pin(APP)
    assert other.pin(pinned, APP, pinned) == pinned
    assert other.newest(pinned) == pinned
    other.store.give_name(APP, "two")
    assert other.newest(pinned) != pinned


def test_a_machine_that_has_the_image_without_its_name_knows_nothing_newer(
    machine: Machine, other: Machine, registry: Registry
) -> None:
    pinned = machine.pin(APP)
    assert other.pin(pinned, APP, pinned) == pinned
    registry.images[APP] = "two"
    assert other.newest(pinned) == pinned
    assert "two" not in other.store.contents()


def test_an_image_that_was_built_on_each_machine_is_only_newer_where_it_was_built_again(
    machine: Machine, other: Machine
) -> None:
    machine.store.build("own:1", "built here")
    other.store.build("own:1", "built there")
    pinned = machine.pin("own:1", pull_policy="never")
    other.pin("own:1", "own:1", pinned, pull_policy="never")
    assert other.newest(pinned, "own:1", pull_policy="never") == pinned
    other.store.build("own:1", "built there again")
    assert other.newest(pinned, "own:1", pull_policy="never") != pinned


def test_while_the_registry_is_unavailable_only_local_images_count_as_newer(
    machine: Machine, registry: Registry
) -> None:
    pinned = machine.pin(APP)
    registry.is_there = False
    with pytest.raises(EngineRefused, match=r"registry.example/app:1 cannot be pulled: .*refused"):
        machine.newest(pinned, pull_policy="always")
    machine.store.give_name(APP, "two")
    assert machine.newest(pinned, pull_policy="always") != pinned


def test_an_image_that_exists_only_on_this_machine_needs_no_registry(tmp_path: Path, registry: Registry) -> None:
    machine = Machine("classic", tmp_path, registry)
    machine.store.build("own:1", "one")
    pinned = machine.pin("own:1")
    assert machine.newest(pinned, "own:1", pull_policy="always") == pinned


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ({"errorDetail": {"message": "rate limit"}}, "rate limit"),
        ({"error": "denied"}, "denied"),
        ({"error": "denied", "errorDetail": {"message": "denied: login"}}, "denied: login"),
        ({"errorDetail": {}}, "the engine does not say why"),
    ],
)
def test_a_pull_has_failed_whichever_way_the_engine_says_so(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, line: dict[str, Any], reason: str
) -> None:
    monkeypatch.setattr(machine.store, "pull", lambda *_, **__: iter([line]))
    with pytest.raises(EngineRefused, match=f"cannot be pulled: {reason}$"):
        machine.pin(APP)


def test_a_rollback_needs_no_registry(machine: Machine, registry: Registry) -> None:
    before = machine.pin(APP)
    registry.images[APP] = "two"
    machine.pin(APP, pull_policy="always")
    registry.is_there = False
    found = machine.pin(before, APP, before)
    assert machine.store.content_of(found) == "one"


def test_only_a_pull_proves_that_a_registry_has_a_digest(machine: Machine) -> None:
    machine.store.build("built:1", "two")
    pulled, built = machine.pin(APP), machine.pin("built:1")
    assert not machine.images.find(pulled, "").may_be_local
    assert built.startswith("sha256:") != machine.images.find(built, "").may_be_local


@pytest.mark.parametrize("name", ["postgres:15", APP])
@pytest.mark.parametrize("api", ["1.51", "1.53"])
def test_an_image_that_the_user_pulled_is_pinned_by_its_digest(machine: Machine, name: str, api: str) -> None:
    machine.store.newest_api, machine.store.registry.images[name] = api, "one"
    list(machine.store.pull(*name.split(":")))
    assert machine.pin(name) == f"{name.partition(':')[0]}@{digest('one')}"


def test_the_newest_docker_tells_builds_from_pulls_whatever_their_names(tmp_path: Path, registry: Registry) -> None:
    machine = Machine("containerd", tmp_path, registry)
    machine.store.newest_api = "1.53"
    list(machine.store.pull(*APP.split(":")))
    assert "@" in machine.pin(APP, force_update=build_mark(machine.store.inspect_image(APP))), "as with --no-build"
    machine.store.build(APP, "two")
    assert machine.pin(APP) == digest("two")


def test_a_replica_of_an_older_version_keeps_its_image(tmp_path: Path, registry: Registry) -> None:
    machine, pinned = Machine("containerd", tmp_path, registry), f"shop-web@{digest('one')}"
    machine.store.build("shop-web:latest", "one")
    machine.images.hold_images_of([{"ImageID": digest("one")}])
    machine.store.build("shop-web:latest", "two")
    machine.images.prune(frozenset({pinned}))
    assert machine.pin(pinned, "shop-web", pinned) == digest("one")
    machine.images.prune(frozenset())
    assert machine.store.contents() == {"two"}


def test_an_image_that_stands_in_for_the_pinned_one_is_kept_with_it(machine: Machine) -> None:
    machine.store.build("own:1", "for this processor")
    machine.pin("own:1", "own:1", "sha256:there", pull_policy="never")
    machine.store.build("own:1", "never deployed")
    machine.images.prune(frozenset({"sha256:there"}))
    assert "for this processor" in machine.store.contents()


def test_the_stored_list_of_holds_stays_readable(tmp_path: Path, registry: Registry) -> None:
    machine = Machine("containerd", tmp_path, registry)
    for content in ("one", "two"):
        machine.store.give_name(f"raftyard-kept:{digest(content)[7:19]}", content)
    (tmp_path / "images-holds.json").write_text(f'{{"{digest("one")}":["sha256:1"],"{digest("two")}":["sha256:2"]}}')
    machine.images.prune(frozenset({"sha256:2"}))
    assert machine.store.contents() == {"two"}


def test_an_image_that_cannot_be_held_is_still_pinned(tmp_path: Path, registry: Registry, caplog: Any) -> None:
    def refuse(*_: str) -> None:
        raise EngineFailure(500, "no space left on device")

    machine = Machine("containerd", tmp_path, registry)
    machine.store.tag = refuse
    assert machine.pin(APP) == f"registry.example/app@{digest('one')}"
    assert "cannot be kept for rollbacks" in caplog.text


def test_the_registry_is_asked_once_a_pull_interval_has_passed(
    machine: Machine, registry: Registry, monkeypatch: pytest.MonkeyPatch
) -> None:
    first = machine.pin(APP, engine_options=DAILY)
    registry.images[APP] = "two"
    assert machine.newest(first, engine_options=DAILY) == first

    tomorrow_s = time.time() + 86_401
    monkeypatch.setattr(time, "time", lambda: tomorrow_s)
    second = machine.newest(first, engine_options=DAILY)
    assert second.endswith(digest("two"))

    registry.images[APP] = "three"
    assert machine.newest(second, engine_options=DAILY) == second


def test_a_pull_interval_replaces_an_image_of_unknown_age(machine: Machine, registry: Registry) -> None:
    machine.pin(APP)
    registry.images[APP] = "two"

    assert machine.pin(APP, engine_options=DAILY).endswith(digest("two"))


def test_a_pull_interval_begins_at_the_first_tag_time_that_was_seen(
    machine: Machine, registry: Registry, monkeypatch: pytest.MonkeyPatch
) -> None:
    first = machine.pin(APP)
    registry.images[APP] = "two"
    monkeypatch.setattr(store, "read_last_tag_s", lambda _: time.time())  # as if each hold renewed it
    assert machine.newest(first, engine_options=DAILY) == first

    tomorrow_s = time.time() + 86_401
    monkeypatch.setattr(time, "time", lambda: tomorrow_s)
    assert machine.newest(first, engine_options=DAILY).endswith(digest("two"))


def test_a_pull_interval_keeps_an_image_that_was_made_here(tmp_path: Path, registry: Registry) -> None:
    machine = Machine(KINDS[0], tmp_path, registry)
    machine.store.give_name(APP, "built")

    build = machine.pin(APP, engine_options=DAILY)

    assert machine.newest(build, engine_options=DAILY) == build
    assert machine.store.contents() == {"built"}
