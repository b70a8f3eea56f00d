"""The settings for backups of a volume belong to a service that mounts it."""

from typing import Any

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.specs import merge, read_spec
from raftyard.actors.state.specs.backups import Keep, VolumeBackup
from raftyard.actors.state.specs.redaction import spec_view, with_credentials_of
from raftyard.actors.state.specs.service import ServiceSpec, is_same_template

BACKUP = {"to": "sftp:backup@10.0.0.9:/srv", "password": "secret", "schedule": "0 3 * * *"}


def db(services: tuple[str, ...] = ("db",), **settings: Any) -> ServiceSpec:
    service = {"image": "postgres:15", "volumes": ["data:/data"]}
    volume = {"x-raftyard": {"backup": BACKUP} | settings}
    stack = read_stack("shop", {"services": dict.fromkeys(services, service), "volumes": {"data": volume}})
    return dict(stack.services)["shop_db"]


def test_a_volume_has_all_settings_of_its_backups() -> None:
    more = {"keep": {"daily": 7}, "before": "pg_dump -f x", "pause": True, "environment": ["AWS_DEFAULT_REGION=eu"]}
    assert db(backup=BACKUP | more, on_loss={"restore_after": "5m"}).backups == (
        VolumeBackup(
            volume="data",
            to="sftp:backup@10.0.0.9:/srv",
            password="secret",
            schedule="0 3 * * *",
            keep=Keep(daily=7),
            before=("pg_dump", "-f", "x"),
            pause=True,
            env={"AWS_DEFAULT_REGION": "eu"},
            restore_after_s=300,
        ),
    )


def test_other_settings_replace_no_replicas() -> None:
    assert is_same_template(db(), db(backup=BACKUP | {"schedule": "0 4 * * *"}))


def test_responses_hide_credentials_and_can_be_sent_back() -> None:
    spec = db(backup=BACKUP | {"to": "rest:https://me:hunter2@nas/", "environment": {"AWS_DEFAULT_REGION": "eu"}})
    shown = spec_view(spec)["backups"][0]
    assert shown["password"] == shown["env"]["AWS_DEFAULT_REGION"] == "<hidden>"
    assert "hunter2" not in str(shown)
    assert with_credentials_of(read_spec(merge(spec, {"replicas": 2})), spec).backups == spec.backups


WRONG = {
    "backups are encrypted and need a password": {"backup": {"to": "/srv"}},
    "'backups' is not a place for backups": {"backup": BACKUP | {"to": "backups"}},
    "'sftp:-oProxyCommand=reboot:/srv' is not a place for backups": {
        "backup": BACKUP | {"to": "sftp:-oProxyCommand=reboot:/srv"}
    },
    "'RESTIC_PASSWORD_COMMAND' is not a credential for backups": {
        "backup": BACKUP | {"environment": {"RESTIC_PASSWORD_COMMAND": "reboot"}}
    },
    "unknown key every": {"backup": BACKUP | {"every": "day"}},
    "there is nothing to restore without backups": {"backup": None, "on_loss": "restore"},
    "expected restore, got the string 'wait'": {"on_loss": "wait"},
    "web does not mount this volume": {"backup": BACKUP | {"service": "web"}},
}


@pytest.mark.parametrize("message", WRONG)
def test_mistakes_are_explained_where_they_are(message: str) -> None:
    with pytest.raises(InvalidCall) as caught:
        db(**WRONG[message])
    assert caught.value.message == message
    assert caught.value.path.startswith("$.volumes.data.x-raftyard")


def test_a_command_needs_one_service_to_run_in() -> None:
    with pytest.raises(InvalidCall, match="db and other mount this volume"):
        db(("db", "other"), backup=BACKUP | {"before": "true"})
    assert db(("db", "other"), backup=BACKUP | {"before": "true", "service": "db"}).backups


def test_a_required_backup_leaves_the_released_field_a_boolean() -> None:
    [backup] = db(backup=BACKUP | {"before_release": "required"}).backups
    assert (backup.before_release, backup.required_for_release) == (True, True)
    with pytest.raises(InvalidCall, match="true, false or required"):
        db(backup=BACKUP | {"before_release": "always"})
