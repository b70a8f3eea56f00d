"""What a server tells its owner when it starts and stops. The command line prints it; inside a program it is logged."""

import logging
from collections.abc import Callable

Tell = Callable[[str], None]


def log_notice(notice: str) -> None:
    """Log the notice as a warning."""
    logging.getLogger("raftyard.server").warning("%s", notice)
