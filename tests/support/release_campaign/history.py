"""Draws what an operator does, and what goes wrong meanwhile. Every step makes sense after any others, or is skipped,
so that a history can be reduced by leaving steps out."""

from __future__ import annotations

from random import Random
from typing import Any, NamedTuple

STEPS = 5
FAULTS = ("crash", "reboot", "power loss", "dead server")
OPTIONS = {
    "like compose": 0.8,
    "short monitor": 0.85,
    "three hosts": 0.1,
    "second cluster": 0.12,
    "worker": 0.5,
    "cache": 0.5,
    "cache volume": 0.4,
    "migration": 0.5,
    "import": 0.25,
    "two replicas": 0.25,
    "healthcheck": 0.4,
    "depends_on": 0.5,
    "password": 0.3,
    "allow": 0.2,
    "db healthcheck": 0.5,
    "db password": 0.6,
    "db restarts": 0.6,
    "local port": 0.3,
    "public port": 0.2,
    "shared": 0.25,
    "backups": 0.5,
}
"""The share of the histories that begin with each option."""
ROLLBACK_ON_FAILURE_SHARE = 0.3
"""The share of the operators whose `up` has `--rollback-on-failure`."""
CYCLE_SHARE = 0.5
"""The share of the operators who turn their site off and on again after a failed migration."""
DATABASE_RELEASE_SHARE = 0.4
"""The share of the operators who release only their database during a slow migration."""
_FLAWS = {
    "site": ("crashes", "crashes", "exits before it listens", "hangs", "cannot start", "missing", "errors", "slow"),
    "worker": ("crashes", "cannot start", "missing"),
    "db": ("crashes", "crashes", "exits before it listens", "hangs", "hangs", "cannot start", "missing"),
    "cache": ("cannot start", "missing"),
    "migration": ("crashes", "crashes", "slow", "slow", "missing"),
}
_SERVERS = ("site", "site", "worker", "db", "db", "cache")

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
    steps: tuple[Step, ...]

    def __str__(self) -> str:
        return "\n".join([f"with {', '.join(self.options) or 'no options'}", *map(str, self.steps)])


def draw_history(seed: int) -> OperatorHistory:
    chance = Random(f"history/{seed}")
    options = tuple([option for option, share in OPTIONS.items() if chance.random() < share])
    author = _Author(chance, options)
    steps = [author.draw_first_deployment()]
    while len(steps) <= STEPS:
        steps.append(author.draw_step(steps[-1]))
    if chance.random() < ROLLBACK_ON_FAILURE_SHARE:
        options += ("rollback on failure",)
    failures = [number for number, step in enumerate(steps) if ("build", "migration", "crashes") in step.edits]
    if failures and steps[failures[-1]].next_after_s is None and chance.random() < CYCLE_SHARE:
        steps.insert(failures[-1] + 1, Step("cycle_site", (chance.choice(["stop", "scale"]),)))
    migrations = [number for number, step in enumerate(steps) if ("build", "migration", "slow") in step.edits]
    if migrations and steps[migrations[-1]].next_after_s and chance.random() < DATABASE_RELEASE_SHARE:
        interface = steps[migrations[-1]].arguments[0]
        steps.insert(migrations[-1] + 1, Step("deploy", (interface,), (("build", "db"),)))
    return OperatorHistory(seed, options, tuple(steps))


