"""With `one_clock`, dates and stored clocks follow virtual time, and whatever cannot is named."""

# Programs also use dates without a time zone.
# ruff: noqa: DTZ002, DTZ003, DTZ005, DTZ011, DTZ012

import email.utils
import os
import pickle
import sched
import sqlite3
import subprocess
import sys
import time
import uuid
from collections import defaultdict
from contextlib import closing
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta, timezone
from functools import partial, update_wrapper
from types import SimpleNamespace

import pykka
import pytest
import yaml

from raftyard.actors.system import Virtual

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("error::RuntimeWarning")]
START = datetime(2001, 2, 3, 12, tzinfo=UTC)
START_S = int(START.timestamp())
DAY_S = 86_400


def open_system(seed=1):
    return Virtual(seed, one_clock=True, epoch_ns=START_S * 10**9)


@pytest.fixture
def system():
    with open_system() as system, system.capture_pykka():
        yield system


def test_dates_follow_virtual_time_in_every_zone(system):
    time.sleep(DAY_S + 0.25)
    expected = START + timedelta(days=1, milliseconds=250)
    local = expected.astimezone().replace(tzinfo=None)

    assert datetime.now(UTC) == expected
    assert datetime.now(tz=timezone(timedelta(hours=9))).isoformat() == "2001-02-04T21:00:00.250000+09:00"
    assert datetime.utcnow() == expected.replace(tzinfo=None)
    assert datetime.now() == datetime.today() == local
    assert date.today() == local.date()
    assert email.utils.formatdate(usegmt=True) == "Sun, 04 Feb 2001 12:00:00 GMT"


def test_the_functions_of_time_use_virtual_time_unless_they_are_given_another(system):
    time.sleep(DAY_S)
    now_s = START_S + DAY_S

    assert time.gmtime() == time.gmtime(None) == time.gmtime(now_s)
    assert time.localtime() == time.localtime(now_s)
    assert time.ctime() == time.asctime() == time.ctime(now_s)
    assert time.strftime("%c") == time.strftime("%c", time.localtime(now_s))
    assert time.strftime("%Y", time.gmtime(0)) == "1970"


@pytest.mark.skipif(not hasattr(time, "clock_gettime"), reason="Windows has no clocks with IDs")
def test_the_clocks_with_ids_follow_virtual_time_unless_they_measure_work(system):
    assert time.clock_gettime(time.CLOCK_REALTIME) == START_S
    assert time.clock_gettime_ns(time.CLOCK_MONOTONIC) == time.monotonic_ns()
    with pytest.warns(RuntimeWarning, match="CLOCK_THREAD_CPUTIME_ID.* does not follow virtual time"):
        time.clock_gettime(time.CLOCK_THREAD_CPUTIME_ID)


@pytest.mark.filterwarnings("ignore:The default datetime adapter")  # Programs under test still rely on it.
def test_dates_are_instances_of_the_real_class(system):
    class Stamp(datetime):
        pass

    now = datetime.now(UTC)
    assert type(now) is type(START) is datetime
    assert type(Stamp.now()) is Stamp
    assert pickle.loads(pickle.dumps(now)) == yaml.safe_load(yaml.safe_dump(now)) == START
    with closing(sqlite3.connect(":memory:")) as database:
        assert database.execute("select ?", [now]).fetchone() == ("2001-02-03 12:00:00+00:00",)


def test_a_function_that_python_has_optimized_sees_each_change_of_the_clock():
    def read_years():
        return {datetime.now(UTC).year for _ in range(200)}

    assert 2001 not in read_years()
    with open_system() as system, system.capture_pykka():
        assert read_years() == {2001}
    assert 2001 not in read_years()


