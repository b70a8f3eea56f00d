"""A token for one stack takes nothing that belongs to others, and leaves what an administrator has set as it is."""

from typing import Any

import msgspec
import pytest
from control_loop import choose_command

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.runtimes.interface import DesiredReplica, EngineRefused, ReplicaKey
from raftyard.actors.runtimes.resource_names import check_cluster
from raftyard.actors.state.access import owners
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.specs.containers import Mount, Network
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.owners import OwnerRecord


class Log:
    """Methods return why a command is refused, or nothing."""

    def __init__(self, rules: int = c.RULES) -> None:
        self.state = ClusterState()
        self.follow(rules)

    def follow(self, rules: int) -> None:
        self.add(c.PassTime(clock_ms=1, term=1, rules=rules))

    def add(self, command: c.Command, token: str = "") -> str:
        command = c.Authored(author="ci", command=command, stacks=(token,)) if token else command
        outcome = self.state.apply(self.state.applied_index + 1, 1, command)
        self.state.restore(self.state.snapshot())
        return "" if outcome.ok else outcome.reason

    def deploy(self, stack: str, document: dict[str, Any], *, as_admin: bool = False) -> str:
        command = c.PutStack(name=stack, services=read_stack(stack, document).services)
        return self.add(command, "" if as_admin else stack)

    def engine_has(self, *volumes: str) -> None:
        self.state.volume_table().record_found_volumes("engine", volumes)


def with_volume(name: str, definition: Any = None, **app: Any) -> dict[str, Any]:
    return {
        "services": {"app": {"image": "app", "volumes": [f"{name}:/data"]} | app},
        "volumes": {name: definition},
    }


def refusal(what: str, stack: str) -> str:
    return f"this token may not use {what}, which does not belong to stack {stack}"


@pytest.mark.parametrize("is_upgraded", [False, True])
@pytest.mark.parametrize("is_removed", [False, True])
@pytest.mark.parametrize("step", [1, -1])
def test_a_volume_belongs_to_the_first_stack_that_declares_it(step: int, is_removed: bool, is_upgraded: bool) -> None:
    (owner, volume), (other, similar) = [("blog", "test_data"), ("blog_test", "data")][::step]
    log = Log(8 if is_upgraded else c.RULES)
    assert not log.deploy(owner, with_volume(volume))
    log.engine_has("blog_test_data")
    if is_removed:
        assert not log.add(c.RemoveStack(name=owner), owner)
    log.follow(c.RULES)

    assert log.deploy(other, with_volume(similar)) == refusal("volume blog_test_data", other)
    assert f"belongs to stack {owner}; rename it" in log.deploy(other, with_volume(similar), as_admin=True)
    assert not log.deploy(other, with_volume(similar, {"name": "blog_test_data"}), as_admin=True)
    assert not log.deploy(owner, with_volume(volume))


def test_pre_start_steps_have_the_limits_of_the_token() -> None:
    log = Log()
    assert not log.deploy("shop", with_volume("data", pre_start=[{"image": "busybox", "user": "root"}]))
    for key, value in (("privileged", True), ("pid", "host"), ("cap_add", ["SYS_ADMIN"])):
        assert "shop_app-pre_start-0" in log.deploy("shop", with_volume("data", pre_start=[{key: value}]))


def test_the_name_of_a_deleted_volume_is_free_again() -> None:
    log = Log()
    log.deploy("blog", with_volume("test_data"))
    log.add(c.RemoveStack(name="blog"))
    assert not log.deploy("blog_test", with_volume("data"))
    assert log.deploy("blog", with_volume("test_data")) == refusal("volume blog_test_data", "blog")


def test_a_volume_of_a_driver_keeps_its_owner_because_no_engine_lists_it() -> None:
    log = Log()
    log.deploy("blog", with_volume("test_data", {"driver": "rclone"}), as_admin=True)
    log.add(c.RemoveStack(name="blog"))
    assert log.deploy("blog_test", with_volume("data")) == refusal("volume blog_test_data", "blog_test")


@pytest.mark.parametrize("volume", ["data", "dir-data"])
def test_an_administrator_gives_a_volume_without_an_owner_to_a_stack(volume: str) -> None:
    log = Log()
    log.engine_has(f"shop_{volume}")
    assert log.deploy("shop", with_volume(volume)) == refusal(f"volume shop_{volume}", "shop")
    assert not log.deploy("shop", with_volume(volume), as_admin=True)
    assert not log.add(c.RemoveStack(name="shop"), "shop")
    assert not log.deploy("shop", with_volume(volume))


def test_the_volumes_of_all_slots_belong_to_their_stack() -> None:
    log = Log()
    spec = ServiceSpec(image="db", volumes=(Mount(source="{{.Task.Slot}}_data", target="/data"),))
    log.add(c.PutStack(name="shop", services=(("shop_db", spec),)))
    assert log.deploy("shop_12", with_volume("data")) == refusal("volume shop_12_data", "shop_12")
    assert not log.deploy("shop_a", with_volume("data"))


