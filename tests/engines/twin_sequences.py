"""Draws what a user does to a project: edits of its files, each followed by the commands that people then type.

A sequence only depends on its seed. It consists of episodes, such as a release or a weekend with stopped services.
"""

from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass
from itertools import count
from random import Random

from twin_shop import RELEASES, ShopService, TwinShop

MIN_STEPS = 6
"""A sequence ends with the episode that reaches this number of commands."""
PRUNES = ("container prune --force", "volume prune --force", *["system prune --force --volumes"] * 2)
PROBE = "sh -c 'echo $RELEASE $MODE; cat /etc/site.conf /run/secrets/key; ls /data; touch /uploads/probed; exit {}'"
"""A one-off command, which shows what its container has."""
EXTRA_MOUNTS = ("/cache", "./uploads:/uploads")


@dataclass(frozen=True)
class TwinStep:
    """The user saves the files of `shop`, and then runs one command."""

    edits: tuple[str, ...]
    """What has changed since the last step, for the reader of a failure."""
    shop: TwinShop
    program: str
    """`both` is Compose on one side, and Raftyard on the other. `docker compose` runs on each side. `docker` runs once,
    because the sides share their engine."""
    command: str
    fails: bool = False

    @property
    def verb(self) -> str:
        return self.command.removeprefix("--profile tool ").split()[0]

    def __str__(self) -> str:
        return "; ".join([*self.edits, f"$ {self.command}"])


def draw_sequence(seed: int, image: str) -> list[TwinStep]:
    user = _SequenceUser(Random(seed), image)
    user.begin()
    while len(user.steps) < MIN_STEPS:
        user.play_episode()
    return user.steps


def _draw_shop(random: Random, image: str) -> TwinShop:
    """Return a site with a database, and usually a migration. Edits add the other roles."""
    restart = random.choice(["", "always", "unless-stopped"])
    site = ShopService("site", depends_on=["db"], restart=restart, has_settings=random.random() < 0.7)
    site.has_secret = random.random() < 0.3
    site.tag = random.choice(["1", "latest"])
    services = {"web": site, "db": ShopService("database", volume="data", restart=restart)}
    if random.random() < 0.6:
        services["migrate"] = ShopService("job", tag=site.tag, volume="data", depends_on=["db"])
        site.depends_on.append("migrate")
        site.volume = "data"
    return TwinShop(image, services, mounts_root=random.random() < 0.5)


