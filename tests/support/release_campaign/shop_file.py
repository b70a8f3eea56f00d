"""The Compose file of a shop, and the edits that its operator makes."""

from __future__ import annotations

from typing import Any, NamedTuple

STACK, DOMAIN = "shop", "shop.test"
NAMES = {
    "site": ("web", "app"),
    "worker": ("worker", "jobs"),
    "db": ("db", "postgres"),
    "cache": ("redis", "valkey"),
    "migration": ("migrate", "upgrade"),
    "import": ("import", "seed"),
}
"""The two names that the service with each role can have."""
JOBS = ("migration", "import")
SLOW_START_S = 16
FLAWS: dict[str, dict[str, Any]] = {
    "": {},
    "crashes": {"run_s": 1, "exit_code": 1},
    "exits before it listens": {"start_s": 9_000, "run_s": 1.5, "exit_code": 1},
    "hangs": {"start_s": 9_000},
    "cannot start": {"fails_to_start": True},
    "missing": {},
    "errors": {},
    "slow": {"start_s": SLOW_START_S},
}
"""How a program behaves. The image of `missing` is in no registry, and with `errors`, visitors get status 500."""
HARMLESS = ("", "slow")
"""A slow program migrates the database before it listens, or before it exits if it is a job."""
JOB_S, SLOW_JOB_S = 0.5, 8
LOGIN = "ann:$apr1$abcdefgh$H1Dvq9XFZuqalot7iQyDm1"
HEALTHCHECK = {"test": ["CMD", "check"], "interval": "3s", "retries": 3}
DB_PORTS = {"closed": [], "local": ["127.0.0.1:5432:5432"], "public": ["5432:5432"]}


class ShopBuild(NamedTuple):
    """A build of one role. Higher tags are newer."""

    role: str
    tag: int
    flaw: str = ""

    @property
    def image(self) -> str:
        name = {"db": "postgres:15.", "cache": "redis:7."}.get(self.role, f"{self.role}:")
        return f"{name}{self.tag}{'-missing' if self.flaw == 'missing' else ''}"

    @property
    def is_sound(self) -> bool:
        return self.flaw in HARMLESS

    @property
    def behaviour(self) -> dict[str, Any]:
        if self.role not in JOBS:
            return FLAWS[self.flaw]
        return {"run_s": SLOW_JOB_S if self.flaw == "slow" else JOB_S, "exit_code": int(self.flaw == "crashes")}


def role_of(service: str) -> str:
    """Return the role of a service, or nothing for a temporary one. A `pre_start` step is a migration."""
    name = service.removeprefix(f"{STACK}_")
    if "pre_start" in name:
        return "migration"
    return next((role for role, names in NAMES.items() if name in names), "")


class OperatorFile:
    """`options` are the habits of its author, and the settings that are switched on."""

    def __init__(self, options: tuple[str, ...]) -> None:
        self.options = set(options)
        self.names = {role: names[0] for role, names in NAMES.items()}
        self.builds: dict[str, ShopBuild] = {}
        """All programs so far, by their images."""
        self.programs: dict[str, ShopBuild] = {}
        self.volume = 1
        self.db_port = next((kind for kind in DB_PORTS if f"{kind} port" in options), "closed")
        self.replicas = 2 if "two replicas" in options else 1
        for role in NAMES:
            if role in ("site", "db") or role in options:
                self.build(role)

    def service(self, role: str) -> str:
        return f"{STACK}_{self.names[role]}"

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
            if not program.is_sound:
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
        settings: dict[str, Any] = {"shared": True} if "shared" in self.options else {}
        if "backups" in self.options:
            settings["backup"] = {"to": "sftp:nas:/srv", "password": "secret"}
        return {
            "services": {self.names[role]: service for role, service in services.items()},
            "volumes": {f"data{self.volume}": {"x-raftyard": settings}},
        }

    def _write_service(self, program: ShopBuild) -> dict[str, Any]:
        service = {"image": program.image, "restart": "always", "x-raftyard": {"simulate": program.behaviour}}
        service["deploy"] = {}
        if "short monitor" in self.options:
            service["deploy"] = {"update_config": {"monitor": "2s"}, "rollback_config": {"monitor": "2s"}}
        if program.role in JOBS:
            service |= {"restart": "no", "deploy": {"mode": "replicated-job"}}
            condition = "service_healthy" if "db healthcheck" in self.options else "service_started"
            service["depends_on"] = {self.names["db"]: {"condition": condition}}
        return service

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
        site["depends_on"] = {}
        if "depends_on" in self.options:
            site["depends_on"] = {self.names[role]: {"condition": "service_started"} for role in stores}
        if "migration" in services:
            site["depends_on"][self.names["migration"]] = {"condition": "service_completed_successfully"}

    def _complete_db(self, db: dict[str, Any]) -> None:
        db["volumes"] = [f"data{self.volume}:/var/lib/postgresql/data"]
        db["ports"] = DB_PORTS[self.db_port]
        if "db healthcheck" in self.options:
            db["healthcheck"] = HEALTHCHECK
        has_password = "db password" in self.options
        db["environment"] = {"POSTGRES_PASSWORD": "secret"} if has_password else {"POSTGRES_HOST_AUTH_METHOD": "trust"}
        if "db restarts" not in self.options:
            del db["restart"]
