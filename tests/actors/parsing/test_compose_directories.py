"""Which mounts of a Compose file are data of a host, and the settings that they can have."""

from typing import Any

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.state.specs.service import ServiceSpec, prepared_like
from raftyard.actors.state.specs.volumes import Owner, volumes_of

BACKUP = {"to": "/backups", "password": "secret"}


def spec_of(*mounts: Any, top: Any = None) -> ServiceSpec:
    document = {"services": {"db": {"image": "postgres", "volumes": list(mounts)}}, "volumes": top or {}}
    return dict(read_stack("shop", document).services)["shop_db"]


def bound(**ours: Any) -> dict[str, Any]:
    return {"data": {"driver_opts": {"type": "none", "o": "bind", "device": "/srv/db"}, "x-raftyard": ours}}


def long_form(target: str = "/data", **ours: Any) -> dict[str, Any]:
    return {"type": "bind", "source": "/srv/db", "target": target, "x-raftyard": ours}


def data_of(spec: ServiceSpec) -> tuple[str, ...]:
    return volumes_of(spec, Owner("shop_db", "shop"))


@pytest.mark.parametrize(
    "path",
    ["/srv/db", "/tmp/db", "/etc/letsencrypt", "/var/log/shop", "/run/media/me/disk", "/devel", "/srv/app.sqlite"],
)
def test_what_a_service_can_write_to_is_its_data(path: str) -> None:
    assert data_of(spec_of(f"{path}:/data")) == (path,)


@pytest.mark.parametrize(
    "path",
    ["/", "/tmp", "/etc/localtime", "/dev/bus/usb", "/proc", "/sys/fs/cgroup", "/run/dbus", "/srv/php/fpm.sock"],
)
def test_parts_of_the_system_are_no_data(path: str) -> None:
    assert data_of(spec_of(f"{path}:/data")) == ()


def test_a_directory_within_another_one_is_a_part_of_that() -> None:
    assert data_of(spec_of("/srv/db/logs:/logs", "/srv/db:/data", "/srv/db2:/more")) == ("/srv/db", "/srv/db2")


def test_a_directory_can_be_anywhere() -> None:
    assert data_of(spec_of(long_form(anywhere=True))) == data_of(spec_of("data:/data", top=bound(anywhere=True))) == ()


def test_a_directory_has_its_backups_in_the_mount_or_in_its_named_volume() -> None:
    spec = spec_of(long_form(backup=BACKUP, on_loss="restore"))
    assert [(one.volume, one.to, one.restore_after_s) for one in spec.backups] == [("/srv/db", "/backups", 600)]
    assert prepared_like(spec_of("data:/data", top=bound(backup=BACKUP, on_loss="restore")), spec.volumes) == spec


def test_a_directory_has_one_setting_for_backups() -> None:
    with pytest.raises(InvalidCall, match="has other settings for the backups of /srv/db"):
        spec_of(long_form(backup=BACKUP), long_form("/more", backup=BACKUP | {"to": "/elsewhere"}))