def test_a_service_that_joins_the_network_of_a_stack_does_not_take_it() -> None:
    log = Log()
    log.deploy("shop", with_volume("data"))
    log.add(c.PutService(name="monitor", spec=ServiceSpec(networks={"shop_default": Network(external=True)})))
    assert not log.deploy("shop", with_volume("data", image="app:2"))
    assert not log.add(c.RemoveStack(name="shop"), "shop")
    assert not log.deploy("shop", with_volume("data"))


def test_older_rules_still_go_by_names() -> None:
    log = Log(8)
    log.deploy("shop_db", with_volume("data"))
    for volume in ("db_data", "db_new"):
        assert log.deploy("shop", with_volume(volume)) == refusal(f"volume shop_{volume}", "shop")
    log.engine_has("shop_data")
    assert not log.deploy("shop", with_volume("data"))


@pytest.mark.slow
def test_other_services_are_not_examined_for_each_new_name(monkeypatch: pytest.MonkeyPatch) -> None:
    """Every node does this while it applies the log, which other changes wait for."""
    log, examined, usual = Log(), [], owners.names_of
    log.add(c.PutStack(name="blog", services=tuple((f"blog_{i}", ServiceSpec()) for i in range(100))))
    monkeypatch.setattr(owners, "names_of", lambda *service: examined.append(1) or usual(*service))
    specs = [ServiceSpec(volumes=(Mount(source=f"v{i}", target="/data"),)) for i in range(50)]
    assert not log.add(
        c.PutStack(name="shop", services=tuple((f"shop_{i}", one) for i, one in enumerate(specs))), "shop"
    )
    assert len(examined) <= 3 * 150


def test_a_stored_owner_can_be_read() -> None:
    stored = b"\x94\xa6volume\xa9shop_data\xa4shop\xc2"
    assert msgspec.msgpack.decode(stored, type=OwnerRecord) == OwnerRecord(
        kind="volume", name="shop_data", stack="shop"
    )


@pytest.mark.parametrize(
    ("asking", "created_in", "created_for", "is_refused"),
    [
        ("0", "prod:7", "shop", True),
        ("prod:7", "0", "shop", True),
        ("prod:9", "prod:7", "shop", False),
        ("prod:7", "0", "blog", False),
        ("prod:7", "0", "", False),
    ],
)
def test_an_engine_refuses_the_volume_of_another_cluster(asking, created_in, created_for, is_refused) -> None:
    replica = {
        "kind": "container",
        "node": "n",
        "service": "shop_db",
        "slot": 1,
        "version": 1,
        "stack": "shop",
    }
    wanted = DesiredReplica(key=ReplicaKey("home", asking, 1), spec=ServiceSpec(), image="", digest="", **replica)
    if is_refused:
        with pytest.raises(EngineRefused, match="shop_data_prod belongs to a stack of another cluster"):
            check_cluster("volume", "shop_data_prod", wanted, created_in, created_for)
    else:
        check_cluster("volume", "shop_data_prod", wanted, created_in, created_for)


def backup(**settings: Any) -> dict[str, Any]:
    return {"x-raftyard": {"backup": {"to": "/srv/backups", "password": "some-words"} | settings}}


def test_backups_stay_whatever_a_token_does() -> None:
    log = Log()
    log.deploy("shop", with_volume("data", backup()), as_admin=True)
    assert not log.deploy("shop", with_volume("data", backup(), image="app:2"))
    assert not log.deploy("shop", with_volume("data", backup(password="<hidden>"), image="app:3"))
    for refused in (
        log.deploy("shop", with_volume("data")),
        log.deploy("shop", with_volume("data", backup(), volumes=[])),
        log.deploy("shop", {"services": {"other": {"image": "app"}}}),
        log.add(c.RemoveService(name="shop_app"), "shop"),
        log.add(c.RemoveStack(name="shop"), "shop"),
    ):
        assert refused.startswith("shop_app has backups of data, and removing that needs the right admin")
    for changed in ({"to": "/srv/other"}, {"password": "mine"}, {"keep": {"last": 1}}):
        assert "with other settings than before" in log.deploy("shop", with_volume("data", backup(**changed)))
    assert log.state.service("shop_app").spec.backups[0].password == "some-words"


def test_a_token_can_add_a_service_to_a_volume_with_backups() -> None:
    log, document = Log(), with_volume("data", backup())
    log.deploy("shop", document, as_admin=True)
    document["services"]["admin"] = document["services"]["app"]
    assert not log.deploy("shop", document)
    assert log.state.service("shop_admin").spec.backups


