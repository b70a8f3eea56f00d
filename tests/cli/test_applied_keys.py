"""The first `up` after an upgrade from 0.9 names the keys that take effect. No other `up` mentions an applied key."""

import pytest
from project_in_place import project as project

pytestmark = pytest.mark.slow

QUICK = {"deploy": {"update_config": {"monitor": "10ms"}}}
TUNED = QUICK | {
    "cpu_shares": 512,
    "pull_policy": "daily",
    "networks": {"default": {"gw_priority": 1}},
    "volumes": ["data:/data:nocopy"],
}


def test_the_first_up_names_the_keys_that_were_ignored(project):
    project.write(web=QUICK | {"volumes": ["data:/data"]}, worker=QUICK)
    project.run("up")
    project.client.ask("PUT", "stacks/shop/notes", {"digests": []})  # As 0.9 has left the stack.
    project.write(web=TUNED, worker=QUICK)

    said = " ".join(project.run("up").stderr.split())

    assert said.endswith(
        "these keys now take effect, so the containers that use them are replaced: services.web.cpu_shares, "
        "services.web.pull_policy, services.web.volumes[/data].volume.nocopy, services.web.networks.default.gw_priority"
    )
    assert project.run("up").stderr == ""


def test_a_key_that_is_added_later_is_not_mentioned(project):
    project.write(web=QUICK | {"volumes": ["data:/data"]})
    project.run("up")
    project.write(web=TUNED)

    assert project.run("up").stderr == ""
    assert project.spec("web")["engine_options"]["cpu_shares"] == 512


def test_a_message_names_the_whole_path_and_the_reason(project):
    project.write(web=QUICK | {"volumes": ["data:/data", "logs:/logs:U"]})

    said = " ".join(project.run("up").stderr.split())

    assert "compose.yaml: services.web.volumes[1] is mounted without the unknown option U" in said
