"""Which mounted files `up` compares to decide whether a job runs again."""

from __future__ import annotations

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftyard.actors.parsing.compose.like_compose import FINDINGS, read_findings
from raftyard.actors.projects.loader import Loaded
from raftyard.actors.projects.sources import Sources
from raftyard.projects import job_inputs
from raftyard.projects.service_choice import ALL_SERVICES

AWAITED = {"migrate": {"condition": "service_completed_successfully"}}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(job_inputs, "describe_host", lambda _: SimpleNamespace(is_here=True))
    Path("compose.yaml").touch()
    Path("db/migrations").mkdir(parents=True)
    Path("db/migrations/1.sql").write_text("orders")


def find(job="db:/db:ro", web=None, depends_on=AWAITED):
    def mounts(text):
        return [f"{Path.cwd()}/{text}".replace("/.:", ":")] if text else []

    services = {
        "migrate": {"image": "tool", "volumes": mounts(job)},
        "web": {"image": "web", "volumes": mounts(web), "depends_on": depends_on},
    }
    document = {"services": services}
    job_inputs.note_job_inputs(None, Sources(), "shop", Loaded(document=document), ALL_SERVICES)
    findings = read_findings(document)
    assert bool(findings.job_inputs or findings.unread_inputs) == (FINDINGS in document)
    return findings


@pytest.mark.parametrize("mount", ["db:/db:ro", "db:/db"])
@pytest.mark.parametrize("depends_on", [AWAITED, ["migrate"]], ids=["awaited", "short"])
def test_contents_and_names_count_but_times_do_not(mount, depends_on):
    def list_digests():
        return set(find(mount, depends_on=depends_on).job_inputs["migrate"])

    file, before = Path("db/migrations/1.sql"), list_digests()
    os.utime(file, (0, 0))
    assert list_digests() == before
    for change in (lambda: file.write_text("orderz"), file.with_name("2.sql").touch, file.unlink):
        change()
        assert list_digests() - before
        before = list_digests()


def test_only_files_that_a_job_may_have_written_have_times():
    assert [*find("db:/db:ro").job_inputs["migrate"].values()] == [None]
    assert None not in find("db:/db").job_inputs["migrate"].values()


@pytest.mark.parametrize(
    ("job", "web"), [(".:/app:ro", None), ("db:/db:ro", "db/migrations:/m"), ("db/migrations:/m:ro", "db:/db")]
)
def test_the_root_and_what_servers_write_are_not_compared(job, web):
    findings = find(job, web)
    assert (findings.job_inputs, findings.unread_inputs) == ({}, ("migrate",))


@pytest.mark.parametrize("limit", ["MAX_INPUTS", "MAX_BYTES"])
def test_a_large_directory_is_not_read(monkeypatch, limit):
    monkeypatch.setattr(job_inputs, limit, 2)
    monkeypatch.delattr(job_inputs, "_read_content")
    assert find().unread_inputs == ("migrate",)


def test_a_service_that_nobody_awaits_is_left_alone():
    assert not find(depends_on=[]).job_inputs
