"""`up --rollback-on-failure`: undoes the release of a deployment that has failed."""

import sys
from contextlib import redirect_stdout, suppress

import click

from raftyard.actors.errors import RaftyardError
from raftyard.api.client import Client
lazy from raftyard.actors.responses import StackDetail

from ..errors import Failed, failed_by
from .deployment_request import Deployment
from .rollbacks import RollbackOptions, roll_back_whole_stack


def undo_failed_release(client: Client, deployment: Deployment, deployed: StackDetail) -> None:
    """Roll back what a deployment has changed, and wait for the rollback. The server refuses if the deployment has made
    no release, or if a newer release exists. Raises Failed, but never Exit, because the deployment has failed whatever
    happens here."""
    options = RollbackOptions(deployment.timeout_s, is_agreed=deployment.is_agreed, undo=deployed["log_index"])
    # With --json, standard output only has the deployment.
    output = sys.stderr if deployment.is_json else sys.stdout
    try:
        with redirect_stdout(output), suppress(click.exceptions.Exit):
            roll_back_whole_stack(client, deployment.name, None, options)
    except RaftyardError as error:
        raise Failed(f"--rollback-on-failure: {failed_by(error).message}") from None
    except Failed as refusal:
        raise Failed(f"--rollback-on-failure: {refusal.message}") from None
