"""Identifies processes, and measures them and their groups.

The data comes from `/proc`. On systems without it, such as macOS, there is none.
"""

import os
import signal
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import msgspec

_PROC = Path("/proc")


def _fields(stat: str) -> list[str]:
    """Split out the fields of `/proc/PID/stat` from the third on. The second is a name, which may contain any
    characters."""
    return stat.rpartition(")")[2].split()


class ProcessId(msgspec.Struct, frozen=True):
    """Uniquely identifies a process: its ID will be reused at some time, but not with the same start time."""

    pid: int
    group: int = 0
    started: str = ""
    boot: str = ""

    @staticmethod
    def read(text: str) -> ProcessId | None:
        """Parse the record of the shim: the process ID, its line in `/proc/PID/stat`, and the ID of the machine's
        boot."""
        pid, stat, boot = (*text.split("\n"), "", "", "")[:3]
        if not pid.isdigit():
            return None
        fields = _fields(stat)
        return ProcessId(int(pid), int(fields[2]), fields[19], boot) if fields else ProcessId(int(pid))

    def is_alive(self) -> bool:
        try:
            fields = _fields((_PROC / str(self.pid) / "stat").read_text())
            boot = (_PROC / "sys/kernel/random/boot_id").read_text().strip()
        except FileNotFoundError, ProcessLookupError:
            return False
        return (fields[19], boot) == (self.started, self.boot) and fields[0] not in "ZX"

    def is_from_earlier_boot(self) -> bool:
        """Whether the machine has restarted since the process started. False where this is unknown."""
        try:
            return bool(self.boot) and (_PROC / "sys/kernel/random/boot_id").read_text().strip() != self.boot
        except FileNotFoundError:
            return False

    def send(self, number: int) -> None:
        """Send a signal to this process, but never to another process with the same ID. Only a pidfd rules out that the
        ID is reused between the check and the signal."""
        with suppress(ProcessLookupError), _open_process(self.pid) as descriptor:
            if self.started and not self.is_alive():
                return
            if descriptor is None:
                os.kill(self.pid, number)
            else:
                signal.pidfd_send_signal(descriptor, number)


@contextmanager
def _open_process(pid: int) -> Iterator[int | None]:
    """Yield a pidfd for a process. Yields None if Python was built without pidfd support (as conda-forge's is), if the
    kernel is older than 5.3, or if a sandbox forbids pidfds."""
    descriptor = None
    if hasattr(os, "pidfd_open") and hasattr(signal, "pidfd_send_signal"):
        with suppress(OSError):
            descriptor = os.pidfd_open(pid)
    try:
        yield descriptor
    finally:
        if descriptor is not None:
            os.close(descriptor)


def signal_group(group: int, number: int) -> None:
    """Send a signal to a process group, unless it has ended."""
    with suppress(ProcessLookupError):
        os.killpg(group, number)


class GroupUsage(msgspec.Struct, frozen=True):
    """The combined usage of a group's processes."""

    cpu_s: float = 0.0
    memory_mib: float = 0.0


def group_usage(groups: Collection[int]) -> dict[int, GroupUsage]:
    """Measure the usage of each process group, without its first process, the shim. The CPU time of processes that have
    ended counts towards their parents."""
    by_group: dict[int, GroupUsage] = {}
    tick_s = 1 / os.sysconf("SC_CLK_TCK")
    page_mib = os.sysconf("SC_PAGE_SIZE") / 1024 / 1024
    for pid, fields in _everything():
        group = int(fields[2])
        if group in groups and pid != group:
            so_far = by_group.get(group, GroupUsage())
            ticks = sum(int(field) for field in fields[11:15])
            by_group[group] = GroupUsage(so_far.cpu_s + ticks * tick_s, so_far.memory_mib + int(fields[21]) * page_mib)
    return by_group


class Activity(msgspec.Struct, frozen=True):
    """What the threads of a process do. `is_busy`: one of them runs, or waits for a processor or a disk."""

    is_alive: bool = False
    is_busy: bool = False
    cpu_s: float = 0.0


def activity_of(pid: int) -> Activity:
    """Read a process's activity from `/proc`, which works even if the process does not answer."""
    threads = [fields for _, fields in _everything(f"{pid}/task")]
    return Activity(
        is_alive=any(fields[0] not in "ZX" for fields in threads),
        is_busy=any(fields[0] in "RD" for fields in threads),
        cpu_s=sum((int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK") for fields in threads),
    )


def find_children(folder: Path, marker: str, name: str) -> list[tuple[int, list[str]]]:
    """Find the processes called `name` whose parent runs in `folder` and has the argument `marker`. Returns their IDs,
    oldest first, each with the arguments of its parent that follow the marker."""
    children = []
    for pid, fields in _everything():
        with suppress(OSError):  # The process has ended, or belongs to another user.
            if fields[0] in "ZX" or (_PROC / str(pid) / "comm").read_bytes() != f"{name}\n".encode():
                continue
            arguments = os.fsdecode((_PROC / fields[1] / "cmdline").read_bytes()).split("\0")
            if marker in arguments and (_PROC / fields[1] / "cwd").samefile(folder):
                children.append((int(fields[19]), pid, arguments[arguments.index(marker) + 1 :]))
    return [(pid, arguments) for _, pid, arguments in sorted(children)]


def find_scripts(folder: Path, name: str) -> list[int]:
    """Find the processes that run in `folder`, and whose last argument is a path to a file called `name`."""
    pids = []
    for pid, _ in _everything():
        with suppress(OSError):  # The process has ended, or belongs to another user.
            has_script = (_PROC / str(pid) / "cmdline").read_bytes().endswith(f"/{name}\0".encode())
            if has_script and (_PROC / str(pid) / "cwd").samefile(folder):
                pids.append(pid)
    return pids


def session_members(session: int) -> list[int]:
    """List the processes of a session. A session has the ID of its first process."""
    return [pid for pid, fields in _everything() if int(fields[3]) == session]


def list_by_variable(name: str) -> dict[str, list[int]]:
    """Group the processes that have this variable in their environment by its value, as far as this user can see
    them."""
    prefix = f"{name}=".encode()
    by_value: dict[str, list[int]] = {}
    for pid in filter(str.isdigit, os.listdir(_PROC) if _PROC.is_dir() else ()):
        with suppress(OSError):  # The process has ended, or belongs to another user.
            for variable in (_PROC / pid / "environ").read_bytes().split(b"\0"):
                if variable.startswith(prefix):
                    by_value.setdefault(variable.removeprefix(prefix).decode("utf-8", "replace"), []).append(int(pid))
    return by_value


def _everything(folder: str = ".") -> Iterator[tuple[int, list[str]]]:
    """List all processes, or the threads in `PID/task`."""
    try:
        names = os.listdir(_PROC / folder)
    except OSError:
        return
    for name in names:
        if name.isdigit():
            try:
                with open(f"/proc/{folder}/{name}/stat", encoding="utf-8", errors="replace") as file:
                    yield int(name), _fields(file.read())
            except OSError:
                pass  # The process has ended.
