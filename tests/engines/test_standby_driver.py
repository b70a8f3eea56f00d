"""The driver of a PostgreSQL member, with real servers on one engine and without Raftyard."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from driver_members import DEBIAN, NEWEST, Arbiter, Container, DriverMember, Image
from engine_case import engine_socket
from waiting import until
from yard_process import ROOT

from raftyard.actors.runtimes.containers.members import driver_script

pytestmark = [pytest.mark.engines, pytest.mark.timeout(300)]
NETWORK = "standby-driver"
RELEASED = "13b3035b:actors/standbys/postgres.sh"
ROWS = "select string_agg(n::text, ' ' order by n) from rows"


@pytest.fixture(
    scope="module",
    params=[DEBIAN, pytest.param(NEWEST, marks=pytest.mark.extended)],
    ids=lambda image: image.name,
)
def containers(request: pytest.FixtureRequest) -> Iterator[list[Container]]:
    engine, image = engine_socket("docker"), request.param
    assert isinstance(image, Image)
    subprocess.run([ROOT / ".ci/engines", "import", engine, image.name], check=True)
    made = [Container(engine, image, NETWORK, f"10.213.41.{10 + number}") for number in (1, 2, 3)]
    made[0].docker("network", "create", "--internal", "--subnet=10.213.41.0/24", NETWORK)
    yield made
    made[0].docker("network", "rm", NETWORK)


@pytest.fixture
def members(containers: list[Container], tmp_path: Path) -> Iterator[list[DriverMember]]:
    """With empty volumes, and not started."""
    driver = tmp_path / "driver.sh"
    driver.write_text(driver_script())
    made = [DriverMember(number, container, driver) for number, container in enumerate(containers, 1)]
    yield made
    for member in made:
        print(f"-- member {member.number}: {member.report}\n{member.container.logs()}")  # Shown on failure.
        member.container.remove()
        member.hang_up()


@pytest.fixture
def arbiter(members: list[DriverMember]) -> Arbiter:
    """Of a primary with two standbys, and a table with the row 1."""
    for member in members:
        member.run()
    made = Arbiter(members)
    made.form()
    made.primary.sql("create table rows as select 1 as n")
    made.catch_up()
    return made


def copies(member: DriverMember) -> int:
    return member.container.logs().count("raftyard: copying")


def last_line(member: DriverMember) -> str:
    """Of a container that refuses to run."""
    assert member.container.wait() == 1
    return member.container.logs().splitlines()[-1]


def test_a_standby_takes_over_with_all_rows_and_the_plain_image_starts_on_its_data(arbiter: Arbiter) -> None:
    arbiter.primary.end()
    arbiter.replace_primary(*arbiter.others())
    arbiter.primary.sql("insert into rows values (2)")
    arbiter.primary.run_plain()
    assert arbiter.primary.sql(f"insert into rows values (3); {ROWS}") == "1 2 3"
    assert arbiter.primary.sql("show max_slot_wal_keep_size") == "1GB"


# -- founding


@pytest.mark.release("standby-driver")
def test_the_image_creates_a_new_database_with_the_users_settings(members: list[DriverMember], tmp_path: Path) -> None:
    (tmp_path / "user").write_text("shop")
    (tmp_path / "rows.sql").write_text("create table rows as select 1 as n")
    for member in members:
        member.user = "postgres"
        member.files |= {
            "/user": tmp_path / "user",
            "/docker-entrypoint-initdb.d/rows.sql": tmp_path / "rows.sql",
        }
        member.environment += ["POSTGRES_USER_FILE=/user", "POSTGRES_DB=orders", "PGPORT=5433"]
        member.environment += ["PGUSER=shop", "PGDATABASE=orders"]
        member.run("-c", "log_statement=all")
    arbiter = Arbiter(members)
    arbiter.form()
    primary = arbiter.primary
    assert [primary.try_sql(ROWS, host) for host in ("", "127.0.0.1", primary.container.address)] == ["1"] * 3
    assert [primary.try_sql(ROWS, member.container.address) for member in arbiter.others()] == [None] * 2
    primary.sql("drop database postgres; create database postgres template template1")
    assert not any(arbiter.password in member.container.logs() for member in members)


@pytest.mark.release("standby-driver")
def test_a_crashed_database_is_adopted_and_serves_alone_also_after_a_restart(members: list[DriverMember]) -> None:
    founder, second, _ = members
    founder.run_plain()
    founder.sql("create table rows as select 1 as n")
    founder.run()
    assert founder.report[::3] == ("-", "empty", ())
    arbiter = Arbiter(members)
    arbiter.found(founder)
    second.run()
    arbiter.follow(second)
    founder.sql("insert into rows values (2)")
    founder.end()
    founder.start()
    arbiter.found(founder)
    assert founder.sql(f"insert into rows values (3); {ROWS}") == "1 2 3"
    until(lambda: second.try_sql(ROWS) == "1 2 3")
    assert copies(second) == 1


@pytest.mark.release("standby-driver")
def test_a_new_group_begins_with_the_data_of_a_crashed_standby(arbiter: Arbiter) -> None:
    arbiter.replace_primary(*arbiter.members)
    arbiter.primary.sql("insert into rows values (2)")
    arbiter.catch_up()
    former, (founder, third) = arbiter.primary, arbiter.others()
    founder.end()
    former.sql("insert into rows values (3)")
    founder.start()
    before = [member.report for member in arbiter.members]
    late = f"{arbiter.group} {third.report.disk} {third.number} 9 seal - - {arbiter.password}"
    arbiter.new_group()
    arbiter.found(founder)
    arbiter.follow(former, third)
    third.tell(late)
    arbiter.replace_primary(*arbiter.members)
    assert arbiter.primary.sql(ROWS) == "1 2"
    assert not {report.disk for report in before} & {member.report.disk for member in arbiter.members}


@pytest.mark.release("standby-driver")
def test_the_data_of_another_database_is_never_replaced(members: list[DriverMember]) -> None:
    founder, stranger, _ = members
    stranger.run_plain()
    stranger.sql("create table rows as select 7 as n")
    stranger.run()
    founder.run()
    arbiter = Arbiter(members)
    arbiter.found(founder)
    arbiter.order(stranger, "follow")
    stranger.expect(lambda report: report.state == "empty" and "trouble=foreign" in report.words)
    stranger.run_plain()
    assert stranger.sql(ROWS) == "7"


@pytest.mark.release("standby-driver")
@pytest.mark.parametrize(
    ("variable", "advice"),
    [
        ("PGDATA=", "use the official postgres image"),
        ("PGDATA=/tmp/data", "mount one at /tmp/data"),
        ("POSTGRES_INITDB_WALDIR=/tmp/wal", "keep pg_wal in"),
    ],
)
def test_an_unsuitable_container_says_what_to_do(members: list[DriverMember], variable: str, advice: str) -> None:
    members[0].environment.append(variable)
    members[0].create()
    members[0].container.start()
    assert advice in last_line(members[0])


@pytest.mark.release("standby-driver")
def test_data_of_another_major_version_is_refused(members: list[DriverMember]) -> None:
    members[0].run()
    members[0].sh('mkdir -p "$PGDATA" && echo 14 >"$PGDATA/PG_VERSION"')
    members[0].end()
    members[0].container.start()
    assert "use an image of version 14" in last_line(members[0])


@pytest.mark.release("standby-driver")
def test_settings_that_rule_out_standbys_are_refused(members: list[DriverMember]) -> None:
    members[0].run("-c", "max_wal_senders=1")
    Arbiter(members).order(members[0], "found")
    assert "set max_wal_senders to at least 4" in last_line(members[0])


@pytest.mark.release("standby-driver")
def test_data_outside_the_named_volume_is_refused(members: list[DriverMember]) -> None:
    members[0].environment.append("RAFTYARD_VOLUME=/var/lib")
    members[0].run()
    Arbiter(members).order(members[0], "found")
    assert f"volume at {members[0].container.image.volume} instead of /var/lib" in last_line(members[0])


# -- changing the primary


@pytest.mark.release("standby-driver")
def test_handovers_need_no_copy(arbiter: Arbiter) -> None:
    before = [copies(member) for member in arbiter.members]
    for row in (2, 3, 4):
        hand_over(arbiter)
        arbiter.primary.sql(f"insert into rows values ({row})")
    arbiter.catch_up()
    assert [member.try_sql(ROWS) for member in arbiter.members] == ["1 2 3 4"] * 3
    assert [copies(member) for member in arbiter.members] == before


@pytest.mark.release("standby-driver")
def test_a_primary_admits_no_client_until_a_standby_has_confirmed_it(arbiter: Arbiter) -> None:
    arbiter.seal(*arbiter.members)
    arbiter.elect(*arbiter.members)
    primary = arbiter.primary
    until(lambda: primary.try_sql("select pg_is_in_recovery()") == "f")
    primary.wait_for_reports(3)
    assert (primary.report.state, primary.try_sql(ROWS, primary.container.address)) == ("leading", None)
    arbiter.follow(arbiter.others()[0])
    arbiter.expect(primary, "serving")


@pytest.mark.release("standby-driver")
def test_a_primary_whose_backend_crashes_is_sealed_and_does_not_lead_again(arbiter: Arbiter) -> None:
    primary = arbiter.primary
    checkpointer = primary.sql("select pid from pg_stat_activity where backend_type = 'checkpointer'")
    primary.sh(f"kill -KILL {checkpointer}")
    arbiter.expect(primary, "sealed")
    primary.wait_for_reports(3)
    assert (primary.report.state, primary.report.line) == ("sealed", arbiter.line)


@pytest.mark.release("standby-driver")
def test_a_primary_that_is_left_behind_stops_and_gives_up_its_unconfirmed_rows(arbiter: Arbiter) -> None:
    former, others, before = arbiter.primary, arbiter.others(), copies(arbiter.primary)
    arbiter.seal(*others)
    arbiter.elect(*others)
    former.sql("set synchronous_commit = local; insert into rows values (2)")
    former.expect(lambda report: report.state == "sealed")
    arbiter.follow(*arbiter.others())
    assert (former.try_sql(ROWS), copies(former)) == ("1", before + 1)


@pytest.mark.release("standby-driver")
def test_a_standby_forgets_an_epoch_of_which_it_has_no_record(arbiter: Arbiter) -> None:
    """It has the new timeline's history, and a part of its first segment, when the power fails."""
    before = arbiter.line
    arbiter.seal(*arbiter.members)
    arbiter.elect(*arbiter.members)
    lost, (torn, third) = arbiter.primary, arbiter.others()
    offset = torn.report.offset
    history = until(lambda: lost.sh('cat "$PGDATA/pg_wal/00000003.history" 2>/dev/null || :'))
    lost.end()
    arbiter.order(torn, "follow")
    arbiter.expect(torn, "following")
    assert torn.end("TERM") == 0
    segment = f"{offset >> 32:08X}{offset % 2**32 >> 24:08X}"
    torn.alter_volume(
        f"cd $PGDATA/pg_wal && echo '{history}' >00000003.history && "
        f"head -c 8192 00000002{segment} >00000003{segment} && truncate -s 16M 00000003{segment}"
    )
    torn.run()
    torn.expect(lambda report: report.state == "sealed")
    assert (torn.report.line, torn.report.offset) == (before, offset)
    arbiter.replace_primary(third, torn)
    lost.start()
    arbiter.follow(lost)
    arbiter.primary.sql("insert into rows values (2)")
    arbiter.catch_up()
    assert [member.try_sql(ROWS) for member in arbiter.members] == ["1 2"] * 3


