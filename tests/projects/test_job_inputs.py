"""Which mounted files `up` compares to decide whether a job runs again."""

import os
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftyard.actors.parsing.compose.like_compose import FINDINGS, read_findings
from raftyard.actors.projects.loader import Loaded
from raftyard.actors.projects.sources import Sources
from raftyard.projects import job_files, job_inputs
from raftyard.projects.service_choice import ALL_SERVICES

AWAITED = {"migrate": {"condition": "service_completed_successfully"}}
ROOT = ".:/app:ro"


@pytest.fixture(autouse=True)
def host(tmp_path, monkeypatch):
    host = SimpleNamespace(is_here=True, socket="", cluster="0")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(job_inputs, "describe_host", lambda _: host)
    write("compose.yaml")
    write("db/migrations/1.sql", "orders")
    return host


@pytest.fixture
def large(monkeypatch):
    """All mounts have too many files to be read."""
    monkeypatch.setattr(job_files, "MAX_INPUTS", 1)
    monkeypatch.delattr(job_files, "_read_content")


def write(path, text="new"):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


def mounts(text):
    return [f"{Path.cwd()}/{text}".replace("/.:", ":")] if text else []


def find(job="db:/db:ro", web=None, depends_on=AWAITED, deployed=None, others=None, **keys):
    services = {
        "migrate": {"image": "tool", "volumes": mounts(job), **keys},
        "web": {"image": "web", "volumes": mounts(web), "depends_on": depends_on},
    }
    document = {"services": services | (others or {})}
    job_inputs.note_job_inputs(None, Sources(), "shop", Loaded(document=document), ALL_SERVICES, deployed or {})
    findings = read_findings(document)
    assert bool(findings.job_files or findings.unread_inputs) == (FINDINGS in document)
    return findings


def find_mount(*mounted, **options):
    [mount] = find(*mounted, **options).job_files["migrate"].mounts
    return mount


def is_noticed(change, *mounted, **options):
    before = find_mount(*mounted, **options)
    change()
    after = find_mount(*mounted, **options)
    assert after.key == before.key
    return after.digests.keys() != before.digests.keys()


@pytest.mark.parametrize("mounted", [["db:/db:ro"], ["db:/db"], [ROOT], [".:/app", ".:/app"], ["db:/db", "db:/db"]])
@pytest.mark.parametrize("depends_on", [AWAITED, ["migrate"]], ids=["awaited", "short"])
def test_contents_and_names_count_but_times_do_not(mounted, depends_on):
    file = Path("db/migrations/1.sql")
    assert not is_noticed(lambda: os.utime(file, (0, 0)), *mounted, depends_on=depends_on)
    for change in (lambda: file.write_text("orderz"), file.with_name("2.sql").touch, file.unlink):
        assert is_noticed(change, *mounted, depends_on=depends_on)


@pytest.mark.parametrize("mount", ["db:/db:ro", "db:/db", ROOT, ".:/app"])
def test_a_large_directory_is_compared_by_names_sizes_and_times(large, mount):
    def grow():
        file.write_text("more orders")
        os.utime(file, (0, 0))

    file = Path("db/migrations/1.sql")
    assert not is_noticed(lambda: file.chmod(0o600), mount)
    for change in (lambda: os.utime(file, (0, 0)), grow, lambda: file.rename(file.with_name("2.sql"))):
        assert is_noticed(change, mount)


@pytest.mark.parametrize("mount", ["dump:/dump:ro", ROOT])
def test_a_large_dump_is_not_read(monkeypatch, mount):
    with open("dump", "wb") as dump:
        dump.truncate(job_files.MAX_BYTES + 1)
    read = []
    monkeypatch.setattr(job_files, "_read_content", lambda path, _: read.append(Path(path).name) or b"")
    assert is_noticed(lambda: os.utime("dump", (0, 0)), mount)
    assert "dump" not in read


def test_more_directories_than_a_record_can_hold_get_one_digest(large, monkeypatch):
    monkeypatch.setattr(job_inputs, "MAX_INPUTS", 1)
    write("db/seeds/1.sql")
    assert [*find_mount("db:/db").digests.values()] == [find_newest_change_ms("db/seeds", "db/seeds/1.sql")]


def find_newest_change_ms(*paths):
    return max(os.stat(path).st_ctime_ns for path in paths) // 1_000_000


@pytest.mark.parametrize(
    "path",
    [".env", ".git/index", "compose.yaml", "compose.prod.yml", "README.md", "deploy.log", "db/__pycache__/a.pyc"],
)
def test_what_changes_without_a_new_release_does_not_count_in_the_root(path):
    assert not is_noticed(lambda: write(path), ROOT)


@pytest.mark.parametrize("path", ["backup-monday.sql", "backups/monday.sql"])
def test_a_backup_in_the_root_does_not_count(path):
    assert not is_noticed(lambda: write(path), ROOT)


@pytest.mark.parametrize("path", ["db/migrations/.1.sql.swp", "db/migrations/1.sql~"])
def test_the_files_of_an_editor_never_count(path):
    assert not is_noticed(lambda: write(path))