class _SequenceUser:
    def __init__(self, random: Random, image: str) -> None:
        self.steps: list[TwinStep] = []
        self._random = random
        self._shop = _draw_shop(random, image)
        self._edits: list[str] = []
        self._numbers = count(2)
        self._is_deployed = True
        """False while edits of some services wait for the next `up`."""

    def begin(self) -> None:
        for _ in range(self._random.randrange(3)):
            self._random.choice([self._add_service, self._toggle_mount])()
        if self._random.random() < 0.25:  # The first `up` is then a takeover.
            self._type("up --detach", program="docker compose")
        self._up()

    def play_episode(self) -> None:
        episodes = {
            self._release: 8,
            self._release_one_service: 2,
            self._release_a_mistake: 2,
            self._repeat_up: 1,
            self._restart_with_new_settings: 2,
            self._rename_what_settings_name: 2,
            self._stop_for_a_while: 3,
            self._take_down: 2,
            self._scale: 2,
            self._use_a_profile: 3,
            self._run_a_command: 3,
            self._work_in_a_container: 2,
            self._restart_with_new_secret: 1,
            self._clean_up: 2,
        }
        self._choose_weighted(episodes)()

    # Episodes

    def _release(self) -> None:
        for _ in range(self._random.randint(1, 3)):
            self._edit()
        self._up()

    def _release_one_service(self) -> None:
        name = self._choose_server()
        self._edit_value(name)
        self._edit_value(self._choose_server())
        self._type(self._random.choice([f"up {name}", f"up --no-deps {name}"]))
        self._is_deployed = False

    def _release_a_mistake(self) -> None:
        self._deploy_waiting_edits()
        mistakes = [self._misspell_a_program, self._misspell_a_dependency]
        if self._shop.list_names("job"):
            mistakes += [self._break_a_migration] * 2
        self._random.choice(mistakes)()
        self._up()

    def _repeat_up(self) -> None:
        self._type(self._random.choice(["up", "up --force-recreate", f"up --force-recreate {self._choose_server()}"]))

    def _restart_with_new_settings(self) -> None:
        self._edit_settings()
        if self._random.random() < 0.5:
            self._release()
        self._type(self._random.choice(["restart", f"restart {self._choose_server()}"]))

    def _rename_what_settings_name(self) -> None:
        if not self._shop.list_names("backend"):
            self._add_to_shop("backend")
        self._deploy_waiting_edits()
        self._rename(self._random.choice(self._shop.list_names("backend")))
        self._edit_settings()
        self._up()
        self._type(self._random.choice(["up", "restart", f"restart {self._shop.find_name('site')}"]))

    def _stop_for_a_while(self) -> None:
        name = self._random.choice(["", self._choose_server()])
        self._type(f"stop {name}")
        choice = self._random.random()
        if choice < 0.5:
            self._type(self._random.choice(["start", f"start {name}", f"restart {name}"]))
        elif choice < 0.75:
            self._clean_up()
        else:
            self._release()

    def _take_down(self) -> None:
        self._remove_project(self._random.choice(["down", "down --volumes"]))
        self._random.choice([self._up, self._release, self._clean_up])()

    def _scale(self) -> None:
        if not self._shop.list_names("backend", "worker"):
            self._add_service()
        self._deploy_waiting_edits()  # Compose's `scale` would deploy them, too.
        name = self._random.choice(self._shop.list_names("backend", "worker"))
        for replicas in self._random.choice([[2], [2], [2, 1], [3, 1, 2], [0, 1]]):
            self._shop.services[name].scaled_to = replicas
            self._type(self._random.choice([f"scale {name}={replicas}", f"up --scale {name}={replicas}"]))

    def _use_a_profile(self) -> None:
        services = {
            "tool": ShopService("tool", depends_on=[self._shop.find_name("database")]),
            "import": ShopService("import", extra_mounts=["./uploads:/uploads"]),
        }
        runs = ["run --rm -T import", f"run --rm -T tool {PROBE.format(0)}"]
        command = self._random.choice(["--profile tool up", "up tool", "up import", *runs])
        if command in runs:
            self._deploy_waiting_edits()
        name = "tool" if "tool" in command else "import"
        if name not in self._shop.services:
            self._shop.services[name] = services[name]
            self._edits.append(f"add {name}")
        self._type(command)
        if self._random.random() < 0.4:
            self._take_down()
            return
        for later in self._random.choice([[], ["restart"], ["stop", "start"]]):
            self._type(later)

    def _run_a_command(self) -> None:
        self._deploy_waiting_edits()  # Compose's `run` would use them.
        before = self._random.choice(["", "", "stop", "down"])
        if before == "stop":
            self._type("stop")
        elif before:
            self._remove_project("down")
        option = self._random.choice(["", "", "--no-deps "])
        self._type(f"run --rm -T {option}{self._choose_server()} {PROBE.format(self._random.choice([0, 3]))}")
        if before:
            self._up()

    def _work_in_a_container(self) -> None:
        self._up()
        name = self._choose_server()
        commands = [f"exec -T {name} {PROBE.format(4)}", f"cp site.conf {name}:/tmp/", f"cp {name}:/etc/group uploads"]
        for command in self._random.sample(commands, 2):
            self._type(command)

    def _restart_with_new_secret(self) -> None:
        site = self._shop.find_name("site")
        self._shop.services[site].has_secret = True
        self._up()
        self._shop.secret += 1
        self._edits.append("edit the secret")
        self._type(self._random.choice(["restart", f"restart {site}"]))

    def _clean_up(self) -> None:
        """`up` follows, because Compose cannot start what has no container."""
        self._type(self._random.choice(PRUNES), program="docker")
        self._up()

    # Mistakes, which the user corrects after the failure

    def _misspell_a_program(self) -> None:
        name = self._choose_server()
        service = self._shop.services[name]
        service.is_misspelled = True
        self._edits.append(f"misspell the program of {name}")
        self._type("up", fails=True)
        service.is_misspelled = False
        self._edit_command(name)

    def _misspell_a_dependency(self) -> None:
        name = self._choose_server()
        self._edit_value(self._choose_server())
        self._shop.services[name].depends_on.append("nobody")
        self._edits.append(f"misspell a dependency of {name}")
        self._type("up", fails=True)
        self._shop.services[name].depends_on.remove("nobody")

    def _break_a_migration(self) -> None:
        self._shop.migrations.append("broken")
        self._edits.append("break a migration")
        self._edit_command(self._shop.find_name("site"))
        self._type("up", fails=True)
        self._shop.migrations.remove("broken")
        self._add_migration()

    # Edits

    def _edit(self) -> None:
        edits = {
            lambda: self._edit_value(self._choose_server()): 4,
            self._edit_settings: 2,
            self._add_migration: 3,
            self._pull_image: 1,
            self._toggle_mount: 2,
            self._rename_volume: 1,
            self._edit_networks: 2,
            self._edit_replicas: 1,
            self._add_service: 2,
            self._rename_service: 3,
            self._remove_service: 2,
        }
        self._choose_weighted(edits)()

    def _edit_value(self, name: str) -> None:
        self._random.choice([self._edit_variable, self._edit_image, self._edit_command])(name)

    def _edit_variable(self, name: str) -> None:
        self._shop.services[name].mode += 1
        self._edits.append(f"edit a variable of {name}")

    def _edit_image(self, name: str) -> None:
        service = self._shop.services[name]
        service.tag = self._random.choice([str(tag) for tag in RELEASES if str(tag) != service.tag])
        self._edits.append(f"edit the image of {name} to {service.tag}")

    def _edit_command(self, name: str) -> None:
        self._shop.services[name].revision += 1
        self._edits.append(f"edit the command of {name}")

    def _edit_settings(self) -> None:
        self._shop.settings += 1
        self._edits.append("edit the settings")

    def _add_migration(self) -> None:
        if not self._shop.list_names("job"):
            database = self._shop.find_name("database")
            volume = self._shop.services[database].volume
            self._shop.services["migrate"] = ShopService("job", volume=volume, depends_on=[database])
            site = self._shop.services[self._shop.find_name("site")]
            site.depends_on.append("migrate")
            site.volume = volume
        self._shop.migrations.append(f"m{next(self._numbers)}")
        self._edits.append("add a migration")
        if self._random.random() < 0.5:
            self._edit_value(self._shop.find_name("site"))

    def _pull_image(self) -> None:
        """The tag `latest` moves, as with a pull or a build."""
        image = self._shop.image
        command = f"tag {image}:{self._random.choice(RELEASES)} {image}"
        self.steps.append(TwinStep((), self.steps[-1].shop, "docker", command))

    def _toggle_mount(self) -> None:
        name = self._choose_server()
        mount = self._random.choice(EXTRA_MOUNTS)
        _toggle(self._shop.services[name].extra_mounts, mount)
        self._edits.append(f"toggle the mount {mount} of {name}")

    def _rename_volume(self) -> None:
        """A second time returns to the first volume."""
        for service in self._shop.services.values():
            service.volume = {"": "", "data": "store", "store": "data"}[service.volume]
        self._edits.append("rename the volume")

    def _edit_networks(self) -> None:
        for name in dict.fromkeys([self._choose_server(), self._choose_server()]):
            networks = self._random.choice([["default"], ["back"], ["default", "back"]])
            self._shop.services[name].networks = networks
            self._edits.append(f"edit the networks of {name} to {','.join(networks)}")

    def _edit_replicas(self) -> None:
        if not self._shop.list_names("backend", "worker"):
            self._add_service()
        name = self._random.choice(self._shop.list_names("backend", "worker"))
        self._shop.services[name].replicas = self._random.randint(1, 2)
        self._edits.append(f"edit the replicas of {name} to {self._shop.services[name].replicas}")

    def _add_service(self) -> None:
        self._add_to_shop(self._random.choice(["backend", "worker"]))

    def _add_to_shop(self, role: str) -> None:
        name = f"{role}{next(self._numbers)}"
        service = ShopService(role, has_settings=self._random.random() < 0.3, restart="always")
        service.extra_mounts = self._random.choice([[], [], ["/cache"]])
        self._shop.services[name] = service
        if role == "backend":
            self._shop.services[self._shop.find_name("site")].depends_on.append(name)
        self._edits.append(f"add {name}")

    def _rename_service(self) -> None:
        self._rename(self._random.choice(self._shop.list_names("site", "backend", "worker", "database", "job")))
        if self._random.random() < 0.5:
            self._edit_settings()

    def _rename(self, old: str) -> None:
        new = f"{self._shop.services[old].role}{next(self._numbers)}"
        self._shop.services[new] = self._shop.services.pop(old)
        self._shop.services[new].scaled_to = None
        for service in self._shop.services.values():
            service.depends_on = [new if name == old else name for name in service.depends_on]
        self._edits.append(f"rename {old} to {new}")

    def _remove_service(self) -> None:
        names = self._shop.list_names("backend", "worker", "job", "tool", "import")
        if not names:
            self._add_service()
            return
        name = self._random.choice(names)
        del self._shop.services[name]
        for service in self._shop.services.values():
            service.depends_on = [other for other in service.depends_on if other != name]
        self._edits.append(f"remove {name}")

    # Commands and choices

    def _up(self) -> None:
        self._type("up")
        self._is_deployed = True

    def _remove_project(self, command: str) -> None:
        self._type(command)
        for service in self._shop.services.values():
            service.scaled_to = None

    def _deploy_waiting_edits(self) -> None:
        if self._edits or not self._is_deployed:
            self._up()

    def _type(self, command: str, *, program: str = "both", fails: bool = False) -> None:
        self.steps.append(TwinStep(tuple(self._edits), deepcopy(self._shop), program, command.strip(), fails))
        self._edits = []

    def _choose_server(self) -> str:
        return self._random.choice(self._shop.list_names("site", "backend", "worker", "database"))

    def _choose_weighted(self, weights: dict[Callable[[], None], int]) -> Callable[[], None]:
        return self._random.choices(list(weights), list(weights.values()))[0]


def _toggle(items: list[str], item: str) -> None:
    if item in items:
        items.remove(item)
    else:
        items.append(item)