@pytest.mark.release("standby-driver")
def test_a_container_ends_if_its_postmaster_hangs(arbiter: Arbiter) -> None:
    arbiter.primary.sh('kill -STOP "$(head -n 1 "$PGDATA/postmaster.pid")"')
    assert "does not respond" in last_line(arbiter.primary)


# -- following


@pytest.mark.release("standby-driver")
def test_a_standby_says_whether_it_hears_from_an_idle_primary(arbiter: Arbiter) -> None:
    standby = arbiter.others()[0]
    assert all("streams=1" in report.words for report in standby.wait_for_reports(12))
    senders = arbiter.primary.sql("select string_agg(pid::text, ' ') from pg_stat_replication")
    arbiter.primary.sh(f"kill -STOP {senders}")
    assert "streams=1" not in standby.wait_for_reports(5)[-1].words
    arbiter.primary.sh(f"kill -CONT {senders}")
    standby.expect(lambda report: "streams=1" in report.words)


@pytest.mark.release("standby-driver")
def test_a_standby_makes_a_copy_if_the_wal_that_it_needs_is_gone(arbiter: Arbiter) -> None:
    primary, late = arbiter.primary, arbiter.others()[0]
    before = copies(late)
    late.end()
    primary.sql("alter system set max_slot_wal_keep_size = '16MB'")
    arbiter.replace_primary(primary, arbiter.others()[1])
    assert primary.sql("show max_slot_wal_keep_size") == "16MB"
    primary.sql("insert into rows values (2); select pg_switch_wal();" * 11 + "checkpoint; checkpoint")
    late.start()
    arbiter.follow(late)
    assert (late.try_sql("select count(*) from rows"), copies(late)) == ("12", before + 1)


