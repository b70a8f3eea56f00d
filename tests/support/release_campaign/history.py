"""Draws what an operator does, and what goes wrong meanwhile. Every step makes sense after any others, or is skipped,
so that a history can be reduced by leaving steps out."""

from collections.abc import Sequence
from random import Random
from typing import Any, NamedTuple

from .graph import Dependency, draw_graph, follow_dependencies
from .roles import CRON, JOBS, SERVERS
from .shop_file import find_prepared_role, list_first_roles

STEPS = 4
FAULTS = ("crash", "reboot", "power loss", "dead server")
OPTIONS = {
    "like compose": 0.8,
    "short monitor": 0.92,
    "three hosts": 0.04,
    "second cluster": 0.08,
    "api": 0.25,
    "worker": 0.45,
    "cache": 0.25,
    "cache volume": 0.5,
    "migration": 0.65,
    "import": 0.25,
    "assets": 0.15,
    "report": 0.25,
    "site step": 0.2,
    "api step": 0.2,
    "worker step": 0.1,
    "files": 0.6,
    "shared files": 0.2,
    "two replicas": 0.25,
    "healthcheck": 0.4,
    "password": 0.3,
    "allow": 0.2,
    "db healthcheck": 0.3,
    "db password": 0.6,
    "db restarts": 0.6,
    "local port": 0.3,
    "public port": 0.2,
    "shared": 0.25,
    "backups": 0.4,
    "rollback on failure": 0.3,
}
"""The share of the histories that begin with each option."""
_JOB_FLAWS = ("crashes", "crashes", "crashes", "crashes", "slow", "slow", "slow", "fails once", "missing")
_FLAWS = {
    "site": ("crashes", "crashes", "exits before it listens", "hangs", "cannot start", "missing", "errors", "slow"),
    "api": ("crashes", "exits before it listens", "exits before it listens", "cannot start", "missing"),
    "worker": ("crashes", "cannot start", "missing"),
    "db": ("crashes", "crashes", "exits before it listens", "hangs", "hangs", "cannot start", "missing"),
    "cache": ("cannot start", "missing"),
    CRON: ("crashes", "slow"),
    "step": ("failing step", "failing step", "slow step"),
} | dict.fromkeys(["migration", "import", "assets"], _JOB_FLAWS)
_APPLICATION = ("site", "api", "worker", "migration", "import", "assets", CRON)
"""The roles that are built from the shop's own code."""
_OPTIONAL = ("api", "worker", "cache", "migration", "import", "assets", CRON)

Edit = tuple[Any, ...]
"""The name of a method of `OperatorFile`, and its arguments."""


class Step(NamedTuple):
    """A method of `OperatorPlayer` with its arguments."""

    verb: str
    arguments: tuple[Any, ...] = ()
    edits: tuple[Edit, ...] = ()
    """Made in the file first."""
    next_after_s: float | None = None
    """By default, the next step waits until everything has settled."""

    def __str__(self) -> str:
        words = [self.verb, *map(repr, self.arguments)]
        words += [f"[{' '.join(map(str, edit))}]" for edit in self.edits]
        if self.next_after_s is not None:
            words.append(f"and after {self.next_after_s} s:")
        return " ".join(words)


class OperatorHistory(NamedTuple):
    """The `seed` decides what is left to chance in the simulation."""

    seed: int
    options: tuple[str, ...]
    graph: tuple[Dependency, ...]
    steps: tuple[Step, ...]

    def list_used_dependencies(self) -> list[Dependency]:
        roles = list_first_roles(self.options)
        roles += [edit[1] for step in self.steps for edit in step.edits if edit[0] == "build"]
        return [edge for edge in self.graph if edge.dependent in roles and edge.needed in roles]

    def __str__(self) -> str:
        edges = map(str, self.list_used_dependencies())
        stack = [f"with {', '.join(self.options) or 'no options'}", f"where {', '.join(edges) or 'nothing waits'}"]
        return "\n".join([*stack, *map(str, self.steps)])


def draw_history(seed: int) -> OperatorHistory:
    chance = Random(f"history/{seed}")
    options = tuple([option for option, share in OPTIONS.items() if chance.random() < share])
    graph = draw_graph(chance, list_first_roles(options))
    author = _Author(chance, options, graph)
    steps = [author.draw_first_deployment()]
    while len(steps) <= STEPS:
        steps += author.draw_steps(steps[-1])
    return OperatorHistory(seed, options, graph, (*steps, Step("repair", (author.draw_interface(),))))


