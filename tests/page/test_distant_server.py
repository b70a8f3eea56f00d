"""When the dashboard asks for the health of a distant server. The page's clock is simulated, so nothing is timed."""

import pytest

pytestmark = pytest.mark.browser

FOLLOW = """async ({ cpuShare }) => {
  const { follow } = await import('/page/events/feed.js');
  const asked = [];
  let now = 0, timers = [], sendEvent;
  performance.now = () => now;
  globalThis.setTimeout = (call, delay) => {
    const timer = { at: now + delay, call };
    timers.push(timer);
    return timer;
  };
  globalThis.clearTimeout = (timer) => timers = timers.filter((other) => other !== timer);
  Object.defineProperty(navigator, 'locks', { value: undefined });
  const answers = {
    stats: { started_at: '2026-01-01T00:00:00Z', now_ns: 0, node_count: 0, nodes: [] },
    clock: { clock: 'live' },
    events: { metadata: { last_seq: 0 }, results: [] },
    health: {},
  };
  globalThis.fetch = async (url, { headers }) => {
    if (headers.Accept) {
      const read = () => new Promise((resolve) => sendEvent = (event) => resolve({ value: `data: ${event}\\n\\n` }));
      return { ok: true, body: { pipeThrough: () => ({ getReader: () => ({ read }) }) } };
    }
    const name = url.match(/(\\w+)(\\?.*)?$/)[1];
    await new Promise((resolve) => setTimeout(resolve, 150));
    if (name === 'health') asked.push(now);
    const timing = `process-cpu;dur=${Math.round(now * cpuShare)}`;
    return { ok: true, headers: new Headers({ 'Server-Timing': timing }), json: async () => answers[name] };
  };
  const passUntil = async (end) => {
    for (;;) {
      for (let turn = 0; turn < 100; turn++) await null;
      timers.sort((a, b) => a.at - b.at);
      if (!(timers[0]?.at <= end)) return now = end;
      const timer = timers.shift();
      now = timer.at;
      timer.call();
    }
  };
  follow('0', () => {});
  await passUntil(60_000);
  sendEvent(JSON.stringify({ seq: 1, cluster: '0', kind: 'link-cut' }));
  await passUntil(120_000);
  return asked.map((at) => at / 1000);
}"""


def follow_for_two_minutes(visit, server, cpu_share: float) -> list[float]:
    """Return when answers about the health arrive, with a latency of 150 ms and one event after a minute."""
    page = visit(url=f"http://localhost:{server.port}/page/events/feed.js", bypass_csp=True)
    return list(page.evaluate(FOLLOW, {"cpuShare": cpu_share}))


def test_an_idle_server_is_asked_promptly_after_an_event_and_rarely_otherwise(visit, server):
    asked = follow_for_two_minutes(visit, server, cpu_share=0.02)

    assert all(any(second < at <= second + 1 for at in asked) for second in range(60, 66))
    assert len([at for at in asked if 30 < at < 60 or 90 < at < 120]) <= 8


def test_a_busy_server_is_not_asked_more_often_because_of_an_event(visit, server):
    asked = follow_for_two_minutes(visit, server, cpu_share=0.6)

    assert len([at for at in asked if 60 < at < 75]) == 2