@pytest.mark.release("standby-driver")
def test_a_copy_replaces_data_on_which_the_server_cannot_start(arbiter: Arbiter) -> None:
    damaged = arbiter.others()[0]
    damaged.alter_volume('rm "$PGDATA/global/pg_filenode.map" && rm -r "$PGDATA/pg_wal"')
    damaged.run()
    arbiter.follow(damaged)
    assert damaged.try_sql(ROWS) == "1"


@pytest.mark.release("standby-driver")
def test_copies_that_keep_failing_are_reported_until_one_succeeds(members: list[DriverMember]) -> None:
    founder, second, _ = members
    founder.run()
    second.run()
    arbiter = Arbiter(members)
    arbiter.found(founder)
    founder.sh('umask 777 && touch "$PGDATA/unreadable"')
    arbiter.order(second, "follow")
    second.expect(lambda report: "trouble=copy" in report.words and "unreadable" in str(report.words))
    founder.sh('rm "$PGDATA/unreadable"')
    second.expect(lambda report: report.words == ("streams=1",))
    assert any("copies=1" in report.words for report in second.reports)


@pytest.mark.release("standby-driver")
def test_standbys_take_the_higher_limits_of_a_new_primary_and_say_so(arbiter: Arbiter) -> None:
    larger = arbiter.others()[0]
    larger.end("TERM")
    larger.run("-c", "max_connections=120")
    arbiter.follow(larger)
    arbiter.seal(*arbiter.members)
    arbiter.elect(larger, *arbiter.members)
    assert arbiter.primary is larger
    for member in arbiter.others():
        arbiter.order(member, "follow")
    for member in arbiter.others():
        member.expect(lambda report: report.words == ("streams=1", "trouble=limits"))
        assert member.try_sql("show max_connections") == "120"
    arbiter.expect(larger, "serving")
    assert larger.sql(f"insert into rows values (2); {ROWS}") == "1 2"


