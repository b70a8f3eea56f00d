"""Plays a sequence under Compose and under Raftyard at the same time, and compares the two after every step.

Between steps, each running program stores an order in every place that it can write to. The orders show which data
has survived.
"""

import json
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from subprocess import PIPE

import docker
from twin_differences import (
    EXCUSES,
    Mismatch,
    SequenceMoment,
    accept_pruned_volumes,
    is_still_needed,
    name_order,
    recreate_at_takeover,
    stop_outdated_services,
    write_override,
)
from twin_project import PATIENCE_S, TwinProject
from twin_sequences import TwinStep
from twin_sights import Sight, UnsettledError, ask_by_name, take_sight
from waiting import attempts

SETTLING_S = 30
"""How long the sides may differ after their commands have returned."""
_FAILURE_CODES = (1, 2)
"""A failed release and an invalid file. A mistake must not last until the time limit."""
_LIMIT = f"--timeout {PATIENCE_S}"
_OUR_OPTIONS = {
    "up": f"--yes {_LIMIT}",
    "down": "--yes",
    "start": _LIMIT,
    "restart": _LIMIT,
    "scale": f"--wait {_LIMIT}",
}
_THEIR_OPTIONS = {"up": "--detach --remove-orphans"}
"""With these options, the manual calls the commands equivalent."""

Facts = dict[tuple[str, str], object]
"""Values by their subject and aspect."""


class SequenceSide(TwinProject):
    """The project under one of the two programs."""

    def __init__(self, program: str, folder: Path, environment: dict[str, str], port: int) -> None:
        super().__init__(program, folder, environment | {"WEB_PORT": str(port)})
        self.port = port
        self.before = Sight({}, {}, frozenset(), None)
        """What was there after the previous step."""
        self._files: dict[str, str] = {}
        (folder / "migrations").mkdir()
        (folder / "uploads").mkdir()

    def save(self, files: dict[str, str]) -> None:
        """Like an editor, this leaves unchanged files alone."""
        for name in self._files.keys() - files.keys():
            (self.folder / name).unlink()
        for name, text in files.items():
            if self._files.get(name) != text:
                self.write(text, name)
        self._files = files

    def list_facts(self, sight: Sight) -> Facts:
        facts: Facts = {("port", "page"): sight.page}
        for name, files in sight.volumes.items():
            facts[name, "files"] = sorted(files)
        for name, replica in sight.replicas.items():
            facts[name, "started with"] = replica.report
            for place, mount in replica.mounts.items():
                facts[name, place] = mount
        return facts


