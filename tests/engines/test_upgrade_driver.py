"""The driver's part of a major upgrade, from PostgreSQL 15 to the newest version, on one engine."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from driver_members import DEBIAN, NEWEST, Arbiter, Container, DriverMember
from engine_case import engine_socket
from yard_process import ROOT

from raftyard.actors.runtimes.containers.members import driver_script

pytestmark = [pytest.mark.engines, pytest.mark.timeout(300), pytest.mark.release("standby-driver")]
NETWORK = "upgrade-driver"
LIKE_SQL = "ALTER TABLE ONLY t ALTER COLUMN n SET (pg_attver=1);"
CONTENT = rf"""
create role readers; create role app login password 'other' in role readers; create role banned login password 'secret';
create database "old ünïcode" owner app encoding 'SQL_ASCII' template template0;
alter system set work_mem = '7MB'; alter system set log_line_prefix = 'it''s \ ';
create tablespace fast location '/var/lib/postgresql/data/fast';
create table rows (n serial primary key, line text) tablespace fast; grant select on rows to readers;
create table many as select n, md5(n::text) from generate_series(1, 300000) n; create index on many (md5);
insert into rows (line) values ('DROP ROLE x;'); select lo_from_bytea(4242, 'large');
alter table many alter n set (n_distinct = 7); create materialized view few as select 1 as n;
create table statements as select '{LIKE_SQL}' as line; create type pair as (a int, b int);
alter database postgres set default_transaction_read_only = on;
\c "old ünïcode"
create table others as select 'DROP ROLE y;' as line;
"""


class Upgrade:
    """The primary of an old group, and the founder of a new one."""

    def __init__(self, old: DriverMember, new: DriverMember) -> None:
        self.old, self.new, self.arbiter = old, new, Arbiter([old])

    def order(self, member: DriverMember, verb: str, *results: str) -> str:
        """Wait until the member reports one of these steps, and return its words."""
        group, password, address = self.arbiter.group, self.arbiter.password, self.old.container.address
        member.tell(f"{group} {member.report.disk} 1 0 {verb} {address} 0:0 {password}")
        member.expect(lambda report: not results or any(f"upgrade={step}" in report.words for step in results))
        return " ".join(member.report.words).replace("~", " ")

    def rehearse(self) -> str:
        self.new.run()
        self.order(self.old, "share", "share")
        return self.order(self.new, "rehearse", "ready", "failed")


@pytest.fixture(scope="module")
def containers() -> Iterator[list[Container]]:
    engine = engine_socket("docker")
    subprocess.run([ROOT / ".ci/engines", "import", engine, DEBIAN.name, NEWEST.name], check=True)
    made = [Container(engine, DEBIAN, NETWORK, "10.213.42.11"), Container(engine, NEWEST, NETWORK, "10.213.42.12")]
    made[0].docker("network", "create", "--internal", "--subnet=10.213.42.0/24", NETWORK)
    yield made
    made[0].docker("network", "rm", NETWORK)


@pytest.fixture
def upgrade(containers: list[Container], tmp_path: Path) -> Iterator[Upgrade]:
    """The old version serves."""
    (tmp_path / "driver.sh").write_text(driver_script())
    members = [DriverMember(1, container, tmp_path / "driver.sh") for container in containers]
    for member in members:
        member.environment += ["POSTGRES_USER=Shop-Owner", "PGUSER=Shop-Owner", "POSTGRES_DB=shop", "PGDATABASE=shop"]
    made = Upgrade(*members)
    made.old.run()
    made.arbiter.found(made.old)
    yield made
    for member in members:
        print(member.report, member.container.logs())  # Shown on failure.
        member.container.remove()
        member.hang_up()


def test_the_new_version_has_all_databases_roles_rules_and_settings(upgrade: Upgrade) -> None:
    old, new = upgrade.old, upgrade.new
    old.sh("cd $PGDATA && mkdir fast && chown postgres fast && sed -i '1i host all banned all reject' pg_hba.conf")
    old.sh("echo 'temp_buffers = 9MB' >>$PGDATA/postgresql.conf")
    old.sql(CONTENT)
    assert "upgrade=ready" in upgrade.rehearse()
    old.sql("insert into rows default values")
    upgrade.order(old, "export", "export")
    assert old.try_sql("select 1") is old.try_sql("select 1", old.container.address) is None
    upgrade.order(new, "import", "working")
    new.expect(lambda report: report.state == "sealed" or "upgrade=failed" in report.words)

    new.run_plain()
    assert new.sql("select count(*) from many") == "300000"
    assert new.sql("table statements") == LIKE_SQL
    assert "n_distinct=7" in new.sql("select attoptions from pg_attribute where attrelid = 'many'::regclass")
    assert new.sql("insert into rows default values returning n; select encode(lo_get(4242), 'escape')") == "3\nlarge"
    assert new.sql("show work_mem; show log_line_prefix; show temp_buffers") == "7MB\nit's \\ \n9MB"
    assert new.sql('\\c "old ünïcode"\ntable others; show server_encoding') == "DROP ROLE y;\nSQL_ASCII"
    psql = f"psql -XAt -h {new.container.address} -c 'select count(*) from rows'"
    assert new.sh(f"PGPASSWORD=other {psql} -U app") == "3"
    assert "pg_hba.conf rejects" in new.sh(f"{psql} -U banned 2>&1 || :")

    upgrade.order(old, "lead")
    old.expect(lambda report: "upgrade=export" not in report.words)
    for member in (old, new):
        assert member.sql("select rolpassword is null from pg_authid where rolname = 'raftyard_standbys'") == "t"


@pytest.mark.parametrize(
    ("statement", "reason"),
    [
        ("create extension rare", 'extension "rare" is not available'),
        ("alter system set old_snapshot_threshold = 5", 'unrecognized configuration parameter "old_snapshot_'),
        ("create database closed allow_connections false", "the database closed allows no connections"),
    ],
)
def test_the_rehearsal_names_what_the_new_version_cannot_take(upgrade: Upgrade, statement: str, reason: str) -> None:
    upgrade.old.sh("cd /usr/share/postgresql/15/extension && echo default_version=1 >rare.control && : >rare--1.sql")
    upgrade.old.sql(statement)
    assert reason in upgrade.rehearse()


def test_too_little_space_is_refused(upgrade: Upgrade) -> None:
    upgrade.new.container.limit_volume(200)
    assert "and the disk has 200 MiB left" in upgrade.rehearse()


def test_a_dump_that_ends_early_founds_nothing(upgrade: Upgrade) -> None:
    assert "upgrade=ready" in upgrade.rehearse()
    upgrade.old.sql("create table damaged as select 1 as n; checkpoint")
    upgrade.old.sh("rm $PGDATA/" + upgrade.old.sql("select pg_relation_filepath('damaged')"))
    assert 'table "damaged" failed' in upgrade.order(upgrade.new, "import", "failed")
    assert upgrade.new.report.state == "empty"