# -- without SQL


def open_savepoints(arbiter: Arbiter) -> None:
    """Leaves a transaction open, because of which no member admits a session after its next start."""
    primary = arbiter.primary
    insert = "begin insert into rows values (0); exception when others then null; end"
    block = f"do 'begin for i in 1..100 loop {insert}; end loop; perform pg_sleep(900); end'"
    primary.sh(f'psql -U postgres -c "{block}" >/dev/null 2>&1 &')
    sleeping = "select pid from pg_stat_activity where wait_event = 'PgSleep' and usename = 'postgres'"
    until(lambda: primary.sql(sleeping))
    primary.sql("checkpoint; insert into rows values (2)")
    arbiter.catch_up()
    for standby in arbiter.others():
        standby.try_sql("checkpoint")


@pytest.mark.release("standby-driver")
def test_members_that_admit_no_session_know_their_exact_position_and_continue(arbiter: Arbiter) -> None:
    open_savepoints(arbiter)
    former, standbys = arbiter.primary, arbiter.others()
    former.sql("checkpoint; create table more as select generate_series(1, 300000); insert into rows values (3)")
    former.end()
    arbiter.seal(*standbys)
    for standby in standbys:
        arbiter.expect(standby, "sealed")
        by_sql = standby.report.offset
        standby.end()
        standby.start()
        arbiter.expect(standby, "sealed")
        assert (standby.report.offset, standby.try_sql(ROWS)) == (by_sql, None)
    former.start()
    arbiter.replace_primary(*arbiter.members)
    assert arbiter.primary.sql(ROWS) == "1 2 3"
    fork = arbiter.primary.sh('tail -n 1 "$PGDATA/pg_wal/00000003.history"').split()[1]
    assert arbiter.line.endswith(":" + arbiter.primary.sql(f"select '{fork}'::pg_lsn - '0/0'"))