class SequencePlayer:
    def __init__(self, engine: docker.APIClient, theirs: SequenceSide, ours: SequenceSide) -> None:
        self._engine, self._theirs, self._ours = engine, theirs, ours
        self._steps: list[TwinStep] = []
        self._threads = ThreadPoolExecutor(16)

    def play(self, step: TwinStep) -> None:
        if stop := stop_outdated_services([*self._steps, step], self._ours.before):
            self._play_step(TwinStep((), self._steps[-1].shop, "both", stop))
        self._play_step(step)

    def _play_step(self, step: TwinStep) -> None:
        print(f"\n== step {len(self._steps)}: {step}")
        self._steps.append(step)
        files = step.shop.render_files()
        self._ours.save(files)
        self._theirs.save(files | {"compose.override.yaml": json.dumps(write_override(step))})
        if step.program == "docker":
            self._ours.run(f"docker {step.command}")
        else:
            self._run_on_both_sides(step)
        theirs, ours = self._wait_until_equal()
        if step.program == "docker":
            for command in accept_pruned_volumes(self._ours.folder.name, self._ours.before, ours):
                self._ours.try_to(command)  # Raftyard need not know the volumes of a removed service.
        self._theirs.before, self._ours.before = theirs, ours
        self._store_orders()

    def close(self) -> None:
        """Remove both projects, whatever state they are in, so that the next sequence can use the server."""
        theirs = self._theirs.start(f"docker compose -p {self._theirs.folder.name} down --volumes --remove-orphans")
        self._ours.try_to(f"raftyard down -p {self._ours.folder.name} --volumes --yes")
        theirs.communicate()
        self._threads.shutdown()

    def _run_on_both_sides(self, step: TwinStep) -> None:
        """Run a command, and check that it succeeds or fails on both sides. One in a container must also have the same
        output and exit code."""
        their_command = our_command = f"docker compose {step.command}"
        if step.program == "both":
            options = f"{_THEIR_OPTIONS.get(step.verb, '')} {recreate_at_takeover(self._steps)}"
            their_command = f"docker compose {step.command} {options}"
            our_command = f"raftyard {step.command} {_OUR_OPTIONS.get(step.verb, '')}"
        theirs, ours = self._theirs.start(their_command, stderr=PIPE), self._ours.start(our_command, stderr=PIPE)
        our_streams, their_streams = ours.communicate(), theirs.communicate()
        our_output, their_output = "".join(our_streams), "".join(their_streams)
        print(our_output, end="")
        if step.verb in ("run", "exec"):
            assert (ours.returncode, our_streams[0]) == (theirs.returncode, their_streams[0]), their_output
            return
        assert bool(theirs.returncode) == step.fails, f"{their_command}: {theirs.returncode}\n{their_output}"
        our_codes = _FAILURE_CODES if step.fails else (0,)
        assert ours.returncode in our_codes, f"{our_command}: {ours.returncode}\n{our_output}"

    def _wait_until_equal(self) -> tuple[Sight, Sight]:
        for _ in attempts(SETTLING_S):
            try:
                theirs = take_sight(self._engine, self._theirs.folder, self._theirs.port)
                ours = take_sight(self._engine, self._ours.folder, self._ours.port)
            except UnsettledError as error:
                faults = [error]
                continue
            faults = self._find_faults(theirs, ours)
            if not faults:
                return theirs, ours
        raise AssertionError("\n".join([f"after step {len(self._steps) - 1}, {self._steps[-1]}", *map(str, faults)]))

    def _find_faults(self, theirs: Sight, ours: Sight) -> list[Mismatch]:
        moment = SequenceMoment(self._steps, self._ours.before, ours)
        their_facts = self._theirs.list_facts(theirs)
        our_facts = self._ours.list_facts(ours)
        common = sorted(theirs.replicas.keys() & ours.replicas.keys())
        for side, sight, facts in (self._theirs, theirs, their_facts), (self._ours, ours, our_facts):
            for name in common:
                if name in self._theirs.before.replicas and name in self._ours.before.replicas:
                    facts[name, "restarted"] = side.before.replicas[name].pid != sight.replicas[name].pid
        return (
            _list_unexcused(their_facts, our_facts, moment)
            or self._find_early_removals(moment)
            or _list_unexcused(*self._ask_each_other(common, theirs, ours), moment)
        )

    def _find_early_removals(self, moment: SequenceMoment) -> list[Mismatch]:
        """Find the backends that `up` has removed although running settings may name them. Compose only removes them
        with `--remove-orphans`, so it cannot be the oracle here."""
        if self._steps[-1].verb != "up":
            return []
        return [
            Mismatch(name, "is still needed", replica.report, None)
            for name, replica in moment.before.replicas.items()
            if replica.role == "backend" and "/uploads" not in replica.mounts
            if name not in moment.ours.replicas and is_still_needed(replica.service, moment)
        ]

    def _ask_each_other(self, names: list[str], theirs: Sight, ours: Sight) -> tuple[Facts, Facts]:
        """Return whom these replicas reach by name on each side. All ask at once, because a failure takes a second."""
        services = sorted({ours.replicas[name].service for name in names if ours.replicas[name].role != "worker"})
        ask = partial(ask_by_name, services=services)
        their_answers = self._threads.map(ask, [theirs.replicas[name] for name in names])
        our_answers = self._threads.map(ask, [ours.replicas[name] for name in names])
        keys = [(name, "reaches") for name in names]
        return dict(zip(keys, their_answers, strict=True)), dict(zip(keys, our_answers, strict=True))

    def _store_orders(self) -> None:
        theirs, ours = self._theirs.before.replicas, self._ours.before.replicas
        for name in theirs.keys() & ours.keys():
            for replica in theirs[name], ours[name]:
                for place in theirs[name].mounts.keys() & ours[name].mounts.keys():
                    Path(f"{replica.root}{place}", name_order(len(self._steps) - 1)).touch()


def _list_unexcused(theirs: Facts, ours: Facts, moment: SequenceMoment) -> list[Mismatch]:
    mismatches = [Mismatch(*key, theirs.get(key), ours.get(key)) for key in theirs | ours]
    return [
        mismatch
        for mismatch in mismatches
        if mismatch.theirs != mismatch.ours and not any(excuse.handler(mismatch, moment) for excuse in EXCUSES)
    ]
