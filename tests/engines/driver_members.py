"""Three containers with the PostgreSQL driver on one engine, and an arbiter that gives orders instead of Raftyard."""

import secrets
import subprocess
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from threading import Thread
from typing import NamedTuple

from waiting import until

from raftyard.actors.standbys.driver import DRIVER, TALK, VOLUME_VARIABLE, read_mount


class Image(NamedTuple):
    name: str
    tag: str
    volume: str
    data: str


DEBIAN = Image("postgres", "postgres:15", "/var/lib/postgresql/data", "/var/lib/postgresql/data")
NEWEST = Image("postgres-newest", "postgres:newest", "/var/lib/postgresql", "/var/lib/postgresql/newest/docker")


class Report(NamedTuple):
    group: str = "-"
    disk: str = "-"
    epoch: int = 0
    state: str = "silent"
    offset: int = 0
    line: str = "-"
    words: tuple[str, ...] = ()


class Container:
    """A container that can be replaced by another with the same volume and address."""

    def __init__(self, engine: str, image: Image, network: str, address: str) -> None:
        self.image, self.address = image, address
        self._docker = ["docker", "--host", engine]
        self._network, self._name = network, f"{network}-{address}"

    def docker(self, *words: str, check: bool = True) -> str:
        ran = subprocess.run([*self._docker, *words], capture_output=True, text=True, check=False)
        assert not check or ran.returncode == 0, ran.stderr
        return ran.stdout + ran.stderr

    def create(self, command: Sequence[str], environment: Sequence[str], user: str, files: dict[str, Path]) -> None:
        self.docker("rm", "--force", self._name, check=False)
        options = [
            f"--name={self._name}",
            f"--network={self._network}",
            f"--ip={self.address}",
            f"--user={user}",
        ]
        options += [f"--volume={self._name}:{self.image.volume}", f"--entrypoint={command[0]}"]
        options += [f"--volume={file}:{target}:ro" for target, file in files.items()]
        self.docker("create", *options, *[f"--env={one}" for one in environment], self.image.tag, *command[1:])

    def start(self) -> None:
        self.docker("start", self._name)

    def limit_volume(self, size_mib: int) -> None:
        """Before its first start. The data then ends with the container."""
        self.docker("volume", "create", "-otype=tmpfs", "-odevice=tmpfs", f"-oo=size={size_mib}m", self._name)

    def pause(self) -> None:
        self.docker("pause", self._name)

    def unpause(self) -> None:
        self.docker("unpause", self._name)

    def kill(self, signal: str) -> None:
        self.docker("kill", "--signal", signal, self._name)

    def wait(self) -> int:
        return int(self.docker("wait", self._name))

    def inside(self, *command: str) -> list[str]:
        return [*self._docker, "exec", "--interactive", self._name, *command]

    def logs(self) -> str:
        words = [*self._docker, "logs", self._name]
        return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout

    def remove(self) -> None:
        self.docker("rm", "--force", self._name, check=False)
        self.docker("volume", "rm", self._name, check=False)