@pytest.mark.release("standby-driver")
def test_a_standby_that_admits_no_session_streams_and_takes_over(arbiter: Arbiter) -> None:
    open_savepoints(arbiter)
    former, (closed, other) = arbiter.primary, arbiter.others()
    closed.end("TERM")
    closed.start()
    arbiter.follow(closed)
    other.end()
    former.sql("insert into rows values (3)")
    assert closed.try_sql(ROWS) is None
    former.end()
    other.start()
    arbiter.replace_primary(other, closed)
    assert (arbiter.primary, closed.sql(ROWS)) == (closed, "1 2 3")


@pytest.mark.release("standby-driver")
def test_a_member_whose_wal_was_deleted_reports_no_position_before_it_has_a_copy(arbiter: Arbiter) -> None:
    damaged = arbiter.others()[0]
    damaged.alter_volume('rm "$PGDATA"/pg_wal/????????????????????????')
    damaged.run()
    arbiter.follow(damaged)
    assert "raftyard: sealed" not in damaged.container.logs().partition("raftyard: copying")[0]
    assert damaged.try_sql(ROWS) == "1"


# -- what administrators do


def hand_over(arbiter: Arbiter) -> None:
    successors = arbiter.others()
    arbiter.seal(*arbiter.members)
    arbiter.elect(*successors)
    arbiter.follow(*arbiter.others())
    arbiter.expect(arbiter.primary, "serving")


@pytest.mark.release("standby-driver")
def test_the_drivers_database_and_roles_are_repaired(arbiter: Arbiter) -> None:
    primary, standby = arbiter.primary, arbiter.others()[0]
    for damage in (
        "alter role raftyard password 'from a dump'",
        "alter role raftyard valid until '2001-01-01' connection limit 0",
        "drop database raftyard_standbys with (force)",
        "alter role raftyard_standbys nologin; drop database raftyard_standbys with (force)",
    ):
        primary.sql(damage)
        standby.end()
        standby.start()
        arbiter.follow(standby)
        assert primary.report.state == "serving"
    hand_over(arbiter)
    assert arbiter.primary.sql(ROWS) == "1"


