"""All servers of an older release are upgraded at once, while its pools, mirrors and fences keep running."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from copied_site import CopiedSite, DiskCluster, cause_takeover, losing_nothing
from month.images import MONTH, build_images
from power_cuts import IS_POSSIBLE
from released_versions import released_command
from shared_cluster import PATIENCE_S, Lab, list_helpers, list_programs_of, print_logs
from waiting import until

from benchmarks._hosts import share_processors

pytestmark = [
    pytest.mark.engines,
    pytest.mark.release("copies-upgrade"),
    pytest.mark.skipif(not IS_POSSIBLE, reason="needs root and loop devices"),
    pytest.mark.timeout(900),
]
FIRST_WITH_FENCES = "0b5d9326"


@pytest.fixture
def released(tmp_path: Path) -> str:
    return released_command(FIRST_WITH_FENCES, tmp_path)


@pytest.fixture
def kiosk(lab: Lab, released: str, tmp_path: Path) -> Iterator[CopiedSite]:
    build_images("blog")
    cluster = DiskCluster(lab, [*build_images("kiosk"), "mariadb:10.11", "redis:7"], tmp_path, released)
    try:
        site = CopiedSite(cluster, "kiosk", round_s=0.5)
        file = tmp_path / "compose.yaml"  # Early releases read several files only with certain builds of Compose.
        file.write_text((MONTH / "kiosk/compose.yaml").read_text() + "x-raftyard: {copies: 2}\n")
        site.run("stack", "deploy", str(file), "kiosk", "--yes", "--wait")
        share_processors(3)
        yield site
    finally:
        print_logs(cluster.hosts)
        lab.close()


def test_the_stack_keeps_its_containers_and_is_handed_over_by_new_helpers(kiosk: CopiedSite, released: str) -> None:
    cluster = kiosk.cluster
    source, heir = kiosk.find_source(), kiosk.wait_for_heir()
    containers, pools = kiosk.list_containers(source), list_helpers(cluster.hosts, "pools")
    assert pools and any("fence" in program for program in list_programs_of(released))

    with losing_nothing(kiosk, "upgrading"):
        cluster.upgrade_all_at_once()
        until(lambda: not list_programs_of(released), PATIENCE_S)
        until(lambda: not pools & list_helpers(cluster.hosts, "pools"), PATIENCE_S)
        assert kiosk.wait_for_heir() is heir
    assert kiosk.list_containers(source) == containers
    kiosk.wait_until_well()

    with losing_nothing(kiosk, "shutting down") as customers:
        cause_takeover(kiosk, customers, cluster.shut_down)
    assert not kiosk.list_kept_volumes()
