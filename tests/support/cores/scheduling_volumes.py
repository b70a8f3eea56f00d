"""A control loop with hosts and volumes, and random events for it."""

import numpy as np
from control_loop import ControlLoop
from msgspec.structs import replace
from scheduling_storm import Storm, in_peace

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.state.specs.containers import Mount
from raftyard.actors.state.specs.volumes import SLOT
from raftyard.actors.state.tables.volume_places import mounted_by
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.number_runs import PLAN, pack
from raftyard.actors.state.values.task_states import TaskState

DB = {"image": "postgres", "volumes": ["data:/var/lib/postgresql/data"]}
RECORDED_STORMS = 60


def on_hosts(hosts="abc"):
    """One node on each of these hosts: n0, n1, ..."""
    loop = ControlLoop()
    for number, host in enumerate(hosts):
        loop.do(c.AddNode(name=f"n{number}", host="x", port=None, capacity=10, host_id=host))
    return loop


def deploy(loop, volumes=None, **services):
    """A stack `shop` that declares the volume `data`, and runs."""
    document = {"services": services, "volumes": {"data": volumes}}
    assert loop.do(c.PutStack(name="shop", services=read_stack("shop", document).services)).ok
    run(loop)


def run(loop):
    for _ in range(5):
        loop.settle()
        for node in loop.state.nodes():
            if node.status == "ready":
                loop.all_run(node.name)
    assert loop.settle() == []


def nodes(loop, service="shop_db"):
    return sorted({node for node, _ in loop.tasks(service).values()})


def with_database():
    """Its data is on n0."""
    made = on_hosts()
    deploy(made, db=DB, web={"image": "web"})
    assert nodes(made) == ["n0"]
    return made


def found(loop, node, *names):
    """The engine of a node has these volumes."""
    assert loop.do(c.Observe(node=node, volumes=names)).ok


