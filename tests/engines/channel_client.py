"""A client of the commands that run in real replicas."""

import time
from typing import Any

from waiting import until

from raftyard.actors.messages import ChannelTarget
from raftyard.actors.runtimes.channel_buffers import ChannelBuffers
from raftyard.actors.runtimes.interface import ObservedReplica, Runtime


class ChannelClient:
    """Both ends of a channel to a replica."""

    def __init__(self, runtime: Runtime, replica: ObservedReplica, *command: str, **target: Any) -> None:
        self.buffers = ChannelBuffers(lambda: None)
        self.sent = self.after = 0
        self.end = runtime.open_channel(replica, ChannelTarget(command=command, **target), self.buffers)

    def send(self, data: bytes) -> None:
        assert self.buffers.put(self.sent, data)
        self.sent += len(data)

    def exchange(self, data: bytes) -> tuple[int, bytes, bytes]:
        """Send everything, also if there is no room for it yet. Returns the exit code, the output, and the errors."""
        output = {False: b"", True: b""}
        code, parts = None, []
        while code is None or parts:
            is_taken = self.buffers.put(0, data, ends=True)
            code = self.buffers.exit_code
            parts = self.buffers.read(self.after)
            for part, is_error in parts:
                output[is_error] += part
                self.after += len(part)
            if is_taken and not parts:
                time.sleep(0.002)
        return code, output[False], output[True]

    def read_until(self, text: bytes) -> bytes:
        output = b""
        while text not in output:
            for data, _ in until(lambda: self.buffers.read(self.after)):
                output += data
                self.after += len(data)
        return output
