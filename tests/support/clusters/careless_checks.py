"""What no mistake of an operator may break. Data and replicas are judged by what the engines really have."""

from raftyard.actors.runtimes.simulated.volumes import named_volumes

KEPT_S = 60
"""Stands for the seven days for which removed data is kept."""


def running_on(engine):
    return [replica.wanted for replica in engine._replicas.values() if replica.state == "running"]


def check_writers(engines) -> None:
    """No file of the story declares sharing, so a volume has one writer on all hosts together."""
    writers = [wanted.service for engine in engines for wanted in running_on(engine) if named_volumes(wanted)]
    assert len(writers) <= 1, f"{writers} write to one volume"


class DataCheck:
    """Data only disappears on request or after its time, and a service that returns finds it."""

    def __init__(self) -> None:
        self._volumes = {}
        """By the name of a volume, or of the service of an anonymous one."""
        self._declared_s = {}

    def give_up(self, service: str) -> None:
        self._volumes.pop(service, None)
        self._declared_s.pop(service, None)

    def check_volumes(self, engines, services, now_s: float) -> None:
        self._declared_s |= {service.name: now_s for service in services if service.spec.volumes}
        for name in [name for name, at_s in self._declared_s.items() if now_s - at_s > KEPT_S - 1]:
            self.give_up(name)
        existing = []
        for engine in engines:
            existing += [*engine.volumes.named.values(), *engine.volumes.anonymous.values()]
            for wanted in running_on(engine):
                for volume in engine.volumes.written_by(wanted) if wanted.service in self._declared_s else ():
                    (name,) = named_volumes(wanted) or (wanted.service,)
                    assert self._volumes.setdefault(name, volume) is volume, f"{wanted.service} runs without its data"
        for name, volume in self._volumes.items():
            assert any(volume is other for other in existing), f"the data of {name} was deleted"


class GuardCheck:
    """Whenever the site is served, it asks for the users of the last file that had the site. A guard that this file
    has dropped may return as it was last."""

    def __init__(self) -> None:
        self._allowed = {"": set(), "/admin": set()}
        self._announced = ("", "")

    def announce(self, user: str, admin: str) -> None:
        """Accept the guards of a deployment that may take effect from now on."""
        self._announced = user, admin
        self._allowed[""].add(user)
        self._allowed["/admin"].add(admin)

    def confirm(self) -> None:
        for path, user in zip(self._allowed, self._announced, strict=True):
            if user:
                self._allowed[path] = {user}

    def check_routes(self, services) -> None:
        routes = {route.path: route for service in services for route in service.spec.domains}
        users = {path: "".join(route.password).partition(":")[0] for path, route in routes.items()}
        for path, allowed in self._allowed.items() if routes else ():
            user = users.get(path, "")
            is_inherited = path and "" in allowed and user == users[""]
            assert user in allowed or is_inherited, f"shop.test{path} admits {user or 'everybody'}, not {allowed}"


class SuccessCheck:
    """Success is only reported for a version that works and runs."""

    def __init__(self) -> None:
        self.confirmed = []
        self._ran_s = {}
        self._sound_s = 0.0
        """When all hosts last worked. The leader cannot know at once what a failing host has lost."""

    def note_replicas(self, engines, now_s: float, *, has_fault: bool) -> None:
        self._sound_s = self._sound_s if has_fault else now_s
        for engine in engines:
            for wanted in running_on(engine):
                self._ran_s[wanted.service, wanted.spec.image, wanted.spec.env.get("RELEASE")] = now_s

    def check_answer(self, answer, now_s: float) -> None:
        for service in answer.get("services", [answer]):
            name, spec = service["name"], service["spec"]
            assert not spec.get("simulate"), f"success was reported for a broken release of {name}"
            ran_s = self._ran_s.get((name, spec["image"], spec.get("env", {}).get("RELEASE")), -1e9)
            assert ran_s >= self._sound_s - 1, f"success was reported at {now_s:.1f} s, but {name} does not run"
        self.confirmed.append(answer)
