"""A replicated state machine whose members are real processes: any of them answers, and links can be cut."""

import os
import random
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Thread

import pytest
from group_process import GroupProcess
from waiting import until
from yard_process import free_base

from raftyard.actors import RaftyardError
from raftyard.actors.scenarios.checkers.linearizability import check
from raftyard.actors.scenarios.histories import History, Operation

pytestmark = pytest.mark.release("long-tests")

pytest.importorskip("zmq", reason="pip install -e '.[test]'")


class Group:
    """Three processes on loopback, with their data in a folder each."""

    def __init__(self, folder: Path) -> None:
        base = free_base()
        self.names = tuple(f"127.0.0.1:{base + number}" for number in range(3))
        self.folder = folder
        self.processes: dict[str, GroupProcess] = {}
        self.version = 1
        """Of the state machine, for processes that are started from now on."""

    def start(self, *names: str) -> None:
        """All, or these."""
        for name in names or self.names:
            others = tuple(other for other in self.names if other != name)
            data = self.folder / name.partition(":")[2]
            self.processes[name] = GroupProcess(name, others, data, version=self.version)

    def leader(self) -> str:
        """Once there is one."""
        return str(until(lambda: next(iter(self.processes.values())).ask("leader")))


@pytest.fixture
def group(tmp_path: Path) -> Iterator[Group]:
    made = Group(tmp_path)
    made.start()
    until(lambda: all(process.ask("leader") for process in made.processes.values()))
    yield made
    for process in made.processes.values():
        process.kill()


def test_any_process_takes_commands_and_reads_and_can_cut_the_links_of_others(group: Group) -> None:
    for name, process in group.processes.items():
        process.ask("call", ["text", f"<{name}>"])
    expected = "".join(f"<{name}>" for name in group.names)
    assert [process.ask("read", "text") for process in group.processes.values()] == [expected] * 3

    leader = group.leader()
    first, second = (group.processes[name] for name in group.names if name != leader)
    first.ask("delay", "1ms")
    first.ask("isolate", leader)
    with pytest.raises(RaftyardError, match="NoLeader|TimedOut"):
        group.processes[leader].ask("call", ["text", "never"], 0.2)
    second.ask("call", ["text", "!"])
    assert first.ask("leader") != leader
    second.ask("heal")
    text = group.processes[leader].ask("read", "text")
    assert text in (f"{expected}!", f"{expected}!never")

    assert [process.stop() for process in group.processes.values()] == [0, 0, 0]
    group.start()
    assert group.processes[leader].ask("read", "text").startswith(f"{expected}!")


def test_a_group_begins_with_one_process_and_is_handed_over_to_another(tmp_path: Path) -> None:
    base = free_base()
    first, second = f"127.0.0.1:{base}", f"127.0.0.1:{base + 1}"
    started = [GroupProcess(first, (), tmp_path / "first")]
    try:
        started[0].ask("call", ["text", "a"])
        started[0].ask("add", second)
        started.append(GroupProcess(second, (first,), tmp_path / "second"))
        started[1].ask("call", ["text", "b"], 20.0)
        until(lambda: not started[1].ask("failed"))
        started[1].ask("remove", first)
        started[0].kill()
        started[1].ask("call", ["text", "c"])
        assert started[1].ask("read", "text") == "abc"
    finally:
        for process in started:
            process.kill()


def test_the_program_in_the_documentation_shares_its_jobs(tmp_path: Path) -> None:
    page = (Path(__file__).parents[2] / "docs/state-machines.md").read_text(encoding="utf-8")
    program = tmp_path / "jobs.py"
    section = page.partition("## Run on several machines")[2]
    program.write_text(section.partition("```python\n")[2].partition("```")[0], encoding="utf-8")
    base, pipe = free_base(), subprocess.PIPE
    names = [f"127.0.0.1:{base + number}" for number in range(3)]
    started = [
        subprocess.Popen(
            [sys.executable, program, me, *(name for name in names if name != me)],
            cwd=tmp_path,
            env=os.environ | {"JOBS_SECRET": "a secret among the tests"},
            stdin=pipe,
            stdout=pipe,
            text=True,
        )
        for me in names
    ]
    try:
        said = (("add report", "1"), ("take", "report"), ("take", "None"))
        for process, (order, answer) in zip(started, said, strict=True):
            assert process.stdin is not None and process.stdout is not None
            process.stdin.write(f"{order}\n")
            process.stdin.flush()
            assert process.stdout.readline() == f"{answer}\n"
    finally:
        for process in started:
            process.kill()
            process.communicate()


