"""The connection to a container engine, and the meaning of its errors.

The docker SDK is imported for the first connection, because this takes 0.2 s and 20 MiB.
"""

import re
import sys
import time
from collections.abc import Generator, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from threading import Lock
from typing import Any

from ...interface import EngineAway, EngineRefused
from .address import EngineAddress
from .podman_reads import repeat_failed_read
from .podman_removals import finish_removal
from .pull_stream import stream_pull
from .sdk import TIMEOUT_S, machine_address, open_client, sdk

OLDEST_API = "1.41"
"""Docker 20.10, Podman 4.3."""
NEWEST_API = "1.51"
"""Docker 28.3. Later versions drop fields, such as the sizes in `/system/df`."""


DEBIAN_12_DOCKER = "Docker 20.10.24+dfsg1"


def version_numbers(version: str) -> tuple[int, ...]:
    """Parse a version for comparisons: `Docker 26.1.3` becomes (26, 1, 3)."""
    return tuple(map(int, re.findall(r"\d+", version)[:3]))


@contextmanager
def refusing(api: EngineApi) -> Iterator[Any]:
    """The client, for calls whose rejection concerns a single replica, image or volume. Raises EngineRefused instead of
    EngineFailure."""
    try:
        with api.client() as client:
            yield client
    except EngineFailure as failure:
        raise EngineRefused(str(failure), is_gone=failure.status == 404) from failure


def _cause(error: BaseException) -> str:
    """Return the operating system's error message, which the SDK's errors wrap at various depths."""
    while isinstance(inner := getattr(error, "reason", None) or (error.args or [None])[-1], BaseException):
        error = inner
    return getattr(error, "strerror", None) or str(error)


def _agree_on_version(client: Any, offered: str) -> Any:
    """Use the newest version of the API that both sides know, and return what the engine says about itself. If the
    engine no longer supports our version, use the engine's."""
    client._version = min(offered, NEWEST_API, key=version_numbers)
    try:
        return client.info()
    except sdk("docker.errors").APIError as error:
        if client._version == offered or error.status_code != 400:
            raise
    client._version = offered
    return client.info()


_TAKEN = ("in use", "already exists", "UNIQUE constraint failed")


class EngineFailure(Exception):
    """An error response of the engine. `status` is its HTTP status."""

    def __init__(self, status: int, reason: str) -> None:
        super().__init__(reason)
        self.status = status

    @property
    def is_name_taken(self) -> bool:
        """Whether something with this name exists already, which Podman reports as an error of its database."""
        return self.status == 409 or any(words in str(self) for words in _TAKEN)


Identity = tuple[str, ...]


