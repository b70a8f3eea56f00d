"""Rolling updates: so many at a time, watched, paused or rolled back when they fail, whatever happens on the way."""

import pytest
from control_loop import ControlLoop

from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.queries.waiting_reasons import why_update_waits
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.number_runs import report_updates
from raftyard.actors.state.values.task_states import TaskState


class Loop(ControlLoop):
    """`web` of ten replicas of image `a`, all running."""

    def __init__(self, nodes=3, capacity=100, **spec):
        super().__init__(nodes, capacity)
        self.spec = {"replicas": 10, "image": "a", **spec}
        self.put(**self.spec)
        self.settle()
        self.agents()

    def agents(self, fails=()):
        """Every agent reports: tasks of the images in `fails` fail, all others run."""
        template = self.state.service("web").template
        for node in self.state.nodes():
            if node.status != "ready":
                continue
            states = []
            for task in self.state.tasks_of(node.name):
                image = self.images().get(task.version)
                state = TaskState.FAILED if image in fails else TaskState.RUNNING
                states.append((task.id, state if task.desired == TaskState.RUNNING else TaskState.SHUTDOWN))
            self.do(c.ReportTasks(node=node.name, incarnation=1, updates=report_updates(states)))
        return template

    def finish_runs(self):
        """All replicas on ready nodes complete."""
        for node in [node.name for node in self.state.nodes() if node.status == "ready"]:
            states = [(task.id, TaskState.COMPLETE) for task in self.state.tasks_of(node)]
            self.do(c.ReportTasks(node=node, incarnation=1, updates=report_updates(states)))

    def images(self):
        """The image of each template, by its number."""
        return dict(self.made)

    def put(self, name="web", version=None, **spec):
        outcome = super().put(name, version, **spec)
        self.made = [*getattr(self, "made", []), (self.state.service(name).template, spec.get("image"))]
        return outcome

    def update(self, image="b", **spec):
        self.put(**self.spec | spec | {"image": image})

    def round(self, seconds=1.0, fails=()):
        self.settle()
        self.agents(fails)
        self.pass_time(seconds)
        self.settle()

    def of(self, image):
        """How many of that image are wanted running."""
        return sum(self.images()[version] == image for version in self.state.desired_tasks("web").versions.tolist())

    @property
    def how(self):
        update = self.state.service("web").update
        return None if update is None else update.state

    def until_rest(self, seconds=1.0, fails=(), most=60):
        for _ in range(most):
            self.round(seconds, fails)
            if self.how not in ("updating", "rollback_started"):
                return
        raise AssertionError(f"still {self.how}")


@pytest.mark.slow
def test_an_update_replaces_the_next_replica_when_the_last_one_runs():
    loop = Loop()
    loop.update()
    loop.settle()
    for replaced in range(1, 10):
        assert (loop.of("b"), loop.of("a")) == (replaced, 10 - replaced)
        assert loop.settle() == [], "the new one does not run yet"
        loop.agents()
        loop.settle()
    assert loop.how == "updating"
    loop.until_rest()
    assert (loop.how, loop.of("b")) == ("completed", 10)


def test_an_update_replaces_as_many_at_once_as_parallelism_says_and_0_means_all():
    loop = Loop(update={"parallelism": 4})
    loop.update()
    loop.settle()
    assert (loop.of("b"), loop.of("a")) == (4, 6)
    loop = Loop(update={"parallelism": 0})
    loop.update()
    loop.settle()
    assert loop.of("b") == 10


def test_the_delay_passes_between_one_and_the_next():
    loop = Loop(update={"delay_s": 10})
    loop.update()
    loop.round(9.9)
    assert loop.of("b") == 1
    loop.pass_time(0.1)
    loop.settle()
    assert loop.of("b") == 2


def test_an_update_is_complete_when_the_last_replica_was_watched_for_long_enough():
    loop = Loop(replicas=1, update={"monitor_s": 7})
    loop.update()
    loop.round(0)
    assert loop.how == "updating"
    loop.pass_time(6.9)
    assert loop.how == "updating"
    assert not loop.state.waits_for_time(loop.state.clock_ms() + 99)
    assert loop.state.waits_for_time(loop.state.clock_ms() + 100)
    loop.pass_time(0.1)
    assert loop.how == "completed"


@pytest.mark.slow
def test_start_first_never_has_fewer_than_were_asked_for():
    loop = Loop(update={"order": "start-first", "parallelism": 2})
    loop.update()
    for _ in range(12):
        loop.settle()
        running = loop.state.desired_tasks("web").states == TaskState.RUNNING
        assert running.sum() >= 10 and running.size <= 12
        loop.agents()
        loop.pass_time(1)
    loop.until_rest()
    assert (loop.how, loop.of("b"), loop.state.service("web").placed) == ("completed", 10, 10)


