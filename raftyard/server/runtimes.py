"""The runtimes of `raftyard serve`: containers, processes, or only simulated replicas.

DATA/.runtimes/   no cluster's folder begins with a dot
  id              marks the replicas of this installation, which may share an engine with others
  id-is-empty     see installation_id.py
  network.key     from which the keys of encrypted networks are derived
  web-ports-taken exists while another proxy owns the ports for domains
  web-ports-were-taken   stays after that proxy has gone
  web-ports-used  exists while the web server owns them
  output.sqlite   the output of ended replicas
  replicas volumes images.json   the runtimes' own
"""

import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from hashlib import sha256
from pathlib import Path
from shlex import quote
from shutil import rmtree
from tempfile import mkdtemp
from threading import Thread

import msgspec

from raftyard.actors import Live
from raftyard.actors.ingress.domains.certbot import Certbot
from raftyard.actors.ingress.domains.haproxy import HAProxy
from raftyard.actors.ingress.domains.haproxy_config import WebAddresses
from raftyard.actors.ingress.domains.host_probes import ask_lost_hosts
from raftyard.actors.ingress.domains.issuer import LocalIssuer
from raftyard.actors.ingress.domains.publisher import Websites
from raftyard.actors.ingress.domains.taken_ports import TakenPorts
from raftyard.actors.ingress.ports.proxy_process import OTHER_FAMILY, ProxyProcess
from raftyard.actors.ingress.ports.stranger_source import StrangerSource
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.portable.ip_addresses import is_own
from raftyard.actors.portable.machine import IS_WINDOWS
from raftyard.actors.problems.words import counted
from raftyard.actors.runtimes.containers.access.policy import Policy
from raftyard.actors.runtimes.interface import EngineAway, EngineRefused, Kind, Runtime
from raftyard.actors.runtimes.output_store import OUTPUT, OutputLimits, OutputStore
from raftyard.actors.storage.disk_space import Disk
from raftyard.actors.storage.durable_files import make_folder
from raftyard.actors.storage.folder import DataFolder
lazy from raftyard.actors.dns.interface import DnsWorld
lazy from raftyard.actors.dns.live import LiveDns
lazy from raftyard.actors.runtimes.containers.client.address import EngineAddress, named_engine, usual_engine
lazy from raftyard.actors.runtimes.containers.client.api import EngineFailure, Identity, refusing
lazy from raftyard.actors.runtimes.containers.runtime import DockerRuntime
lazy from raftyard.actors.runtimes.leftovers import left_containers, remove_unused
lazy from raftyard.actors.runtimes.processes.runtime import ProcessRuntime

from .installation_id import installation_id
from .notices import Tell, log_notice
from .setting_values import ALL_ADDRESSES
from .settings import Settings, published_at
lazy from .host_networks import connect_engines
lazy from .user_engine import user_engine

FOLDER = ".runtimes"
END_S = 20.0
DESCRIBE_S = 3.0
_KINDS: dict[Kind, str] = {"container": "containers", "process": "processes of this machine"}


class Runtimes(msgspec.Struct, frozen=True, kw_only=True):
    """The fields of OrchestratorSettings for real replicas. Empty if all are simulated."""

    engines: dict[Kind, Runtime] = {}
    node_engines: dict[str, Runtime] = {}
    home: str = ""
    folder: Path = Path()
    proxy: ProxyProcess | None = None
    websites: Websites | None = None
    replica_ports: Callable[[], set[int]] = set
    """Returns the ports that the container engine publishes for replicas."""
    engine_disks: Callable[[], tuple[Disk, ...]] = tuple

    def close(self) -> None:
        """End the threads of the runtimes."""
        if "container" in self.engines:
            for runtime in _all(self):
                if isinstance(runtime, DockerRuntime):
                    runtime.close()

    def connect(self, system: Live, table: HostTable, settings: Settings) -> None:
        """Give services addresses, and let the networks of stacks span all hosts and engines."""
        if "container" in self.engines:
            engines = [runtime.networks for runtime in _all(self) if isinstance(runtime, DockerRuntime)]
            connect_engines(engines, system, table, settings, self.folder / "network.key")


