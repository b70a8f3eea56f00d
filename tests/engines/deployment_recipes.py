"""The usual ways to migrate and deploy, and a project that follows one of them through four releases.

Release N needs the table tN. Release 3 has a broken migration, which release 4 repairs.
"""

import json
from contextlib import suppress
from http.client import HTTPException
from pathlib import Path
from subprocess import TimeoutExpired
from typing import Any, NamedTuple
from urllib.error import HTTPError
from urllib.request import ProxyHandler, build_opener

from twin_project import PATIENCE_S, TwinProject
from waiting import until

STATEMENTS = {
    1: ["create table t1 ()"],
    2: ["create table t1 ()", "create table t2 ()"],
    3: ["create table t1 ()", "create table t2 ()", "create tabel t3 ()"],
    4: ["create table t1 ()", "create table t2 ()", "create table t3 ()"],
}
DOCKERFILE = """FROM migration-tools
ARG RELEASE
ENV RELEASE=$RELEASE PGHOST=db PGUSER=postgres PATH=/app/bin:/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin
COPY src /app
RUN chmod +x /app/bin/* /app/www/cgi-bin/*
WORKDIR /app
"""
PROGRAMS = {
    "bin/noted": '#!/bin/sh\necho "$1:$RELEASE" >>/log/runs\nshift\nexec "$@"\n',
    "bin/serve": "#!/bin/sh\nexec busybox httpd -f -h /app/www\n",
    "bin/apply-sql": '#!/bin/sh\nfor file in /src/sql/*; do psql -qv ON_ERROR_STOP=1 -f "$file" || exit; done\n',
    "www/cgi-bin/index.cgi": """#!/bin/sh
[ "$RELEASE" != "$BROKEN" ] || exec printf 'Status: 500 Broken\\r\\n\\r\\n'
printf 'Content-Type: text/plain\\r\\n\\r\\n%s with ' "$RELEASE"
psql -Atc "select string_agg(tablename, ' ' order by tablename) from pg_tables where tablename ~ '^t[0-9]'"
""",
    "alembic.ini": "[alembic]\nscript_location = alembic\n",
    "alembic/env.py": """import alembic.context as context, sqlalchemy
with sqlalchemy.create_engine("postgresql://").begin() as connection:
    context.configure(connection=connection)
    context.run_migrations()
""",
    "settings.py": """SECRET_KEY, INSTALLED_APPS = "test", ["shop"]
TIME_ZONE = "GMT"
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres"}}
""",
    "shop/migrations/__init__.py": "",
    "nginx.conf": "events {}\nhttp { access_log /dev/stdout; server { location / { proxy_pass http://web; } } }\n",
}

ALEMBIC = "noted migrate python3 -m alembic upgrade head"
DJANGO = "noted migrate python3 -m django migrate --settings settings"
YOYO = "noted migrate python3 -m yoyo apply --batch --database postgresql://postgres@db/postgres /src/yoyo"
SQITCH = "sh -c 'cd /src/sqitch && noted migrate sqitch deploy db:pg:postgres && pg_dump -s >../schema-$$(date +%s)'"
DATABASE = {"db": {"condition": "service_healthy"}}
AFTER_MIGRATION = {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
SHARED_LOG = {"type": "bind", "source": "./log", "target": "/log", "x-raftyard": {"shared": True}}
"""For a service that should count as having no data."""
SHORT_FORM = {"depends_on": ["migrate"]}


def write_migrations(release: int) -> dict[str, str]:
    """Write the migrations of a release for each tool."""
    files = {"sqitch/sqitch.plan": "%project=shop\n\n"}
    for number, statement in enumerate(STATEMENTS[release], 1):
        name, earlier = f"m{number}", [f"m{number - 1}"] * (number > 1)
        files[f"sql/{name}.sql"] = statement.replace("table", "table if not exists")
        files[f"yoyo/{name}.sql"] = files[f"sqitch/deploy/{name}.sql"] = f"{statement};\n"
        files[f"sqitch/revert/{name}.sql"] = f"drop table t{number};\n"
        files["sqitch/sqitch.plan"] += f"{name} 2020-01-01T00:00:00Z Shop <shop@example.com>\n"
        files[f"alembic/versions/{name}.py"] = (
            f"from alembic import op\nrevision, down_revision = {name!r}, {tuple(earlier) or None}\n"
            f"def upgrade(): op.execute({statement!r})\n"
        )
        files[f"shop/migrations/{name}.py"] = (
            "from django.db import migrations\nclass Migration(migrations.Migration):\n"
            f"    dependencies = {[('shop', other) for other in earlier]}\n"
            f"    operations = [migrations.RunSQL({statement!r})]\n"
        )
    return files


def write_sources(folder: Path, release: int) -> None:
    for name, text in (PROGRAMS | write_migrations(release)).items():
        file = folder / "src" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)