class _Author:
    def __init__(self, chance: Random, options: tuple[str, ...]) -> None:
        self._chance, self._options = chance, options
        self._has_changed = False

    def draw_first_deployment(self) -> Step:
        """A new stack often fails before anything listens."""
        chance, edits = self._chance, []
        if chance.random() < 0.1:
            edits = self._draw_bad_build()
        elif chance.random() < 0.1:
            edits = [("build", chance.choice(["site", "db"]), "exits before it listens")]
        return Step("deploy", (self._draw_interface(),), tuple(edits))

    def draw_step(self, last: Step) -> Step:
        """Faults and rollbacks mostly follow a release."""
        follows_release = last.verb in ("deploy", "update", "roll_back")
        follows_flaw = any(len(edit) == 3 for edit in last.edits)
        weights = {self._draw_deployment: 10, self._draw_rollback: 2, self._draw_fault: 1, self._draw_chore: 3}
        if follows_release:
            weights |= {self._draw_deployment: 8, self._draw_rollback: 5, self._draw_fault: 3, self._draw_chore: 4}
        if follows_flaw and last.next_after_s is None:
            weights[self._draw_fault] = 18
        if not self._has_changed:
            weights |= {self._draw_deployment: 30, self._draw_rollback: 0}
        [draw] = self._chance.choices([*weights], [*weights.values()])
        step = draw()
        self._has_changed |= step.verb == "deploy"
        is_migrating = ("build", "migration", "slow") in step.edits
        if self._chance.random() < (0.7 if is_migrating else 0.2):
            return step._replace(next_after_s=self._chance.choice([0, 1, 2, 4, 7]))
        return step

    def _draw_interface(self) -> str:
        if "like compose" not in self._options:
            return self._chance.choice(["REST", "Python"])
        return self._chance.choice(["up", "up", "dashboard", "REST", "Python"])

    def _draw_deployment(self) -> Step:
        chance = self._chance
        if chance.random() < 0.1:
            role = chance.choice(_SERVERS)
            return Step("update", (role, chance.choice(["", chance.choice(_FLAWS[role])])))
        edits = chance.choices([[("fix",)], [("revert",)], []], [6, 3, 1])[0]
        if "import" in self._options and not self._has_changed:
            edits.append(("drop", "import"))  # It has loaded the first data.
        for _ in range(chance.choice([1, 1, 2, 3])):
            edits += self._draw_edits()
        if chance.random() < 0.55:
            edits += self._draw_bad_build()
        if "like compose" in self._options and chance.random() < 0.08:
            return Step("deploy", ("up", chance.choice(_SERVERS)), tuple(edits))
        return Step("deploy", (self._draw_interface(),), tuple(edits))

    def _draw_bad_build(self) -> list[Edit]:
        role = self._chance.choice([*_SERVERS, "site", "migration", "migration"])
        flawed = ("build", role, self._chance.choice(_FLAWS[role]))
        return [("build", "site"), flawed] if role == "migration" else [flawed]

    def _draw_edits(self) -> list[Edit]:
        chance = self._chance
        weighted: list[tuple[float, list[Edit]]] = [
            (3, [("build", "site")]),
            (2, [("build", "site"), ("build", "migration")]),
            (3, [("build", chance.choice(["db", "db", "worker", "cache", "import"]))]),
            (4, [("rename", chance.choice([*_SERVERS, "cache", "migration"]))]),
            (2, [("drop", chance.choice(["worker", "cache", "migration", "import"]))]),
            (2, [("toggle", chance.choice(["password", "allow", "db password", "cache volume"]))]),
            (1.5, [("switch_volume", chance.randint(1, 3))]),
            (1, [("publish", chance.choice(["closed", "local", "public"]))]),
            (0.5, [("resize", chance.randint(1, 3))]),
        ]
        return chance.choices([edits for _, edits in weighted], [weight for weight, _ in weighted])[0]

    def _draw_rollback(self) -> Step:
        chance = self._chance
        target = chance.choice(["stack", "stack", "stack", chance.randint(1, 4), chance.choice(_SERVERS)])
        return Step("roll_back", (target, chance.choice(["unattended", "confirms", "confirms"])))

    def _draw_fault(self) -> Step:
        fault = self._chance.choice(["crash", *FAULTS])
        return Step("suffer", (fault, self._chance.choice(_SERVERS)))

    def _draw_chore(self) -> Step:
        chance = self._chance
        role = chance.choice(_SERVERS)
        steps = [
            Step("scale", (chance.choice(["site", "worker"]), chance.randint(0, 3), chance.choice(["patch", "call"]))),
            Step("stop", (role,)),
            Step("start", (role,)),
            Step("restart", (role,)),
            Step("remove", (role,)),
            Step("down"),
            Step("run", (chance.choice(["", "", "psql"]),)),
        ]
        if "backups" in self._options:
            steps += [Step("back_up"), Step("restore", (chance.randint(0, 2),))] * 2
        if "second cluster" in self._options:
            steps += [Step("remove_cluster", (chance.choice(["DELETE", "PUT"]),))] * 4
        return chance.choice(steps)
