"""A source whose disk is too full to keep a snapshot while the stack writes. On simulated hosts."""

import pytest
from copied_shop import VOLUMES, copied_shop

from raftyard.actors.copies.handovers import MAX_DRAIN_LAG_MS
from raftyard.actors.requests import DescribeDrains
from raftyard.actors.runtimes.interface import EngineRefused

pytestmark = pytest.mark.slow
TOO_FULL = "its disk is too full to keep a snapshot until it is sent"


class FullDisk:
    """Deletes the snapshots of the source during each transfer, as a real pool does, for as long as replicas write."""

    def __init__(self, shop):
        self.engine = shop.engine(shop.source)
        self.further_losses = 0
        """How many transfers still fail without writers."""
        self.is_freed = False
        self._send = self.engine.pools.send
        self.engine.pools.send = self.send
        shop.until(lambda: "copy-behind" in shop.list_problems())

    def send(self, pool, snapshot, base):
        is_written = not self.is_freed and any(map(self.engine.volumes.is_in_use, VOLUMES))
        if not is_written and not self.further_losses:
            return self._send(pool, snapshot, base)
        self.further_losses -= not is_written
        self.engine.pools.all[pool].snapshots.clear()
        raise EngineRefused(TOO_FULL)

    def slow_down(self, sim, duration_s, chunk):
        """Let transfers take this long, during which they deliver a chunk every ten seconds, if there is one."""
        send = self._send

        def send_slowly(*arguments):
            program = send(*arguments)
            frame = program.frame
            times_s = [sim.now + delay_s for delay_s in range(10, duration_s, 10)]

            def frame_slowly(wait_s):
                if not times_s:
                    return frame(wait_s)
                if sim.now < times_s[0]:
                    return None
                del times_s[0]
                return chunk and (b"d", chunk)

            program.frame = frame_slowly
            return program

        self._send = send_slowly


def ignore_padding(pools, padding):
    receive = pools.receive

    def receive_unpadded(*arguments):
        program = receive(*arguments)
        write = program.write
        program.write = lambda data: data == padding or write(data)
        return program

    pools.receive = receive_unpadded


def explain_drain(shop):
    [node] = shop.sim.ask(DescribeDrains(), "drains")["nodes"]
    return node["remaining"][0].get("reason", "")


@pytest.mark.parametrize(("copies", "further_losses"), [(2, 0), (2, 1), (3, 1)])
def test_a_drain_stops_the_writers_and_hands_everything_over(copies, further_losses):
    with copied_shop(copies=copies) as shop:
        first = shop.source
        FullDisk(shop).further_losses = further_losses
        shop.sim.wait(MAX_DRAIN_LAG_MS / 1_000)
        assert shop.count_starts() == 2

        shop.sim.drain(first, within="30s")

        assert shop.source != first and shop.is_running(shop.source)
        assert (shop.count_starts(), shop.lost_s()) == (4, 0)


@pytest.mark.release("long-tests")
def test_a_long_last_copy_is_awaited_while_it_makes_progress():
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        padding = bytes(1 << 20)
        FullDisk(shop).slow_down(shop.sim, 120, padding)
        ignore_padding(shop.engine(second).pools, padding)

        shop.sim.drain(first, within="150s")

        assert shop.is_running(second) and (shop.count_starts(), shop.lost_s()) == (4, 0)


@pytest.mark.release("long-tests")
def test_a_last_copy_that_hangs_is_given_up():
    with copied_shop() as shop:
        first = shop.source
        FullDisk(shop).slow_down(shop.sim, 1_000, None)

        shop.sim.drain(first)

        shop.until(lambda: shop.count_starts() == 4 and shop.is_running(first), 110)
        assert "no progress for 90 s" in explain_drain(shop)


@pytest.mark.parametrize("remedy", ["free space", "drain again"])
def test_a_stack_whose_last_copy_fails_runs_again_and_is_not_stopped_twice(remedy):
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        disk = FullDisk(shop)
        disk.further_losses = 1_000

        drain = shop.sim.drain(first)

        shop.until(lambda: shop.count_starts() == 4 and shop.is_running(first), 40)
        shop.sim.wait(40)
        assert (shop.count_starts(), shop.lost_s()) == (4, 0)
        failure = f"its last sync has failed ({first} reports: {TOO_FULL})"
        assert explain_drain(shop) == f"the stack runs again, because {failure}"

        disk.further_losses = 0
        if remedy == "free space":
            disk.is_freed = True
        else:
            drain.undo()
            shop.sim.wait(0.2)
            shop.sim.drain(first)
        shop.until(lambda: shop.is_running(second), 30)
        assert shop.lost_s() == 0


def test_nothing_is_stopped_if_the_target_is_full_too():
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        FullDisk(shop)
        shop.engine(second).pools.refusal = "the disk is full"
        shop.sim.wait(15)

        shop.sim.drain(first, within="10s")

        assert shop.count_starts() == 2 and explain_drain(shop) == f"{second} reports: the disk is full"


@pytest.mark.parametrize("further_losses", [1, 1_000])
def test_a_move_stops_the_writers_too_and_starts_them_again_if_it_fails(further_losses):
    with copied_shop() as shop:
        first, [other] = shop.source, shop.others
        FullDisk(shop).further_losses = further_losses

        shop.move(other)

        shop.until(lambda: shop.count_starts() == 4 and shop.is_running(), 40)
        shop.sim.wait(20)
        assert shop.source == (other if further_losses == 1 else first)
        assert (shop.count_starts(), shop.lost_s()) == (4, 0)
