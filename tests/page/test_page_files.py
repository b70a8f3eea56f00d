"""The files of the dashboard: who gets them, with which headers, and that the installed package has them all."""

import configparser
import re
from pathlib import Path
from urllib.parse import urljoin

import pytest
from falcon.testing import TestClient

from raftyard.api.app import create_app
from raftyard.api.interface import NodePort
from raftyard.api.listening.environ import TAG
from raftyard.api.security import Guard

ROOT = Path(__file__).parents[2]
FOLDER = ROOT / "api" / "page"
BROWSER = {"Accept": "text/html,application/xhtml+xml,*/*;q=0.8"}
NO_CLUSTERS = None  # No request here reaches a cluster.


def client(**options):
    return TestClient(create_app(NO_CLUSTERS, options.pop("guard", None), **options))


def get(client, path, headers=None, **more):
    return client.simulate_get(path, headers=headers, host="localhost", **more)


def test_a_browser_gets_the_page_with_a_strict_policy():
    answer = get(client(), "/", BROWSER)

    assert answer.status_code == 200
    assert answer.headers["content-type"] == "text/html; charset=utf-8"
    policy = answer.headers["content-security-policy"]
    assert policy.startswith("default-src 'none'; ")
    assert "unsafe" not in policy
    assert answer.headers["x-content-type-options"] == "nosniff"


def test_programs_get_an_index_as_json():
    answer = get(client(), "/", {"Accept": "*/*"})

    assert answer.json["clusters"] == "/clusters"
    assert answer.headers["content-security-policy"] == "default-src 'none'; frame-ancestors 'none'"


@pytest.mark.slow
def test_every_file_that_the_page_names_is_served():
    served = client()
    queue, found = [*re.findall(r'"page/([^"]+)"', get(served, "/", BROWSER).text)], set()
    while queue:
        name = queue.pop()
        answer = get(served, f"/page/{name}")
        assert answer.status_code == 200, name
        found.add(name)
        queue += {urljoin(name, path) for path in re.findall(r"from '(\.[^']+)'", answer.text)} - found

    files = [file for file in FOLDER.rglob("*") if file.suffix in (".js", ".css", ".svg")]
    assert found == {str(file.relative_to(FOLDER)) for file in files}


def test_a_file_that_the_browser_has_is_not_sent_again():
    served = client()
    first = get(served, "/page/app.js")
    assert first.headers["content-type"] == "text/javascript; charset=utf-8"

    again = get(served, "/page/app.js", {"If-None-Match": first.headers["etag"]})

    assert (again.status_code, again.content) == (304, b"")


@pytest.mark.parametrize("name", ["missing.js", "__init__.py", "README.md", "..%2fapp.py", "base", "base/../app.js"])
def test_no_other_files_of_the_package_are_served(name):
    assert get(client(), f"/page/{name}").status_code == 404


@pytest.mark.slow
def test_the_page_says_what_it_may_do():
    assert 'data-mode="full"' in get(client(), "/", BROWSER).text
    assert 'data-mode="read-only"' in get(client(page="read-only"), "/", BROWSER).text


@pytest.mark.slow
def test_a_page_that_is_off_leaves_the_index():
    served = client(page="off")

    assert get(served, "/", BROWSER).json["clusters"] == "/clusters"
    assert get(served, "/page/app.js").status_code == 404


def test_the_page_needs_no_token_and_all_else_does():
    served = client(guard=Guard(token="secret"))

    assert get(served, "/", BROWSER).status_code == 200
    assert get(served, "/page/app.js").status_code == 200
    assert get(served, "/clusters").status_code == 401
    assert get(served, "/page/../clusters").status_code in (401, 404)
    assert served.simulate_post("/", host="localhost").status_code == 401
    of_node = {TAG: NodePort("0", "localhost:8001")}
    assert get(served, "/", BROWSER, extras=of_node).status_code == 401


def test_the_package_contains_every_file():
    config = configparser.ConfigParser()
    config.read(ROOT / "setup.cfg", encoding="utf-8")
    patterns = config["options.package_data"]["raftyard.api.page"].split(", ")

    packaged = {file for pattern in patterns for file in FOLDER.glob(pattern)}
    assert packaged == {file for file in FOLDER.rglob("*") if file.is_file() and file.suffix not in (".py", ".pyc")}
