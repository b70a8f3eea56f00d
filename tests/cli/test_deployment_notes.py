"""The addresses that a deployment prints work on the machine where the command runs."""

import pytest
from problem_examples import note

from raftyard.actors.problems.deployments import notes_on
from raftyard.actors.state.specs.service import HostPort, ServiceSpec
from raftyard.cli.output.deployment_notes import seen_from_here


@pytest.mark.parametrize(
    ("published_at", "url", "sentence"),
    [
        ("0.0.0.0", "http://localhost:8000", "web is published at localhost:8080, also from other machines."),
        ("0.0.0.0", "https://shop.example.com:8000", "web is published at shop.example.com:8080."),
        ("::", "https://[2001:db8::1]:8000", "web is published at [2001:db8::1]:8080."),
        ("2001:db8::2", "https://10.0.0.1:8000", "web is published at [2001:db8::2]:8080."),
        ("127.0.0.1", "https://10.0.0.1:8000", "web is published at port 8080, but only on 10.0.0.1 itself."),
        ("127.0.0.2", "http://127.0.0.1:8000", "web is published at 127.0.0.2:8080, on this machine only."),
    ],
)
def test_localhost_is_only_printed_on_the_machine_of_the_server(published_at, url, sentence):
    assert seen_from_here(note(published_at=published_at), url)["sentence"] == sentence


@pytest.mark.parametrize(
    ("host_ip", "published_at", "helps"), [("", "::1", True), ("127.0.0.1", "0.0.0.0", False), ("::1", "::1", False)]
)
def test_publish_host_is_only_advised_where_it_helps(host_ip, published_at, helps):
    spec = ServiceSpec(image="web", ports=(HostPort(published=8080, host_ip=host_ip),))
    (found,) = notes_on([("web", spec)], ("container",), published_at, ())
    assert ("PUBLISH_HOST" in found["reason"]) == helps
