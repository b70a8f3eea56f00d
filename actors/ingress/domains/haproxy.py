"""Starts HAProxy, finds it after a restart of this program, and changes what it serves.

With a data directory, it outlives this program, like the proxy for published ports. While no service has a domain,
there is no HAProxy.

DATA/.domains/       only its owner can read it
  haproxy.cfg        the configuration of the running process
  control-*          its socket
  next.cfg           the configuration of a process that is starting
  relay/socket       where it passes some requests to itself
  routes             where each domain leads
  readiness          what the health URL answers
  certificates       which file each domain uses
  NAME.pem           the certificate of a domain, with its key
  authority.crt      the certificate of the cluster's own authority, for users
  requests/          the request log
  log                its messages
"""

import os
import re
import shutil
import subprocess
from collections.abc import Callable, Iterable, Mapping
from contextlib import closing, suppress
from functools import partial
from hashlib import sha256
from pathlib import Path

from ...portable.machine import process_exists, user_id
from ...runtimes.process_table import find_children
from ...runtimes.supervision import ControlSocket, Unresponsive, end_process
from ...runtimes.updated_code import UpdateWatch
from ...state.specs.domains import wildcard_of
from ...storage.durable_files import UNFINISHED, replace_file
from ..daemon import DaemonFolder, detach, spawn, wait_until_ready
from ..requests.haproxy_log import FOLDER as REQUESTS, LogWriter
from .haproxy_config import CERTIFICATES, PREFERS_HTTP2, WebAddresses, config_of, control_of
from .haproxy_forwarding import RELAY_DESCRIPTOR, RELAY_FOLDER
from .haproxy_readiness import READINESS, decode_readiness, encode_readiness
from .haproxy_routes import ROUTES, list_grpc_domains, map_of, routes_in
from .readiness import Readiness
from .taken_ports import closed_addresses
from .web_server import Route, WebServerAway, WebServerBroken

FOLDER = ".domains"
MAX_OLD_PROCESSES = 8
"""How many processes that were replaced may finish their connections at the same time."""
_CONFIG, _NEXT = "haproxy.cfg", "next.cfg"
_AUTHORITY = "authority.crt"
_KEEPER_NAME = "raftyard-domains"
_AT_ONCE = 8_000
"""The number of bytes that HAProxy accepts in one command, which is less than 16 KiB."""
_PLACES = ("/usr/sbin", "/usr/local/sbin")
"""Folders to search for the program, because they are often missing from the PATH of users other than root."""
_KEEPER = f"""
control=$1 owner=$2
shift 2
"$@" {RELAY_DESCRIPTOR}<{RELAY_FOLDER} &
server=$!
is_needed() {{
    [ -e next.cfg ] || [ -S "$control" ] && {{ [ -z "$owner" ] || kill -0 "$owner"; }}
}}
(while sleep 5; do is_needed || kill -KILL "$server"; done) >/dev/null &
watch=$!
wait "$server"
code=$?
kill -KILL "$watch"
exit "$code"
"""
"""A script that ends HAProxy once its socket is gone or, without a data directory, once this program (`owner`) has
ended. While HAProxy starts, `next.cfg` stands in for the socket. The script uses SIGKILL, because a process that was
started while this program was stopping ignores SIGTERM."""