@pytest.mark.release("standby-driver")
def test_the_users_settings_and_prepared_transactions_do_not_hinder_a_handover(members: list[DriverMember]) -> None:
    for member in members:
        member.run("-c", "max_prepared_transactions=2")
    arbiter = Arbiter(members)
    arbiter.form()
    former = arbiter.primary
    former.sql("alter system set synchronous_standby_names = ''; alter system set hot_standby = off")
    former.sql("select pg_reload_conf(); create table rows as select 1 as n")
    assert former.sql("show synchronous_standby_names") == "ANY 1 (raftyard)"
    former.sql("begin; lock rows; insert into rows values (2); prepare transaction 'open'")
    defaults = ("default_transaction_read_only = on", "statement_timeout = 400")
    former.sql("".join(f"alter role all set {default};" for default in defaults))
    hand_over(arbiter)
    allow = "set statement_timeout = 0; set default_transaction_read_only = off"
    assert arbiter.primary.sql(f"{allow}; commit prepared 'open'; {ROWS}") == "1 2"


@pytest.mark.release("standby-driver")
def test_the_driver_needs_no_other_superuser_to_undo_a_lockout(arbiter: Arbiter) -> None:
    primary = arbiter.primary
    primary.sh('sed -i "1i local all all reject" "$PGDATA/pg_hba.conf"')
    until(lambda: primary.try_sql(ROWS) is None)
    primary.sql("alter role raftyard_standbys nologin; alter database raftyard_standbys allow_connections false")
    is_open = "select rolcanlogin and datallowconn from pg_roles r join pg_database on datdba = r.oid"
    until(lambda: primary.sql(f"{is_open} where datname = 'raftyard_standbys'") == "t")
    hand_over(arbiter)


@pytest.mark.release("standby-driver")
def test_a_standby_copies_a_primary_whose_clients_have_taken_all_connections(members: list[DriverMember]) -> None:
    founder, second, _ = members
    for member in (founder, second):
        member.run("-c", "max_connections=4")  # The driver has one, and three are reserved for superusers.
    arbiter = Arbiter(members)
    arbiter.found(founder)
    arbiter.follow(second)


@pytest.mark.release("standby-driver")
def test_a_former_primary_keeps_no_wal_for_the_users_slots(arbiter: Arbiter) -> None:
    former = arbiter.primary
    former.sql("alter system set wal_level = logical")
    arbiter.replace_primary(*arbiter.members)
    former.sql("select pg_create_logical_replication_slot('changes', 'pgoutput')")
    hand_over(arbiter)
    assert former.try_sql("select count(*) from pg_replication_slots") == "0"


@pytest.mark.release("standby-driver")
@pytest.mark.parametrize("command", ["stop --mode smart --no-wait", "restart --timeout 3"])
def test_a_primary_is_sealed_after_pg_ctl(arbiter: Arbiter, command: str) -> None:
    arbiter.primary.sh(f"/usr/bin/setpriv --reuid=postgres pg_ctl {command} --log /tmp/rival || :")
    arbiter.expect(arbiter.primary, "sealed")
    assert arbiter.primary.sh("find /tmp -name rival") == ""
    arbiter.replace_primary(*arbiter.members)
    assert arbiter.primary.sql(ROWS) == "1"


@pytest.mark.release("standby-driver")
def test_a_mistake_in_a_configuration_file_does_not_stop_the_primary(arbiter: Arbiter) -> None:
    primary = arbiter.primary
    primary.sh('cd "$PGDATA" && echo "wrok_mem = 8MB" >>postgresql.conf && echo "# edited" >>pg_hba.conf')
    stored = "\\c raftyard_standbys\nselect position('# edited' in content) > 0 from raftyard.client_rules"
    until(lambda: primary.sql(stored) == "t")


