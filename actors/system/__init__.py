"""How actors run: the Actor base class and the two clocks, live and virtual.

    class Greeter(Actor):
        def on_receive(self, message):
            return f"hello, {message}"

    with Virtual(seed=1) as system:          # or Live()
        system.spawn(Greeter, "greeter")
        system.ask("greeter", "world")

# General layout
#
# actor.py      what one subclasses                 context.py   what an actor may do, and its timers
# system.py     names, mailboxes, asking            cell.py      what the system knows of one name
# supervision.py   crashes, restarts, ends, watching
# live.py       real time, a pool of threads        virtual.py   virtual time, one heap, one seed
# events.py     the event log                       promise.py   an answer given later
# messages.py   Terminated, Statistics, ...         errors.py    what can go wrong
# blocking.py   actors that block a thread          outbox.py    values for functions of the program
# callables.py  functions that do not run when called   wall.py   the time of day
# forked.py     objects in forked processes         long_work.py   one piece of long work at a time
# testkit.py    probes that expect messages         pykka_bridge.py   Pykka's references and proxies
#
# Ordinary Pykka actors are hosted by plain_actors.py. In virtual time, they can wait:
#
# stack.py      where a handler is suspended        waits.py     its turns, timeouts, faults and deadlocks
# standard_waits.py   events, queues and sleep      other_threads.py   real threads that end waits
# child_calls.py   calls in a short-lived process
# plain_actors.py   ordinary Pykka classes          one_clock/   their clocks, dates, threads and polling
"""

from .actor import Actor
from .context import Context, Timer
from .errors import (
    ActorCrashed,
    ActorError,
    AskInHandler,
    AskTimeout,
    Deadlock,
    MailboxFull,
    NameTaken,
    NoSuchActor,
    SystemClosed,
)
from .events import Event, EventLog
from .live import Live
from .messages import Answered, Restart, Statistics, Terminated, Traced
from .promise import Promise
from .system import System
from .testkit import Probe
from .virtual import Virtual

__all__ = [
    "Actor",
    "ActorCrashed",
    "ActorError",
    "Answered",
    "AskInHandler",
    "AskTimeout",
    "Context",
    "Deadlock",
    "Event",
    "EventLog",
    "Live",
    "MailboxFull",
    "NameTaken",
    "NoSuchActor",
    "Probe",
    "Promise",
    "Restart",
    "Statistics",
    "System",
    "SystemClosed",
    "Terminated",
    "Timer",
    "Traced",
    "Virtual",
]