@contextmanager
def open_runtimes(settings: Settings, tell: Tell = log_notice) -> Iterator[Runtimes]:
    """Open the runtimes that the settings name. Without a data directory, all replicas end with the block, because
    nothing could find them again. Raises EngineRefused, StorageBroken."""
    data = None if settings.data_dir is None else settings.data_dir.resolve()
    if not settings.runtime:
        yield Runtimes()
    elif IS_WINDOWS:
        raise EngineRefused("real replicas need Linux; run this in WSL, or use the runtime `simulated`")
    elif data is not None:
        _make_private(data)
        runtimes = _opened(settings, data / FOLDER, ProxyProcess(data, published_at(settings)))
        runtimes = msgspec.structs.replace(runtimes, websites=_websites(settings, runtimes, data))
        yield runtimes
        count = _running(runtimes)
        if count:
            keep, them = ("keeps", "it") if count == 1 else ("keep", "them")
            tell(
                f"{counted(count, 'replica')} {keep} running, and the next start manages {them} again; "
                f"to stop {them}: raftyard replicas remove {quote(str(settings.data_dir))}"
            )
    else:
        with _temporary_folder() as folder:
            # Otherwise `raftyard replicas remove` would assume that the server has ended.
            data_folder = DataFolder(Path(folder))
            data_folder.lock()
            runtimes = _opened(settings, Path(folder), ProxyProcess(None, published_at(settings)))
            websites = _websites(settings, runtimes, Path(folder), owner=os.getpid())
            runtimes = msgspec.structs.replace(runtimes, websites=websites)
            process = os.getpid()
            try:
                yield runtimes
            finally:
                if os.getpid() == process:  # A forked process gets here, too, when it exits.
                    _end_for_good(runtimes)
                    data_folder.unlock()


@contextmanager
def _temporary_folder() -> Iterator[str]:
    """Create a folder that only this process removes. TemporaryDirectory would also do so in forked ones."""
    folder = mkdtemp(prefix="raftyard-")
    process = os.getpid()
    try:
        yield folder
    finally:
        if os.getpid() == process:
            rmtree(folder, ignore_errors=True)


def _opened(settings: Settings, folder: Path, proxy: ProxyProcess) -> Runtimes:
    make_folder(folder, 0o700)
    if os.geteuid() == 0:
        # Processes of other users can enter their own directories in it, but cannot list it.
        folder.chmod(0o711)
    home = installation_id(folder, partial(_ids_of_containers, settings, folder))
    limits = OutputLimits(
        days=settings.output_days, total_mib=settings.output_mib, replica_mib=settings.replica_output_mib
    )
    output = OutputStore(folder / OUTPUT, limits)
    engines: dict[Kind, Runtime] = {}
    node_engines: dict[str, Runtime] = {}
    replica_ports: Callable[[], set[int]] = set
    engine_disks: Callable[[], tuple[Disk, ...]] = tuple
    if "container" in settings.runtime:
        containers, of_nodes = _container_engines(settings, folder, home, output)
        node_engines |= of_nodes
        engines["container"] = containers
        proxy.gateway = containers.gateway
        distinct = dict.fromkeys([containers, *of_nodes.values()])
        proxy.strangers = StrangerSource([runtime.stranger_routes for runtime in distinct])
        replica_ports = containers.published_ports
        engine_disks = containers.disk.look_without_asking
    if "process" in settings.runtime:
        at = published_at(settings)
        engines["process"] = ProcessRuntime(folder, home, "127.0.0.1" if at in ALL_ADDRESSES else at, output)
    return Runtimes(
        engines=engines,
        node_engines=node_engines,
        home=home,
        folder=folder,
        proxy=proxy,
        replica_ports=replica_ports,
        engine_disks=engine_disks,
    )


