"""Sends messages that are not repeated, but must not be lost when a mailbox is full."""

from ..system import Context


def send_reliably(context: Context, to: str, message: object, *, may_run: bool = False) -> None:
    """Send a message even if the recipient's mailbox is full, by delivering it like one of the recipient's own timers.

    The timer is used long before the mailbox is full, because other senders add messages in the meantime. The number of
    such messages must be limited in other ways. They are not passed on to the recipient's next incarnation. With
    `may_run`, the recipient may continue in this thread: see `System.send_and_run`.
    """
    cell = context.cells.get(to)
    if cell is not None and len(cell.mailbox) >= cell.capacity // 2:
        cell.context.after_ns(0, message)
    elif may_run and cell is not None and cell.cls.borrows_threads:
        context.system.send_and_run(to, message, context.origin, context.cause)
    else:
        context.send(to, message)
