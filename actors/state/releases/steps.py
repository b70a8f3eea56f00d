"""The `pre_start` steps that go with a version of a service. They build on each other, so a rollback takes all of them
from the same release."""

from itertools import groupby

from ..tables.releases import ReleaseHistory
from ..values.releases import Release, Version

Steps = dict[str, Version]


def select_steps(history: ReleaseHistory, release: Release, service: str) -> Steps:
    return {name: step for name, step in history.versions_in(release).items() if step.spec.pre_start_of == service}


def list_usable_steps(history: ReleaseHistory, service: str, version: Version) -> list[Steps]:
    """List the sets of steps that have worked with this version of a service, newest first, or else its first set."""
    if "completed" not in version.spec.depends_on.values():
        return [{}]
    releases = [release for release in reversed(history.releases) if release.services.get(service) == version.id]
    known = [select_steps(history, release, service) for release in releases]
    working = [steps for steps in known if all(step.has_worked for step in steps.values())]
    distinct = [steps for steps, _ in groupby(working)]
    return distinct or known[-1:] or [{}]


def find_last_release(history: ReleaseHistory, service: str) -> int:
    """Return the number of the release that has brought the current version of a service, or a newer step."""
    current = history.versions[service][-1]
    if current.is_fallback:
        return current.release
    needed = [history.last_version(name) for name in current.spec.depends_on]
    of_steps = [step.release for step in needed if step is not None and step.spec.pre_start_of == service]
    return max([current.release, *of_steps])