@pytest.mark.release("standby-driver")
def test_one_failure_of_the_entrypoint_does_not_end_a_member(arbiter: Arbiter) -> None:
    standby = arbiter.others()[0]
    standby.sh("""sed -i '1a ! rm /tmp/fail 2>/dev/null || exit 1' "$(command -v docker-entrypoint.sh)" """)
    standby.sh('touch /tmp/fail && kill -s QUIT "$(head -n 1 "$PGDATA/postmaster.pid")"')
    until(lambda: standby.sh("test -e /tmp/fail || echo failed"))
    arbiter.follow(standby)
    assert standby.try_sql(ROWS) == "1"


@pytest.mark.release("standby-driver")
def test_tablespaces_reach_the_standbys_and_their_copies(arbiter: Arbiter) -> None:
    primary, replaced = arbiter.primary, arbiter.others()[0]
    for name, place in (("inside", f"{primary.container.image.volume}/my space"), ("outside", "/tmp/space")):
        primary.sh(f"mkdir '{place}' && chown postgres '{place}'")
        primary.sql(f"set synchronous_commit = local; create tablespace {name} location '{place}'")
        for standby in arbiter.others():
            until(lambda one=standby, made=place: f"created {made}" in one.container.logs())
        arbiter.replace_primary(*arbiter.members)
        primary.sql(f"create table {name} tablespace {name} as table rows")
    primary.expect(lambda report: "strays=1" in report.words)
    primary.sql("checkpoint")
    arbiter.catch_up()
    replaced.end("TERM")
    replaced.run()
    arbiter.follow(replaced)
    hand_over(arbiter)
    primary.alter_volume('rm -r "$PGDATA"/* "$PGDATA/.raftyard"')
    primary.run()
    arbiter.follow(primary)
    assert [one.try_sql("select * from inside, outside") for one in arbiter.members] == ["1|1"] * 3


@pytest.mark.release("standby-driver")
def test_the_next_primary_has_the_edited_client_rules(arbiter: Arbiter) -> None:
    former = arbiter.primary
    former.sh('sed -i "1i host template1 all all reject" "$PGDATA/pg_hba.conf"')
    until(lambda: former.try_sql(r"\c template1", former.container.address) is None)
    hand_over(arbiter)
    assert arbiter.primary.try_sql(r"\c template1", arbiter.primary.container.address) is None
    assert arbiter.primary.sql(ROWS) == "1"


@pytest.mark.release("standby-driver")
def test_a_primary_whose_heartbeat_waits_says_so_and_continues(arbiter: Arbiter) -> None:
    primary = arbiter.primary
    session = primary.sql("select min(pid) from pg_stat_activity where application_name = 'raftyard_standbys'")
    primary.sh(f"kill -STOP {session}")
    primary.expect(lambda report: "stalled=1" in report.words)
    for standby in arbiter.others():
        standby.expect(lambda report: report.words == ("streams=1", "starved=1"))
    primary.wait_for_reports(14)
    primary.sh(f"kill -CONT {session}")
    primary.expect(lambda report: report.state == "serving" and "stalled=1" not in report.words)
    standby.expect(lambda report: report.words == ("streams=1",))


@pytest.mark.release("standby-driver")
def test_a_primary_waits_for_standbys_that_are_too_slow_to_stay_connected(arbiter: Arbiter) -> None:
    receivers = {one: one.try_sql("select pid from pg_stat_wal_receiver") for one in arbiter.others()}
    for standby, receiver in receivers.items():
        standby.sh(f"kill -STOP {receiver}")
    arbiter.primary.expect(lambda report: report.words == ())
    assert {report.state for report in arbiter.primary.wait_for_reports(12)} == {"serving"}
    assert all(any("in_touch=1" in report.words for report in one.reports) for one in receivers)


