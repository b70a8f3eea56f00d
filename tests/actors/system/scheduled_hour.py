"""A program whose jobs run every minute of a virtual hour. It prints their runs and the digest as JSON."""

import json
import threading
import time
from collections import Counter

import pykka
import schedule
from apscheduler.schedulers.background import BackgroundScheduler

from raftyard.actors.system import Virtual


class Journal(pykka.ThreadingActor):
    def __init__(self):
        super().__init__()
        self.jobs = []

    def on_receive(self, message):
        self.jobs.append(message)


def run_pending_jobs():
    while True:
        schedule.run_pending()
        time.sleep(10)


def main():
    with Virtual(seed=1, one_clock=True) as system, system.capture_pykka():
        journal = Journal.start()
        scheduler = BackgroundScheduler(timezone="UTC")
        # These are due at the same time, so their random IDs decide their order.
        for name in ("first interval", "second interval"):
            scheduler.add_job(journal.tell, "interval", [name], minutes=1)
        scheduler.add_job(journal.tell, "cron", ["cron"], second=30)
        scheduler.start()
        schedule.every().minute.do(journal.tell, "schedule")
        threading.Thread(target=run_pending_jobs).start()

        time.sleep(3600)

        scheduler.shutdown()
        jobs = journal.proxy().jobs.get()
        print(json.dumps({"runs": Counter(jobs), "order": jobs, "digest": system.digest()}))


if __name__ == "__main__":
    main()
