"""The project that the twin sequences edit, and the files that describe it.

Its programs show what they were started with. They are shell scripts that start and stop at once.
"""

from dataclasses import dataclass, field

import yaml

RELEASES = (1, 2, 3)
"""The tags of the image. Each has its number in the variable RELEASE, and the last one declares a volume."""
REPORT = "/run/www/index.html"
"""Where a server writes what it has read at its start. It is in a tmpfs, so no earlier start can have written it."""

_SERVE = (
    "{{ echo {role} revision=$0 release=$RELEASE mode=$MODE $(cat {reads} /dev/null); }} >/run/www/report; "
    "{listen} mv /run/www/report " + REPORT + "; exec sleep 1d"
)
_MIGRATE = "cd /app/migrations && ! test -e broken && mkdir -p /data/schema && cp * /data/schema"
"""Like a real migration, it can be repeated without harm."""
_IMPORT = "touch /uploads/import$(ls /uploads | grep -c import)"
"""Each run leaves another file."""


@dataclass
class ShopService:
    role: str
    """`site`, `backend`, `worker`, `database`, `job`, `tool` or `import`. Only a site publishes a port. The last two
    are each in a profile with the name of their role."""
    tag: str = "1"
    revision: int = 1
    """An argument of its command."""
    mode: int = 1
    """The value of a variable, which is in `.env`."""
    volume: str = ""
    """The named volume at /data."""
    extra_mounts: list[str] = field(default_factory=list)
    networks: list[str] = field(default_factory=lambda: ["default"])
    depends_on: list[str] = field(default_factory=list)
    replicas: int | None = None
    """The number in the file."""
    scaled_to: int | None = None
    """The number that a command has set since the last `down`."""
    restart: str = ""
    has_settings: bool = False
    has_secret: bool = False
    is_misspelled: bool = False
    """Whether its command names a program that does not exist."""


@dataclass
class TwinShop:
    image: str
    services: dict[str, ShopService]
    mounts_root: bool
    """Whether jobs mount the whole project, instead of the directory with the migrations."""
    settings: int = 1
    secret: int = 1
    migrations: list[str] = field(default_factory=lambda: ["m1"])

    def list_names(self, *roles: str) -> list[str]:
        return [name for name, service in self.services.items() if service.role in roles]

    def find_name(self, role: str) -> str:
        """Return the name of the site or the database."""
        [name] = self.list_names(role)
        return name

    def render_files(self) -> dict[str, str]:
        """Return the text of each file of the project, by its path."""
        services = self.services.values()
        document = {
            "services": {name: self._render_service(name) for name in self.services},
            "networks": {network: {} for service in services for network in service.networks},
            "volumes": {service.volume: {} for service in services if service.volume},
            "secrets": {"key": {"file": "./key.txt"}},
        }
        variables = [f"MODE_{name.upper()}={service.mode}\n" for name, service in self.services.items()]
        files = {
            "compose.yaml": yaml.safe_dump(document, width=200),
            ".env": "".join(variables),
            "site.conf": f"settings={self.settings}\n",
            "key.txt": f"key={self.secret}\n",
        }
        return files | {f"migrations/{name}": f"{name}\n" for name in self.migrations}

    def _render_service(self, name: str) -> dict:
        service = self.services[name]
        shell = "shh" if service.is_misspelled else "sh"
        keys = {
            "image": f"{self.image}:{service.tag}",
            "command": [shell, "-c", self._render_script(name).replace("$", "$$"), str(service.revision)],
            "init": not service.is_misspelled,  # An init process would start, and only fail afterwards.
            "tmpfs": ["/run/www"],
            "dns": ["127.0.0.1"],  # No name server is asked for the names in other networks.
            "environment": {"MODE": f"${{MODE_{name.upper()}}}"},
            "volumes": self._list_mounts(service),
            "networks": list(service.networks),
            "depends_on": {other: {"condition": self._choose_condition(other)} for other in service.depends_on},
            "restart": service.restart,
            "secrets": ["key"] if service.has_secret else [],
        }
        if service.role == "site":
            keys["ports"] = ["127.0.0.1:${WEB_PORT}:80"]
        if service.role in ("tool", "import"):
            keys["profiles"] = [service.role]
        if service.role not in ("job", "import"):  # Raftyard would watch each new container for five seconds.
            keys["deploy"] = {"update_config": {"monitor": "500ms"}}
        if service.replicas is not None:
            keys["deploy"]["replicas"] = service.replicas
        return {key: value for key, value in keys.items() if value}

    def _render_script(self, name: str) -> str:
        service = self.services[name]
        if service.role == "job":
            return _MIGRATE
        if service.role == "import":
            return _IMPORT
        reads = []
        if service.has_settings:
            reads.append("/etc/site.conf")
        if service.has_secret:
            reads.append("/run/secrets/key")
        if service.volume and set(service.depends_on) & set(self.list_names("job")):
            reads.append("/data/schema/*")
        listen = "" if service.role == "worker" else "httpd -h /run/www;"
        return _SERVE.format(role=service.role, reads=" ".join(reads), listen=listen)

    def _list_mounts(self, service: ShopService) -> list[str]:
        mounts = list(service.extra_mounts)
        if service.volume:
            is_writer = service.role in ("database", "job")
            mounts.append(f"{service.volume}:/data" + ("" if is_writer else ":ro"))
        if service.has_settings:
            mounts.append("./site.conf:/etc/site.conf:ro")
        if service.role == "job":
            mounts.append(".:/app:ro" if self.mounts_root else "./migrations:/app/migrations:ro")
        return mounts

    def _choose_condition(self, dependency: str) -> str:
        is_job = dependency in self.list_names("job")
        return "service_completed_successfully" if is_job else "service_started"
