"""Images are only built for clusters that run containers."""

import pytest

from raftyard.actors.errors import NotPermitted
from raftyard.api.calling import polling
from raftyard.projects import build as compose_build
from raftyard.projects.images.delivery import DeliveryOptions, ImageDelivery


class StartingServer:
    """Its first node is down. The second one reports these runtimes, one after the other."""

    def __init__(self, *reports: list[str], is_simulated: bool) -> None:
        self.reports, self.is_simulated = list(reports), is_simulated

    def ask(self, method, path, **query):
        if path == "nodes/second":
            return {"runtimes": runtimes} if (runtimes := self.reports.pop(0)) else {}
        nodes = [{"address": "first", "accessible": False}, {"address": "second", "accessible": True}]
        return {"nodes": {"results": nodes}, "stats": {"is_simulated": self.is_simulated}}[path]


class ForDeployers(StartingServer):
    """To a token that may only deploy."""

    def ask(self, method, path, **query):
        raise NotPermitted("token ci needs the right read")


@pytest.mark.parametrize(
    ("server", "built"),
    [
        (StartingServer([], ["container"], is_simulated=False), [("web",)]),
        (StartingServer([], ["process"], is_simulated=False), []),
        (StartingServer([], is_simulated=True), []),
        (ForDeployers(is_simulated=False), [("web",)]),
    ],
)
def test_images_are_built_unless_the_server_turns_out_to_run_no_containers(server, built, monkeypatch):
    builds = []
    monkeypatch.setattr(compose_build, "_build", lambda *arguments: builds.append(arguments[-2]))
    monkeypatch.setattr(compose_build, "_use_local_image", lambda *_: True)
    monkeypatch.setattr(ImageDelivery, "platform", "")
    monkeypatch.setattr(polling.time, "sleep", lambda _: None)

    document = {"services": {"web": {"build": "."}}}
    compose_build.prepare_images(server, None, document, "shop", {}, DeliveryOptions(), build=True)

    assert (builds, server.reports) == (built, [])
