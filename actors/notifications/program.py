"""Runs delivery.py as a separate process for each message, so that the memory of the libraries for the many messaging
services is freed afterwards."""

import subprocess
import sys
from pathlib import Path
from socket import gethostname

import msgspec

from ..messages import Deliver

LONGEST_S = 30.0
_PROGRAM = Path(__file__).with_name("delivery.py")


class DeliveryProgram:
    """The `Sender` of a live server."""

    def __init__(self, longest_s: float = LONGEST_S) -> None:
        self._longest_s = longest_s

    def deliver(self, message: Deliver) -> str:
        """See `Sender.deliver`. The URL is passed through a pipe, so no process list contains it."""
        order = msgspec.json.encode(
            {
                "url": message.url,
                "title": message.title,
                "text": message.text,
                "is_good": message.is_good,
                "is_heartbeat": message.is_heartbeat,
                "json": message.json.decode(),
                "host": gethostname(),
            }
        )
        try:
            ended = subprocess.run(
                [sys.executable, "-P", str(_PROGRAM)],
                input=order,
                capture_output=True,
                timeout=self._longest_s,
                check=False,
            )
        except subprocess.TimeoutExpired:
            return f"it does not answer within {self._longest_s:g} s"
        except OSError as error:
            return f"the program that sends messages cannot be started: {error.strerror}"
        if ended.returncode:
            # Its traceback could contain the URL.
            return f"the program that sends messages has failed with exit code {ended.returncode}"
        return ended.stdout.decode(errors="replace").strip()
