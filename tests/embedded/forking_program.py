"""Opens a Yard and then forks, as `gunicorn --preload` does, and never closes it."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

from falcon.testing import simulate_get

from raftyard import Yard

yard = Yard(1, runtime="process")
yard.update({"web": {"command": ["sh", "-c", "echo $$; exec sleep 100"]}})
process = next(yard.follow("services/web/logs", follow="true"))["text"]
if not (child := os.fork()):
    headers = {"Authorization": f"Bearer {yard.token}"}
    with ThreadPoolExecutor(8) as threads:  # They get the identifiers of the parent's threads.
        ready = Barrier(8)

        def ask(_):
            ready.wait()
            return simulate_get(yard.wsgi_app, "/clusters", host="localhost", headers=headers).json["hint"]

        print(*set(threads.map(ask, range(8))), sep="\n")
    sys.exit()
os.waitpid(child, 0)
os.kill(int(process), 0)
print(len(yard.ask("GET", "services/web/logs")["results"]), process, sep="\n")
