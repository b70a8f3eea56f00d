"""Commands that use the user's own container engine."""

import click.testing

from raftyard.cli import main


def test_an_invalid_setting_is_named(tmp_path):
    settings = {"ALLOW_INSECURE_ENGINES": "on", "DOCKER_HOST": f"unix://{tmp_path}/docker.sock"}
    ran = click.testing.CliRunner().invoke(main, ["replicas", "list"], env=settings)
    assert ran.exit_code == 2
    assert "ALLOW_INSECURE_ENGINES=on: expected 1 or 0" in ran.stderr