class EngineApi:
    """Calls through the low-level client of the docker SDK. Its errors are converted.

    `certs` is the directory with the certificates for TLS. `known` contains the engines that this process has reached
    under any address. A second connection to one of them under another address is refused, because each would remove
    the replicas of the other.
    """

    def __init__(self, url: str, certs: str = "", known: dict[Identity, str] | None = None) -> None:
        self.url = url
        self.certs = certs
        self._known = {} if known is None else known
        self._address = EngineAddress(url=url, certs=certs)
        self.machine = self._address.machine
        self.is_remote = bool(self.machine)
        """Whether the engine runs on another machine."""
        self._client: Any = None
        self._is_looked_up = False
        self._lock = Lock()
        self.connections = 0
        """How often a connection was made. The engine may have restarted before each of them."""
        self.changed_s = 0.0
        """When something was last changed through this connection, on the monotonic clock."""
        self.answered_s = 0.0
        """When the engine last answered a question about a container."""
        self.version = ""
        """The engine's name and version, such as `Docker 20.10.24`. Empty until it has responded."""
        self.built = ""
        """When Debian 12's Docker was built, as `2026-12-22`, because its updates keep the version. Otherwise empty."""
        self.newest_api = ""
        """The newest version of the API that it offers, which may be newer than the one in use."""
        self.is_podman = False
        self.is_rootless = False
        self.has_containerd_store = False
        """Whether its images are in Docker's containerd image store."""
        self.has_user_chain = False
        """Whether its packets pass the chain DOCKER-USER of iptables."""
        self.usual_runtime = ""
        """The program that runs containers, such as `runc`."""
        self.usual_log_driver = ""
        self.lacks_log_rotation = False
        """Whether a container has revealed that the engine's settings do not limit the size of log files
        (`creation.py`)."""
        self.platform = ""
        """The platform of the engine's images, such as `linux/amd64`."""
        self.publishes_at = ""
        """Where container ports have to be published, because the containers' own addresses cannot be reached from
        here. Empty if they can."""

    @property
    def socket(self) -> str:
        return self.url.removeprefix("unix://") if self.url.startswith("unix://") else ""

    @property
    def responds(self) -> bool:
        """Whether it has answered the last call."""
        return self._client is not None

    def locate_machine(self) -> str:
        """Return the IP address of a remote engine's machine, even if the engine has never answered. Empty if its name
        does not resolve."""
        if not (self.publishes_at or self._is_looked_up):
            self._is_looked_up = True  # Only once, because a look-up that fails can take seconds.
            with suppress(OSError):
                self.publishes_at = machine_address(self._address)
        return self.publishes_at

    @contextmanager
    def client(self) -> Iterator[Any]:
        """The client of the SDK. Raises EngineFailure if the engine rejects a call, and EngineAway if it is silent."""
        errors, broken = sdk("docker.errors"), sdk("urllib3.exceptions")
        try:
            yield self._client or self._connect()
        except errors.APIError as error:
            status = error.response.status_code if error.response is not None else 500
            reason = str(error.explanation or error)
            if self.is_podman and self._client is not None:
                reason += finish_removal(self._client, reason)
            raise EngineFailure(status, reason) from error
        except (errors.DockerException, broken.HTTPError, OSError) as error:
            # The next connection may be to another version of the engine.
            self._client = None
            raise EngineAway(f"the container engine at {self.url} does not answer: {_cause(error)}") from error

    @contextmanager
    def new_connection(self) -> Iterator[Any]:
        """Yield a client with a new connection, which an engine that is shutting down refuses."""
        with self.client() as usual, closing(open_client(self._address, usual._version)) as client:
            client.is_podman = usual.is_podman
            yield client

    def follow_pull(self, name: str, tag: str, platform: str, login: object) -> Generator[dict[str, Any]]:
        """Pull an image until the generator is closed, see `stream_pull`."""
        query = {"fromImage": name, "tag": tag} | ({"platform": platform} if platform else {})
        with self.new_connection() as client:
            yield from stream_pull(client, query, login)

    def _connect(self) -> Any:
        with self._lock:
            if self._client is None:
                # Not `version="auto"`, because the SDK would request `/version`, for which Podman needs up to 2 s.
                client = open_client(self._address, OLDEST_API)
                pong = client.get(f"{client.base_url}/_ping", timeout=TIMEOUT_S)
                pong.raise_for_status()
                version = pong.headers.get("Api-Version", "0")
                if version_numbers(version) < version_numbers(OLDEST_API):
                    raise EngineRefused(
                        f"the container engine at {self.url} is {pong.headers.get('Server', 'unknown')}; "
                        "Docker 20.10 or Podman 4.3 is needed"
                    )
                info = _agree_on_version(client, version)
                self.is_podman = client.is_podman = "Libpod-Api-Version" in pong.headers
                self.newest_api = version
                self.has_containerd_store = "io.containerd.snapshotter" in str(info.get("DriverStatus"))
                firewall = (info.get("FirewallBackend") or {}).get("Driver", "")
                self.has_user_chain = not self.is_podman and not firewall.startswith("nftables")
                self.usual_runtime = info.get("DefaultRuntime", "")
                self.usual_log_driver, self.lacks_log_rotation = info.get("LoggingDriver") or "json-file", False
                self.platform = f"{info.get('OSType') or 'linux'}/{info.get('Architecture') or ''}"
                self._identify(info)
                self.version = f"{'Podman' if self.is_podman else 'Docker'} {info['ServerVersion']}"
                self.built = client.version().get("BuildTime", "")[:10] if self.version == DEBIAN_12_DOCKER else ""
                self.is_rootless = any("rootless" in option for option in info.get("SecurityOptions") or ())
                out_of_reach = "127.0.0.1" if self._is_out_of_reach(info) else ""
                self.publishes_at = machine_address(self._address) or out_of_reach
                client.hooks["response"].append(self._note_answer)
                if self.is_podman:
                    client.hooks["response"].append(repeat_failed_read)
                self.connections += 1
                self._client = client
            return self._client

    def _note_answer(self, response: Any, **_: Any) -> None:
        path = response.request.path_url
        if "/containers/" in path:
            self.answered_s = time.monotonic()
        if response.request.method != "GET" and "/exec" not in path:
            self.changed_s = time.monotonic()

    def _identify(self, info: Mapping[str, Any]) -> None:
        # Podman invents a new ID for every answer.
        id = "" if self.is_podman else info.get("ID", "")
        first = self._known.setdefault((id, info.get("Name", ""), info.get("DockerRootDir", "")), self.url)
        if first != self.url:
            raise EngineRefused(f"{self.url} and {first} are the same container engine: use the same address for both")

    def _is_out_of_reach(self, info: Mapping[str, Any]) -> bool:
        return self.is_rootless or sys.platform != "linux" or "Docker Desktop" in str(info.get("OperatingSystem"))
