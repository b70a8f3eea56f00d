"""Applies commands to a state, as a log would."""

import msgspec
from state_rules import new_state

from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.number_runs import PLAN, pack, report_updates


class Log:
    """A state and its log: every command goes through its bytes, every promise is checked after it."""

    def __init__(self, nodes=0, capacity=10):
        self.state, self.index, self.term, self.calls = new_state(), 0, 1, 0
        for number in range(nodes):
            self.add(f"n{number}", capacity)

    def do(self, command):
        self.index += 1
        outcome = self.state.apply(self.index, self.term, c.decode(c.encode(command)))
        self.state.check()
        # The session table keeps outcomes, and the event log is JSON.
        assert msgspec.json.encode(outcome) and msgspec.msgpack.encode(outcome)
        return outcome

    def add(self, name, capacity=10, port=None):
        return self.do(c.AddNode(name=name, host="localhost", port=port, capacity=capacity))

    def status(self, name, status):
        return self.do(c.SetNodeStatus(name=name, status=status, term=self.term))

    def submit(self, id=None, key=None, **replicas):
        self.calls += 1
        services = tuple(c.ServiceRequest(name=name, replicas=count) for name, count in replicas.items())
        return self.do(
            c.SubmitCall(call=c.ServiceCall(id=id or f"call-{self.calls}", services=services, idempotency_key=key))
        )

    def execute(self, *, starts=(), stops=(), service="web", call=None):
        return self.do(
            c.ExecuteCall(
                call_id=call or self.state.head().id,
                term=self.term,
                made_at=self.index,
                plan=plan(service, starts, stops),
            )
        )

    def place(self, *, starts=(), stops=(), service="web", term=None):
        return self.do(c.PlaceTasks(term=term or self.term, made_at=self.index, plan=plan(service, starts, stops)))

    def run(self, replicas, *starts):
        """A service `web` with these starts."""
        self.submit(web=replicas)
        return self.execute(starts=starts)

    def report(self, node, states, incarnation=1):
        return self.do(c.ReportTasks(node=node, incarnation=incarnation, updates=report_updates(states)))

    def slots(self, service="web"):
        found = self.state.desired_tasks(service)
        return list(zip(found.slots.tolist(), found.nodes.tolist(), strict=True))


def plan(service, starts, stops):
    return c.Plan(services=(c.ServicePlan(service=service, starts=pack(starts, PLAN), stops=pack(stops, PLAN)),))
