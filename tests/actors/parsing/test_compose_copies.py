"""`x-raftyard: {copies: 2}` in Compose files."""

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.writer import compose_file
from raftyard.actors.parsing.errors import InvalidCall

LINE = {"x-raftyard": {"copies": 2}}
DATABASE = {"image": "postgres:17", "volumes": ["pg:/var/lib/postgresql/data"], "x-raftyard": {"standbys": 2}}


def shop(volume=None, **web):
    return {"services": {"web": {"image": "web", "volumes": ["data:/data"]} | web}, "volumes": {"data": volume}}


def refusal(document):
    with pytest.raises(InvalidCall) as refused:
        read_stack("shop", document)
    return refused.value


def test_all_services_get_the_setting_except_databases_with_standbys_and_an_export_keeps_it():
    document = {"services": shop()["services"] | {"db": DATABASE, "cache": {"image": "cache"}}} | LINE
    specs = dict(read_stack("shop", document).services)
    assert {name: spec.copies for name, spec in specs.items()} == {"shop_web": 2, "shop_db": 1, "shop_cache": 2}
    assert dict(read_stack("shop", compose_file("shop", specs)).services) == specs


def test_the_number_can_come_from_a_variable():
    text = "x-raftyard:\n  copies: ${COPIES}\nservices: {web: {image: web}}"
    assert read_stack("shop", text, {"COPIES": "3"}).services[0][1].copies == 3


@pytest.mark.parametrize("value", [True, False, 0, 7, -1, 2.0, "two", "", None, {"count": 2}, [2]])
def test_other_values_are_refused_with_an_example(value):
    error = refusal(shop() | {"x-raftyard": {"copies": value}})
    assert error.path == "$.x-raftyard.copies"
    assert "`copies: 2`" in error.hint


MISPLACED = {
    "$.copies": shop() | {"x-raftyard": None, "copies": 2},
    "$.x-raftyard": shop() | {"x-raftyard": "copies:2"},
    "$.services.web.copies": shop(copies=2),
    "$.services.web.deploy.copies": shop(deploy={"copies": 2}),
    "$.services.web.x-raftyard.copies": shop(**LINE),
    "$.services.web.volumes[0].x-raftyard.copies": shop(volumes=[{"source": "data", "target": "/data"} | LINE]),
    "$.volumes.data.x-raftyard.copies": shop(LINE),
    "$.volumes.x-raftyard.copies": shop() | {"volumes": LINE},
}


@pytest.mark.parametrize("path", MISPLACED)
def test_the_setting_is_never_ignored_in_a_wrong_place(path):
    error = refusal(MISPLACED[path])
    assert error.path == path
    assert "`x-raftyard: {copies: 2}` at the top level" in error.hint


def test_misspellings_get_a_suggestion():
    assert "copies" in refusal(shop() | {"x-raftyard": {"copy": 2}}).hint
    assert "x-raftyard" in refusal(shop() | {"x-raftjard": {"copies": 2}}).hint


UNCOPIED = {
    "/srv/data, a writable path": shop(volumes=["/srv/data:/data"]),
    "the anonymous volume at /cache": shop(volumes=["/cache"]),
    "the external volume data": shop({"external": True}),
    "data, which has driver_opts": shop({"driver_opts": {"type": "ext4", "device": "/dev/sdb"}}),
    "data-{{.Task.Slot}}, whose name": shop({"name": "data-{{.Task.Slot}}"}),
    "data, because a global service": shop(deploy={"mode": "global"}),
    "data, which a process uses": shop(image=None, command="serve"),
}


@pytest.mark.parametrize("what", UNCOPIED)
def test_what_cannot_be_copied_is_refused_by_name(what):
    error = refusal(UNCOPIED[what] | LINE)
    assert error.path == "$.services.web.volumes[0]"
    assert error.message.startswith(f"copies cannot include {what}")


@pytest.mark.parametrize(
    "document",
    [
        shop({"external": True, "x-raftyard": {"anywhere": True}}),
        shop({"driver_opts": {"type": "nfs", "device": ":/data"}}),
        shop({"driver_opts": {"type": "tmpfs", "device": "tmpfs"}}),
        shop(volumes=["/srv/settings:/settings:ro", "/etc/localtime:/etc/localtime"], deploy={"mode": "global"}),
    ],
)
def test_mounts_without_data_of_one_host_are_accepted(document):
    assert read_stack("shop", document | LINE).services[0][1].copies == 2
