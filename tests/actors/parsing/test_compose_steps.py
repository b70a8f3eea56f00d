"""How `pre_start` and top-level `jobs` are read."""

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.writer import compose_file
from raftyard.actors.parsing.errors import InvalidCall


def read(web, **top):
    return read_stack("shop", {"services": {"web": {"image": "shop"} | web, "db": {"image": "db"}}} | top)


def test_a_step_inherits_the_container_of_its_service_but_not_its_clients():
    web = {
        "user": "1000",
        "environment": {"A": "1", "B": "1"},
        "volumes": ["data:/data"],
        "ports": ["80:80"],
        "scale": 3,
        "networks": {"default": {"aliases": ["www"]}},
        "labels": ["traefik.http.routers.web.rule=Host(`shop.test`)"],
        "depends_on": {"db": {"condition": "service_healthy"}},
        "pre_start": [{"command": "migrate up"}, {"image": "busybox", "user": "root", "environment": ["B=2"]}],
    }
    backup = {"to": "/backups", "password": "secret", "before": "sync"}
    specs = dict(read(web, volumes={"data": {"x-raftyard": {"backup": backup}}}).services)

    first, second = specs["shop_web-pre_start-0"], specs["shop_web-pre_start-1"]
    assert (first.image, first.command, first.user, first.replicas) == ("shop", ("migrate", "up"), "1000", 1)
    assert (second.image, second.user, second.env) == ("busybox", "root", {"A": "1", "B": "2"})
    assert second.volumes == specs["shop_web"].volumes
    assert second.depends_on == {"shop_db": "healthy", "shop_web-pre_start-0": "completed"}
    assert not (first.ports or first.domains or first.backups or "www" in repr(first.networks))


def test_steps_survive_the_document_that_is_written_from_specs():
    specs = dict(read({"pre_start": [{"image": "tool"}], "volumes": ["data:/data"]}, volumes={"data": {}}).services)
    assert dict(read_stack("shop", compose_file("shop", specs)).services) == specs


@pytest.mark.parametrize(
    ("step", "web", "message"),
    [
        ({"per_replica": True}, {}, "per_replica is not supported"),
        ({"ports": [80]}, {}, "unknown key ports"),
        ({"volumes": ["/srv:/srv"]}, {}, "only this step mounts /srv"),
        ({}, {"volumes": ["/cache"]}, "cannot share the volume at /cache"),
        ({}, {"deploy": {"mode": "global"}}, "cannot have pre_start"),
        ("migrate", {}, "expected an object"),
    ],
)
def test_what_a_step_cannot_do_is_refused_by_name(step, web, message):
    with pytest.raises(InvalidCall, match=message) as refusal:
        read(web | {"pre_start": [step]})
    assert refusal.value.path.startswith("$.services.web.pre_start")


def test_jobs_are_listed_with_their_equivalent_and_nothing_may_depend_on_them():
    jobs = {"wipe": {"triggers": {"manual": True}}, "report": {"triggers": {"schedule": ["0 * * * *"]}}}
    stack = read({}, jobs=jobs)
    notes = dict(stack.ignored)
    assert [name for name, _ in stack.services] == ["shop_web", "shop_db"]
    assert "raftyard run" in notes["$.jobs.wipe"] and "mode: cron" in notes["$.jobs.report"]
    for dependency in (["wipe"], {"wipe": {"required": False}}):
        with pytest.raises(InvalidCall, match="web depends on the job wipe"):
            read({"depends_on": dependency}, jobs=jobs)
