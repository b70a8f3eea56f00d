"""Records a log whose stacks end with held, paused and stopped releases. It was run with 0.7.0:

cd tests/actors/state && PYTHONPATH=../../support/cores python recorded_holds.py >recorded_log_19_held.base64
"""

from ordered_stack import OrderedStack, cron, job, server
from recorded_logs import Recording, pack

from raftyard.actors.state.values import commands as c


class RecordedStacks(OrderedStack):
    def __init__(self):
        self.recording, self.last_states = Recording([], {}), {}
        super().__init__()

    def apply(self, command):
        self.recording.entries.append(c.encode(command))
        return super().apply(command)

    def finish(self):
        super().finish()
        self.last_states[self.stack] = self.index, self.state.snapshot()


def shop(tag, migration=None, db=1):
    return {
        "db": server(db),
        "migrate": job(migration or tag, db="healthy"),
        "web": server(tag, migrate="done"),
        "report": cron(tag, migrate="done"),
    }


def with_step(tag, step):
    return {"web": server(tag, {"volumes": ["files:/files"], "pre_start": [{"image": f"app:{step}", "command": "x"}]})}


def record():
    log = RecordedStacks()
    for log.stack in ("failed", "running", "paused", "stopped", "restarted", "undone", "repaired"):
        log.up(**shop(1))
        log.order(c.RunNow, "report", now_ms=1)
        log.up(**shop(2, "slow" if log.stack in ("running", "paused") else "bad"))
    log.stack = "failed"
    log.kill("web")
    log.order(c.RunNow, "report", now_ms=2)
    log.stack = "running"
    log.up(**shop(2, "slow", db=2))
    log.stack = "paused"
    log.order(c.PauseUpdate, "web")
    log.stack = "stopped"
    log.order(c.StopService, "web")
    log.order(c.StartService, "web")
    log.order(c.StopService, "web")
    log.stack = "restarted"
    log.order(c.RestartService, "web", in_place=True)
    log.order(c.RestartService, "db", in_place=True)
    log.stack = "undone"
    log.order(c.RollBackService, "migrate")
    log.stack = "repaired"
    log.up(**shop(2, "bad", db=2))
    log.stack = "first"
    log.up(**shop(1, "bad"))
    log.stack = "step"
    log.up(**with_step(1, 1))
    log.up(**with_step(2, "bad"))
    return Recording(log.recording.entries, dict(log.last_states.values()))


if __name__ == "__main__":
    print(pack(record()), end="")