def test_packages_only_count_through_their_lock_file():
    assert not is_noticed(lambda: write("node_modules/pad/index.js"), ".:/app", ".:/app")
    assert is_noticed(lambda: write("package-lock.json"), ".:/app", ".:/app")


@pytest.mark.parametrize(
    ("path", "counts"),
    [
        ("orders/models.py", True),
        ("data/products.csv", True),
        ("db/migrations/0002", True),
        ("storage/migrations/2.sql", True),
        ("prices.txt", True),
        ("report.txt", False),
        ("public/report.csv", False),
        ("backup.sql", False),
        ("db/backup_table.sql", True),
        ("shop.db", False),
        ("state.json", False),
        ("sessions/a1", False),
        ("uploads/products.csv", False),
        ("storage/views/a1.php", False),
    ],
)
def test_where_a_server_can_write_only_the_files_of_its_user_count(path, counts):
    command = "sh -c 'load /app/prices.txt shop.db >> report.txt'"
    assert is_noticed(lambda: write(path), ".:/app", ".:/app", command=command) == counts


@pytest.mark.parametrize(
    ("job", "web", "path"),
    [
        (ROOT, "pgdata:/data", "pgdata/base/1.sql"),
        (ROOT, "files:/files", "files/photo"),
        (ROOT, "state.json:/state.json", "state.json"),
        ("data:/data", "data:/data", "data/notes.md"),
        ("shop.db:/shop.db", "shop.db:/shop.db", "shop.db"),
    ],
)
def test_the_data_of_a_server_does_not_count(job, web, path):
    write(path, "old")
    assert not is_noticed(lambda: write(path), job, web)


def test_beside_that_data_any_file_counts():
    assert is_noticed(lambda: write("input/rows"), ROOT, "pgdata:/data")


def test_so_does_any_file_that_the_job_mounts_for_reading_from_the_root_of_a_server():
    assert is_noticed(lambda: write("db/rows"), "db:/db:ro", ".:/app")
    assert not find_mount("db:/db:ro", ".:/app").is_plain


@pytest.mark.parametrize(("name", "path", "counts"), [("media", "a.py", True), ("migration", "visits", False)])
def test_the_name_of_the_project_does_not_matter(monkeypatch, name, path, counts):
    write(f"{name}/compose.yaml")
    monkeypatch.chdir(name)
    assert is_noticed(lambda: write(path), ".:/app", ".:/app") == counts


def test_only_files_that_a_job_may_have_written_have_times():
    assert [*find_mount("db:/db:ro").digests.values()] == [None]
    assert None not in find_mount("db:/db").digests.values()


def test_small_mounts_keep_the_digests_of_earlier_releases():
    assert find().job_inputs == {"migrate": {"f1b4a02866c6": None}}
    assert (find_mount().is_plain, find_mount(ROOT).is_plain, find(ROOT).job_inputs) == (True, False, {"migrate": {}})


def test_a_mount_gets_another_key_once_a_server_can_write_to_it():
    assert find_mount("db:/db:ro").key == find_mount("db:/db:ro", "db:/db:ro").key
    assert find_mount("db:/db:ro").key != find_mount("db:/db:ro", "db:/db").key


def test_the_engine_tells_when_jobs_have_run(host, monkeypatch):
    def describe_run(service):
        began_s = changed_ms / 1_000 + (-1 if service == "assets" else -10)
        created, started, ended = [datetime.fromtimestamp(began_s + age_s, UTC).isoformat() for age_s in (0, 2, 3)]
        return {"Created": created, "State": {"StartedAt": started, "FinishedAt": ended}}

    rows = [{"Id": name, "Labels": {f"{job_inputs.LABEL}service": f"shop_{name}"}} for name in ("migrate", "assets")]
    engine = SimpleNamespace(list_containers=lambda _: rows, inspect_container=describe_run)
    monkeypatch.setattr(job_inputs, "LocalEngine", lambda _: engine)
    host.socket, changed_ms = "engine", find_newest_change_ms("db/migrations/1.sql")
    assets = {"image": "tool", "volumes": mounts(".:/app"), "deploy": {"mode": "replicated-job"}}

    files = find(".:/app", others={"assets": assets}).job_files["migrate"]
    assert files.ended_ms == pytest.approx(changed_ms - 7_000, abs=1)
    assert set(files.mounts[0].digests.values()) == {0}  # The other job has written them.
    assert changed_ms in find_mount(".:/app").digests.values()


def test_mounts_from_another_service_count_too():
    files = {"image": "files", "volumes": mounts("db:/db:ro")}
    assert is_noticed(lambda: write("db/2.sql"), None, others={"files": files}, volumes_from=["files"])


def test_another_machine_cannot_compare_files(host):
    host.is_here = False
    assert (find().job_files, find().unread_inputs) == ({}, ("migrate",))


def test_a_service_that_nobody_awaits_is_left_alone():
    assert not find(depends_on=[]).job_files


def test_so_is_one_that_keeps_running():
    assert not find(depends_on=["migrate"], deployed={"migrate": {"running": 1}}).job_files
