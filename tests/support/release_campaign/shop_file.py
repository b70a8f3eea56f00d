"""The Compose file of a shop, and the edits that its operator makes."""

from collections.abc import Collection
from typing import Any

from .graph import Dependency, follow_dependencies
from .roles import CRON, DOMAIN, JOBS, NAMES, STACK, ShopBuild

LOGIN = "ann:$apr1$abcdefgh$H1Dvq9XFZuqalot7iQyDm1"
HEALTHCHECK = {"test": ["CMD", "check"], "interval": "3s", "retries": 3}
DB_PORTS = {"closed": [], "local": ["127.0.0.1:5432:5432"], "public": ["5432:5432"]}
_CONDITIONS = {
    "started": "service_started",
    "healthy": "service_healthy",
    "completed": "service_completed_successfully",
}


def list_first_roles(options: Collection[str]) -> list[str]:
    return [role for role in NAMES if role in ("site", "db") or role in options]


def find_prepared_role(options: Collection[str]) -> str:
    """Return the role that has a `pre_start` step, or nothing."""
    return next((role for role in list_first_roles(options) if f"{role} step" in options), "")


class OperatorFile:
    """`options` are the habits of its author, and the settings that are switched on."""

    def __init__(self, options: tuple[str, ...], graph: tuple[Dependency, ...]) -> None:
        self.options = set(options)
        self.prepared_role = find_prepared_role(options)
        self._graph = graph
        self.names = {role: names[0] for role, names in NAMES.items()}
        self.builds: dict[str, ShopBuild] = {}
        """All programs so far, by their images."""
        self.programs: dict[str, ShopBuild] = {}
        self.volume = 1
        self.db_port = next((kind for kind in DB_PORTS if f"{kind} port" in options), "closed")
        self.replicas = 2 if "two replicas" in options else 1
        for role in list_first_roles(options):
            self.build(role)

    def service(self, role: str) -> str:
        return f"{STACK}_{self.names[role]}"

    def list_dependencies(self) -> list[Dependency]:
        return [edge for edge in self._graph if edge.dependent in self.programs and edge.needed in self.programs]

    def read_schema(self, role: str) -> dict[str, int]:
        """Return the schema for which the program of a role is written: the tag of each job that comes before it."""
        edges = follow_dependencies(self.list_dependencies(), role)
        schema = {edge.needed: self.programs[edge.needed].tag for edge in edges if edge.condition == "completed"}
        if self.prepared_role in (role, *[edge.needed for edge in edges]):
            schema["step"] = self.programs[self.prepared_role].tag
        return schema

    # -- edits

    def edit(self, kind: str, *arguments: Any) -> None:
        getattr(self, kind)(*arguments)

    def build(self, role: str, flaw: str = "") -> None:
        """Give a role a new image, and add its service if the file lacks it."""
        self.programs[role] = self.make_program(role, flaw)

    def make_program(self, role: str, flaw: str) -> ShopBuild:
        program = ShopBuild(role, len(self.builds) + 1, flaw)
        self.builds[program.image] = program
        return program

    def fix(self) -> None:
        for role, program in self.programs.items():
            if not program.is_sound or program.is_risky:
                self.build(role)

    def revert(self) -> None:
        """Return to the last sound builds, as after `git revert`."""
        for role, program in self.programs.items():
            sound = [build for build in self.builds.values() if build.role == role and build.is_sound]
            if sound and not program.is_sound:
                self.programs[role] = sound[-1]

    def rename(self, role: str) -> None:
        first, second = NAMES[role]
        self.names[role] = second if self.names[role] == first else first

    def drop(self, role: str) -> None:
        self.programs.pop(role, None)

    def toggle(self, option: str) -> None:
        self.options ^= {option}

    def switch_volume(self, number: int) -> None:
        self.volume = number

    def publish(self, kind: str) -> None:
        self.db_port = kind

    def resize(self, replicas: int) -> None:
        self.replicas = replicas

    # -- the document

    def write(self, *, has_variables: bool) -> dict[str, Any]:
        """Write the file. With variables, the site's password is `${LOGIN}`."""
        services = {role: self._write_service(program) for role, program in self.programs.items()}
        self._complete_site(services, "${LOGIN}" if has_variables else LOGIN)
        self._complete_db(services["db"])
        if "cache" in services:
            services["cache"] |= {"volumes": ["/data"]} if "cache volume" in self.options else {"tmpfs": ["/data"]}
        if "api" in services:
            services["api"]["ports"] = ["8081:80"]
        settings: dict[str, Any] = {"shared": True} if "shared" in self.options else {}
        if "backups" in self.options:
            settings["backup"] = {"to": "sftp:nas:/srv", "password": "secret"}
        volumes = {f"data{self.volume}": {"x-raftyard": settings}}
        if self.prepared_role in services:
            self._add_step(services[self.prepared_role], volumes)
        for role, needed, condition in self.list_dependencies():
            services[role].setdefault("depends_on", {})[self.names[needed]] = {"condition": _CONDITIONS[condition]}
            if condition == "healthy":
                services[needed]["healthcheck"] = HEALTHCHECK
        return {"services": {self.names[role]: service for role, service in services.items()}, "volumes": volumes}

    def _write_service(self, program: ShopBuild) -> dict[str, Any]:
        service = {"image": program.image, "restart": "always", "x-raftyard": {"simulate": program.behaviour}}
        service["deploy"] = {"replicas": 1}
        if program.role in JOBS:
            service["restart"] = "on-failure:2" if program.flaw == "fails once" else "no"
            service["deploy"]["mode"] = "replicated-job"
        elif program.role == CRON:
            service["restart"] = "no"
            service["x-raftyard"] |= {"mode": "cron", "schedule": "* * * * *"}
        elif "short monitor" in self.options:
            service["deploy"] |= {"update_config": {"monitor": "2s"}, "rollback_config": {"monitor": "2s"}}
        return service

    def _add_step(self, service: dict[str, Any], volumes: dict[str, Any]) -> None:
        service["pre_start"] = [{"command": ["prepare"]}]
        if "files" in self.options:
            service["volumes"] = ["files:/files"]
            volumes["files"] = {"x-raftyard": {"shared": True} if "shared files" in self.options else {}}

    def _complete_site(self, services: dict[str, Any], login: str) -> None:
        site, domain = services["site"], {"name": DOMAIN}
        if "password" in self.options:
            domain["password"] = login
        if "allow" in self.options:
            domain["allow"] = ["192.0.2.7"]
        site["x-raftyard"]["domains"] = [domain]
        site["deploy"]["replicas"] = self.replicas
        if "healthcheck" in self.options:
            site["healthcheck"] = HEALTHCHECK
        stores = [role for role in ("db", "cache") if role in services]
        site["environment"] = {f"{role.upper()}_HOST": self.names[role] for role in stores}

    def _complete_db(self, db: dict[str, Any]) -> None:
        db["volumes"] = [f"data{self.volume}:/var/lib/postgresql/data"]
        db["ports"] = DB_PORTS[self.db_port]
        if "db healthcheck" in self.options:
            db["healthcheck"] = HEALTHCHECK
        has_password = "db password" in self.options
        db["environment"] = {"POSTGRES_PASSWORD": "secret"} if has_password else {"POSTGRES_HOST_AUTH_METHOD": "trust"}
        if "db restarts" not in self.options:
            del db["restart"]
