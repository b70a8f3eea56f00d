"""Power cuts without a virtual machine: a server on an ext4 disk of its own, which loses what was not synced.

Needs root and loop devices. The server and its replicas run in namespaces of their own, which end with the power.
"""

import fcntl
import os
import shutil
import struct
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from shlex import quote

_SHUT_DOWN, _WITHOUT_FLUSH = 0x8004587D, 2
"""EXT4_IOC_SHUTDOWN, with which the kernel's own tests imitate a power cut."""
_PROGRAMS = ("mke2fs", "losetup", "unshare", "nsenter", "ip")
IS_POSSIBLE = os.geteuid() == 0 and Path("/dev/loop-control").exists() and all(map(shutil.which, _PROGRAMS))


def lose_unsynced_data(mounted: Path, image: Path) -> None:
    """Shuts down the file system in this image, which is mounted there, without writing anything more to it."""
    disk = os.open(mounted, os.O_RDONLY)
    try:
        device = os.fstat(disk).st_dev
        backing = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
        assert backing.exists() and backing.read_text().strip().endswith(image.name), "this is not the test's disk"
        fcntl.ioctl(disk, _SHUT_DOWN, struct.pack("I", _WITHOUT_FLUSH))
    finally:
        os.close(disk)


def is_attached(image: Path) -> bool:
    return bool(subprocess.check_output(["losetup", "--associated", image]))


class PoweredMachine:
    """Runs `raftyard serve --runtime process` with one node. Commands run in `mounted`, the folder of its disk, which
    is at `disk` for this process."""

    def __init__(self, folder: Path) -> None:
        self._image, self.mounted, self._log = folder / "image", folder / "disk", folder / "log"
        self._environment = {
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "HOME": str(folder),
        }
        self.mounted.mkdir()
        # The blocks of a server's disk. A file system of this size would get smaller ones.
        make = ["mke2fs", "-q", "-t", "ext4", "-b", "4096", self._image, "256M"]
        subprocess.run(make, check=True, stdout=subprocess.DEVNULL)

    def power_on(self) -> None:
        """Mount the disk and start the server, without waiting for it."""
        namespaces = ("unshare", "--net", "--pid", "--mount", "--fork", "--kill-child", "--mount-proc")
        image, mounted, log = (quote(str(path)) for path in (self._image, self.mounted, self._log))
        # No commit of the journal comes to the rescue, however long a test takes.
        boot = f"ip link set lo up && mount -o loop,commit=300 {image} {mounted} && cd {mounted} && echo ready"
        script = f"{boot} || exit; NODES=1 raftyard serve --runtime process >>{log} 2>&1 & exec sleep 600"
        self._init = subprocess.Popen([*namespaces, "sh", "-c", script], stdout=subprocess.PIPE, env=self._environment)
        assert self._init.stdout is not None
        with self._init.stdout as output:
            assert output.readline(), "the disk cannot be mounted"
        self.disk = Path(f"/proc/{self._init.pid}/root{self.mounted}")

    def power_off(self) -> None:
        if self._init.poll() is None:
            try:
                lose_unsynced_data(self.disk, self._image)
            finally:
                self._init.kill()
                self._init.wait()
        self.wait_for(lambda: not is_attached(self._image))

    def run(self, *command: str) -> subprocess.CompletedProcess[str]:
        at = f"/proc/{self._init.pid}/ns"
        namespaces = (f"--net={at}/net", f"--pid={at}/pid_for_children", f"--mount={at}/mnt")
        words = ["nsenter", *namespaces, "env", f"--chdir={self.mounted}", *command]
        return subprocess.run(words, env=self._environment, capture_output=True, text=True, check=False)

    def wait_for(self, condition: Callable[[], object], patience_s: float = 60.0) -> None:
        deadline_s = time.monotonic() + patience_s
        while not condition():
            assert time.monotonic() < deadline_s, self._log.read_text()
            time.sleep(0.05)