@pytest.mark.slow
@pytest.mark.parametrize("affinities", [[], [{"constraint": "node.name == other", "weight": 1}]])
@pytest.mark.parametrize("replicas", [{"web": 4}, {"one": 1, "two": 1, "three": 1, "four": 1}])
@pytest.mark.parametrize("order", ["stop-first", "start-first"])
def test_updates_leave_replicas_as_evenly_spread_as_before(order, replicas, affinities):
    loop = ControlLoop(4)
    for node, zone in zip(("n0", "n1", "n2", "n3"), "aabb", strict=True):
        loop.node(node, labels={"zone": zone})
    place = {"affinities": affinities, "preferences": ["node.labels.zone"] if "web" in replicas else []}
    for image in ("a", "b", "c"):
        for name, many in replicas.items():
            update = {"order": order, "monitor_s": 0}
            loop.put(name, replicas=many, image=image, placement=place, update=update)
            for _ in range(many + 1):
                loop.settle()
                for node in ("n0", "n1", "n2", "n3"):
                    loop.all_run(node)
            loop.pass_time(1)
        nodes = [node for name in replicas for node, _ in loop.tasks(name).values()]
        assert sorted(nodes) == ["n0", "n1", "n2", "n3"]


@pytest.mark.slow
@pytest.mark.parametrize("order", ["stop-first", "start-first"])
def test_a_bad_version_is_paused_and_goes_no_further(order):
    loop = Loop(update={"order": order}, restart={"delay_s": 1})
    loop.update()
    loop.until_rest(fails=("b",))
    assert loop.how == "paused"
    assert loop.of("a") >= 9
    for _ in range(5):
        loop.round(fails=("b",))
    assert (loop.how, loop.of("a")) == ("paused", loop.of("a"))
    loop.update("c")
    loop.until_rest()
    assert (loop.how, loop.of("c")) == ("completed", 10)


@pytest.mark.slow
@pytest.mark.parametrize("order", ["stop-first", "start-first"])
def test_a_bad_version_is_rolled_back_and_what_was_not_touched_stays(order):
    loop = Loop(update={"failure_action": "rollback", "order": order})
    before = loop.tasks()
    loop.update(update={"failure_action": "rollback", "order": order})
    loop.until_rest(fails=("b",))
    assert (loop.how, loop.of("a")) == ("rollback_completed", 10)
    assert loop.state.service("web").spec.image == "a"
    assert loop.state.service("web").version == 3
    kept = [slot for slot, task in loop.tasks().items() if before.get(slot) == task]
    assert len(kept) >= 9


@pytest.mark.slow
@pytest.mark.parametrize("action", ["pause", "rollback"])
def test_start_first_given_up_in_the_middle_leaves_what_ran_before_wherever_it_is(action):
    """The new node has all of the bad ones, and the most room: the full nodes are not relieved of the good ones."""
    update = {"order": "start-first", "parallelism": 0, "failure_action": action}
    loop = Loop(nodes=2, capacity=20, update=update)
    loop.add("n2", 40)
    before = loop.tasks()
    loop.update()
    loop.settle()
    assert (loop.of("a"), loop.of("b")) == (10, 10)
    node, task = loop.tasks()[11]
    loop.do(c.ReportTasks(node=node, incarnation=1, updates=report_updates([(task, TaskState.FAILED)])))
    loop.settle()
    assert loop.how == ("paused" if action == "pause" else "rollback_started")
    assert loop.tasks() == before
    for _ in range(20):
        loop.round(fails=("b",))
    assert loop.tasks() == before


def test_start_first_back_to_a_version_that_fails_leaves_what_runs():
    loop = Loop(nodes=2, capacity=20, rollback={"order": "start-first", "parallelism": 0})
    loop.update(update={"parallelism": 0, "monitor_s": 0})
    loop.until_rest()
    loop.add("n2", 40)
    before = loop.tasks()
    assert loop.do(c.RollBackService(name="web")).ok
    loop.settle()
    assert (loop.of("a"), loop.of("b")) == (10, 10)
    slot = next(slot for slot in loop.tasks() if slot not in before)
    node, task = loop.tasks()[slot]
    loop.do(c.ReportTasks(node=node, incarnation=1, updates=report_updates([(task, TaskState.FAILED)])))
    loop.settle()
    assert loop.how == "rollback_paused"
    assert loop.tasks() == before


def test_a_rollback_is_reported_with_its_reason():
    loop = Loop(update={"failure_action": "rollback"})
    loop.update()
    loop.round(fails=("b",))
    happened = [event for one in loop.state.unreported.since(0) for event in one.events]
    told = [event.data["message"] for event in happened if event.data.get("state") == "rollback_started"]
    assert told == ["1 of 10 replicas failed; rolled back"]
    assert loop.state.service("web").update.message == told[0]


