"""One member of a group in a process of its own, for tests that start, kill and question it.

`python group_process.py ME PEERS SECRET VERSION [DATA]` answers orders on stdin, one JSON line each:
{"ref", "verb", "arguments", "options"}.
"""

import json
import subprocess
import sys
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from threading import Lock, Thread
from typing import Any

from raftyard.actors import Live, RaftyardError, Replicated

SECRET = "a secret among the tests"


class Words:
    """Texts by key; each command adds a word to one, so what is lost or applied twice shows."""

    def __init__(self) -> None:
        self.texts: dict[str, str] = {}

    def apply(self, command: list[str]) -> None:
        key, word = command
        self.texts[key] = self.texts.get(key, "") + word

    def read(self, key: str) -> str | None:
        return self.texts.get(key)

    def snapshot(self) -> bytes:
        return json.dumps(self.texts).encode()

    def restore(self, data: bytes) -> None:
        self.texts = json.loads(data)


class NextWords(Words):
    """The next version: a command without a word begins the text again."""

    version = 2
    previous = Words

    def apply(self, command: list[str]) -> None:
        if len(command) == 1:
            self.texts[command[0]] = ""
        else:
            super().apply(command)


class GroupProcess:
    """The other end: a process that is started, and may be killed at any time."""

    def __init__(
        self, me: str, peers: tuple[str, ...], data: Path | None = None, secret: str = SECRET, version: int = 1
    ) -> None:
        self.me = me
        words = [sys.executable, __file__, me, ",".join(peers), secret, str(version), *([str(data)] if data else [])]
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(words, stdin=pipe, stdout=pipe, text=True)
        self._waiting: dict[int, Future[Any]] = {}
        self._next = 0
        self._has_ended = False
        self._lock = Lock()
        self._writing = Lock()
        self._reader = Thread(target=self._read, daemon=True)
        self._reader.start()

    def ask(self, verb: str, *arguments: Any, within_s: float = 20.0, **options: Any) -> Any:
        """What Replicated answers. Raises RaftyardError, ConnectionError if the process ends before."""
        answer: Future[Any] = Future()
        with self._lock:
            if self._has_ended:
                raise ConnectionError(f"{self.me} has ended")
            self._next += 1
            ref = self._next
            self._waiting[ref] = answer
        try:
            assert self.process.stdin is not None
            with self._writing:
                order = {"ref": ref, "verb": verb, "arguments": arguments, "options": options}
                self.process.stdin.write(json.dumps(order) + "\n")
                self.process.stdin.flush()
        except OSError, ValueError:
            raise ConnectionError(f"{self.me} has ended") from None
        return answer.result(within_s)

    def _read(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            if not line.endswith("\n"):
                break  # It was killed in the middle of a long answer.
            told = json.loads(line)
            answer = self._waiting.pop(told["ref"])
            if "error" in told:
                answer.set_exception(RaftyardError(told["error"], hint=told["hint"]))
            else:
                answer.set_result(told["result"])
        with self._lock:
            self._has_ended = True  # The pipe to a process that was killed may take orders for a moment longer.
            while self._waiting:
                self._waiting.popitem()[1].set_exception(ConnectionError(f"{self.me} has ended"))

    def kill(self) -> None:
        """As a power cut of the program, not of the machine."""
        self.process.kill()
        self.process.wait()
        self._reader.join()

    def stop(self) -> int:
        """Have it close the group; its exit code."""
        assert self.process.stdin is not None
        self.process.stdin.close()
        return self.process.wait(20)


def serve(me: str, peers: str, secret: str, version: str, data: str | None = None) -> None:
    lock = Lock()

    def answer(order: dict[str, Any]) -> None:
        told: dict[str, Any] = {"ref": order["ref"]}
        try:
            told["result"] = getattr(group, order["verb"])(*order["arguments"], **order["options"])
        except RaftyardError as error:
            told |= {"error": f"{type(error).__name__}: {error}", "hint": error.hint}
        with lock:
            print(json.dumps(told, default=str), flush=True)

    others = [*filter(None, peers.split(","))]
    machine = Words if version == "1" else NextWords
    # One seed everywhere: what has to differ between processes may not come from it.
    with (
        Live(seed=1) as system,
        Replicated(system, "words", machine, data=data, me=me, peers=others, secret=secret) as group,
        ThreadPoolExecutor(64) as pool,
    ):
        for line in sys.stdin:
            pool.submit(answer, json.loads(line))


if __name__ == "__main__":
    serve(*sys.argv[1:])