@pytest.mark.release("standby-driver")
def test_small_disks_are_filled_neither_by_wal_nor_by_copies(members: list[DriverMember]) -> None:
    for member in members:
        member.container.limit_volume(600)
        member.run("-c", "max_wal_size=32MB", "-c", "min_wal_size=32MB")
    arbiter = Arbiter(members)
    arbiter.form()
    primary, late = arbiter.primary, arbiter.others()[0]
    primary.sql("create table rows as select 1 as n")
    filler = f"{late.container.image.volume}/filler"
    late.sh(f"cat /dev/zero >{filler}; truncate -s $(($(stat -c %s {filler}) - 50000000)) {filler}")
    late.container.pause()
    for _ in range(22):
        primary.sql("update rows set n = n + 1; select pg_switch_wal(); checkpoint")
    until(lambda: "no longer keeping WAL" in primary.container.logs())
    primary.sql("checkpoint")
    before = copies(late)
    late.container.unpause()
    late.expect(lambda report: {"cramped=1", "trouble=copy", "space=low"} <= set(report.words))
    assert copies(late) == before
    late.sh(f"rm {filler}")
    until(lambda: late.try_sql(ROWS) == "23")


@pytest.mark.release("standby-driver")
def test_a_rebuilt_standby_is_a_new_disk_that_ignores_the_same_order(arbiter: Arbiter) -> None:
    standby = arbiter.others()[0]
    order = f"{arbiter.group} {standby.report.disk} {standby.number} {{}} rebuild - - {arbiter.password}"
    standby.tell(order.format(0))
    assert standby.wait_for_reports(3)[-1].state == "following"
    standby.tell(order.format(1))
    until(lambda: standby.sh('ls "$PGDATA"') == "")
    assert (standby.report.state, standby.report.disk in order) == ("empty", False)
    arbiter.follow(standby)
    standby.tell(order.format(1))
    standby.wait_for_reports(3)
    assert standby.try_sql(ROWS) == "1"


@pytest.mark.release("standby-driver")
def test_members_with_the_released_driver_are_replaced_in_turn(members: list[DriverMember], tmp_path: Path) -> None:
    shown = subprocess.run(["git", "-C", ROOT, "show", RELEASED], capture_output=True, check=False)
    if shown.returncode:
        pytest.skip("needs the history of the repository")
    (tmp_path / "released.sh").write_bytes(shown.stdout)
    current = members[0].files
    for member in members:
        member.files = dict.fromkeys(current, tmp_path / "released.sh")
        member.run()
    arbiter = Arbiter(members)
    arbiter.form()
    arbiter.primary.sql("create table rows (n int)")
    for member in (members[1], members[2], members[0]):
        if member is arbiter.primary:
            hand_over(arbiter)
        member.end("TERM")
        member.files = current
        member.run()
        arbiter.follow(member)
        hand_over(arbiter)
        arbiter.primary.sql(f"insert into rows values ({member.number})")
    assert (arbiter.primary.sql(ROWS), sum(map(copies, members))) == ("1 2 3", 0)


# -- orders and reports


@pytest.mark.release("standby-driver")
def test_the_newest_listener_gets_the_reports_and_the_database_needs_none(arbiter: Arbiter) -> None:
    primary = arbiter.primary
    primary.connect()
    assert primary.talks[0].wait(60) == 0
    primary.wait_for_reports(3)
    for member in arbiter.members:
        member.hang_up()
    assert primary.sql(f"insert into rows values (2); {ROWS}") == "1 2"


@pytest.mark.release("standby-driver")
def test_orders_for_other_disks_or_earlier_epochs_and_malformed_ones_are_ignored(arbiter: Arbiter) -> None:
    primary, group, password = arbiter.primary, arbiter.group, arbiter.password
    me = f"{primary.report.disk} {primary.number}"
    for order in (
        f"{group} other {primary.number} 9 seal - - {password}",
        f"{group} {me} 0 found - - {password}",
        f"{group} {me} nine seal - - {password}",
        f"{group} {me} 9 seal - - it's",
        f"{group} {me} 9 seal",
        "",
    ):
        primary.tell(order)
        assert primary.wait_for_reports(2)[-1][2:4] == (1, "serving")