def test_a_rollback_that_fails_is_not_rolled_back_but_paused():
    loop = Loop(update={"failure_action": "rollback", "parallelism": 3})
    loop.update()
    loop.round(fails=("b",))
    assert loop.how == "rollback_started"
    loop.until_rest(fails=("a", "b"))
    assert loop.how == "rollback_paused"


@pytest.mark.slow
def test_an_update_tolerates_max_failure_ratio_and_continue_ignores_failures():
    loop = Loop(update={"max_failure_ratio": 0.2, "parallelism": 2}, restart={"delay_s": 0})
    loop.update()
    loop.round(fails=("b",))
    assert (loop.how, loop.state.service("web").update.failures) == ("updating", 2)
    loop.round(fails=("b",))
    assert loop.how == "paused"
    loop = Loop(update={"failure_action": "continue"}, restart={"delay_s": 0})
    loop.update()
    for _ in range(4):
        loop.round(fails=("b",))
    loop.until_rest()
    assert (loop.how, loop.of("b")) == ("completed", 10)


def test_a_replica_that_fails_after_the_monitoring_period_does_not_fail_the_update():
    loop = Loop(replicas=3, update={"monitor_s": 1}, restart={"delay_s": 0})
    loop.update()
    loop.round(5)
    node, task = loop.tasks()[1]
    assert loop.images()[loop.state.desired_tasks("web").versions.tolist()[0]] == "b"
    loop.do(c.ReportTasks(node=node, incarnation=1, updates=report_updates([(task, TaskState.FAILED)])))
    assert loop.how == "updating"
    loop.until_rest()
    assert loop.how == "completed"


@pytest.mark.slow
def test_the_same_spec_again_ends_a_pause():
    loop = Loop(restart={"delay_s": 1})
    loop.update()
    loop.until_rest(fails=("b",))
    assert loop.how == "paused"
    loop.put(**loop.spec | {"image": "b"})
    assert loop.how == "updating"
    loop.until_rest()
    assert (loop.how, loop.of("b")) == ("completed", 10)


def test_only_what_a_replica_is_made_from_starts_an_update():
    loop = Loop()
    before = loop.tasks()
    loop.put(**loop.spec | {"labels": {"a": "b"}, "replicas": 11})
    loop.settle()
    assert loop.how is None
    assert before.items() <= loop.tasks().items()
    loop.put(**loop.spec | {"force_update": 1})
    assert loop.how == "updating"


@pytest.mark.slow
def test_a_user_rolls_back_to_the_spec_before_and_to_any_that_is_kept():
    loop = Loop(update={"parallelism": 0})
    for image in "bc":
        loop.update(image)
        loop.until_rest()
    assert loop.do(c.RollBackService(name="web", version=2)).code == "stale-version"
    assert loop.do(c.RollBackService(name="web", to_version=9)).code == "no-earlier"
    assert loop.do(c.RollBackService(name="nobody")).code == "unknown-service"
    assert loop.do(c.RollBackService(name="web")).ok
    loop.until_rest()
    assert (loop.how, loop.state.service("web").spec.image, loop.of("b")) == ("rollback_completed", "b", 10)
    assert loop.do(c.RollBackService(name="web")).ok
    loop.made.append((loop.state.service("web").template, "c"))
    loop.until_rest()
    assert (loop.state.service("web").spec.image, loop.of("c")) == ("c", 10), "a second rollback undoes the first"
    assert loop.do(c.RollBackService(name="web", to_version=1)).ok
    loop.made.append((loop.state.service("web").template, "a"))
    loop.until_rest()
    assert (loop.state.service("web").spec.image, loop.of("a")) == ("a", 10)


@pytest.mark.slow
def test_a_rollback_to_a_spec_of_the_same_image_keeps_the_way_back():
    loop = Loop(update={"parallelism": 0})
    loop.update()
    loop.until_rest()
    loop.update(replicas=12)
    loop.settle()
    before = loop.state.service("web").update
    assert loop.do(c.RollBackService(name="web", to_version=2)).ok
    loop.settle()
    service = loop.state.service("web")
    assert (service.version, service.replicas, loop.of("b")) == (4, 12, 12), "the number is no part of a version"
    assert service.update == before
    assert loop.do(c.RollBackService(name="web")).ok
    assert loop.state.service("web").spec.image == "a"