def app(command: str, **keys: Any) -> dict[str, Any]:
    """A service with the image of the release."""
    common = {"image": "recipes:${TAG}", "init": True, "volumes": ["./log:/log"], "depends_on": DATABASE}
    return common | {"command": command} | keys


def tool(command: str, mode: str = "ro", **keys: Any) -> dict[str, Any]:
    """A service with a fixed image that mounts its migrations, as Flyway and dbmate do."""
    return app(command, image="recipes:1", volumes=["./log:/log", f"./src:/src:{mode}"], **keys)


def site(command: str = "serve", **keys: Any) -> dict[str, Any]:
    return app(command, ports=["127.0.0.1:${WEB_PORT}:80"]) | keys


class Outcome(NamedTuple):
    """What a release has run, each as `name:image`, and what visitors get afterwards."""

    runs: str
    page: str


class Difference(NamedTuple):
    """A deliberate difference: the outcome under Raftyard, and the words with which the manual explains it."""

    outcome: Outcome
    reason: str
    is_race: bool = False
    """Whether Compose's outcome is possible, too."""


class Recipe(NamedTuple):
    """`script` deploys a release, and `first_script` the first one. Their commands omit the name of the program, and
    their words in brackets are only for Raftyard."""

    services: dict[str, Any]
    differences: dict[int, Difference] = {}
    script: tuple[str, ...] = ("up -d",)
    first_script: tuple[str, ...] = ()


class RecipeProject(TwinProject):
    """A project that follows a recipe."""

    def __init__(self, program: str, folder: Path, environment: dict[str, str], port: int, recipe: Recipe) -> None:
        super().__init__(program, folder, environment | {"WEB_PORT": str(port)})
        self._port, self._recipe = port, recipe
        check = {"test": "pg_isready -h 127.0.0.1", "interval": "1s", "retries": 60}
        db = {"image": "postgres:15", "environment": {"POSTGRES_HOST_AUTH_METHOD": "trust"}, "healthcheck": check}
        self.write(json.dumps({"services": {"db": db} | recipe.services}))
        (folder / "log").mkdir()

    def deploy(self, release: int) -> Outcome:
        write_sources(self.folder, release)
        self.write(f"TAG={release}", ".env")
        self.write("", "log/runs")
        script = self._recipe.first_script if release == 1 and self._recipe.first_script else self._recipe.script
        for command in script:
            process = self.start(f"{self.program} {self._adapt(command)}")
            while process.poll() is None:
                self._visit()
                with suppress(TimeoutExpired):
                    process.wait(0.3)
            print(f"$ {self.program} {command}\n{process.communicate()[0]}")  # pytest shows it if the test fails.
            if process.returncode:
                break
        until(self._has_settled, PATIENCE_S)
        return Outcome(" ".join((self.folder / "log/runs").read_text().split()), self._visit())

    def _adapt(self, command: str) -> str:
        if self.program == "raftyard":
            return command.replace("[", "").replace("]", "")
        words = " ".join(word for word in command.split() if not word.startswith("["))
        return words or "version"

    def _has_settled(self) -> bool:
        project = f"label=com.docker.compose.project={self.folder.name}"
        names = self.try_to(f"docker ps -f {project} --format {{{{.Names}}}}") or ""
        names = names.replace(self.folder.name, "")
        is_migrating = any(name in names for name in ("migrate", "seed", "pre_start"))
        return not is_migrating and ("-web-" not in names or self._visit() != "down")

    def _visit(self) -> str:
        browser = build_opener(ProxyHandler({}))
        try:
            with browser.open(f"http://127.0.0.1:{self._port}/", timeout=3) as answer:
                return answer.read().decode().strip()
        except HTTPError as error:
            return f"status {error.code}"
        except OSError, HTTPException:
            return "down"
