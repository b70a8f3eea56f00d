"""The real program does the same on every system. On macOS or Windows, run `pytest tests/portable`."""

import re
import subprocess
import sys
from contextlib import contextmanager
from urllib.request import Request, urlopen

import pytest
from waiting import until
from yard_process import ROOT, RUN, YardProcess, free_base, refuses

from raftyard import Yard

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def default_encoding(monkeypatch):
    monkeypatch.delenv("PYTHONUTF8", raising=False)


def raftyard(folder, *words):
    ran = subprocess.run([sys.executable, RUN, *words], cwd=folder, capture_output=True, encoding="utf-8")
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout


def service_names(yard):
    return {service["name"] for service in yard.get("/clusters/0/services").body.get("results", ())}


@contextmanager
def killed_afterwards(folder, port):
    yard = YardProcess(folder, PORT=port, LOG_LEVEL="ERROR")
    try:
        yard.wait_for_line("leads cluster 0")
        yield yard
    finally:
        yard.process.kill()
        yard.process.wait()
        print(yard.stop()[1])


@pytest.mark.release("long-tests")
def test_the_server_answers_the_original_calls_and_keeps_its_data_when_it_is_killed(tmp_path):
    port = str(free_base())
    url = ("--url", f"http://localhost:{port}")
    (tmp_path / "compose.yaml").write_text("services: {web: {image: nginx, environment: [A=✓]}}", encoding="utf-8")
    with killed_afterwards(tmp_path, port) as yard:
        assert "is in use by another raftyard (process " in refuses(tmp_path, PORT=str(yard.base + 101))
        assert "in use" in refuses(tmp_path, PORT=port, DATA_DIR="other")
        assert b"<title>" in urlopen(Request(url[1], headers={"Accept": "text/html"})).read()
        raftyard(tmp_path, "stack", "deploy", "compose.yaml", "shop", *url)
        calls = re.findall(r"^curl .*", (ROOT / "docs/original.md").read_text("utf-8"), re.MULTILINE)
        assert len(calls) >= 12
        for call in calls:
            assert yard.curl(call).status < 300, call
        until(lambda: {"shop_web", "id-5"} <= service_names(yard))
    with killed_afterwards(tmp_path, port) as yard:
        until(lambda: {"shop_web", "id-5"} <= service_names(yard))
        assert "✓" in raftyard(tmp_path, "service", "inspect", "shop_web", *url)
        raftyard(tmp_path, "backup", "cluster.backup")
    raftyard(tmp_path, "restore", "cluster.backup", "--data", "restored")


def test_a_scenario_has_the_digest_that_the_manual_shows(tmp_path):
    digest = re.search(r"sha256:\w+", (ROOT / "docs/scenarios.md").read_text("utf-8"))[0]
    assert digest in raftyard(tmp_path, "scenario", "run", "isolated-leader", "--seed", "7")


def test_a_campaign_runs_in_several_processes(tmp_path):
    assert "passed" in raftyard(tmp_path, "scenario", "run", "isolated-leader", "--seeds", "4", "--jobs", "2")


@pytest.mark.skipif(sys.platform != "win32", reason="elsewhere, a simulated cluster mounts the paths themselves")
def test_the_relative_paths_of_a_project_on_windows_are_sent(tmp_path):
    (tmp_path / "conf").mkdir()
    (tmp_path / "conf/site.conf").write_text("listen 80;")
    mounts = "[./conf:/etc/conf:ro, ./data/db:/data, /srv/www:/www]"
    (tmp_path / "compose.yaml").write_text(f"services: {{web: {{image: nginx, volumes: {mounts}}}}}")
    with Yard(nodes=1, data=tmp_path / "state") as yard:
        yard.deploy(tmp_path / "compose.yaml", name="shop", within="60s")
        spec = yard.service("shop_web")["spec"]
    assert [config["target"] for config in spec["configs"]] == ["/etc/conf/site.conf"]
    assert {volume["source"] for volume in spec["volumes"] if "source" in volume} == {"dir-data.db", "/srv/www"}