class _Author:
    def __init__(self, chance: Random, options: tuple[str, ...], graph: tuple[Dependency, ...]) -> None:
        self._chance, self._options = chance, options
        self._roles = list_first_roles(options)
        self._graph = [edge for edge in graph if edge.dependent in self._roles and edge.needed in self._roles]
        self._prepared_role = find_prepared_role(options)
        if self._prepared_role:
            own = [edge._replace(dependent="step") for edge in self._graph if edge.dependent == self._prepared_role]
            self._graph += [*own, Dependency(self._prepared_role, "step", "completed")]
        self._has_changed = False
        self._flawed_role = ""
        """The role that the last deployment of the whole file has given a flaw."""

    def draw_first_deployment(self) -> Step:
        """A new stack often fails before anything listens."""
        chance, edits = self._chance, []
        if chance.random() < 0.07:
            edits = self._draw_bad_build()
        elif chance.random() < 0.08:
            edits = [("build", chance.choice(["site", "db"]), "exits before it listens")]
        return Step("deploy", (self.draw_interface(),), tuple(edits))

    def draw_steps(self, last: Step) -> list[Step]:
        """Faults and rollbacks mostly follow a release. What has been turned off is mostly turned on again."""
        weights = {self._draw_deployment: 10, self._draw_rollback: 2, self._draw_fault: 1, self._draw_chore: 4}
        if last.verb in ("deploy", "update", "roll_back"):
            weights |= {self._draw_deployment: 8, self._draw_rollback: 6, self._draw_fault: 3, self._draw_chore: 6}
        if self._flawed_role:
            weights[self._draw_reaction] = 20
        if last.next_after_s is None and any(len(edit) == 3 for edit in last.edits):
            weights[self._draw_fault] = 16
        if last.next_after_s is not None and _has_slow_job(last):
            weights |= {self._draw_reaction: 5, self._draw_disturbance: 40}
        if not self._has_changed:
            weights |= {self._draw_deployment: 80, self._draw_rollback: 0}
        [draw] = self._chance.choices([*weights], [*weights.values()])
        step = draw()
        self._has_changed |= step.verb == "deploy"
        if _has_slow_job(step) and self._chance.random() < 0.85:
            step = step._replace(next_after_s=self._chance.choice([1, 2, 4, 4, 7]))
        elif self._chance.random() < 0.17:
            step = step._replace(next_after_s=self._chance.choice([0, 1, 2, 4, 7]))
        reverse = _reverse_step(step)
        return [step, reverse] if reverse and self._chance.random() < 0.7 else [step]

    def draw_interface(self) -> str:
        if "like compose" not in self._options:
            return self._chance.choice(["REST", "Python"])
        return self._chance.choice(["up", "up", "dashboard", "REST", "Python"])

    def _draw_role(self) -> str:
        """Any service of the stack, but more often its site, its database, and the one with a flaw."""
        roles = [*self._roles, "site", "db"]
        if self._prepared_role:
            roles.append("step")
        if self._flawed_role:
            roles.append(self._flawed_role)
        return self._chance.choice(roles)

    def _draw_built_role(self) -> str:
        return self._find_built_role(self._draw_role())

    def _find_built_role(self, role: str) -> str:
        return self._prepared_role if role == "step" else role

    def _list_needed(self, role: str) -> list[str]:
        return [edge.needed for edge in follow_dependencies(self._graph, role)]

    def _list_dependents(self, role: str) -> list[str]:
        return [other for other in self._roles if role in self._list_needed(other)]

    def _draw_reaction(self) -> Step:
        """Aim a command at the service with a flaw, or at one that waits for it."""
        chance, flawed = self._chance, self._flawed_role
        waiting = chance.choice(self._list_dependents(flawed) or ["site"])
        hotfix = (("build", waiting),)
        weighted = [
            (5, Step("roll_back", (flawed, "confirms"))),
            (1, Step("roll_back", (waiting, "confirms"))),
            (1, Step("update", (chance.choice([waiting, self._find_built_role(flawed)]), ""))),
            (2, Step("restart", (chance.choice([waiting, flawed]),))),
            (3, Step("stop", (chance.choice([waiting, waiting, flawed]),))),
            (2, Step("scale", (chance.choice([waiting, flawed]), 0, "patch"))),
            (0.5, Step("remove", (flawed,))),
            (2, Step("suffer", ("crash", waiting))),
            (5 if "like compose" in self._options else 0, Step("deploy", ("up", waiting, "--no-deps"), hotfix)),
            (4 if CRON in self._options else 0, Step("run_cron")),
        ]
        return _choose_weighted(chance, weighted)

    def _draw_disturbance(self) -> Step:
        """Aim a command at the slow job that is running, or at what it needs."""
        chance, job = self._chance, self._flawed_role
        role = chance.choice([job, *self._list_needed(job) * 2])
        built, interface = self._find_built_role(role), self.draw_interface()
        is_up = "like compose" in self._options
        weighted = [
            (3, Step("restart", (chance.choice([role, role, "stack"]),))),
            (3, Step("deploy", (interface,), (("build", built),))),
            (1, Step("deploy", (interface,), (("rename", built),))),
            (1, Step("update", (built, ""))),
            (1, Step("stop", (role,))),
            (1, Step("pause", (role,))),
            (1 if is_up else 0, Step("deploy", ("up", built, "--no-deps"), (("build", built),))),
            (1 if is_up else 0, Step("deploy", ("up", chance.choice([built, ""]), "--force-recreate"))),
        ]
        return _choose_weighted(chance, weighted)

    def _draw_deployment(self) -> Step:
        chance = self._chance
        if chance.random() < 0.1:
            role = self._draw_built_role()
            return Step("update", (role, chance.choice(["", chance.choice(_FLAWS[role])])))
        is_up = "like compose" in self._options
        if is_up and self._has_changed and chance.random() < 0.2:
            return self._draw_partial_up()
        self._flawed_role = ""
        edits = chance.choices([[("fix",)], [("revert",)], []], [6, 3, 2])[0]
        if "import" in self._options and not self._has_changed and chance.random() < 0.4:
            edits.append(("drop", "import"))  # It has loaded the first data.
        for _ in range(chance.choice([1, 1, 1, 2, 3])):
            edits += self._draw_edits()
        if chance.random() < 0.6:
            edits += self._draw_bad_build()
        return Step("deploy", (self.draw_interface(),), tuple(dict.fromkeys(edits)))

    def _draw_partial_up(self) -> Step:
        """Release or recreate one service, or recreate all."""
        chance, role = self._chance, self._draw_built_role()
        edits = chance.choices([[("build", role)], self._draw_edits(), []], [6, 1, 1])[0]
        arguments = [(role,), (role, "--no-deps"), (role, "--force-recreate"), ("", "--force-recreate")]
        return Step("deploy", ("up", *chance.choices(arguments, [3, 6, 1, 1])[0]), tuple(edits))

    def _draw_bad_build(self) -> list[Edit]:
        """A job's flaw comes with new code for the others, and so does that of half of the servers."""
        chance = self._chance
        jobs = [role for role in self._roles if role in JOBS] + ["step"] * bool(self._prepared_role)
        awaited = [job for job in jobs if self._list_dependents(job)]
        role = self._flawed_role = chance.choice([*self._roles, "site", "db", *jobs, *awaited * 3])
        built = self._find_built_role(role)
        others = self._draw_new_code() if role in JOBS or chance.random() < 0.5 else []
        return [*[edit for edit in others if edit[1] != built], ("build", built, chance.choice(_FLAWS[role]))]

    def _draw_new_code(self) -> list[Edit]:
        return [("build", role) for role in self._roles if role in _APPLICATION and self._chance.random() < 0.75]

    def _draw_edits(self) -> list[Edit]:
        chance = self._chance
        weighted: list[tuple[float, list[Edit]]] = [
            (2, [("build", "site")]),
            (2, self._draw_new_code()),
            (3, [("build", chance.choice(["db", self._draw_built_role()]))]),
            (1, [("build", chance.choice(_OPTIONAL))]),
            (4, [("rename", self._draw_built_role())]),
            (2, [("drop", chance.choice([role for role in _OPTIONAL if role in self._roles] or _OPTIONAL))]),
            (2, [("toggle", chance.choice(["password", "allow", "db password", "cache volume"]))]),
            (1.5, [("switch_volume", chance.randint(1, 3))]),
            (1, [("publish", chance.choice(["closed", "local", "public"]))]),
            (0.5, [("resize", chance.randint(1, 3))]),
        ]
        return _choose_weighted(chance, weighted)

    def _draw_rollback(self) -> Step:
        chance = self._chance
        target = chance.choices(["stack", chance.randint(1, 4), self._draw_role()], [5, 2, 4])[0]
        return Step("roll_back", (target, chance.choice(["unattended", "confirms", "confirms"])))

    def _draw_fault(self) -> Step:
        fault = self._chance.choice(["crash", *FAULTS])
        return Step("suffer", (fault, self._draw_role()))

    def _draw_chore(self) -> Step:
        chance = self._chance
        role = self._draw_role()
        target = chance.choice([role, role, role, "stack"])
        most = 3 if role in SERVERS and role not in ("db", "cache") else 1
        weighted = [
            (2, Step("scale", (role, chance.choice([0, chance.randint(0, most)]), chance.choice(["patch", "call"])))),
            (2, Step("stop", (target,))),
            (0.5, Step("start", (target,))),
            (3, Step("restart", (target,))),
            (1, Step("pause", (role,))),
            (0.5, Step("resume", (role,))),
            (1, Step("remove", (role,))),
            (1, Step("down")),
            (1, Step("run", (chance.choice(["", "", "psql"]),))),
        ]
        if CRON in self._options:
            weighted.append((5, Step("run_cron")))
        if "backups" in self._options:
            weighted += [(1, Step("back_up")), (2, Step("restore", (chance.randint(0, 2),)))]
        if "second cluster" in self._options:
            weighted.append((6, Step("remove_cluster", (chance.choice(["DELETE", "PUT"]),))))
        return _choose_weighted(chance, weighted)


def _choose_weighted[Chosen](chance: Random, weighted: Sequence[tuple[float, Chosen]]) -> Chosen:
    return chance.choices([value for _, value in weighted], [weight for weight, _ in weighted])[0]


def _has_slow_job(step: Step) -> bool:
    return any("slow step" in edit or ("slow" in edit and edit[1] in JOBS) for edit in step.edits)


def _reverse_step(step: Step) -> Step | None:
    match step.verb, step.arguments:
        case "stop", arguments:
            return Step("start", arguments)
        case "pause", arguments:
            return Step("resume", arguments)
        case "scale", (role, 0, interface):
            return Step("scale", (role, 1, interface))
    return None