@pytest.mark.slow
def test_an_update_goes_on_with_a_new_leader_a_member_made_anew_and_a_lost_node():
    loop = Loop(update={"parallelism": 2})
    loop.update()
    loop.round()
    copy = ClusterState()
    copy.restore(loop.state.snapshot())
    loop.state, loop.term = copy, 2
    loop.status("n1", "down")
    loop.until_rest()
    assert (loop.how, loop.of("b"), loop.state.service("web").placed) == ("completed", 10, 10)


@pytest.mark.slow
def test_a_service_on_a_host_port_is_updated_where_it_is():
    loop = Loop(replicas=3, ports=[{"published": 80, "mode": "host"}])
    loop.update()
    loop.until_rest()
    assert (loop.how, loop.of("b")) == ("completed", 3)


@pytest.mark.slow
def test_a_global_service_is_updated_node_by_node():
    loop = ControlLoop(nodes=3)
    loop.put("logs", mode="global", image="a", update={"monitor_s": 1})
    for _ in range(2):
        loop.settle()
        for node in ("n0", "n1", "n2"):
            loop.all_run(node)
    loop.put("logs", mode="global", image="b", update={"monitor_s": 1})
    loop.settle()
    assert sorted(loop.state.desired_tasks("logs").versions.tolist()) == [1, 1, 2]
    for _ in range(6):
        for node in ("n0", "n1", "n2"):
            loop.all_run(node)
        loop.pass_time(2)
        loop.settle()
    assert loop.state.desired_tasks("logs").versions.tolist() == [2, 2, 2]
    assert loop.state.service("logs").update.state == "completed"


@pytest.mark.slow
def test_a_paused_node_keeps_its_replica_of_a_global_service_through_an_update():
    loop = ControlLoop(nodes=3)

    def put(image):
        spec = read_spec({"mode": "global", "image": image, "update": {"monitor_s": 1}})
        loop.do(c.PutService(name="logs", spec=spec))

    def rounds():
        for _ in range(6):
            loop.settle()
            for node in ("n0", "n1", "n2"):
                loop.all_run(node)
            loop.pass_time(2)
        return loop.state.service("logs")

    put("a")
    rounds()
    loop.node("n0", availability="pause")
    before = loop.tasks("logs")[1]
    put("b")
    service = rounds()
    assert (service.update.state, service.misplaced, service.pending) == ("completed", 0, 0)
    assert sorted(loop.state.desired_tasks("logs").versions.tolist()) == [1, 2, 2]
    assert loop.tasks("logs").get(1) == before
    loop.node("n0", availability="active")
    rounds()
    versions = loop.state.desired_tasks("logs").versions.tolist()
    assert versions == [2, 2, 2], "it is replaced once the node takes load again"


@pytest.mark.slow
def test_start_first_does_not_ask_for_slots_that_were_given_up():
    """The state would refuse them, and the same plan would be made for ever."""
    loop = Loop(restart={"max_attempts": 1, "delay_s": 0})
    update = {"order": "start-first", "parallelism": 2, "failure_action": "continue", "monitor_s": 0}
    loop.update(update=update)
    for _ in range(6):
        loop.round(fails=("b",))
    given_up = loop.state.service("web").done
    assert given_up > 0
    for _ in range(20):
        loop.round()
    assert (loop.of("a"), loop.of("b")) == (0, 10 - loop.state.service("web").done)


def test_a_job_never_runs_more_than_it_may_at_a_time_also_while_it_is_replaced():
    spec = {"mode": "replicated-job", "max_concurrent": 3, "update": {"order": "start-first", "parallelism": 0}}
    loop = Loop(**spec)
    loop.update()
    loop.round()
    assert (loop.of("a"), loop.of("b")) == (3, 0)
    loop.finish_runs()
    for _ in range(5):
        loop.round()
        assert loop.of("a") + loop.of("b") <= 3
    assert (loop.of("a"), loop.of("b")) == (0, 3)


def test_a_job_that_runs_few_at_a_time_leaves_a_node_that_drains_gently():
    """Those whose turn has not come are not on the move."""
    loop = Loop(nodes=1, mode="replicated-job", max_concurrent=2)
    loop.add("n1")
    loop.node("n0", availability="drain", drain={"max_parallel": 1})
    for _ in range(4):
        loop.round()
    assert [loop.state.load_of(node) for node in ("n0", "n1")] == [0, 2]


def test_the_update_of_a_job_is_complete_when_as_many_run_as_may_though_others_wait_for_their_turn():
    loop = Loop(mode="replicated-job", update={"parallelism": 0, "monitor_s": 0})
    loop.status("n2", "down")
    assert loop.state.service("web").lost == 3
    loop.update(max_concurrent=2)
    loop.finish_runs()
    for _ in range(5):
        loop.round()
    assert loop.of("b") == 2
    assert loop.how == "completed"
    assert loop.state.service("web").lost == 1


