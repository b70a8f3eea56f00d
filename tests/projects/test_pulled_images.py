"""A service with `image` and `build` is not built while it runs a pulled image."""

from types import SimpleNamespace

import pytest

from raftyard.projects.images.running import keep_pulled_images

PULLED = {"pinned_image": "hub.test/app@sha256:1", "spec": {}}


@pytest.mark.parametrize(
    ("deployed", "has_pulled", "settings", "is_built"),
    [
        pytest.param(None, False, {}, True, id="first deployment"),
        pytest.param(None, True, {}, False, id="takeover"),
        pytest.param(PULLED, False, {}, False, id="from another machine"),
        pytest.param(PULLED, True, {"pull_policy": "build"}, True, id="the file asks for builds"),
        pytest.param(PULLED | {"spec": {"force_update": 7}}, False, {}, True, id="a build that was pushed"),
        pytest.param({"pinned_image": "sha256:1", "spec": {}}, True, {}, True, id="runs a build"),
    ],
)
def test_only_a_pulled_image_prevents_the_build_and_the_user_is_told(deployed, has_pulled, settings, is_built):
    web, notes = {"image": "hub.test/app", "build": "."} | settings, []
    machine = SimpleNamespace(has_pulled=lambda _: has_pulled)
    keep_pulled_images(machine, {"services": {"web": web}}, "shop", {"web": deployed} if deployed else {}, notes.append)
    assert ("build" in web, "--build" in "".join(notes)) == (is_built, not is_built)