class HAProxy:
    """The `WebServer` of this machine. `data` is the directory that contains its folder. `owner` is the process with
    which HAProxy ends, or None if it outlives this program."""

    def __init__(self, data: Path, addresses: WebAddresses | None = None, owner: int | None = None) -> None:
        self._folder = data.resolve() / FOLDER
        self._daemon = DaemonFolder(self._folder)
        self._addresses = addresses or WebAddresses()
        self._owner = owner
        self.request_log = self._folder / REQUESTS if self._addresses.has_request_log else None
        """The folder of the request log, unless that is turned off."""
        self._log_writer = None if self.request_log is None else LogWriter(self.request_log)
        self._keepers: list[subprocess.Popen[bytes]] = []
        self._pid = 0
        self._updates = UpdateWatch("HAProxy")
        self._map: str | None = None
        """The routes that the process was given last. The file lacks them while the disk takes no writes."""
        self._grpc_domains: frozenset[str] = frozenset()
        """The domains that need HTTP/2. They only change with the configuration, so no running process is told."""
        self._readiness = decode_readiness(self._read(READINESS))
        self.report_fault: Callable[[str], None] = lambda fault: None

    def served(self) -> tuple[Route, ...]:
        return routes_in(self._map or self._read(ROUTES), self._read_config()) if self.pid() else ()

    def serve(self, routes: tuple[Route, ...], certificates: Mapping[str, str]) -> Mapping[str, str]:
        self._keepers = [keeper for keeper in self._keepers if keeper.poll() is None]
        if not routes:
            self.end()
            return {}
        with suppress(OSError):  # Routes can change without a disk.
            self._finish_interrupted_start()
        config = config_of(self._addresses, routes, is_root=user_id() == 0)
        self._grpc_domains = list_grpc_domains(routes)
        self._pid = self.pid()
        if self._pid and self._read_config() == config and not self._report_closed_addresses():
            try:
                refused = self._change_certificates(certificates)
            finally:
                self._change_routes(map_of(routes))
            self._write(READINESS, encode_readiness(self._readiness))  # The disk may have been full.
            self._updates.renew_if_outdated(self._pid, partial(self._renew, config))
            if self._log_writer is not None:
                self._log_writer.ensure_running()
            return refused
        self._close_strict(routes)
        self._daemon.create()
        self._write(ROUTES, map_of(routes))
        if not self._pid:
            self._readiness = Readiness()
        self._write(READINESS, encode_readiness(self._readiness))
        self._map = None  # If this fails, either process may be the one that runs.
        refused = self._start_with(config, certificates)
        self._pid, self._map = self.pid(), map_of(routes)
        self._end_old_processes()
        if fault := self._report_closed_addresses():
            raise WebServerBroken(fault)
        return refused

    def readiness(self) -> Readiness:
        return self._readiness

    def set_readiness(self, readiness: Readiness) -> None:
        self._tell(f"set map {READINESS} {encode_readiness(readiness).strip()}")
        self._readiness = readiness
        self._write(READINESS, encode_readiness(readiness))

    def is_running(self) -> bool:
        return process_exists(self._pid) if self._pid else False

    def end(self) -> bool:
        """End the process, even with open connections. Returns whether there was one."""
        pid = self.pid()
        end_process(pid)
        self._map = None
        # Processes that have been replaced end when their sockets are gone.
        for file in self._folder.glob("control-*"):
            file.unlink(missing_ok=True)
        self._delete_other_certificates(())
        for name in (_CONFIG, _NEXT, ROUTES, READINESS, CERTIFICATES, _AUTHORITY):
            (self._folder / name).unlink(missing_ok=True)
        return bool(pid)

    def publish_authority(self, certificate: str) -> None:
        self._write(_AUTHORITY, certificate)

    def close(self) -> None:
        if self._owner is not None:
            self.end()
        for keeper in self._keepers:
            detach(keeper)
        self._keepers = []
        if self._log_writer is not None:
            self._log_writer.close()

    # -- changes while it runs

    def _close_strict(self, routes: tuple[Route, ...]) -> None:
        """Block the strict routes in the running process, by pointing them to their new backends. That process has no
        backend for a new guard, and therefore serves nobody there. This is needed because a replaced process still
        answers its open connections, and also new ones if its successor fails to start."""
        if any(route.is_strict for route in routes) and self.pid():
            before = {(route.domain, route.path): route for route in self.served()}
            closed = [route if route.is_strict else before.get((route.domain, route.path), route) for route in routes]
            self._change_routes(map_of(closed))

    def _change_routes(self, text: str) -> None:
        """Replace all routes atomically, so that no request sees only a part of them."""
        if text != self._map:
            version = self._ask(f"prepare map {ROUTES}").rpartition(" ")[2]
            for part in _parts(text):
                self._tell(f"add map @{version} {ROUTES} <<\n{part}")
            self._tell(f"commit map @{version} {ROUTES}")
            self._map = text
        self._write(ROUTES, text)

    def _change_certificates(self, certificates: Mapping[str, str]) -> dict[str, str]:
        """Change the certificates for new connections, without closing open ones. Returns the reason for each
        certificate that HAProxy refuses."""
        loaded = self._list_loaded_files()
        refused = {}
        for domain, pem in certificates.items():
            file = _file_of(domain)
            if file in loaded and self._read(file) == pem:
                continue
            if reason := self._load(domain, pem, is_new=file not in loaded):
                refused[domain] = reason
                continue
            self._write(file, pem)
            loaded.add(file)
        needed = {_file_of(domain) for domain in certificates}
        for file in sorted(loaded - needed):
            self._unload(file)
        served = [domain for domain in certificates if _file_of(domain) in loaded]
        self._delete_other_certificates(served)
        self._write_list(served)
        return refused

    def _list_loaded_files(self) -> set[str]:
        """Ask the process which certificates it serves. The list on the disk is only for its next start, and is
        outdated if a change was interrupted."""
        answer = self._ask(f"show ssl crt-list {CERTIFICATES}")
        heading, _, lines = answer.partition("\n")
        if heading != f"# {CERTIFICATES}":
            raise WebServerAway(f"HAProxy does not list its certificates: {_shortened(answer)}")
        return {line.partition(" ")[0] for line in lines.splitlines()}

    def _load(self, domain: str, pem: str, *, is_new: bool) -> str:
        """Load a certificate, and return the reason if HAProxy refuses it. The domain then keeps its previous
        certificate."""
        file = _file_of(domain)
        steps = [(f"set ssl cert {file} <<\n{pem}", "Transaction"), (f"commit ssl cert {file}", "Success")]
        if is_new:
            self._unload(file)  # It is left over if an earlier run of this program ended here.
            self._ask(f"new ssl cert {file}")
            steps.append((f"add ssl crt-list {CERTIFICATES} <<\n{self._line_of(domain)}\n", "Success"))
        for command, expected in steps:
            answer = self._ask(command)
            if expected in answer:
                continue
            # An open transaction would prevent all others.
            is_blocked = self._abort() not in ("", file)
            if is_blocked or not answer or "locked" in answer:
                raise WebServerAway(f"HAProxy cannot change certificates at the moment: {_shortened(answer)}")
            if is_new:
                self._unload(file)
            return _refusal(answer, file)
        return ""

    def _abort(self) -> str:
        """End the open transaction, if there is one. Returns its file."""
        found = re.search(r"^\*(\S+)", self._ask("show ssl cert"), re.MULTILINE)
        if found is None:
            return ""
        self._ask(f"abort ssl cert {found[1]}")
        return found[1]

    def _unload(self, file: str) -> None:
        self._ask(f"del ssl crt-list {CERTIFICATES} {file}")
        self._ask(f"del ssl cert {file}")

    # -- the process

    def _renew(self, config: str) -> str:
        """Replace the running process after HAProxy has been updated. Return why that failed, or an empty string."""
        try:
            self._daemon.log.unlink(missing_ok=True)
            self._start(config)
        except (WebServerAway, OSError) as error:
            return str(error)
        self._pid = self.pid()
        self._end_old_processes()
        return ""

    def _start_with(self, config: str, certificates: Mapping[str, str]) -> dict[str, str]:
        """Start HAProxy, leaving out any certificates that keep it from starting. Returns why it refused them."""
        for domain, pem in certificates.items():
            self._write(_file_of(domain), pem)
        refused = dict[str, str]()
        while True:
            accepted = [domain for domain in certificates if domain not in refused]
            self._write_list(accepted)
            self._daemon.log.unlink(missing_ok=True)
            try:
                self._start(config)
                break
            except WebServerAway:
                alerts = _alerts(self._read(self._daemon.log.name))
                named = {name: alert for alert in alerts for name in accepted if f"'{_file_of(name)}'" in alert}
                if not named:
                    raise
                for domain, alert in named.items():
                    same = [name for name in accepted if certificates[name] == certificates[domain]]
                    refused |= dict.fromkeys(same, _refusal(alert, _file_of(domain)))
        self._delete_other_certificates(accepted)
        return refused

    def _start(self, config: str) -> None:
        """Start HAProxy. If a process already runs, it hands over its ports and finishes its connections."""
        program = shutil.which("haproxy", path=os.pathsep.join((os.environ.get("PATH", ""), *_PLACES)))
        if program is None:
            raise WebServerAway("HAProxy is not installed; apt-get install haproxy", lacks="haproxy")
        control = control_of(config)
        before = control_of(self._read_config())
        # Without the shared cache, large buffers go back to the system between requests, which costs a tenth more time.
        command = [program, "-db", "-dMglobal", "-f", _NEXT]
        if old_pid := self.pid():
            # Without -x, all ports are opened anew, which repairs a socket that has stopped listening.
            is_repair = control == before and closed_addresses(self._addresses)
            command += ["-sf", str(old_pid)] if is_repair else ["-x", before, "-sf", str(old_pid)]
        (self._folder / RELAY_FOLDER).mkdir(exist_ok=True)
        (self._folder / RELAY_FOLDER).chmod(0o711)
        self._write(_NEXT, config)
        owner = "" if self._owner is None else str(self._owner)
        try:
            keeper = self._spawn(["/bin/sh", "-c", _KEEPER, _KEEPER_NAME, control, owner, *command])
        except OSError as error:
            raise WebServerBroken(f"HAProxy cannot be started: {error}") from None
        self._keepers.append(keeper)
        try:
            if not wait_until_ready(keeper, lambda: self.pid(control) not in (0, old_pid)):
                raise _start_failure(self._read(self._daemon.log.name))
            (self._folder / _NEXT).replace(self._folder / _CONFIG)
        except TimeoutError as error:
            raise WebServerBroken(f"HAProxy did not start: {error}; {self._daemon.log} may say why") from None
        finally:
            # While this file exists, no keeper ends a process that has lost its socket and holds the ports.
            (self._folder / _NEXT).unlink(missing_ok=True)

    def _finish_interrupted_start(self) -> None:
        """Do the last step of `_start`, if this program was killed before it."""
        if not (config := self._read(_NEXT)):
            return
        if self._read_config() == config:
            (self._folder / _NEXT).replace(self._folder / _CONFIG)
        else:
            (self._folder / _NEXT).unlink()

    def _read_config(self) -> str:
        """Return the configuration of the newest process, even if this program was killed while starting it."""
        if config := self._read(_NEXT):
            controls = [control for _, control in self._list_processes()]
            if controls and controls[-1] == control_of(config):
                return config
        return self._read(_CONFIG)

    def _spawn(self, command: list[str]) -> subprocess.Popen[bytes]:
        """Start a process whose standard output goes to the request log. Raises OSError."""
        if self._log_writer is None:
            return spawn(command, self._daemon)
        with self._log_writer.open_pipe() as pipe:
            self._log_writer.ensure_running()
            return spawn(command, self._daemon, stdout=subprocess.DEVNULL if pipe is None else pipe)

    def _report_closed_addresses(self) -> str:
        """Report the fault and return it, if the process does not listen on all of its addresses."""
        closed = closed_addresses(self._addresses)
        fault = f"HAProxy does not listen on {closed[0]}" if closed else ""
        if fault:
            self.report_fault(fault)
        return fault

    def _list_processes(self) -> list[tuple[int, str]]:
        """List the ID and the control socket of each process, oldest first, whether or not it answers."""
        return [(pid, arguments[0]) for pid, arguments in find_children(self._folder, _KEEPER_NAME, "haproxy")]

    def _find_process(self, control: str) -> int:
        return next((pid for pid, name in reversed(self._list_processes()) if name == control), 0)

    def _end_old_processes(self) -> None:
        for pid, _ in self._list_processes()[: -1 - MAX_OLD_PROCESSES]:
            end_process(pid)

    def pid(self, control: str = "") -> int:
        """Return the ID of the process, or 0 if there is none. Only an answer counts, because a process that cannot
        open its ports still accepts connections before it ends. A process that hangs is ended."""
        try:
            info = self._ask("show info", control)
        except WebServerAway:
            return 0
        return int(info.partition("\nPid: ")[2].partition("\n")[0] or 0)

    def _tell(self, command: str) -> None:
        """Send a command that has no output. Any answer is an error, and raises WebServerAway."""
        if answer := self._ask(command):
            raise WebServerAway(f"HAProxy refuses `{command.splitlines()[0]}`: {_shortened(answer)}")

    def _ask(self, command: str, control: str = "") -> str:
        control = control or control_of(self._read_config())
        connection = ControlSocket("HAProxy", partial(self._find_process, control), self.report_fault)
        try:
            with closing(connection.open(partial(self._daemon.connect, control))):
                connection.send(f"{command}\n".encode())
                return b"".join(iter(connection.receive, b"")).decode(errors="replace").strip()
        except Unresponsive as error:
            self.report_fault(str(error))
            raise WebServerBroken(str(error)) from None
        except OSError as error:
            raise WebServerBroken(f"HAProxy does not answer ({error})") from None

    # -- files

    def _read(self, name: str) -> str:
        try:
            return (self._folder / name).read_text(encoding="utf-8", errors="replace")
        except OSError:
            return ""

    def _write(self, name: str, text: str) -> None:
        if self._read(name) != text or not (self._folder / name).exists():
            replace_file(self._folder / name, text.encode())

    def _write_list(self, domains: Iterable[str]) -> None:
        self._write(CERTIFICATES, "".join(f"{self._line_of(domain)}\n" for domain in domains))

    def _line_of(self, domain: str) -> str:
        """Return a domain's line in the list of certificates. It names the domain, or HAProxy would use the certificate
        for all of its names, even if some have their own."""
        if self._grpc_domains.isdisjoint((domain, wildcard_of(domain))):
            return f"{_file_of(domain)} {domain}"
        return f"{_file_of(domain)} [{PREFERS_HTTP2}] {domain}"

    def _delete_other_certificates(self, domains: Iterable[str]) -> None:
        needed = {_file_of(domain) for domain in domains}
        for file in (*self._folder.glob("*.pem"), *self._folder.glob(UNFINISHED)):
            if file.name not in needed:
                file.unlink(missing_ok=True)