@pytest.mark.slow
def test_an_update_is_complete_though_a_slot_waits_whose_place_others_have_taken():
    update = {"order": "start-first", "parallelism": 0, "failure_action": "continue", "monitor_s": 0}
    loop = Loop(replicas=2, restart={"delay_s": 1_000}, update=update)
    loop.update()
    loop.settle()
    new = loop.state.service("web").template
    failed, *_ = [task for node in ("n0", "n1", "n2") for task in loop.state.tasks_of(node) if task.version == new]
    updates = report_updates([(failed.id, TaskState.FAILED)])
    loop.do(c.ReportTasks(node=failed.node, incarnation=1, updates=updates))
    for _ in range(10):
        loop.round()
    assert (loop.of("a"), loop.of("b"), loop.how) == (0, 2, "completed")
    loop.update("b", replicas=0)
    loop.settle()
    assert loop.state.service("web").placed == 0
    assert not loop.state.unsettled()


def test_replicas_without_a_place_hold_up_no_update():
    loop = Loop(nodes=2, capacity=10, replicas=3, reservations={"slots": 7}, update={"monitor_s": 1})
    assert loop.state.service("web").pending == 1
    loop.update(reservations={"slots": 5})
    for _ in range(6):
        loop.round()
    assert loop.state.service("web").pending == 0
    assert loop.of("b") == 3


@pytest.mark.slow
def test_an_update_to_fewer_replicas_a_node_replaces_all_that_still_have_a_place():
    loop = Loop(nodes=3, replicas=6, update={"parallelism": 1, "monitor_s": 1})
    loop.update(placement={"max_replicas_per_node": 1})
    for _ in range(9):
        loop.round()
    assert (loop.of("a"), loop.of("b"), loop.state.service("web").pending) == (0, 3, 3)


def test_no_replica_leaves_for_one_that_has_no_place():
    loop = Loop(nodes=2, capacity=10, replicas=2)
    loop.update(reservations={"slots": 11})
    for _ in range(3):
        loop.round()
    assert loop.of("a") == 2


def test_replicas_follow_a_new_rule_one_after_the_other_and_stay_where_no_node_meets_it():
    loop = Loop(nodes=3, replicas=4, update={"parallelism": 1})
    for node, zone in (("n0", "a"), ("n1", "a"), ("n2", "b")):
        loop.node(node, labels={"zone": zone})
    loop.put(**loop.spec | {"placement": {"constraints": ["node.labels.zone == b"]}})
    for _ in range(6):
        loop.settle()
        states = loop.state.desired_tasks("web").states.tolist()
        assert states.count(TaskState.RUNNING) >= 3
        loop.agents()
    assert loop.state.load_distribution("web") == {"n2": 4}
    loop.put(**loop.spec | {"placement": {"constraints": ["node.labels.zone == typo"]}})
    loop.settle()
    assert loop.state.load_distribution("web") == {"n2": 4}


@pytest.mark.parametrize(("order", "most"), [("start-first", 6), ("stop-first", 4)])
def test_replicas_follow_a_new_rule_with_the_delay_and_the_order_of_an_update(order, most):
    loop = Loop(nodes=1, replicas=4, update={"parallelism": 2, "delay_s": 10, "order": order})
    loop.add("n1")
    loop.pass_time(100)
    loop.put(**loop.spec | {"placement": {"constraints": ["node.name == n1"]}})
    for moved in (2, 4):
        loop.settle()
        assert (loop.state.desired_tasks("web").slots.size, loop.state.load_distribution("web")["n1"]) == (most, moved)
        loop.agents()
        loop.settle()
        assert loop.state.load_distribution("web") == ({"n0": 2, "n1": 2} if moved == 2 else {"n1": 4})
        loop.pass_time(9.9)
        assert loop.settle() == [], "those that have just started rest"
        loop.pass_time(0.1)


@pytest.mark.slow
def test_the_number_of_replicas_is_no_part_of_a_version():
    loop = Loop(replicas=2)
    loop.update()
    loop.until_rest()
    loop.put(**loop.spec | {"image": "b", "replicas": 6})
    loop.settle()
    loop.do(c.RollBackService(name="web"))
    loop.until_rest()
    assert (loop.how, loop.of("a"), loop.state.service("web").spec.replicas) == ("rollback_completed", 6, 6)


def test_a_failed_update_that_goes_back_by_itself_keeps_the_number_of_replicas():
    loop = Loop(replicas=4, update={"failure_action": "rollback"})
    loop.update(update={"failure_action": "rollback"})
    loop.put(**loop.spec | {"image": "b", "replicas": 7})
    loop.until_rest(fails=("b",))
    assert (loop.how, loop.of("a")) == ("rollback_completed", 7)


