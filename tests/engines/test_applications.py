"""Ordinary applications on Docker, set up as the manual says."""

import json
import re
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
from month.images import build_images
from prepared_application import read_example
from twin_project import PATIENCE_S, TwinProject, TwinServer, server as server
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.compose, pytest.mark.timeout(900)]

READERS = """
x-reader: &reader
  image: busybox:1
  command: sleep 999
  restart: always
  stop_signal: SIGKILL
  volumes: ["./conf.d:/etc/app/conf.d:ro", "./src:/app:ro", ".:/project:ro"]
services:
  one: *reader
  two: {<<: *reader, environment: {RELEASE: "${RELEASE:-1}"}}
"""
SHOP = """
x-django: &django
  build: app
  restart: unless-stopped
  command: gunicorn shop:application --bind 0.0.0.0:8000 --access-logfile -
  expose: [8000]
services:
  nginx:
    image: nginx:1.22
    restart: unless-stopped
    volumes: ["./nginx.conf:/etc/nginx/conf.d/default.conf:ro"]
    depends_on: [web]
    x-raftyard:
      domains: [shop.example.com]
      healthcheck: {http: /healthz, start_period_s: 60}
  web:
    <<: *django
    x-raftyard:
      healthcheck: {http: ":8000/healthz", start_period_s: 60}
  direct:
    <<: *django
    x-raftyard:
      domains: [direct.example.com]
      healthcheck: {http: /healthz, start_period_s: 60, interval_s: 3}
"""
DJANGO = """
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

urlpatterns = [path("", lambda request: HttpResponse("RELEASE")), path("healthz", lambda request: HttpResponse("ok"))]
application = get_wsgi_application()
"""
SETTINGS = """
ALLOWED_HOSTS += ["direct.example.com"]
SECRET_KEY = "not-a-real-key"
ROOT_URLCONF = "shop"
MIDDLEWARE = ["django.middleware.security.SecurityMiddleware", "django.middleware.common.CommonMiddleware"]
"""
PREPARED_VIEWS = """
import os

def describe_request(request):
    return HttpResponse(f"{os.environ['GREETING']} {request.build_absolute_uri()} {request.headers['X-Forwarded-For']}")

def export(request):
    from .tasks import outlast_stop
    outlast_stop.delay()
    return HttpResponse(outlast_stop())

urlpatterns += [path("", describe_request), path("export", export)]
"""
PREPARED_TASKS = """
import os
import time
from celery import Celery

app = Celery(broker="redis://redis")

@app.task
def outlast_stop():
    print("export started", flush=True)
    while not os.path.exists("/tmp/finish"):
        time.sleep(0.1)
    return "exported"
"""
DOCKERFILE = "FROM shop-base\nENV DJANGO_SETTINGS_MODULE=settings\nWORKDIR /app\nCOPY . .\n"
CELERY_COMMAND = r"""RUN printf '#!/bin/sh\nexec python3 -m celery "$@"' >/usr/bin/celery && chmod +x /usr/bin/celery"""
"""Debian has this command in a package that the image lacks."""


@pytest.fixture
def shop(server: TwinServer, tmp_path: Path) -> Iterator[TwinProject]:
    with closing(TwinProject("raftyard", tmp_path / "shop", server.environment)) as project:
        yield project


def list_notes(output: str) -> list[str]:
    return [line.removeprefix("raftyard: ") for line in output.splitlines() if "changed since" in line]


def test_up_and_its_plan_name_edited_settings_until_their_readers_restart(shop: TwinProject) -> None:
    for folder in ("conf.d", "src"):
        (shop.folder / folder).mkdir()
    for name in ("conf.d/a.conf", "conf.d/b.conf", "src/app.py"):
        shop.write("first", name)
    shop.write(READERS)
    assert not list_notes(shop.run("raftyard up --yes"))

    shop.write("first", "conf.d/a.conf")
    shop.write("second", "src/app.py")
    assert shop.run("raftyard up") == "stack shop is up to date, release 1"

    (shop.folder / "conf.d/a.conf").unlink()
    shop.write("second", "conf.d/b.conf")
    note = "conf.d/b.conf has changed since {} started; to load it, run `raftyard restart {}`"
    for command in ("up", "plan up", "up --json", "up --no-wait"):
        assert list_notes(shop.run(f"raftyard {command}")) == [note.format("one and two", "shop_one shop_two")]

    shop.environment = shop.environment | {"RELEASE": "2"}
    for command in ("up --dry-run", "up"):
        assert list_notes(shop.run(f"raftyard {command}")) == [note.format("one", "shop_one")]

    shop.run("raftyard restart shop_one --wait")
    assert not list_notes(shop.run("raftyard up"))


def visit(domain: str, path: str = "/", *options: str) -> str:
    """Return a page, followed by its status unless that is 200."""
    command = ["curl", "-sk", "--noproxy", "*", "-m", "90", "-w", " %{http_code}", *options, f"https://{domain}{path}"]
    answer = subprocess.run([*command, "--resolve", f"{domain}:443:127.0.0.1"], capture_output=True, text=True).stdout
    print(domain, answer)  # pytest shows it if the test fails.
    return answer.removesuffix(" 200")


