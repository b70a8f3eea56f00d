// Whether a server is busy, judged by the CPU time that it reports. How long its answers take also depends on its distance.

const BUSY_SHARE = 0.25, OVER_MS = 2000;

/** Pass each response of /stats to `note`, which returns it. */
export function watchLoad() {
  let before = null, share = 0;
  return {
    isBusy: () => share > BUSY_SHARE,
    note(response) {
      const [, cpu] = /process-cpu;dur=(\d+)/.exec(response.headers.get('Server-Timing')) ?? [];
      const now = { at: performance.now(), cpu: Number(cpu) };
      if (cpu == null) share = 1; // a proxy has removed the header, so the server may be busy
      else if (before == null) before = now;
      else if (now.at - before.at >= OVER_MS) {
        share = Math.abs(now.cpu - before.cpu) / (now.at - before.at);
        before = now;
      }
      return response;
    },
  };
}
