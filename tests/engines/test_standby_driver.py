"""The driver of a PostgreSQL member, with real servers on one engine and without Raftyard."""

import subprocess
from collections.abc import Iterator

import pytest
from conftest import engine_socket
from driver_members import Arbiter, Container, Image, Member
from yard_process import ROOT

pytestmark = pytest.mark.engines
NETWORK = "standby-driver"
DEBIAN = Image("postgres", "postgres:15", "/var/lib/postgresql/data", "/var/lib/postgresql/data")


@pytest.fixture(scope="module")
def containers() -> Iterator[list[Container]]:
    engine = engine_socket("docker")
    subprocess.run([ROOT / ".ci/engines", "import", engine, DEBIAN.name], check=True)
    made = [Container(engine, DEBIAN, NETWORK, f"10.213.41.{10 + number}") for number in (1, 2, 3)]
    made[0].docker("network", "create", "--internal", "--subnet=10.213.41.0/24", NETWORK)
    yield made
    made[0].docker("network", "rm", NETWORK)


@pytest.fixture
def members(containers: list[Container]) -> Iterator[list[Member]]:
    made = [Member(number, container) for number, container in enumerate(containers, 1)]
    yield made
    for member in made:
        print(
            f"-- member {member.number}: {member.report}\n{member.container.logs()}"
        )  # Shown if the test fails.
        member.container.remove()
        member.hang_up()


def test_a_standby_takes_over_with_all_rows_and_the_plain_image_starts_on_its_data(
    members: list[Member],
) -> None:
    for member in members:
        member.run()
    arbiter = Arbiter(members)
    arbiter.form()
    arbiter.primary.sql("create table rows as select 1")
    arbiter.primary.end()
    arbiter.replace_primary(*arbiter.others())
    arbiter.primary.sql("insert into rows values (2)")
    arbiter.primary.run_plain()
    assert arbiter.primary.sql("insert into rows values (3); select count(*) from rows") == "3"
