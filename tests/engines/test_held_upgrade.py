"""A release that an earlier version holds back stays held through an upgrade, and no container is replaced."""

import pytest
from released_versions import released_command
from shared_cluster import SharedCluster
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.release("upgrades"), pytest.mark.timeout(900)]

PATIENCE_S = 120.0
MIGRATIONS = {"failed": "false", "migrating": "sleep 9999"}
"""By stack: what its second release runs."""


def describe_stack(release, migration):
    def service(command, **more):
        return {"image": "busybox:1", "init": True, "command": command, "labels": {"release": str(release)}} | more

    after_migration = {"migrate": {"condition": "service_completed_successfully"}}
    web = service("sleep 9999", restart="always", depends_on=after_migration, deploy={"replicas": 3})
    return {"services": {"migrate": service(migration), "web": web}, "x-raftyard": {"like_compose": True}}


def list_containers(hosts, *labels):
    filters = [word for label in labels for word in ("--filter", f"label={label}")]
    return sorted(id for host in hosts for id in host.docker("ps", "--quiet", *filters).split())


@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize("released", ["37c9eef7", "992790eb"])
def test_an_upgrade_replaces_no_container_and_starts_no_held_version(new_hosts, tmp_path, released, count):
    hosts = new_hosts[:count]
    cluster = SharedCluster(hosts, program=released_command(released, tmp_path))

    def read(service):
        return cluster.ask(hosts[0], "GET", f"services/{service}")

    for stack, migration in MIGRATIONS.items():
        cluster.ask(hosts[0], "PUT", f"stacks/{stack}", describe_stack(1, "true"))
        until(lambda stack=stack: read(f"{stack}_web")["running"] == 3, PATIENCE_S)
        cluster.ask(hosts[0], "PUT", f"stacks/{stack}", describe_stack(2, migration))
    until(lambda: read("failed_migrate")["given_up"] and read("migrating_migrate")["running"], PATIENCE_S)
    before = list_containers(hosts, "release")
    assert len(before) == 7

    cluster.upgrade_all_at_once()
    assert list_containers(hosts, "release") == before

    # Unlike those versions, this one lets a deployment pass the failure of a job that it leaves out.
    hotfix = describe_stack(3, "false") | {"x-raftyard-inactive": ["migrate"]}
    cluster.ask(hosts[0], "PUT", "stacks/failed", hotfix)
    until(lambda: len(list_containers(hosts, "release=3")) == 3, PATIENCE_S)
    assert len(list_containers(hosts, "release=2")) == 1  # The migration that is still running.
    assert set(list_containers(hosts, "raftyard.stack=migrating")) <= set(before)
    assert len(list_containers(hosts, "raftyard.stack=migrating")) == 4