def _websites(settings: Settings, runtimes: Runtimes, data: Path, owner: int | None = None) -> Websites:
    """Set up the web server for domains, which only starts once there is one."""
    host = settings.web_host or published_at(settings)
    # Browsers may resolve names below localhost to either address.
    hosts = tuple(
        address for address in (host, OTHER_FAMILY.get(host)) if address and (address == host or is_own(address))
    )
    http_port, https_port = settings.web_ports
    addresses = WebAddresses(
        hosts=hosts,
        http_port=http_port,
        https_port=https_port,
        trusted_proxies=settings.trusted_proxies,
        has_request_log=settings.request_log,
    )
    server = HAProxy(data, addresses, owner)
    return Websites(
        server=server,
        request_log=server.request_log,
        issuer=Certbot(data, settings.certificates, settings.certificates_root)
        if settings.certificates
        else LocalIssuer(),
        has_own_authority=not settings.certificates,
        host=published_at(settings),
        address=host,
        http_port=http_port,
        https_port=https_port,
        taken_ports=TakenPorts(runtimes.folder / "web-ports-taken", addresses, runtimes.replica_ports),
        ask_lost_hosts=partial(ask_lost_hosts, http_port=http_port),
        open_dns=partial(_open_dns, data, host, http_port, settings.public_host or ""),
    )


def _open_dns(data: Path, address: str, http_port: int, public: str) -> DnsWorld:
    return LiveDns(data, address, http_port, public)


def _container_engines(
    settings: Settings, folder: Path, home: str, output: OutputStore
) -> tuple[DockerRuntime, dict[str, DockerRuntime]]:
    """Open the engine of this process, and the engines that individual nodes have. Raises EngineRefused."""
    policy = Policy(
        mounts=settings.allow_mounts,
        privileged=settings.allow_privileged,
        engine_socket=settings.allow_engine_socket,
    )
    insecure = settings.allow_insecure_engines
    known = dict[Identity, str]()
    # Engines only add the IPv6 addresses if none is named.
    host_ip = "" if published_at(settings) in ALL_ADDRESSES else published_at(settings)

    def runtime(at: EngineAddress, images: str) -> DockerRuntime:
        return DockerRuntime(
            at.url,
            home,
            folder,
            policy,
            certs=at.certs,
            images=images,
            known=known,
            host_ip=host_ip,
            output=output,
            allow_insecure=insecure,
        )

    usual = usual_engine(os.environ, allow_insecure=insecure)
    places = {node: named_engine(name, os.environ, allow_insecure=insecure) for node, name in settings.engines}
    others = {at: f"images-{sha256(at.url.encode()).hexdigest()[:8]}.json" for at in places.values()}
    runtimes = {at: runtime(at, images) for at, images in others.items() if at.url != usual.url}
    return runtime(usual, "images.json"), {node: runtimes[at] for node, at in places.items() if at in runtimes}


def _make_private(data: Path) -> None:
    """Make the clusters' directories accessible only to their owner. They may contain secrets, and older versions
    created them readable by everyone."""
    for cluster in data.iterdir():
        if cluster.is_dir() and not cluster.name.startswith("."):
            cluster.chmod(0o700)


def describe(runtimes: Runtimes, within_s: float = DESCRIBE_S) -> str:
    """Describe the engines that run the replicas, or say why they are unavailable. Waits at most `within_s` for their
    answers."""
    usual = "start Docker or Podman, or set DOCKER_HOST; replicas wait until it answers"
    asked = {str(kind): (_KINDS[kind], runtime, usual) for kind, runtime in runtimes.engines.items()}
    for place, runtime in runtimes.node_engines.items():
        node = place.removeprefix("0/")
        asked[place] = f"replicas of {node}", runtime, f"{node} is down until it answers"
    said = {key: f"{what}, but the engine has not answered yet" for key, (what, *_) in asked.items()}

    def ask(key: str, what: str, runtime: Runtime, if_away: str) -> None:
        said[key] = _described(what, runtime, if_away)

    _run_together([partial(ask, key, *arguments) for key, arguments in asked.items()], within_s)
    return " and ".join(said.values())


