"""Which mounts give control of the machine, and since when tokens for single stacks cannot use that."""

from base64 import b64decode
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftyard.actors.state.access.admin_changes import check_deployment
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.rules import Rules
from raftyard.actors.state.specs.containers import Mount
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.records import Refused

CONTROLLING = """
    /etc/cron.d /etc/systemd /etc/sudoers.d/ci /srv/../etc/profile.d /usr/local /var/spool /opt /root /root/.bashrc
    /home /home/ann/.config
    /:ro /var/lib:ro /var/lib/raftyard/data:ro /etc/ssh:ro /root:ro /home:ro /home/ann/.ssh/id_rsa:ro
""".split()
HARMLESS = """
    /srv/data /opt/shop /var/lib/postgresql /var/www /root/shop/data /home/ann/shop /home/ann/.config/jellyfin
    /usr/share/nginx/html /usr/local/shop /etc/letsencrypt:ro /etc/localtime:ro /var/log:ro /opt:ro /rootless
""".split()


def is_refused(mount: str, rules: int) -> bool:
    """Check whether a token is refused a new image for a service with this mount."""
    source, _, flag = mount.partition(":")
    volumes = (Mount(type="bind", source=source, target="/host", read_only=bool(flag)),)
    deployed = SimpleNamespace(name="shop_app", spec=ServiceSpec(image="app:1", volumes=volumes), token_guards=())
    try:
        check_deployment([deployed], {"shop_app": ServiceSpec(image="app:2", volumes=volumes)}, rules)
    except Refused:
        return True
    return False


def test_only_mounts_that_control_the_machine_need_an_administrator() -> None:
    refused = [mount for mount in (*CONTROLLING, *HARMLESS) if is_refused(mount, Rules.MACHINE_MOUNTS_NEED_ADMIN)]
    assert refused == CONTROLLING


@pytest.mark.parametrize(("rules", "image"), [(15, "agent:2"), (16, "agent:1")])
def test_stored_entries_keep_the_effect_of_their_rules(rules: int, image: str) -> None:
    """An administrator has deployed agent:1 with /etc/cron.d, and then a token for that stack agent:2."""
    entries = Path(__file__).with_name("recorded_machine_mounts.base64").read_text().split()
    state = ClusterState()
    for command in (c.PassTime(term=1, clock_ms=1, rules=rules), *[c.decode(b64decode(entry)) for entry in entries]):
        state.apply(state.applied_index + 1, 1, command)
    assert state.service("shop_agent").spec.image == image
