"""With default limits, schedulers run all their jobs in virtual time, and finite work takes little of it."""

import json
import subprocess
import sys
import time
from pathlib import Path

import pykka
import pytest

from raftyard.actors.system import Virtual

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("error::RuntimeWarning")]
RECORDS = 20_000


class Importer(pykka.ThreadingActor):
    def on_receive(self, message):
        left, done = message
        if left:
            self.actor_ref.tell((left - 1, done))
        else:
            done.set()

    def stamp(self, records):
        return [time.time() for _ in range(records)]


def read_clock_for_each_record(importer):
    assert len(importer.proxy().stamp(RECORDS).get()) == RECORDS


def call_for_each_record(importer):
    proxy = importer.proxy()
    for _ in range(RECORDS):
        proxy.stamp(1).get()


def send_message_for_each_record(importer):
    done = pykka.ThreadingFuture()
    importer.tell((RECORDS, done))
    done.get()


@pytest.mark.parametrize(
    "work",
    [
        read_clock_for_each_record,
        pytest.param(call_for_each_record, marks=pytest.mark.release("long-tests")),
        send_message_for_each_record,
    ],
)
def test_a_batch_takes_less_than_a_virtual_second(work):
    with Virtual(one_clock=True) as system, system.capture_pykka():
        work(Importer.start())
        assert system.now_ns < 10**9


def test_schedulers_run_every_job_of_an_hour_equally_in_two_processes():
    pytest.importorskip("apscheduler")
    pytest.importorskip("schedule")
    command = [sys.executable, "-W", "error::RuntimeWarning", Path(__file__).with_name("scheduled_hour.py")]

    first, second = (json.loads(subprocess.check_output(command)) for _ in range(2))

    assert first["runs"] == {"first interval": 60, "second interval": 60, "cron": 60, "schedule": 60}
    assert first == second