def _running(runtimes: Runtimes) -> int:
    """Count the real replicas that run, as far as the engines answer in time."""
    counts: list[int] = []

    def count(runtime: Runtime) -> None:
        with suppress(EngineAway, EngineRefused):
            counts.append(sum(replica.state == "running" for replica in runtime.list_replicas()))

    _run_together([partial(count, runtime) for runtime in _all(runtimes)], DESCRIBE_S)
    return sum(counts)


def _run_together(calls: list[Callable[[], None]], within_s: float) -> None:
    """Make calls that may block, and do not wait longer than this for them."""
    threads = [Thread(target=call, daemon=True) for call in calls]
    for thread in threads:
        thread.start()
    until = time.monotonic() + within_s
    for thread in filter(Thread.is_alive, threads):
        thread.join(max(until - time.monotonic(), 0.0))


def _described(what: str, runtime: Runtime, if_away: str) -> str:
    try:
        return f"{what}{runtime.describe()}"
    except EngineAway as error:
        return f"{what}, but {error}; {if_away}"
    except EngineRefused as error:
        return f"{what}, but {error}"


def _end_for_good(runtimes: Runtimes) -> None:
    """Remove all replicas, because the program is ending. It ends even if its engines do not respond."""
    everything = _all(runtimes)
    problems = dict.fromkeys(range(len(everything)), f"an engine has not answered for {END_S:g} s")

    def end(number: int) -> None:
        try:
            _end(everything[number])
            _remove_networks(everything[number], runtimes)
        except (EngineAway, EngineRefused) as error:
            problems[number] = str(error)
        else:
            del problems[number]

    _run_together([partial(end, number) for number in problems], 1.05 * END_S)
    for problem in tuple(problems.values()):
        log_notice(f"replicas may be left behind: {problem}; see raftyard replicas list")


def _remove_networks(runtime: Runtime, runtimes: Runtimes) -> None:
    """Remove the networks and the connector, which would run forever. Raises EngineAway, EngineRefused."""
    if runtime is not runtimes.engines.get("process") and isinstance(runtime, DockerRuntime):
        with refusing(runtime.networks.api):
            remove_unused(runtime.networks.api, runtimes.home, keep_volumes=True)


def _all(runtimes: Runtimes) -> list[Runtime]:
    return [*dict.fromkeys([*runtimes.engines.values(), *runtimes.node_engines.values()])]


def _ids_of_containers(settings: Settings, folder: Path) -> list[str]:
    """List the installation IDs on the containers that were started from this folder, if their engine answers."""
    if "container" not in settings.runtime:
        return []
    try:
        return [leftover.home for leftover in left_containers(user_engine()) if Path(leftover.folder) == folder]
    except EngineAway, EngineRefused, EngineFailure:
        return []


def _end(runtime: Runtime) -> None:
    """Stop and remove all replicas of this installation. Raises EngineAway, EngineRefused."""
    ended: set[str] = set()
    until = time.monotonic() + END_S
    refusal = ""
    while seen := runtime.list_replicas():
        if time.monotonic() > until:
            raise EngineRefused(refusal or f"{len(seen)} replicas did not stop")
        for replica in seen:
            if replica.id not in ended and replica.state == "running":
                runtime.kill(replica.id)
            elif replica.state != "running":
                try:
                    runtime.remove(replica.id)
                except EngineRefused as error:  # Podman keeps a container while another one shares its network.
                    refusal = str(error)
            ended.add(replica.id)
        time.sleep(0.05)