@pytest.mark.parametrize(
    ("part", "allows_new_image"),
    [
        ({"ports": ["80:8000"]}, True),
        ({"container_name": "shop"}, True),
        ({"volumes": ["/srv/shop:/data", "/etc/ssl/certs:/certs:ro"]}, True),
        ({"network_mode": "host"}, True),
        ({"cap_add": ["net_admin"], "devices": ["/dev/net/tun"]}, True),
        ({"x-raftyard": {"priority": 90}}, True),
        ({"privileged": True}, False),
        ({"pid": "host"}, False),
        ({"cap_add": ["SYS_ADMIN"]}, False),
        ({"volumes": ["/var/run/docker.sock:/var/run/docker.sock:ro"]}, False),
        ({"volumes": ["/:/host:ro"]}, False),
        ({"x-raftyard": {"runtime": "process"}, "command": "serve"}, False),
    ],
)
def test_what_an_administrator_has_set_can_only_stay(part: dict[str, Any], allows_new_image: bool) -> None:
    log, plain = Log(), {"image": "app"}
    assert not log.deploy("shop", {"services": {"app": plain | part, "web": plain}}, as_admin=True)

    def deploy(**services: Any) -> str:
        return log.deploy("shop", {"services": services})

    assert not deploy(app=plain | part, web={"image": "app:2"})
    assert "removing that needs the right admin" in deploy(app=plain, web=plain)
    assert "which needs the right admin" in deploy(app=plain, web=plain | part)
    refused = deploy(app={"image": "app:2"} | part, web=plain)
    assert not refused if allows_new_image else "changing its replicas needs the right admin" in refused


def test_a_service_cannot_join_another_one_in_the_network_of_the_machine() -> None:
    log, services = Log(), {"app": {"image": "app", "network_mode": "host"}}
    log.deploy("shop", {"services": services}, as_admin=True)
    services["guest"] = {"image": "app", "network_mode": "service:app"}
    assert "shop_guest has the network mode service:shop_app" in log.deploy("shop", {"services": services})


def test_a_token_can_bring_back_a_service_on_which_others_depend() -> None:
    log, document = (
        Log(),
        {"services": {"db": {"image": "db"}, "web": {"image": "web", "depends_on": ["db"]}}},
    )
    log.deploy("shop", document)
    assert not log.add(c.RemoveService(name="shop_db"), "shop")
    assert not log.deploy("shop", document)


def with_domain(**settings: Any) -> dict[str, Any]:
    return {"services": {"app": {"image": "app", "x-raftyard": {"domains": [{"name": "shop.test"} | settings]}}}}


@pytest.mark.slow
def test_only_an_administrator_changes_the_guard_that_an_administrator_has_set() -> None:
    log, guard = Log(), {"password": ["ops:sesame"], "allow": ["10.0.0.0/8"]}
    assert not log.deploy("shop", with_domain(**guard), as_admin=True)
    assert not log.deploy("shop", with_domain(**guard, sticky=True))
    assert not log.deploy("shop", with_domain(**guard | {"password": ["ops:<hidden>"]}))
    for change in ({"password": ["ops:mine"]}, {"allow": ["0.0.0.0/0"]}, {"path": "/admin"}):
        assert "has restricted who may visit shop.test of shop_app" in log.deploy("shop", with_domain(**guard | change))
    assert "has restricted who may visit" in log.deploy("shop", with_domain())
    assert "has restricted who may visit" in log.add(c.RemoveStack(name="shop"), "shop")


def test_a_token_changes_and_removes_its_own_guards() -> None:
    log = Log()
    assert not log.deploy("shop", with_domain(allow=["10.0.0.0/8"]))
    assert not log.deploy("shop", with_domain(allow=["10.0.0.0/8"], sticky=True), as_admin=True)
    assert not log.deploy("shop", with_domain(allow=["10.1.0.0/16"]))
    assert not log.deploy("shop", with_domain())


@pytest.mark.parametrize("as_admin", [False, True])
def test_a_guard_keeps_its_owner_if_a_rollback_skips_its_release(as_admin: bool) -> None:
    log, release = Log(), with_domain(allow=["10.0.0.0/8"])
    release["services"]["app"]["image"] = "app:2"
    assert not log.deploy("shop", with_domain())
    assert not log.deploy("shop", release, as_admin=as_admin)
    assert not log.add(c.RemoveStack(name="shop"))
    assert not log.add(choose_command(log.state, c.RollBackStack(name="shop")))
    assert log.state.service("shop_app").spec.image == "app"
    assert ("has restricted who may visit" in log.deploy("shop", with_domain())) == as_admin


def test_a_wildcard_cannot_cover_the_domain_of_another_stack() -> None:
    log = Log()
    log.deploy("blog", with_domain(name="blog.example.com"))
    assert log.deploy("shop", with_domain(name="*.example.com")) == refusal("domain *.example.com", "shop")


def test_a_token_can_replace_a_read_only_file_of_the_host_by_a_config_but_not_drop_it() -> None:
    app, log = {"image": "app"}, Log()
    assert not log.deploy("shop", {"services": {"app": app | {"volumes": ["/srv/shop/a.conf:/a:ro"]}}}, as_admin=True)
    assert "needs the right admin" in log.deploy("shop", {"services": {"app": app}})
    sent = app | {"configs": [{"source": "a", "target": "/a"}]}
    assert not log.deploy("shop", {"services": {"app": sent}, "configs": {"a": {"content": "edited"}}})
