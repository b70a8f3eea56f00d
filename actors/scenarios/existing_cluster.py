"""What a scenario can do on an existing cluster, and what it would change there."""

from ..parsing.yaml_document import Mistake
from ..requests import MAX_OUTAGE_S
from .document import WrongScenario
from .format import CHECKS, FAULTS, Scenario, Step, VolumeRestore, shown_argument
from .quantities import ns_of
from .stage import CLUSTER

_INSIDE = ("crash", "restart", "pause", "resume", "wipe", "disk", "engine", "clock", "reboot", "break")
"""The verbs that need access to the cluster's process."""
_HARMLESS = (*CHECKS, "wait", "log", "read", "heal", "backup")
_PASSING = (*FAULTS, "transfer")
"""The verbs whose effect ends with the scenario."""
_UNSUPPORTED = "is not supported on an existing cluster"


def check_outside(scenario: Scenario) -> None:
    """Raises WrongScenario for steps that are not possible on an existing cluster."""
    wrong = [
        Mistake(file=scenario.file, line=step.line, column=step.column, message=obstacle)
        for step in scenario.steps
        if (obstacle := _find_obstacle(scenario, step))
    ]
    refused = (*_INSIDE, "lose", "remove", *(() if scenario.cluster.hosts is None else ("isolate",)))
    if scenario.chaos is not None and (inside := [verb for verb in scenario.chaos.faults if verb in refused]):
        message = f"chaos: {', '.join(inside)} {_UNSUPPORTED}"
        wrong.append(Mistake(file=scenario.file, line=1, column=1, message=message))
    if wrong:
        raise WrongScenario(wrong)


def _find_obstacle(scenario: Scenario, step: Step) -> str:
    if step.verb in _INSIDE:
        return f"{step.verb} {_UNSUPPORTED}"
    if step.in_ not in (None, CLUSTER):
        return f"a step in {step.in_} {_UNSUPPORTED}"
    if step.project is not None:
        return f"deploy with a path {_UNSUPPORTED}; run `raftyard up` before the scenario, and remove this step"
    if _is_outage(scenario, step) and not (step.for_ and 1 <= ns_of(step.for_) / 1e9 <= MAX_OUTAGE_S):
        return f"a real host can only be taken out for a limited time; write `for` with 1s to {MAX_OUTAGE_S // 60}m"
    return ""


def _is_outage(scenario: Scenario, step: Step) -> bool:
    return step.verb == "lose" or (step.verb == "isolate" and scenario.cluster.hosts is not None)


def list_risks(scenario: Scenario, *, with_passing: bool) -> list[str]:
    """Describe the steps that change something permanently, or take hosts out. `with_passing` adds the faults that the
    scenario undoes."""
    risks = []
    for step in scenario.steps:
        what = f"{step.verb}: {shown_argument(step.argument)}"
        is_of_links = step.verb == "restore" and not isinstance(step.argument, VolumeRestore)
        if _is_outage(scenario, step):
            risks.append(f"{what} (off the network for {step.for_}, with its applications)")
        elif step.verb in _PASSING or is_of_links:
            risks += [what] if with_passing else []
        elif step.verb not in _HARMLESS:
            risks.append(f"{what} (permanent)")
    if (chaos := scenario.chaos) is not None:
        risks += [f"random faults for {chaos.for_}: {', '.join(chaos.faults)}"] if with_passing else []
        risks += ["clients that create and scale the services x, y and z (permanent)"] if chaos.clients else []
    return list(dict.fromkeys(risks))
