"""What an open dashboard costs the server, and how soon it answers a key while thousands of events arrive.

The server is `raftyard serve` with `--nodes` nodes, the browser the machine's own Chromium, without a window.
`idle_percent` is the server's CPU time with an open page that has nothing to do, in percent of a core, less that of the
same server without a page; both are measured in turn, `--seconds` each. `idle_services_percent` is the same for the
view of 200 services.

Then keys are pressed every 100 ms while 5,000 events arrive within two seconds. `respond_ms` is the longest time until
the page has drawn a key's effect (the browser's Event Timing, in steps of 8 ms). This is real time: on a busy machine
it says more about the machine. `task_cpu_ms` does not depend on that: it is the CPU time of the longest task of the
page's main thread, for whose end a key may have to wait.
"""

import contextlib
import json
import os
import shutil
import sys
import threading
import time
from collections.abc import Iterator
from importlib.util import find_spec
from typing import Any

lazy from playwright.sync_api import sync_playwright

from . import Options, UsageError, number, sample, talk
from .rest import Connection, Server, put

VOTERS = 5
EVENTS = 5_000
WITHIN_S = 2.0
PATIENCE_MS = 120_000
SETTLE_S = 8.0
"""A page that was just opened looks around more often."""
KEY_S = 0.1
SERVICES = 200
WATCH = """() => {
  window.taken = [];
  const note = list => list.getEntries().forEach(
    entry => entry.name === 'keydown' && window.taken.push(entry.duration));
  new PerformanceObserver(note).observe({type: 'event', durationThreshold: 16});
}"""


@contextlib.contextmanager
def browser() -> Iterator[Any]:
    """Chromium, by Playwright. Raises RuntimeError where one of them is missing."""
    path = os.environ.get("RAFTYARD_CHROMIUM") or shutil.which("chromium")
    if path is None:
        raise RuntimeError("page needs Chromium: apt-get install chromium, or name one in RAFTYARD_CHROMIUM")
    if find_spec("playwright") is None:
        raise RuntimeError("page needs Playwright: pip install -e '.[test-all]'")
    with sync_playwright() as playwright:
        launched = playwright.chromium.launch(executable_path=path, args=["--disable-gpu"])
        try:
            yield launched
        finally:
            launched.close()


def used_percent(server: Server, seconds: float) -> float:
    """The server's CPU time over some seconds, in percent of a core."""
    begin, begin_s = server.cpu_s(), time.monotonic()
    time.sleep(seconds)
    return 100 * (server.cpu_s() - begin) / (time.monotonic() - begin_s)


def visit(page: Any, server: Server, nodes: int) -> None:
    """Open the dashboard, and wait until it shows the cluster."""
    page.goto(f"http://localhost:{server.port}/")
    page.wait_for_function("() => /All is well/.test(document.querySelector('header strong')?.textContent)")
    if nodes > VOTERS:
        page.get_by_text(f"{nodes - VOTERS:,} workers").first.wait_for()


def deploy(server: Server, services: int) -> None:
    """Deploy a stack with this many services, or remove it, and wait until all of its replicas run."""
    path, connection = "/clusters/0/stacks/shop", Connection(server.port)
    document = {"services": {f"service-{i}": {"image": "shop:1"} for i in range(services)}}
    remove = f"DELETE {path} HTTP/1.1\r\nHost: localhost:{server.port}\r\n\r\n".encode()
    try:
        connection.ask(put(path, server.port, document) if services else remove)
    finally:
        connection.close()
    time.sleep(SETTLE_S)


def between_voters(up: int) -> dict[str, dict[str, int]]:
    """All links between the voters, cut or restored."""
    names = [f"node_{i}" for i in range(VOTERS)]
    return {source: {target: up for target in names if target != source} for source in names}


def send_events(server: Server, count: int) -> float:
    """Cut and restore links at once, in even steps. Returns how many seconds it took."""
    connection = Connection(server.port)
    begin = time.monotonic()
    try:
        cut, restore = [put("/clusters/0/connections", server.port, between_voters(up)) for up in (0, 1)]
        told = 0
        while told < count:
            connection.ask(cut)
            connection.ask(restore)
            told += 2 * VOTERS * (VOTERS - 1)
            time.sleep(max(0.0, begin + WITHIN_S * told / count - time.monotonic()))
    finally:
        connection.close()
    return time.monotonic() - begin


def under_load(launched: Any, page: Any, server: Server) -> dict[str, float]:
    """What a user notices while the events come, and in how many seconds they did."""
    page.evaluate(WATCH)
    took: list[float] = []
    sender = threading.Thread(target=lambda: took.append(send_events(server, EVENTS)))
    launched.start_tracing(page=page, categories=["toplevel"])
    sender.start()
    while sender.is_alive():
        page.keyboard.press("1")
        time.sleep(KEY_S)
    sender.join()
    time.sleep(1)
    longest_ms = max(page.evaluate("() => window.taken"), default=16.0)
    return {
        "respond_ms": longest_ms,
        "task_cpu_ms": longest_task_ms(launched.stop_tracing()),
        "events_s": took[0],
    }


def longest_task_ms(trace: bytes) -> float:
    """CPU time of the longest task of a page's main thread."""
    events = json.loads(trace)["traceEvents"]
    threads = {
        (event["pid"], event["tid"])
        for event in events
        if event["name"] == "thread_name" and event["args"]["name"] == "CrRendererMain"
    }
    return max(event.get("tdur", 0) for event in events if (event["pid"], event["tid"]) in threads) / 1000


def run(options: Options) -> dict[str, Any]:
    """`--runs 5 --nodes 5 --seconds 20`"""
    if sys.platform != "linux":
        raise RuntimeError("page needs Linux: it reads the CPU time of another process")
    runs, nodes, seconds = (
        number(options, "runs", 5),
        number(options, "nodes", VOTERS),
        number(options, "seconds", 20),
    )
    if nodes < VOTERS:
        raise UsageError(
            f"--nodes {nodes}: the events are of links between {VOTERS} nodes; use at least --nodes {VOTERS}"
        )
    taken: dict[str, list[float]] = {}
    server = Server("--ephemeral", nodes=nodes)
    try:
        server.wait()
        with browser() as launched:
            page = launched.new_page()
            page.set_default_timeout(PATIENCE_MS)
            for turn in range(runs):
                alone = used_percent(server, seconds)
                begin = time.monotonic()
                visit(page, server, nodes)
                found = {"open_s": time.monotonic() - begin}
                time.sleep(SETTLE_S)
                found["idle_percent"] = used_percent(server, seconds) - alone
                found |= under_load(launched, page, server)
                deploy(server, SERVICES)
                page.goto("about:blank")
                alone = used_percent(server, seconds)
                page.goto(f"http://localhost:{server.port}/#0/services")
                page.get_by_role("link", name="service-1", exact=True).wait_for()
                time.sleep(SETTLE_S)
                found["idle_services_percent"] = used_percent(server, seconds) - alone
                deploy(server, 0)
                page.goto("about:blank")
                for key, value in found.items():
                    taken.setdefault(key, []).append(value)
                talk(f"page: run {turn + 1} of {runs}; without a page the server uses {alone:.2f} %")
    finally:
        server.stop()
    return {"runs": runs, "nodes": nodes} | {key: sample(values) for key, values in taken.items()}