class DriverMember:
    def __init__(self, number: int, container: Container, driver: Path) -> None:
        self.number, self.container = number, container
        self.reports = [Report()]
        self.environment = ["POSTGRES_PASSWORD=secret", "PGPASSWORD=secret"]
        self.environment.append(f"{VOLUME_VARIABLE}={container.image.volume}")
        self.files = {DRIVER: driver}
        self.user = ""
        self.talks: list[subprocess.Popen[str]] = []

    @property
    def report(self) -> Report:
        return self.reports[-1]

    def create(self, *flags: str, is_plain: bool = False) -> None:
        self.hang_up()
        command = [*(() if is_plain else ("sh", DRIVER, "run")), "docker-entrypoint.sh", "postgres", *flags]
        self.container.create(command, self.environment, self.user, self.files)

    def start(self) -> None:
        self.hang_up()
        self.container.start()
        self.connect()

    def run(self, *flags: str) -> None:
        self.create(*flags)
        self.start()

    def run_plain(self) -> None:
        self.create(is_plain=True)
        self.container.start()
        until(lambda: self.try_sql("select 1", self.container.address) == "1")

    def alter_volume(self, script: str) -> None:
        """In a container without a server, which replaces the present one."""
        self.hang_up()
        self.container.create(["sh", "-c", script], (), self.user, {})
        self.container.start()
        assert self.container.wait() == 0, self.container.logs()

    def end(self, signal: str = "KILL") -> int:
        self.container.kill(signal)
        code = self.container.wait()
        self.hang_up()
        return code

    def connect(self) -> None:
        command = self.container.inside(*TALK)
        talk = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.talks.append(talk)
        self.reports = [Report()]
        Thread(target=self._listen, args=(talk, self.reports), daemon=True).start()
        self.expect(lambda report: report.state != "silent")

    @staticmethod
    def _listen(talk: subprocess.Popen[str], reports: list[Report]) -> None:
        with talk.stdout:
            for text in talk.stdout:
                if read_mount(text.encode()):
                    continue
                group, disk, epoch, state, offset, line, *words = text.split()
                reports.append(Report(group, disk, int(epoch), state, int(offset), line, tuple(words)))

    def hang_up(self) -> None:
        while self.talks:
            talk = self.talks.pop()
            with suppress(BrokenPipeError):
                talk.stdin.close()
            talk.wait(30)

    def tell(self, order: str) -> None:
        print(order, file=self.talks[-1].stdin, flush=True)

    def expect(self, condition: Callable[[Report], object]) -> None:
        until(lambda: condition(self.report))

    def wait_for_reports(self, count: int) -> list[Report]:
        """The next ones. There are two in a second."""
        before = len(self.reports)
        until(lambda: len(self.reports) >= before + count)
        return self.reports[before:]

    def sh(self, script: str) -> str:
        command = self.container.inside("sh", "-c", script)
        return subprocess.run(command, input="", stdout=subprocess.PIPE, text=True, check=True).stdout.strip()

    def try_sql(self, statements: str, host: str = "") -> str | None:
        """As a client in this member's container; without a host, through its socket."""
        words = ["psql", "-XqAtw", "-vON_ERROR_STOP=1", f"host='{host}' connect_timeout=5"]
        ran = subprocess.run(
            self.container.inside("sh", "-c", 'exec "$@" -U "${PGUSER:-postgres}"', "sh", *words),
            input=statements,
            capture_output=True,
            text=True,
            check=False,
        )
        return None if ran.returncode else ran.stdout.strip()

    def sql(self, statements: str) -> str:
        """Through the network, as applications connect."""
        answer = self.try_sql(statements, self.container.address)
        assert answer is not None, f"member {self.number} has refused: {statements}"
        return answer


class Arbiter:
    """Takes the steps of the protocol when a test says so."""

    def __init__(self, members: list[DriverMember]) -> None:
        self.members = members
        self.new_group()

    def new_group(self) -> None:
        self.group, self.password = secrets.token_hex(8), secrets.token_hex(16)
        self.epoch, self.line, self.primary = 0, "0:0", self.members[0]

    def order(self, member: DriverMember, verb: str) -> None:
        if member.report.group not in ("-", self.group):
            self._send(member, verb)
            member.expect(lambda report: report.group == self.group)
        self._send(member, verb)

    def _send(self, member: DriverMember, verb: str) -> None:
        where = f"{self.primary.container.address} {self.line}" if verb in ("lead", "follow") else "- -"
        member.tell(f"{self.group} {member.report.disk} {member.number} {self.epoch} {verb} {where} {self.password}")

    def expect(self, member: DriverMember, state: str) -> None:
        member.expect(lambda report: (report.group, report.epoch, report.state) == (self.group, self.epoch, state))

    def others(self) -> list[DriverMember]:
        return [member for member in self.members if member is not self.primary]

    def found(self, founder: DriverMember) -> None:
        self.primary = founder
        self.order(founder, "found")
        self.expect(founder, "serving")

    def follow(self, *members: DriverMember) -> None:
        for member in members:
            self.order(member, "follow")
        for member in members:
            self.expect(member, "following")
            member.expect(lambda report: "streams=1" in report.words)

    def catch_up(self) -> None:
        """Waits until both standbys have replayed all commits."""
        place = self.primary.sql("select pg_current_wal_flush_lsn()")
        until(
            lambda: self.primary.sql(f"select count(*) from pg_stat_replication where replay_lsn >= '{place}'") == "2"
        )

    def seal(self, *members: DriverMember) -> None:
        """Begins an epoch. The primary stops first, if it is among them."""
        self.epoch += 1
        if self.primary in members:
            self.order(self.primary, "seal")
            self.primary.expect(lambda report: report.epoch == self.epoch and report.state != "stopping")
        for member in members:
            self.order(member, "seal")

    def elect(self, *members: DriverMember) -> None:
        """The first of those that have the most is ordered to lead."""
        for member in members:
            self.expect(member, "sealed")
        self.primary = max(
            members, key=lambda one: (int(one.report.line.split(",")[-1].split(":")[0]), one.report.offset)
        )
        self.line = f"{self.primary.report.line},{self.epoch}:{self.primary.report.offset}"
        self.order(self.primary, "lead")

    def replace_primary(self, *members: DriverMember) -> None:
        self.seal(*members)
        self.elect(*members)
        self.follow(*[member for member in members if member is not self.primary])
        self.expect(self.primary, "serving")

    def form(self) -> None:
        """Takes running members from nothing to a primary with two standbys."""
        self.found(self.members[0])
        self.follow(*self.others())
        self.replace_primary(*self.members)
