"""A release that was stored with rules 16, just after its canary began to run, continues in every later version."""

from recorded_states import apply, restore, restore_upgraded

from raftyard.actors.scheduling.reconcile import plan_repair
from raftyard.actors.state.values import commands as c


def test_the_old_replica_stays_for_the_monitor_time_and_a_failure_is_rolled_back():
    state = restore_upgraded("recorded_canary.base64")
    assert plan_repair(state, 4_999) is None
    assert plan_repair(state, 5_000).services[0].retires
    apply(state, c.FailUpdate(name="shop_web", template=2, reason="errors"))
    assert state.service("shop_web").spec.image == "web:1"
    state.check()


def test_the_other_services_still_stop_first():
    state = restore("recorded_canary.base64")
    orders = [state.service(f"shop_{name}").replacement.order for name in ("web", "admin", "vpn")]
    assert orders == ["start-first", "stop-first", "stop-first"]
