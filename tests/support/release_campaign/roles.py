"""The services that a shop can have, and how the builds of their programs behave."""

from typing import Any, NamedTuple

STACK, DOMAIN = "shop", "shop.test"
NAMES = {
    "site": ("web", "app"),
    "api": ("api", "backend"),
    "worker": ("worker", "jobs"),
    "db": ("db", "postgres"),
    "cache": ("redis", "valkey"),
    "migration": ("migrate", "upgrade"),
    "import": ("import", "seed"),
    "assets": ("assets", "static"),
    "report": ("report", "billing"),
}
"""The two names that the service with each role can have. A `step` is named after the service that it prepares."""
SERVERS = ("site", "api", "worker", "db", "cache")
JOBS = ("migration", "import", "assets", "step")
CRON = "report"
STEP_SUFFIX = "-pre_start-0"
SLOW_START_S = 16
JOB_S, SLOW_JOB_S = 0.5, 8
_SERVER_FLAWS: dict[str, dict[str, Any]] = {
    "crashes": {"run_s": 1, "exit_code": 1},
    "exits before it listens": {"start_s": 9_000, "run_s": 1.5, "exit_code": 1},
    "hangs": {"start_s": 9_000},
    "cannot start": {"fails_to_start": True},
    "slow": {"start_s": SLOW_START_S},
}
_HARMLESS = ("", "slow", "fails once", "slow step")


class ShopBuild(NamedTuple):
    """A build of one role. Higher tags are newer.

    The image of the flaw `missing` is in no registry, and with `errors`, visitors get status 500. A `slow` server
    migrates before it listens. A job that `fails once` has a policy that retries it. A server's image also has its
    `pre_start` step, which can be a `slow step` or a `failing step`.
    """

    role: str
    tag: int
    flaw: str = ""

    @property
    def image(self) -> str:
        name = {"db": "postgres:15.", "cache": "redis:7."}.get(self.role, f"{self.role}:")
        return f"{name}{self.tag}{'-missing' if self.flaw == 'missing' else ''}"

    @property
    def is_sound(self) -> bool:
        return self.flaw in _HARMLESS

    @property
    def is_risky(self) -> bool:
        """Whether it works in the end, but can fail its update before that."""
        return self.flaw == "fails once" or (self.flaw == "slow" and self.role in SERVERS)

    @property
    def behaviour(self) -> dict[str, Any]:
        if self.role in SERVERS:
            return _SERVER_FLAWS.get(self.flaw, {})
        return {"run_s": SLOW_JOB_S if self.flaw == "slow" else JOB_S, "exit_code": int(self.flaw == "crashes")}

    def in_role(self, role: str) -> ShopBuild:
        """Return the program that runs in this role, which is the server's own or its step."""
        if role != "step":
            return self._replace(flaw="") if self.flaw.endswith(" step") else self
        flaws = {"slow step": "slow", "failing step": "crashes", "missing": "missing"}
        return ShopBuild("step", self.tag, flaws.get(self.flaw, ""))


def role_of(service: str) -> str:
    """Return the role of a service, or nothing for a temporary one."""
    name = service.removeprefix(f"{STACK}_")
    if name.endswith(STEP_SUFFIX):
        return "step"
    return next((role for role, names in NAMES.items() if name in names), "")
