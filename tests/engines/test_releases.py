"""Good and bad releases with `raftyard up` and a file that says next to nothing about updates, under constant requests.
`tests/actors/cluster/releases/test_canaries.py` has more of them, in virtual time."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from engine_case import Raftyard
from released_site import SERVE, ReleasedSite

pytestmark = [pytest.mark.engines, pytest.mark.timeout(300)]


@pytest.fixture
def site(raftyard: Raftyard, tmp_path: Path) -> Iterator[ReleasedSite]:
    made = ReleasedSite(tmp_path / "site", raftyard.environment, raftyard.port + 20)
    yield made
    made.run("raftyard down")


@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
def test_only_requests_to_a_bad_canary_fail(site: ReleasedSite) -> None:
    site.release("one")
    before = site.list_containers()

    said, answers = site.release("crash", code=1, program="echo no database; exit 3")
    assert "exited with code 3" in said and "no database" in said
    assert (answers, site.list_containers()) == ({"one"}, before)

    said, answers = site.release("errors", code=1, status="500 Broken", monitor_s=60)
    assert "requests with errors" in said and "--no-check" in said
    assert (answers, site.list_containers()) == ({"one", "500"}, before)

    _, answers = site.release("two", program=f"sleep 1 && {SERVE}")
    assert answers == {"one", "two"} and {site.visit() for _ in range(4)} == {"two"}
    after = site.list_containers()
    assert after.keys() == {"site-web-1", "site-web-2"} and not {*after.values()} & {*before.values()}
    assert site.run("raftyard exec web.1 -- wget -q -O- http://web-2") == "two"


@pytest.mark.release("takeovers")
@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
def test_the_successor_of_a_single_replica_gets_its_names_and_can_listen_at_that_of_the_service(
    site: ReleasedSite,
) -> None:
    program = SERVE + ' -p $$(ping -c 1 -w 1 web | head -n 1 | grep -oE "([0-9]+[.]){3}[0-9]+"):80'
    site.release("one", replicas=1)
    _, answers = site.release("two", replicas=1, program=program)
    assert answers == {"one", "two"} and site.list_containers().keys() == {"site-web-1"}
    assert site.run("raftyard exec web.1 -- wget -q -O- http://web-1") == "two"