def store_clocks():
    """Return functions that each read a clock which was stored in another kind of place."""

    @dataclass(frozen=True, slots=True)
    class Record:
        seconds: float = field(default_factory=time.time)
        created: datetime = field(default_factory=datetime.now)
        created_in_utc: datetime = field(default_factory=partial(datetime.now, UTC))
        clock: object = time.time

    class Service:
        clock = time.time
        static_clock = staticmethod(time.time)

    class Decorator:
        def __init__(self):
            update_wrapper(self, store_clocks)
            self.clock = time.time

    def read_default(clock=time.time):
        return clock()

    def read_keyword(*, clock=time.time):
        return clock()

    record, namespace, decorator, captured = Record(), SimpleNamespace(clock=time.time), Decorator(), time.time
    in_list, in_tuple, in_dictionary, first_seen = [time.time], (time.time,), {1: date.today}, defaultdict(time.time)
    return {
        "factory": lambda: Record().seconds,
        "factory of dates": lambda: Record().created.timestamp(),
        "partial": lambda: Record().created_in_utc.timestamp(),
        "default of a field": lambda: Record().clock(),
        "slot": lambda: record.clock(),
        "class": lambda: Service().clock(),
        "static method": lambda: Service().static_clock(),
        "instance": lambda: namespace.clock(),
        "decorator": lambda: decorator.clock(),
        "default": read_default,
        "keyword": read_keyword,
        "closure": lambda: captured(),
        "list": lambda: in_list[0](),
        "tuple": lambda: in_tuple[0](),
        "dictionary": lambda: START_S + (in_dictionary[1]() - date.fromtimestamp(START_S)).total_seconds(),
        "defaultdict": lambda: first_seen[object()],
    }


def test_clocks_that_were_stored_before_or_during_the_capture_follow_it_until_it_ends():
    stored_before = store_clocks()
    with open_system() as system, system.capture_pykka():
        stored_during = store_clocks()
        for readers in (stored_before, stored_during):
            assert {place: read() for place, read in readers.items()} == dict.fromkeys(readers, START_S)
    for readers in (stored_before, stored_during):
        assert [place for place, read in readers.items() if read() < START_S + DAY_S] == []
    assert stored_before["default"].__defaults__ == (time.time,)


def test_a_frozen_object_follows_virtual_time_too():
    program = """
import gc, time
from raftyard.actors.system import Virtual

def read(clock=time.time):
    return clock()

gc.freeze()
for epoch_s in (1, 2):
    with Virtual(one_clock=True, epoch_ns=epoch_s * 10**9) as system, system.capture_pykka():
        print(read())
"""
    assert subprocess.check_output([sys.executable, "-c", program], text=True).split() == ["1.0", "2.0"]


def test_a_scheduler_of_the_standard_library_waits_in_virtual_time():
    scheduler, times_s = sched.scheduler(), []
    with open_system() as system, system.capture_pykka():
        for each in (scheduler, sched.scheduler()):
            each.enter(3600, 1, lambda: times_s.append(system.now_ns / 10**9))
            each.run()
    assert times_s == [3600, 7200]


def test_a_spawned_actor_reads_the_virtual_date_while_it_is_created():
    class Calendar(pykka.ThreadingActor):
        def __init__(self):
            super().__init__()
            self.created = datetime.now(UTC)

    with open_system() as system:
        system.spawn(Calendar, "calendar")
        assert system.ref("calendar").proxy().created.get() == START


def test_random_uuids_follow_the_seed():
    def draw(seed):
        with open_system(seed) as system, system.capture_pykka():
            return uuid.uuid4(), uuid.uuid4()

    first, second = draw(1)
    assert first != second and first.version == 4
    assert draw(1) == (first, second) != draw(2)


@pytest.mark.parametrize(
    ("name", "read"),
    [
        ("time.process_time", lambda: time.process_time() + 1),
        ("getmtime", lambda: os.path.getmtime(__file__)),
        ("st_ctime_ns", lambda: os.stat(__file__).st_ctime_ns),
    ],
)
def test_a_clock_that_stays_real_is_named(system, name, read):
    with pytest.warns(RuntimeWarning, match=f"{name}.* does not follow virtual time"):
        assert read() > 0


def test_a_clock_in_a_local_variable_is_named():
    clock = datetime.now
    with (
        pytest.warns(RuntimeWarning, match="datetime.now in the variable clock of test_a_clock"),
        open_system() as system,
        system.capture_pykka(),
    ):
        assert clock().year > 2001


def test_a_clock_inside_of_an_extension_module_is_named():
    # In another process, because the class would cause this warning in later tests, too.
    program = """
import time, msgspec
from raftyard.actors.system import Virtual

class Ticket(msgspec.Struct):
    opened: float = msgspec.field(default_factory=time.time)

with Virtual(one_clock=True) as system, system.capture_pykka():
    pass
"""
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert "time.time in Ticket does not follow virtual time" in result.stderr