def test_a_spec_without_a_number_of_replicas_can_keep_the_current_one():
    loop = Loop(replicas=6)
    spec = read_spec({"image": "b"}, name="web")
    loop.do(c.PutService(name="web", spec=spec, keeps_replicas=True))
    assert loop.state.service("web").replicas == 6
    loop.do(c.PutService(name="web", spec=spec))
    assert loop.state.service("web").replicas == 1


def test_an_autoscaled_service_keeps_its_number_when_its_scaling_ends():
    loop = Loop(replicas=2, reservations={"cpu_milli": 10}, autoscale={"max": 9, "target": 60})
    service = loop.state.service("web")
    scaled = c.ScaleService(name="web", version=service.version, term=1, was=2, replicas=8, usage=90, why="")
    assert loop.do(scaled).ok
    loop.do(c.PutService(name="web", spec=read_spec({"image": "a"}, name="web"), keeps_replicas=True))
    assert (loop.state.service("web").replicas, loop.state.service("web").spec.replicas) == (8, 8)


@pytest.mark.parametrize(("replicas", "good"), [(6, 6), (10, 7), (12, 9)])
def test_another_number_resumes_no_paused_update(replicas, good):
    loop = Loop(update={"parallelism": 3})
    loop.update()
    loop.until_rest(fails=("b",))
    assert (loop.how, loop.of("a")) == ("paused", 7)
    spec = loop.spec | {"image": "b", "replicas": replicas}
    loop.do(c.PutService(name="web", spec=read_spec(spec, name="web"), scales=True))
    for _ in range(5):
        loop.round(fails=("b",))
    assert (loop.how, loop.of("a")) == ("paused", good)


@pytest.mark.slow
def test_an_update_is_paused_and_resumed_by_request():
    loop = Loop()
    assert loop.do(c.PauseUpdate(name="web")).code == "no-update"
    loop.update()
    loop.round()
    assert loop.do(c.PauseUpdate(name="web")).ok
    assert loop.do(c.PauseUpdate(name="web")).duplicate
    replaced = loop.of("b")
    for _ in range(3):
        loop.round()
    assert (loop.how, loop.of("b")) == ("paused", replaced)
    assert loop.do(c.ResumeUpdate(name="web")).ok
    assert loop.do(c.ResumeUpdate(name="web")).duplicate
    loop.until_rest()
    assert (loop.how, loop.of("b")) == ("completed", 10)
    assert loop.do(c.ResumeUpdate(name="web")).code == "no-update"
    assert loop.do(c.PauseUpdate(name="db")).code == "unknown-service"


def ports(*published, **more):
    return {"ports": [{"published": port, "target": port, **more} for port in published]}


@pytest.mark.parametrize(
    ("spec", "in_another_order"),
    [
        (ports(80, 443), ports(443, 80)),
        (ports(80, 443, mode="host"), ports(443, 80, mode="host")),
        ({"cap_add": ["CHOWN", "KILL"]}, {"cap_add": ["KILL", "CHOWN"]}),
        (
            {"reservations": {"gpus": 1, "gpu_models": ["A100", "T4"]}},
            {"reservations": {"gpus": 1, "gpu_models": ["T4", "A100"]}},
        ),
        ({"networks": {"n": {"aliases": ["a", "b"]}}}, {"networks": {"n": {"aliases": ["b", "a"]}}}),
        (
            {"placement": {"constraints": ["node.name != n0", "node.name != n1"]}},
            {"placement": {"constraints": ["node.name != n1", "node.name != n0"]}},
        ),
    ],
)
def test_another_order_of_what_has_none_is_no_change(spec, in_another_order):
    loop = ControlLoop(3)
    loop.put(image="a", **spec)
    assert loop.put(image="a", **in_another_order).duplicate
    assert not loop.put(image="b", **in_another_order).duplicate


def test_the_order_of_a_command_is_one():
    loop = ControlLoop(1)
    loop.put(command=["a", "b"])
    assert not loop.put(command=["b", "a"]).duplicate


def test_replicas_that_complete_successfully_do_not_fail_an_update():
    loop = Loop(replicas=2, restart={"condition": "on-failure"})
    loop.update()
    for _ in range(3):
        loop.settle()
        for node in loop.state.nodes():
            done = [(task.id, TaskState.COMPLETE) for task in loop.state.tasks_of(node.name) if task.version == 2]
            loop.do(c.ReportTasks(node=node.name, incarnation=1, updates=report_updates(done)))
        loop.pass_time(6)
    assert (loop.how, loop.state.service("web").completed) == ("completed", 2)


