"""`one_clock=True` needs no `capture_pykka`, reaches subclasses of `Actor`, and survives other clock libraries."""

import subprocess
import sys
import threading
import time
from datetime import UTC, datetime
from inspect import isbuiltin

import pytest

from raftyard.actors import Actor, Virtual

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("error::RuntimeWarning")]


class Caller(Actor):
    def on_receive(self, function):
        return function()


def test_clocks_are_virtual_from_the_start_until_the_system_closes():
    with Virtual(one_clock=True) as system:
        system.spawn(Caller, "caller")
        time.sleep(3600)
        assert datetime.now(UTC) == datetime(2026, 1, 1, 1, tzinfo=UTC)
        assert system.ask("caller", lambda: datetime.now(UTC)) == datetime(2026, 1, 1, 1, tzinfo=UTC)
        system.set_clock("caller", leap_ns=10**9)
        assert system.ask("caller", lambda: time.time()) == time.time() + 1
    assert isbuiltin(time.time)


def test_a_timer_of_an_actor_takes_virtual_time():
    with Virtual(one_clock=True) as system:
        fired = threading.Event()
        system.spawn(Caller, "caller")
        system.ask("caller", lambda: threading.Timer(600, fired.set).start())
        assert fired.wait(601)
        assert system.now_ns == 600 * 10**9


def wait_for_deadline(pause):
    deadline = time.monotonic() + 0.01
    while time.monotonic() < deadline:
        pause()
    return True


def test_a_deadline_passes_in_a_handler_that_cannot_wait():
    with Virtual(one_clock=True) as system:
        system.spawn(Caller, "caller")
        assert system.ask("caller", lambda: wait_for_deadline(lambda: None))
        with pytest.warns(RuntimeWarning, match="time.sleep in a subclass of Actor"):
            assert system.ask("caller", lambda: wait_for_deadline(lambda: time.sleep(0.005)))


def run_program(text: str) -> list[str]:
    """Run it in a process of its own, which it might crash."""
    head = "import datetime\nfrom raftyard.actors import Virtual\nDATE = datetime.datetime(2030, 6, 1)\n"
    done = subprocess.run([sys.executable, "-c", head + text], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout.split()


def test_time_machine_works_if_it_is_imported_while_clocks_are_replaced():
    pytest.importorskip("time_machine")
    program = """
with Virtual(one_clock=False) as system, system.capture_pykka():
    import time, time_machine
    with time_machine.travel(DATE):
        print(datetime.datetime.now().year, time.gmtime().tm_year)
"""
    assert run_program(program) == ["2030", "2030"]


def test_freezegun_restores_the_right_clocks_if_it_is_imported_while_they_are_replaced():
    pytest.importorskip("freezegun")
    program = """
import inspect, time
with Virtual(one_clock=True):
    import freezegun
    before = time.time()
    with freezegun.freeze_time(DATE):
        time.sleep(60)
    print(time.time() - before)
with freezegun.freeze_time(DATE):
    pass
print(inspect.isbuiltin(time.time))  # Anything else crashes time-machine.
"""
    assert run_program(program) == ["60.0", "True"]


def test_a_live_yard_runs_under_freezegun_unless_its_replicas_are_real():
    pytest.importorskip("freezegun")
    program = """
import freezegun
with freezegun.freeze_time(DATE):
    from raftyard import CannotStart, Yard
    with Yard(nodes=3) as yard:
        yard.update({"web": {"image": "nginx", "replicas": 2}}, within="60s")
        print(yard.service("web")["running"])
    try:
        Yard(runtime="process")
    except CannotStart as error:
        print("freezegun" in str(error))
"""
    assert run_program(program) == ["2", "True"]
