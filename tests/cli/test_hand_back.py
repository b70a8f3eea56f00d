"""`raftyard uninstall` leaves anonymous volumes where Docker Compose finds them."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from raftyard.actors.projects.server_host import ServerHost
from raftyard.cli.errors import Failed
from raftyard.cli.install import hand_back
from raftyard.cli.stacks import removal

OWN = {"raftyard.home": "home", "raftyard.cluster": "0"}


def slot_volume(service: str, **labels: str) -> dict:
    slot = {"raftyard.service": service, "raftyard.number": "1", "raftyard.slot": "1", "raftyard.slot-volume": "/data"}
    return {"Name": f"{service}.1", "Labels": OWN | slot | labels}


@pytest.fixture
def placeholders(monkeypatch: pytest.MonkeyPatch) -> list[tuple]:
    """shop_db has a container and data from Compose, shop_cache is stopped, and the stack blog was removed earlier."""
    volumes = [slot_volume("shop_db", **{"raftyard.adopts": "abc"}), slot_volume("shop_cache"), slot_volume("blog_db")]
    engine = SimpleNamespace(
        host=ServerHost(installation="home"),
        docker=nullcontext,
        select_own=list,
        list_volumes=lambda _: volumes,
        list_containers=lambda _: [{"Labels": OWN | {"raftyard.stack": "shop", "raftyard.service": "shop_db"}}],
        list_compose_containers=lambda _="": [],
    )
    created: list[tuple] = []
    monkeypatch.setattr(hand_back, "_find_engine", lambda: engine)
    monkeypatch.setattr(removal, "_create_placeholder", lambda _, *placeholder: created.append(placeholder))
    return created


@pytest.mark.parametrize(
    ("stacks", "deletes_data", "volumes"),
    [
        ({"shop": ["shop_db", "shop_cache"]}, False, ["shop_cache.1", "abc"]),
        ({"shop": ["shop_db", "shop_cache"]}, True, ["abc"]),
        (None, False, ["abc"]),
    ],
    ids=["usual", "--delete-data", "without a server"],
)
def test_the_volumes_of_deployed_stacks_are_handed_back(placeholders, stacks, deletes_data, volumes) -> None:
    assert hand_back.hand_back_stacks(stacks, deletes_data=deletes_data)
    assert [mounts["/data"] for *_, mounts in placeholders] == volumes


def test_a_silent_engine_is_reported_and_does_not_prevent_the_removal(monkeypatch, capsys) -> None:
    def fail() -> None:
        raise Failed("the container engine does not answer")

    monkeypatch.setattr(hand_back, "_find_engine", fail)
    assert not hand_back.hand_back_stacks(None, deletes_data=True)
    assert "Docker Compose would start without them" in capsys.readouterr().err
