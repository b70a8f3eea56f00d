"""The clock of the server: real time, or with `--clock virtual` simulated time that can be controlled."""

from falcon import Request, Response

from ..errors import Conflict
from ..formats.body import CLOCK_ORDER
from ..formats.json_responses import answer
from ..interface import Clock
from ..schemas import ClockView
from ..table import Resource


class ClockResource(Resource):
    """/clock"""

    takes = {"PATCH": CLOCK_ORDER}
    gives = {"GET": ClockView, "PATCH": ClockView}

    def __init__(self, clock: Clock | None) -> None:
        self._clock = clock

    def on_get(self, req: Request, resp: Response) -> None:
        """The clock, the current time on it, and its speed."""
        answer(resp, ClockView(clock="live") if self._clock is None else self._clock.show())

    def on_patch(self, req: Request, resp: Response) -> None:
        """Pause, change the speed, continue to the next event, or go back to an earlier time."""
        order = CLOCK_ORDER.read(req)
        if self._clock is None:
            raise Conflict("real time cannot be controlled", "start the server with --clock virtual")
        if order.now_ns is not None:
            if order.now_ns > (self._clock.show().now_ns or 0):
                raise Conflict("this time is in the future", "set a speed, and wait")
            self._clock.rewind(order.now_ns)
        if order.step:
            self._clock.step()
        if order.speed is not None:
            self._clock.set_speed(order.speed)
        answer(resp, self._clock.show())