def deploy(loop, image):
    services = {
        "web": {"image": image, "replicas": 2, "depends_on": {"migrate": "completed"}},
        "migrate": {"image": image, "mode": "replicated-job"},
    }
    specs = tuple([(name, read_spec(spec, name=name)) for name, spec in services.items()])
    return loop.do(c.PutStack(name="shop", services=specs))


def finish(loop, service, state):
    for task in loop.state.tasks_of_service(service):
        loop.do(c.ReportTasks(node=task.node, incarnation=1, updates=report_updates([(task.id, state)])))


def test_a_new_version_waits_for_the_job_that_comes_with_it_and_the_old_one_is_kept_up():
    loop = ControlLoop(3)
    deploy(loop, "a")
    loop.settle()
    assert loop.tasks() == {}
    finish(loop, "migrate", TaskState.COMPLETE)
    loop.settle()
    finish(loop, "web", TaskState.RUNNING)
    deploy(loop, "b")
    loop.settle()
    assert loop.state.desired_tasks("web").versions.tolist() == [1, 1]
    assert "migrate to be completed" in why_update_waits(loop.state, "web")
    loop.status(loop.tasks()[1][0], "down")
    loop.settle()
    assert loop.state.desired_tasks("web").versions.tolist() == [1, 1], "what is lost is replaced as it was"
    finish(loop, "migrate", TaskState.COMPLETE)
    for _ in range(3):
        loop.settle()
        finish(loop, "web", TaskState.RUNNING)
    assert loop.state.desired_tasks("web").versions.tolist() == [2, 2]


def paused(**spec):
    """Six replicas, one of which was replaced by one of image `b`, which fails."""
    loop = Loop(replicas=6, restart={"delay_s": 1}, update={"monitor_s": 1}, **spec)
    loop.update()
    loop.until_rest(fails=("b",))
    assert (loop.how, loop.of("a")) == ("paused", 5)
    return loop


def lose_a_node(loop):
    loop.status("n1", "down")


def drain_a_node(loop):
    loop.node("n1", availability="drain")


def crash_one(loop):
    task = next(task for _, task in loop.tasks().values() if task > 1)
    node = next(node for node, found in loop.tasks().values() if found == task)
    updates = report_updates([(task, TaskState.FAILED)])
    loop.do(c.ReportTasks(node=node, incarnation=1, updates=updates))


def scale(loop):
    loop.update(replicas=9)


@pytest.mark.slow
@pytest.mark.parametrize(("happens", "good"), [(lose_a_node, 5), (drain_a_node, 5), (crash_one, 5), (scale, 8)])
def test_a_paused_update_gives_the_failing_version_to_no_further_slots(happens, good):
    loop = paused()
    happens(loop)
    for _ in range(5):
        loop.round(fails=("b",))
    assert (loop.how, loop.of("a")) == ("paused", good)
    loop.update("c")
    loop.until_rest()
    assert (loop.how, loop.of("c")) == ("completed", 6)


def test_a_previous_version_with_other_reservations_does_not_start_in_the_room_of_the_current_one():
    loop = Loop(replicas=2, reservations={"slots": 4}, restart={"delay_s": 1})
    loop.update(reservations={"slots": 1})
    loop.until_rest(fails=("b",))
    loop.update(reservations={"slots": 1}, replicas=9)
    loop.settle()
    assert (loop.how, loop.of("a")) == ("paused", 1)


@pytest.mark.parametrize("spec", [{"mode": "global", "reservations": {"slots": 4}}, {"replicas": 4}])
@pytest.mark.parametrize("priority", [50, 90])
def test_pending_services_do_not_take_the_room_of_a_service_that_is_being_updated(priority, spec):
    loop = ControlLoop(1, capacity=4)
    loop.put("other", replicas=0, priority=priority)
    for image in ("a", "b"):
        loop.put("web", image=image, update={"monitor_s": 0}, **spec)
        for _ in range(5):
            loop.settle()
            loop.all_run("n0")
            loop.pass_time(1)
        loop.put("other", replicas=4, priority=priority)
    record = loop.state.service("web")
    assert (record.update.state, record.placed) == ("completed", record.replicas)


def test_a_constraint_that_no_node_satisfies_does_not_stop_a_global_service():
    loop = ControlLoop(3)
    for place in ({}, {"constraints": ["node.labels.zone == typo"]}):
        loop.put(mode="global", placement=place)
        loop.settle()
    assert loop.state.service("web").placed == 3
    reason = "no suitable node: 3 of 3 replicas are on nodes that are no longer suitable, and stay there; "
    assert loop.state.why_not_running("web") == f"{reason}constraint node.labels.zone == typo not met on 3 nodes"
    loop.node("n0", labels={"zone": "typo"})
    loop.settle()
    assert loop.state.load_distribution("web") == {"n0": 1}


