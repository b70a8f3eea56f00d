"""How volumes with `o: bind` and mounts with `create_host_path: false` are read, written and compared."""

from typing import Any

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.editable import is_current, write_editable
from raftyard.actors.state.access.admin_changes import check_deployment
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.releases.differences import list_differences
from raftyard.actors.state.specs.containers import Mount
from raftyard.actors.state.specs.kept_settings import keep_in_rollback
from raftyard.actors.state.specs.service import ServiceSpec, is_same_template
from raftyard.actors.state.values import commands
from raftyard.actors.state.values.records import Refused

PLAIN = "/srv/db:/data"
BACKUP = {"to": "/backups", "password": "secret"}


def document_with(mount: Any, o: str = "bind", ours: Any = None, **service: Any) -> dict[str, Any]:
    volume = {"driver_opts": {"type": "none", "o": o, "device": "/srv/db"}, "x-raftyard": ours}
    return {"services": {"db": {"image": "postgres", "volumes": [mount]} | service}, "volumes": {"data": volume}}


def spec_of(mount: Any, *volume: Any, **service: Any) -> ServiceSpec:
    return dict(read_stack("shop", document_with(mount, *volume, **service)).services)["shop_db"]


def long_form(create_host_path: Any = False, **options: str) -> dict[str, Any]:
    bind = {"create_host_path": create_host_path} | options
    return {"type": "bind", "source": "/srv/db", "target": "/data", "bind": bind}


VOLUME = {"options": "volume"}
FORMS = [
    (long_form(), "bind", {"options": "nocreate"}),
    (long_form("false", selinux="z"), "bind", {"options": "z,nocreate"}),
    (long_form(True), "bind", {}),
    ("data:/data", "rbind,defaults", VOLUME),
    ("data:/data", "bind,ro", VOLUME | {"read_only": True}),
    ("data:/data", "ro,bind,rw", VOLUME),
    ("data:/data:ro", "bind,rw", VOLUME | {"read_only": True}),
    ("data:/data:z,nocopy", "bind", {"options": "volume,z", "nocopy": True}),
]


@pytest.mark.parametrize(("mount", "o", "settings"), FORMS)
def test_the_settings_of_a_directory_are_kept(mount: Any, o: str, settings: dict[str, Any]) -> None:
    assert spec_of(mount, o).volumes == (Mount(type="bind", source="/srv/db", target="/data", **settings),)
    assert read_stack("shop", document_with(mount, o)).ignored == ()


@pytest.mark.parametrize(("mount", "o"), [form[:2] for form in FORMS])
def test_a_written_file_states_them_with_the_keys_of_compose(mount: Any, o: str) -> None:
    text = write_editable("shop", {"shop_db": spec_of(mount, o)})

    assert "x-raftyard" not in text
    assert dict(read_stack("shop", text).services) == {"shop_db": spec_of(mount, o)}


def test_only_a_required_path_waits_until_all_hosts_know_it() -> None:
    specs = spec_of(f"{PLAIN}:z"), spec_of(long_form()), spec_of("data:/data")

    assert [commands.rules_for(commands.PutService(name="db", spec=spec)) for spec in specs] == [0, 22, 22]


def test_a_read_only_volume_keeps_its_backups() -> None:
    spec = spec_of("data:/data", "bind,ro", {"backup": BACKUP})

    assert [backup.volume for backup in spec.backups] == ["/srv/db"]
    assert spec.volumes[0].denies_writes


def test_only_the_first_step_before_a_start_fills_the_directory() -> None:
    services = read_stack("shop", document_with("data:/data", pre_start=[{"command": "chown 7 /data"}])).services

    assert {spec.is_job: spec.volumes[0].nocopy for _, spec in services} == {True: False, False: True}


@pytest.mark.parametrize("mount", [long_form(), "data:/data", "data:/data:z,nocopy"])
def test_preparing_a_directory_is_no_new_version_and_survives_a_rollback(mount: Any) -> None:
    before, after = spec_of(PLAIN), spec_of(mount)

    assert is_same_template(before, after) and is_same_template(after, before)
    assert list_differences(before, after) == ()
    assert keep_in_rollback(spec_of(PLAIN, image="postgres:16"), after).volumes == after.volumes
    assert is_current("shop", write_editable("shop", {"shop_db": after}), {}, {"shop_db": before})


@pytest.mark.parametrize("ours", [None, {"backup": BACKUP}])
def test_a_volume_that_becomes_read_only_replaces_its_replicas(ours: Any) -> None:
    assert not is_same_template(spec_of("data:/data", "bind", ours), spec_of("data:/data", "bind,ro", ours))


def deploy_with_token(before: ServiceSpec, after: ServiceSpec) -> None:
    state = ClusterState()
    state.apply(1, 1, commands.PassTime(clock_ms=1, term=1, rules=commands.RULES))
    assert state.apply(2, 1, commands.PutStack(name="shop", services=(("shop_db", before),))).ok
    check_deployment(state.service_table().of_stack("shop"), {"shop_db": after}, commands.RULES)


@pytest.mark.parametrize(
    ("before", "after", "is_allowed"),
    [
        ((PLAIN,), (long_form(),), True),
        ((PLAIN,), ("data:/data:z",), True),
        ((PLAIN,), ("data:/data", "bind,ro"), True),
        ((f"{PLAIN}:ro",), ("data:/data:ro",), True),
        (("data:/data", "bind", {"backup": BACKUP}), ("data:/data", "bind,ro", {"backup": BACKUP}), True),
        ((long_form(),), (PLAIN,), False),
        ((f"{PLAIN}:ro",), ("data:/data",), False),
        ((f"{PLAIN}:ro",), ("data:/data:ro,z",), False),
        (("/srv/other:/data",), ("data:/data",), False),
        (("data:/data", "bind,ro", {"backup": BACKUP}), ("data:/data", "bind", {"backup": BACKUP}), False),
    ],
)
def test_a_deploy_token_may_only_make_a_mount_stricter(before: Any, after: Any, is_allowed: bool) -> None:
    specs = spec_of(*before), spec_of(*after, image="postgres:18")
    if is_allowed:
        deploy_with_token(*specs)
    else:
        with pytest.raises(Refused, match="needs the right admin"):
            deploy_with_token(*specs)
