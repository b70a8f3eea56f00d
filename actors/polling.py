"""The only polling loop. Clients, commands and scenarios wait with it, in real or virtual time."""

import math
from collections.abc import Callable, Iterator

from .errors import Unavailable


def poll_until_timeout[Result](
    read: Callable[[bool], Result],
    timeout_s: float,
    *,
    now: Callable[[], float],
    sleep: Callable[[float], object],
    choose_pause_s: Callable[[float], float],
    max_silence_s: float = math.inf,
) -> Iterator[Result]:
    """Yield the results of `read(is_last)`, the last one when the time is up. Leave the loop when you have what you
    need. `choose_pause_s` gets the time that has passed.

    During an election there is no answer, but what the caller waits for continues. So Unavailable is only raised if the
    last read fails with it, or once reads have been failing for `max_silence_s`.
    """
    began_s, give_up_s = now(), math.inf
    while True:
        is_last = now() - began_s >= timeout_s - 1e-6
        try:
            result = read(is_last)
        except Unavailable:
            give_up_s = min(give_up_s, now() + max_silence_s)
            if is_last or now() >= give_up_s:
                raise
        else:
            give_up_s = math.inf
            yield result
        if is_last:
            return
        passed_s = now() - began_s
        sleep(max(0.0, min(choose_pause_s(passed_s), timeout_s - passed_s)))