@pytest.mark.slow
def test_a_node_can_be_drained_while_a_start_first_update_is_paused():
    loop = Loop(replicas=3, restart={"delay_s": 1}, update={"order": "start-first", "monitor_s": 1})
    loop.update()
    loop.until_rest(fails=("b",))
    loop.node("n1", availability="drain")
    for _ in range(8):
        loop.round(fails=("b",))
    assert (loop.how, loop.of("a")) == ("paused", 3)
    assert "n1" not in loop.state.load_distribution("web")


def test_an_updated_service_gets_no_more_room_while_others_with_a_higher_priority_wait():
    loop = ControlLoop(1, capacity=4)
    spec = {"replicas": 6, "priority": 10, "update": {"parallelism": 0}}
    loop.put("low", image="a", **spec)
    loop.settle()
    loop.put("high", replicas=2, priority=90)
    loop.put("low", image="b", **spec)
    loop.add("n1", 2)
    loop.settle()
    assert {service.name: service.placed for service in loop.state.services()} == {"low": 4, "high": 2}


@pytest.mark.slow
def test_a_rollback_skips_a_version_that_has_failed():
    loop = paused()
    loop.update("c", update={"monitor_s": 1, "failure_action": "rollback"})
    loop.until_rest(fails=("b", "c"))
    assert (loop.how, loop.of("a")) == ("rollback_completed", 6)


def test_replicas_that_were_given_up_start_again_with_a_new_restart_policy():
    loop = Loop(replicas=2, restart={"max_attempts": 1, "delay_s": 1})
    for _ in range(4):
        loop.round(fails=("a",))
    assert loop.state.service("web").done == 2
    assert loop.state.why_not_running("web") == (
        "given up: 2 of 2 replicas ended, and will not be restarted; to start them again, restart the service"
    )
    loop.put(**loop.spec | {"restart": {"max_attempts": 2, "delay_s": 1}})
    loop.round()
    assert (loop.state.service("web").done, loop.of("a")) == (0, 2)


def restart(loop):
    """Returns the outcome. The new template counts as image `new`."""
    outcome = loop.do(c.RestartService(name="web"))
    loop.made.append((loop.state.service("web").template, "new"))
    return outcome


@pytest.mark.slow
def test_a_restart_replaces_one_replica_at_a_time_and_keeps_the_spec():
    loop = Loop()
    spec = loop.state.service("web").spec
    assert restart(loop).version == 2
    loop.settle()
    assert (loop.of("new"), loop.of("a")) == (1, 9)
    loop.until_rest()
    assert (loop.how, loop.of("new")) == ("completed", 10)
    assert loop.state.service("web").spec == spec
    assert loop.do(c.PutService(name="web", spec=spec)).duplicate, "deploying again changes nothing"


def test_a_restart_that_fails_is_rolled_back_to_the_replicas_that_still_run():
    loop = Loop(update={"failure_action": "rollback"})
    before = loop.tasks()
    restart(loop)
    loop.round(fails=("new",))
    assert loop.how == "rollback_started"
    loop.until_rest()
    assert (loop.how, loop.of("a")) == ("rollback_completed", 10)
    assert len(set(before.values()) & set(loop.tasks().values())) == 9
    loop.state.check()


def test_a_paused_restart_can_be_rolled_back_and_repeated():
    loop = Loop()
    restart(loop)
    loop.round(fails=("new",))
    assert loop.how == "paused"
    restart(loop)
    assert loop.do(c.RollBackService(name="web")).ok
    loop.until_rest()
    assert loop.of("a") == 10


def test_a_restart_starts_a_job_again_and_refuses_what_has_no_replicas_to_restart():
    loop = ControlLoop(1, 10)
    loop.put("job", mode="replicated-job", replicas=1)
    loop.put("none", replicas=0)
    loop.put("cron", mode="cron", schedule="* * * * *")
    loop.settle()
    (task,) = loop.state.tasks_of("n0")
    done = report_updates([(task.id, TaskState.COMPLETE)])
    loop.do(c.ReportTasks(node="n0", incarnation=1, updates=done))
    assert loop.state.service("job").completed == 1
    assert loop.do(c.RestartService(name="job")).ok
    loop.settle()
    assert [one.service for one in loop.state.tasks_of("n0")] == ["job"]
    assert "scale it to 1 or more" in loop.do(c.RestartService(name="none")).reason
    assert "raftyard service run cron" in loop.do(c.RestartService(name="cron")).reason
    assert loop.do(c.RestartService(name="nobody")).code == "unknown-service"
    assert loop.do(c.RestartService(name="job", version=9)).code == "stale-version"
