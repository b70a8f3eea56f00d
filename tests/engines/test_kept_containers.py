"""Stopped and finished containers protect their volumes from Docker's cleanup, and Raftyard copes with them."""

import json
from pathlib import Path
from tarfile import open as open_tar

import pytest
from engine_case import ask_engine, list_volumes, output, wanted

from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.actors.state.specs.containers import Mount

pytestmark = pytest.mark.engines

BUSYBOX = Path(__file__).parents[2] / "build/engines/busybox.tar"
SHOP = """
services:
  db: {image: "busybox:1", init: true, command: sleep 9999, restart: always, volumes: ["data:/data", "/cache"]}
  export:
    image: busybox:1
    command: sh -c "echo run >>/out/runs"
    volumes: ["exports:/out"]
    deploy: {mode: replicated-job}
volumes: {data: {}, exports: {}}
"""
DATABASE = """
services:
  db: {image: "postgres:%s-imitated", init: true, restart: always, volumes: ["%s:/var/lib/postgresql"]}
volumes: {%s: {}}
"""
ENTRYPOINT = """#!/bin/sh
old=/var/lib/postgresql/data
if [ ! -s "$PGDATA/PG_VERSION" ] && [ "$PGDATA" != $old ] && grep -q " $old " /proc/mounts; then
    echo "Error: in 18+, these Docker images are configured to store database data in a" >&2
    for line in $(seq 15); do echo "       and so on" >&2; done
    exit 1
fi
mkdir -p "$PGDATA" && echo 1 >"$PGDATA/PG_VERSION" && exec httpd -f -p 5432
"""


def run(raftyard, command):
    ran = raftyard(*command.split())
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout


def test_a_volume_is_removed_with_its_ended_replicas_unless_another_container_has_it(containers):
    engine, data = containers._api.url, Mount(source="kept-data", target="/data", exact_name=True)
    id = containers.create(wanted(1, "true", kind="container", image="busybox:1", volumes=(data,)))
    output(containers, id)
    foreign = ask_engine(engine, "create", "--volume", "kept-data:/data", "busybox:1", "true")
    with pytest.raises(EngineRefused):
        containers.volumes.remove("kept-data")
    assert [replica.id for replica in containers.list_replicas()] == [id]

    ask_engine(engine, "rm", foreign)
    containers.volumes.remove("kept-data")
    assert "kept-data" not in list_volumes(containers._api)


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("deploy", ["up", "stack deploy shop --wait"])
def test_a_stopped_stack_survives_a_cleanup_and_down_leaves_nothing(raftyard, tmp_path, deploy):
    engine = raftyard.environment["DOCKER_HOST"]
    (tmp_path / "compose.yaml").write_text(f"name: shop{SHOP}")
    run(raftyard, deploy)
    run(raftyard, "exec shop_db touch /own /data/own /cache/own")
    run(raftyard, "stop")

    assert "shop_" not in ask_engine(engine, "volume", "ls", "--quiet", "--filter", "dangling=true")

    run(raftyard, "start --wait")
    run(raftyard, "exec shop_db ls /own /data/own /cache/own")
    run(raftyard, "stop")
    run(raftyard, "down --volumes --yes")
    assert "shop_" not in ask_engine(engine, "volume", "ls", "--quiet")
    assert ask_engine(engine, "ps", "--all", "--quiet", "--filter", "label=raftyard.stack=shop") == ""


def import_postgres(engine, folder):
    """Create images whose volumes, data directories and checks are like the official ones."""
    script, root = folder / "docker-entrypoint.sh", folder / "root.tar"
    script.write_text(ENTRYPOINT)
    script.chmod(0o755)
    BUSYBOX.copy(root)
    with open_tar(root, "a") as archive:
        archive.add(script, "./bin/docker-entrypoint.sh")
    for major, volume, files in ((17, "/data", "/data"), (18, "", "/18/docker")):
        settings = [f"ENTRYPOINT {json.dumps([script.name])}", 'CMD ["postgres"]', "EXPOSE 5432"]
        settings += [f"VOLUME /var/lib/postgresql{volume}", f"ENV PGDATA=/var/lib/postgresql{files}"]
        ask_engine(
            engine, "import", *[f"--change={line}" for line in settings], str(root), f"postgres:{major}-imitated"
        )


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
@pytest.mark.parametrize("needs_dump", [True, False])
def test_postgresql_18_refuses_to_start_empty_and_the_advised_steps_upgrade_it(raftyard, tmp_path, needs_dump):
    def choose_image(major, volume="data"):
        (tmp_path / "compose.yaml").write_text(f"name: shop{DATABASE % (major, volume, volume)}")

    import_postgres(raftyard.environment["DOCKER_HOST"], tmp_path)
    choose_image(17)
    run(raftyard, "up")
    run(raftyard, "exec shop_db touch /var/lib/postgresql/data/orders")
    choose_image(18)
    refused = raftyard("up")
    assert refused.returncode == 1
    assert "docs/backups.md#upgrade-postgresql" in refused.stdout + refused.stderr

    if needs_dump:
        choose_image(17)
        run(raftyard, "up")
        run(raftyard, "exec shop_db ls /var/lib/postgresql/data/orders")
        choose_image(18, "data18")
    assert "shop_db.1:anonymous" in run(raftyard, "volume list")
    run(raftyard, "stop shop_db")
    run(raftyard, "volume remove shop_db.1:anonymous --accept-loss")
    run(raftyard, "up db")

    run(raftyard, "restart shop_db --wait")
    run(raftyard, "exec shop_db ls /var/lib/postgresql/18/docker/PG_VERSION")
    assert "All is well" in run(raftyard, "status")