class Client(Thread):
    """Adds words to the text of a round, and reads it, through any process; asks once, and notes all."""

    def __init__(self, number: int, group: Group, key: str, history: History) -> None:
        super().__init__(daemon=True)
        self.is_over = False
        self.failure = ""
        self._number = number
        self._group = group
        self._key = key
        self._history = history
        self._chance = random.Random(f"{number} {key}")

    def run(self) -> None:
        sent = 0
        while not self.is_over and not self.failure:
            sent += 1
            try:
                self._ask(sent)
            except Exception as error:
                self.failure = repr(error)

    def _ask(self, sent: int) -> None:
        process = self._chance.choice([*self._group.processes.values()])
        key, word, is_read = self._key, f"<{self._number}.{sent}>", sent % 4 == 0
        start, end, result = time.monotonic(), None, None
        try:
            result = process.ask("read", key, 2.0) if is_read else process.ask("call", [key, word], 2.0)
            end = time.monotonic()
        except RaftyardError as error:
            if not str(error).startswith(("NoLeader", "TimedOut", "OutcomeUnknown")):
                raise
        except TimeoutError:
            raise AssertionError(f"{process.me} did not answer in {key}, {time.monotonic() - start:.1f} s") from None
        except ConnectionError:
            time.sleep(0.02)  # It was killed, and is started again in a moment.
        self._history.note(
            Operation(
                client=f"client {self._number}",
                key=key,
                kind="get" if is_read else "add",
                argument=None if is_read else word,
                result=result,
                start=start,
                end=end,
            )
        )


def hurt(group: Group, fault: str) -> None:
    """Everybody takes part again when this ends."""
    leader = group.leader()
    name = leader if "leader" in fault else next(name for name in group.names if name != leader)
    process = group.processes[name]
    if "pause" in fault:
        process.process.send_signal(signal.SIGSTOP)
        other = next(other for other in group.names if other != name)
        until(lambda: works(group, other))
        process.process.send_signal(signal.SIGCONT)
    else:
        process.kill()
        if "wipe" in fault:
            shutil.rmtree(group.folder / name.partition(":")[2])
        group.start(name)
    until(lambda: works(group, name) and not group.processes[name].ask("failed"))


def works(group: Group, name: str) -> bool:
    """Whether this member has all that was agreed on."""
    try:
        group.processes[name].ask("read", "nothing", 1.0, name)
    except RaftyardError:
        return False
    return True


def campaign(group: Group, faults: list[str]) -> None:
    """Each fault has a text and a history of its own, so the time for checking grows linearly with their number."""
    texts: dict[str, str] = {}
    group.processes[group.names[0]].ask("call", ["begin", "!"])
    for number, fault in enumerate(faults):
        key, history = f"round {number}: {fault}", History()
        clients = [Client(client, group, key, history) for client in range(4)]
        for client in clients:
            client.start()
        until(lambda history=history: len(history.operations) > 8)  # type: ignore[misc]
        hurt(group, fault)
        for client in clients:
            client.is_over = True
        for client in clients:
            client.join(30)
            assert not client.is_alive() and not client.failure, f"{key}: {client.failure}"
        texts[key] = check_round(group, key, history)
    for name, process in group.processes.items():
        for key, text in texts.items():  # A command without an answer may have been applied since.
            assert process.ask("read", key, 5.0, name).startswith(text), f"{name} has lost a part of {key}"


def check_round(group: Group, key: str, history: History) -> str:
    """The text of the round. One order of all operations explains what every member has."""
    text = ""
    for name, process in group.processes.items():
        start = time.monotonic()
        text = process.ask("read", key, 5.0, name) or ""
        history.note(Operation(client=name, key=key, kind="get", result=text, start=start, end=time.monotonic()))
    words = re.findall("<.*?>", text)
    assert len(words) == len(set(words)), f"{key}: a command was applied twice"
    check(history.operations)
    return text


FAULTS = ["kill leader", "kill and wipe leader", "pause leader", "kill follower", "kill and wipe follower"]


def test_nothing_acknowledged_is_lost_or_applied_twice_when_processes_are_killed_and_disks_wiped(group: Group) -> None:
    campaign(group, FAULTS[:3])


def test_a_new_version_of_the_state_machine_waits_for_the_last_process_and_loses_no_calls(group: Group) -> None:
    key, history = "text", History()
    clients = [Client(number, group, key, history) for number in range(2)]
    for client in clients:
        client.start()
    group.version = 2
    with ThreadPoolExecutor() as pool:
        for number, name in enumerate(group.names):
            known = len(history.operations)
            until(lambda known=known: len(history.operations) > known + 8)  # type: ignore[misc]
            if number == 1:
                upgraded = group.processes[group.names[0]]
                waiting = pool.submit(upgraded.ask, "call", ["new"], 60.0, version=2, within_s=90.0)
            assert group.processes[name].stop() == 0
            assert number == 0 or not waiting.done()
            group.start(name)
            until(lambda name=name: works(group, name) and not group.processes[name].ask("failed"))  # type: ignore[misc]
        waiting.result()
    for client in clients:
        client.is_over = True
    for client in clients:
        client.join(30)
        assert not client.is_alive() and not client.failure, client.failure
    assert check_round(group, key, history)
    assert [process.ask("read", "new") for process in group.processes.values()] == [""] * 3


@pytest.mark.release("real-time")
def test_the_same_again_and_again(group: Group) -> None:
    """RAFTYARD_SEED repeats the order of the faults, not what the machine makes of them."""
    seed = int(os.environ.get("RAFTYARD_SEED", "0"))
    print(f"replay: RAFTYARD_SEED={seed}")
    rounds = 200 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 20
    campaign(group, random.Random(seed).choices(FAULTS, k=rounds))
