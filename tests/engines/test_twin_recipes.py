"""Deployment recipes with real migration tools, played under Docker Compose and under Raftyard. Both must run and serve
the same, except where `docs/from-docker.md` gives a reason.

    bash .ci/long twin
"""

import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from deployment_recipes import (
    AFTER_MIGRATION,
    ALEMBIC,
    DJANGO,
    DOCKERFILE,
    SHARED_LOG,
    SHORT_FORM,
    SQITCH,
    STATEMENTS,
    YOYO,
    Difference,
    Outcome,
    Recipe,
    RecipeProject,
    app,
    site,
    tool,
    write_sources,
)
from twin_project import TwinServer
from yard_process import ROOT

pytestmark = [pytest.mark.engines, pytest.mark.release("twin"), pytest.mark.compose, pytest.mark.timeout(600)]

KEEPS_SERVING = "the previous release keeps serving"
NOT_REPEATED = "An unchanged job does not run again"


def keeps_serving(runs: str) -> dict[int, Difference]:
    return {3: Difference(Outcome(runs, "2 with t1 t2"), KEEPS_SERVING)}


def may_keep_serving(runs: str) -> dict[int, Difference]:
    """In the short form, the site only waits for the start of the migration, which may fail before the site stops."""
    return {3: keeps_serving(runs)[3]._replace(is_race=True)}


def behind_nginx(port: str | dict[str, object]) -> Recipe:
    web = app("serve", environment={"BROKEN": "3"}, volumes=[])
    command = "nginx -c /app/nginx.conf -g 'daemon off;'"
    front = site(command, image="recipes:1", depends_on=["web"], restart="always", ports=[port])
    return Recipe({"web": web, "front": front}, {3: Difference(Outcome("", "2 with"), KEEPS_SERVING)})


RECIPES = {
    "alembic-job": Recipe({"migrate": app(ALEMBIC), "web": site(**AFTER_MIGRATION)}, keeps_serving("migrate:3")),
    "django-job-and-worker": Recipe(
        {
            "migrate": app(DJANGO),
            "web": site(**AFTER_MIGRATION),
            "worker": app("noted worker sleep infinity", depends_on=["web"]),
        },
        keeps_serving("migrate:3"),
    ),
    "django-entrypoint": Recipe(
        {"web": site(f"sh -c '{DJANGO} && exec serve'", volumes=[SHARED_LOG])}, keeps_serving("migrate:3")
    ),
    "django-exec-after-up": Recipe({"web": site()}, script=("up -d", f"exec -T web {DJANGO}")),
    "alembic-run-before-up": Recipe(
        {"web": site()},
        first_script=("up -d", f"run --rm -T web {ALEMBIC}"),
        script=(f"run [--from-file] --rm -T web {ALEMBIC}", "up -d"),
    ),
    "alembic-short-form": Recipe({"migrate": app(ALEMBIC), "web": site(**SHORT_FORM)}, may_keep_serving("migrate:3")),
    "alembic-pre-start": Recipe({"web": site(pre_start=[{"command": ALEMBIC}])}),
    "django-tool-in-profile": Recipe(
        {"migrate": app(DJANGO, profiles=["tools"]), "web": site()},
        first_script=("up -d", "[up] [--scale] [migrate=0] [migrate]", "run --rm -T migrate"),
        script=("run [--from-file] --rm -T migrate", "up -d"),
    ),
    "yoyo-mounted": Recipe({"migrate": tool(YOYO), "web": site(**AFTER_MIGRATION)}, keeps_serving("migrate:1")),
    "sqitch-mounted-with-dump": Recipe(
        {"migrate": tool(SQITCH, "rw"), "web": site(**AFTER_MIGRATION)}, keeps_serving("migrate:1")
    ),
    "psql-mounted-short-form": Recipe(
        {"migrate": tool("noted migrate apply-sql"), "web": site(**SHORT_FORM)}, may_keep_serving("migrate:1")
    ),
    "yoyo-named-first": Recipe(
        {"migrate": tool(YOYO), "web": site()},
        keeps_serving("migrate:1"),
        script=("up [--wait] migrate", "up -d --no-deps web"),
    ),
    "alembic-then-seed": Recipe(
        {
            "migrate": app(ALEMBIC),
            "seed": app("noted seed true", image="recipes:1", **AFTER_MIGRATION),
            "web": site(depends_on={"seed": {"condition": "service_completed_successfully"}}),
        },
        keeps_serving("migrate:3")
        | {
            2: Difference(Outcome("migrate:2", "2 with t1 t2"), NOT_REPEATED),
            4: Difference(Outcome("migrate:4", "4 with t1 t2 t3"), NOT_REPEATED),
        },
    ),
    "nginx-in-front": behind_nginx("127.0.0.1:${WEB_PORT}:80"),
    "nginx-with-dockers-port": behind_nginx({"target": 80, "published": "${WEB_PORT}", "mode": "host"}),
}


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TwinServer]:
    folder, tools = tmp_path_factory.mktemp("recipes"), ROOT / "build/engines/migration-tools.tar"
    assert tools.exists(), "run .ci/twin-images first"
    with closing(TwinServer(folder / "server")) as running:

        def docker(*words: object) -> None:
            subprocess.run(["docker", *map(str, words)], env=running.environment, check=True)

        subprocess.run([ROOT / ".ci/engines", "import", running.environment["DOCKER_HOST"], "postgres"], check=True)
        docker("import", tools, "migration-tools")
        for release in STATEMENTS:
            context = folder / str(release)
            write_sources(context, release)
            (context / "Dockerfile").write_text(DOCKERFILE)
            docker("build", "--quiet", "--build-arg", f"RELEASE={release}", "--tag", f"recipes:{release}", context)
        yield running


@pytest.mark.parametrize("name", RECIPES)
def test_a_recipe_runs_and_serves_as_under_compose(server, tmp_path, name):
    recipe, manual = RECIPES[name], (ROOT / "docs/from-docker.md").read_text()
    original = RecipeProject("docker compose", tmp_path / f"{name}-a", server.environment, server.port + 20, recipe)
    twin = RecipeProject("raftyard", tmp_path / f"{name}-b", server.environment, server.port + 21, recipe)
    with closing(original), closing(twin), ThreadPoolExecutor() as both:
        played = {n: [*both.map(RecipeProject.deploy, (original, twin), (n, n))] for n in STATEMENTS}
    print(*played.items(), sep="\n")

    repaired = played[4][0]
    assert repaired.page == ("4 with t1 t2 t3" if repaired.runs else "4 with"), "the recipe itself does not work"
    for release, (under_compose, under_raftyard) in played.items():
        difference = recipe.differences.get(release)
        if difference and not (difference.is_race and under_raftyard == under_compose):
            assert under_compose != under_raftyard == difference.outcome
            assert difference.reason in manual
        else:
            assert under_raftyard == under_compose