def _file_of(domain: str) -> str:
    """Return the name of a domain's certificate file. It is shortened, because a domain can exceed the limit for file
    names."""
    return f"{domain[:100].replace('*', '_')}-{sha256(domain.encode()).hexdigest()[:12]}.pem"


def _alerts(log: str) -> list[str]:
    """List the alerts in a log. HAProxy 3.0 continues some of them on further lines."""
    messages = re.split(r"^(?=\[[A-Z]{1,10}\])", log, flags=re.MULTILINE)
    return [message.partition(" : ")[2].strip() for message in messages if message.startswith("[ALERT]")]


def _refusal(message: str, file: str) -> str:
    """Extract the part of a message that says what is wrong with the certificate in a file."""
    lines = [line for line in message.splitlines() if "unable" in line.lower()] or [message]
    return _shortened(lines[0].rpartition(" : ")[2].replace(f" '{file}'", "")).rstrip(".")


def _parts(text: str) -> list[str]:
    """Split a text between its lines, into parts that are small enough for HAProxy."""
    parts = [""]
    for line in text.splitlines(keepends=True):
        if len(parts[-1]) + len(line) > _AT_ONCE:
            parts.append("")
        parts[-1] += line
    return parts


def _start_failure(log: str) -> WebServerAway:
    """Explain why HAProxy has ended, and what to do."""
    found = re.search(r"cannot bind socket \(([^)]*)\) for \[(.*):(\d+)\]", log)
    if found is None:
        return WebServerBroken(f"HAProxy does not start: {_shortened(' '.join(_alerts(log)) or log)}")
    reason, host, port = found.groups()
    if "denied" in reason:
        return WebServerAway(
            f"port {port} needs privileges that Raftyard does not have; allow it with `sysctl "
            f"net.ipv4.ip_unprivileged_port_start={port}` as root, or set WEB_PORTS"
        )
    if "in use" in reason:
        return WebServerAway(f"port {port} is in use; stop the program that listens there, or set WEB_PORTS")
    return WebServerAway(f"{host} port {port} cannot be opened ({reason}); correct WEB_HOST")


def _shortened(text: str) -> str:
    return " ".join(text.split())[:300]
