"""Until a release has worked, a lost replica returns with the version that ran."""

import pytest
from released_stack import ReleasedStack

from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.task_states import TaskState

DATA = {"volumes": [{"type": "volume", "source": "data", "target": "/data"}]}
ENDS = [TaskState.FAILED, TaskState.SHUTDOWN]
"""A crash, and a reboot."""


class Shop(ReleasedStack):
    """Jobs complete, unless their image is `bad` or `slow`."""

    def release(self, job, image, step=None, **web):
        web = {"image": image, "depends_on": {"migrate": "completed"}} | web
        services = {"migrate": {"image": job, "mode": "replicated-job", "restart": {"condition": "none"}}}
        if step:
            services["step"] = services["migrate"] | DATA | {"image": step, "pre_start_of": "web"}
            services["step"]["depends_on"] = {"migrate": "completed"}
            web["depends_on"] = {"migrate": "completed", "step": "completed"}
        self.deploy(**services, web=web)

    def _list_news(self):
        news = super()._list_news()
        for task in self.state.tasks_of("n0"):
            is_job = self.state.service_table().known(task.service).spec.is_job
            if is_job and news.get(task.id) == TaskState.RUNNING and "slow" not in self._image_of(task):
                news[task.id] = TaskState.COMPLETE
        return news

    def report(self, states):
        ended = [c.Ended(task=id, exit_code=1) for id, state in states.items() if state == TaskState.FAILED]
        if ended:
            self.do(c.Observe(node="n0", ended=tuple(ended)))
        super().report(states)

    def _image_of(self, task):
        return self.state.service_table().known(task.service).template_at(task.version).image

    def running(self):
        tasks = self.state.tasks_of_service("web")
        return [self._image_of(task) for task in tasks if task.desired == task.state == TaskState.RUNNING]

    def lose_web(self, end=TaskState.FAILED):
        self.pass_time(60)
        self.report({id: end for _, id in self.tasks("web").values()})
        self.pass_time(6)
        self.finish()
        return self.running()


@pytest.mark.parametrize("end", ENDS)
@pytest.mark.parametrize("jobs", [["bad:2"], ["slow:2"], ["bad:2", "bad:3", "bad:4"]])
@pytest.mark.parametrize("web", [{}, DATA, {"replicas": 3}])
def test_all_replicas_return_while_the_release_waits_for_its_job(web, jobs, end):
    shop = Shop()
    shop.release("job:1", "web:1", **web)
    for job in jobs:
        shop.release(job, f"web:{job[-1]}", **web)
    assert shop.lose_web(end) == shop.lose_web(end) == ["web:1"] * web.get("replicas", 1)


def test_the_next_good_release_replaces_a_replica_that_has_returned():
    shop = Shop()
    shop.release("job:1", "web:1")
    shop.release("bad:2", "web:2")
    shop.lose_web()
    shop.release("job:3", "web:3")
    assert shop.running() == ["web:3"]


@pytest.mark.parametrize("is_paused", [False, True])
@pytest.mark.parametrize("change", [DATA, {"reservations": {"custom": {"licence": 1}}}])
def test_a_replica_returns_with_its_own_volumes_and_resources(change, is_paused):
    shop = Shop()
    shop.release("job:1", "web:1")
    shop.release("bad:2", "web:2", **change)
    if is_paused:
        shop.do(c.PauseUpdate(name="web"))
    assert shop.lose_web() == ["web:1"]


def test_a_replica_returns_if_the_failed_release_is_undone_by_a_job_that_fails_too():
    shop = Shop()
    shop.release("job:1", "web:1", **DATA)
    shop.release("bad:2", "web:2", **DATA)
    shop.release("bad:1", "web:1", **DATA)
    assert shop.lose_web() == ["web:1"]


def test_a_replica_that_keeps_crashing_gets_the_delay_of_its_restart_policy():
    shop = Shop()
    shop.release("job:1", "web:1")
    shop.release("bad:2", "web:2")
    shop.report({id: TaskState.FAILED for _, id in shop.tasks("web").values()})
    shop.settle()
    assert not shop.tasks("web")
    shop.finish()
    assert shop.running() == ["web:1"]


@pytest.mark.parametrize(("condition", "end"), [("none", TaskState.FAILED), ("on-failure", TaskState.COMPLETE)])
def test_what_its_policy_does_not_restart_waits_for_the_new_version(condition, end):
    shop, policy = Shop(), {"restart": {"condition": condition}}
    shop.release("job:1", "web:1", **policy)
    shop.release("slow:2", "web:2", **policy)
    assert shop.lose_web(end) == []
    shop.report({id: TaskState.COMPLETE for _, id in shop.tasks("migrate").values()})
    shop.finish()
    assert shop.running() == ["web:2"]


def test_the_old_version_stays_away_from_data_that_a_newer_one_has_opened():
    shop = Shop()
    shop.release("job:1", "web:1", **DATA)
    shop.release("job:2", "bad:2", **DATA)
    shop.release("bad:3", "web:3", **DATA)
    assert shop.running() == [] and not shop.tasks("web")


def test_a_version_that_was_overtaken_while_it_ran_returns_to_its_data():
    shop = Shop()
    web = DATA | {"update": {"monitor_s": 3_600}}
    shop.release("job:1", "web:1", **web)
    shop.release("job:2", "web:2", **web)
    shop.release("bad:3", "web:3", **web)
    assert shop.lose_web() == ["web:2"]


@pytest.mark.parametrize("end", ENDS)
def test_a_service_that_stops_for_its_steps_returns_until_one_has_opened_its_data(end):
    shop = Shop()
    shop.release("job:1", "web:1", "step:1", **DATA)
    shop.release("bad:2", "web:2", "step:2", **DATA)
    assert shop.lose_web(end) == ["web:1"]
    shop.release("job:3", "web:3", "bad:3", **DATA)
    assert not shop.tasks("web")
    shop.release("bad:4", "web:4", "step:4", **DATA)
    assert not shop.tasks("web")
    shop.release("job:5", "web:5", "step:5", **DATA)
    assert shop.running() == ["web:5"]


def test_an_upgrade_keeps_the_version_that_ran_under_rules_18():
    shop = Shop().replay(18, "web:2 waits for a job that has failed")
    shop.upgrade()
    assert shop.lose_web() == ["web:1"]


def test_the_old_version_does_not_return_to_a_network_volume_that_the_new_one_has_opened():
    volume = {"type": "volume", "source": "data", "target": "/data", "driver_opts": {"type": "nfs"}}
    shop = Shop()
    shop.release("job:1", "web:1", volumes=[volume])
    shop.release("job:2", "bad:2", volumes=[volume])
    shop.release("bad:3", "web:3", volumes=[volume])
    assert shop.lose_web() == []
