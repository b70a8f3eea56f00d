"""An unchanged deployment asks again for the failed certificates of its own stack."""

import pytest
from engine_yard import EngineYard
from published_domains import NoIssuer

from raftyard.actors.ingress.domains.issuer import Obtained
from raftyard.actors.ingress.domains.publisher import Websites
from raftyard.actors.ingress.domains.web_server import SimulatedWebServer
from raftyard.actors.ingress.ports.proxy_interface import SimulatedProxy
from raftyard.actors.requests import ChangeStack

pytestmark = pytest.mark.slow


class RefusingIssuer(NoIssuer):
    port = 8402

    def __init__(self):
        self.retried = []

    def obtain(self, domains, *_):
        return Obtained(problems=dict.fromkeys(domains, "NXDOMAIN"))

    def retry(self, domains):
        self.retried += domains


def test_only_the_deployed_stack_is_retried():
    issuer = RefusingIssuer()
    websites = Websites(server=SimulatedWebServer(), issuer=issuer)
    with EngineYard(nodes=1, proxy=SimulatedProxy(), websites=websites) as yard:
        for stack in ("shop", "blog", "shop"):
            web = {"image": "web", "x-raftyard": {"domains": [f"{stack}.example.com"]}}
            yard.ask(ChangeStack(stack=stack, body={"services": {"web": web}}))
            yard.run(3)
        assert issuer.retried == ["shop.example.com"]
