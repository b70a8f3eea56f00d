"""Services share the pull of an image, and wait for no other."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import ChangeStack, RemoveStack
from raftyard.actors.runtimes.simulated.runtime import EngineFaults

pytestmark = pytest.mark.slow


def deploy(yard, images):
    """Return the list that receives the control of each pull."""
    controls, pin = [], yard.engine.images.pin

    def record(spec, control, *others):
        controls.append(control)
        return pin(spec, control, *others)

    yard.engine.images.pin = record
    services = {f"app{number}": {"image": image, "restart": "always"} for number, image in enumerate(images)}
    yard.ask(ChangeStack(stack="wiki", body={"services": services}))
    return controls


def test_downloads_are_shared_block_nobody_and_end_with_their_stack():
    with EngineYard(nodes=1, capacity=50, faults=EngineFaults(pull_ms=3_600_000)) as yard:
        controls = deploy(yard, [f"wiki:{number}" for number in range(12)] * 2)
        yard.run(10)
        assert [control.is_cancelled for control in controls] == [False] * 12
        yard.engine.faults = EngineFaults()
        yard.serve()
        yard.until_running(1, within_s=2)
        yard.ask(RemoveStack(stack="wiki"))
        yard.until(lambda: all(control.is_cancelled for control in controls[:12]), 6)


def test_one_refusal_counts_once_for_all_services_that_have_waited():
    with EngineYard(nodes=1) as yard:
        yard.engine.images.registry.is_away = True
        controls = deploy(yard, ["wiki"] * 4)
        yard.until(lambda: controls)
        yard.run(0.5)
        yard.engine.images.registry.is_away = False
        yard.until_running(4, within_s=12)