@pytest.mark.release("twin")
def test_django_and_nginx_are_deployed_edited_released_and_rolled_back(shop: TwinProject) -> None:
    def visit_both() -> set[str]:
        return {visit("shop.example.com"), visit("direct.example.com")}

    def follow_note(output: str) -> None:
        (note,) = list_notes(output)
        assert note.startswith("nginx.conf has changed since nginx started")
        shop.run(note.split("`")[1] + " --wait")

    build_images("shop")
    nginx = read_example("Behind your own nginx", "nginx")
    (shop.folder / "app").mkdir()
    shop.write(DOCKERFILE, "app/Dockerfile")
    shop.write(read_example("Trust the proxy headers", "python") + SETTINGS, "app/settings.py")
    shop.write(DJANGO.replace("RELEASE", "one"), "app/shop.py")
    shop.write(nginx, "nginx.conf")
    shop.write(SHOP)
    shop.run("raftyard up --yes")
    until(lambda: visit_both() == {"one"}, PATIENCE_S)
    replicas = json.loads(shop.run("raftyard ps --json"))["replicas"]
    assert [replica["health"] for replica in replicas] == ["healthy"] * 3
    until(lambda: '"GET /healthz HTTP/1.1" 200' in shop.run("raftyard logs web"), PATIENCE_S)  # not just a redirect

    shop.write(nginx.replace("location / {", "location = / { return 200 edited; }\nlocation / {"), "nginx.conf")
    output = shop.run("raftyard up")
    assert visit("shop.example.com") == "one"
    follow_note(output)
    assert visit("shop.example.com") == "edited"
    shop.write(nginx, "nginx.conf")
    follow_note(shop.run("raftyard up"))

    # The running replica does not know this name, so its check has to keep sending the other one.
    shop.write(SHOP.replace("[direct.example.com]", "[new.example.com, direct.example.com]"))
    assert "it keeps its containers" in shop.run("raftyard up")
    until(lambda: '"GET /healthz HTTP/1.1" 400' in shop.run("raftyard logs direct"), PATIENCE_S)
    until(lambda: '"GET /healthz HTTP/1.1" 200' in shop.run("raftyard logs direct").rpartition('" 400')[2], PATIENCE_S)

    shop.write(DJANGO.replace("RELEASE", "two"), "app/shop.py")
    assert not list_notes(shop.run("raftyard up"))
    until(lambda: visit_both() == {"two"}, PATIENCE_S)

    shop.run("raftyard rollback --yes")
    until(lambda: visit_both() == {"one"}, PATIENCE_S)

    shop.write(SHOP.replace("web", "backend"))
    shop.write(nginx.replace("web", "backend"), "nginx.conf")
    output = shop.run("raftyard up --yes")
    assert re.search(r"nginx +updated: depends_on; it keeps its containers", output)
    follow_note(output)
    until(lambda: visit_both() == {"two"}, PATIENCE_S)


@pytest.mark.release("twin")
def test_the_complete_example_finishes_its_work_while_it_gets_new_variables(shop: TwinProject) -> None:
    def wait_for_output(container: str, text: str) -> None:
        until(lambda: text in shop.try_to(f"docker logs {container}"), PATIENCE_S)

    build_images("shop")
    (shop.folder / "shop").mkdir()
    shop.write(DOCKERFILE + CELERY_COMMAND, "Dockerfile")
    shop.write("*\n!shop\n!settings.py\n", ".dockerignore")
    settings = read_example("Trust the proxy headers", "python") + SETTINGS
    shop.write(settings.replace('"shop"', '"shop.urls"'), "settings.py")
    shop.write(
        "from django.core.wsgi import get_wsgi_application\napplication = get_wsgi_application()", "shop/wsgi.py"
    )
    shop.write(read_example("Add a health check", "python") + PREPARED_VIEWS, "shop/urls.py")
    shop.write(PREPARED_TASKS, "shop/tasks.py")
    shop.write(read_example("A complete example"))
    shop.write("GREETING=hello", ".env")
    shop.run("raftyard up --yes")
    forged = ("-H", "X-Forwarded-For: 192.0.2.1", "-H", "X-Forwarded-Proto: http")
    until(lambda: visit("shop.example.com", "/", *forged) == "hello https://shop.example.com/ 127.0.0.1", PATIENCE_S)

    shop.write("GREETING=welcome", ".env")
    shop.run("raftyard restart web --wait")
    assert visit("shop.example.com").startswith("hello ")

    web, worker = (shop.run(f"docker ps -q -f label=raftyard.service=shop_{name}") for name in ("web", "worker"))
    with ThreadPoolExecutor() as background:
        export = background.submit(visit, "shop.example.com", "/export")
        wait_for_output(web, "export started")
        wait_for_output(worker, "export started")
        release = background.submit(shop.run, "raftyard up")
        wait_for_output(web, "Handling signal: term")
        # The default grace period would end during this command, and the command with it.
        shop.run(f"docker exec {web} sh -c 'sleep 11; touch /tmp/finish'")
        assert export.result() == "exported"
        assert visit("shop.example.com").startswith("welcome ")
        assert shop.run("docker ps -q -f label=raftyard.service=shop_worker") == worker
        shop.run(f"docker exec {worker} touch /tmp/finish")
        release.result()

    shop.run("raftyard rollback --yes")
    assert visit("shop.example.com").startswith("hello ")