class VolumeStorm(Storm):
    """Nodes are on three hosts, and services mount volumes. `newest`: the engine to which replicas wrote last,
    by volume. `divided`: volumes that older rules have started on several."""

    def __init__(self, seed):
        self.newest, self.divided = {}, []
        super().__init__(seed)

    def add(self, name, capacity=100):
        host = self.rng.choice("abc")
        return self.do(c.AddNode(name=name, host="x", port=None, capacity=capacity, host_id=host))

    def do(self, command):
        if isinstance(command, c.PutService):
            names = self.rng.sample(["data", "logs", f"own-{SLOT}", ""], self.rng.randrange(3))
            volumes = tuple([Mount(target=f"/{name or 'own'}", source=name) for name in names])
            command = replace(command, spec=replace(command.spec, volumes=volumes))
        before = {int(id) for id in self.state._tables.tasks.id}
        moves = dict(self.state.volume_table().moving.moves)
        outcome = super().do(command)
        for event in outcome.events:
            if event.kind == "volume-moved":  # Anonymous volumes that moved along have no event.
                [move] = [one for one in moves.values() if event.data["volume"] in one.volumes]
                self.newest |= dict.fromkeys(move.volumes, move.target)
            elif event.kind == "volume-restored":
                engine = self.state.node_table().engine_of(self.state.node(event.data["name"]).number)
                self.newest[event.data["volume"]] = engine
        self.observe(command if outcome.ok else None, before)
        return outcome

    def observe(self, command, before):
        """A replica never starts on an engine without the newest data of its volumes, unless a user has said so. Only
        what replicas write counts here, whatever the state has recorded."""
        tables = self.state._tables
        if isinstance(command, c.UseVolume):
            self.divided = [name for name in self.divided if name != command.name]
            self.newest[command.name] = tables.nodes.engine_of(self.state.node(command.node).number)
        elif isinstance(command, c.ForgetVolume) and command.accepts_loss:
            self.newest.pop(command.name, None)
        for name in tuple(self.newest):
            if name.endswith(":anonymous") and name not in tables.volumes.places:
                del self.newest[name]  # The slot no longer exists.
        moving = tables.volumes.moving
        last = [name for move in moving.under_way() if move.phase == "finishing" for name in move.volumes]
        for task in tables.tasks.all() if last else ():
            assert not {*last} & {*mounted_by(tables, task)}, "a replica writes what is not copied any more"
        for task in tables.tasks.all().desired():
            engine = tables.nodes.engine_of(task.node)
            for name in mounted_by(tables, task):
                if name in self.divided:
                    continue
                if task.id not in before:
                    assert self.newest.get(name, engine) == engine, f"{name} is newer on {self.newest[name]}"
                if task.state >= TaskState.STARTING:
                    self.newest[name] = engine

    def upgrade(self):
        """From now on, replicas stay with the data that they have at this moment."""
        tables, places = self.state._tables, {}
        for task in tables.tasks.all().desired():
            for name in mounted_by(tables, task):
                places.setdefault(name, {})[tables.nodes.engine_of(task.node)] = None
        self.divided = [name for name, engines in places.items() if len(engines) > 1]
        self.newest = {name: engine for name, (engine, *others) in places.items() if not others}
        super().upgrade()

    def work(self):
        super().work()
        volumes = list(self.state.volume_table().places)
        if volumes and self.rng.random() < 0.2:
            self.do(c.UseVolume(name=self.rng.choice(volumes), node=self.somebody()))
        if volumes and self.rng.random() < 0.1:
            accepts = self.rng.random() < 0.5
            self.do(c.ForgetVolume(name=self.rng.choice(volumes), node=self.somebody(), accepts_loss=accepts))
        for name in volumes:
            self.do(c.MoveVolume(name=name, node=self.somebody()))
        self.work_on_moves()
        self.work_with_an_outdated_plan()
        if self.rng.random() < 0.2:
            names = sorted(self.rng.sample(["data", "logs", "own-1", "own-2", "else"], self.rng.randrange(4)))
            self.do(c.Observe(node=self.somebody(), volumes=tuple(names)))

    def work_on_moves(self):
        """Rounds and deletions of leftovers end, moves fail or are cancelled, and old messages arrive."""
        moving = self.state.volume_table().moving
        for move in [one for _ in range(self.rng.randrange(8)) for one in moving.under_way()]:
            phase = self.rng.choice(["copying", "stopping", "finishing", move.phase, move.phase, move.phase])
            is_enough = self.rng.random() < 0.7
            go_on = c.ContinueVolumeMove(id=move.id, phase=phase, round=move.round, is_enough=is_enough)
            self.do(go_on)
            if self.rng.random() < 0.03:
                self.do(c.EndVolumeMove(volume=move.volumes[0], problem=self.rng.choice(["", "broken"])))
        for one in tuple(moving.leftovers.values()):
            if self.rng.random() < 0.3:
                self.do(c.VolumeRemoved(id=one.id, volume=one.volume))

    def work_with_an_outdated_plan(self):
        """One that starts a replica on any node, because volumes were elsewhere when it was made."""
        waiting = [record for record in self.state.services() if record.pending and record.spec.volumes]
        if waiting:
            record = self.rng.choice(waiting)
            slot, node = (
                self.rng.randrange(record.replicas) + 1,
                self.rng.randrange(self.state.node_table().ready.size),
            )
            part = c.ServicePlan(service=record.name, starts=pack(np.array([[slot, 1, node]]), PLAN))
            self.do(c.PlaceTasks(term=self.term, made_at=0, plan=c.Plan(services=(part,))))


def run_upgrade(seed):
    """Continue one of the storms that were recorded before replicas stayed with their volumes."""
    storm = VolumeStorm(seed).replay(6, f"volume storm {seed % RECORDED_STORMS}")
    storm.upgrade()
    check_storm(storm)


def run_storm(seed):
    check_storm(VolumeStorm(seed))


def check_storm(storm):
    """Play random events, and check that all replicas end up where their data is."""
    storm.rage(60)
    in_peace(storm)
    assert storm.state.digest() == storm.other.digest()
    replicas, table = storm.state._tables, storm.state.node_table()
    for task in replicas.tasks.all().desired():
        node = task.node
        if table.ready[node]:
            holding = storm.state.volume_table().holding
            assert all(holding(name)[node] for name in mounted_by(replicas, task)), storm.state.tasks_of(
                table.records[node].name
            )
