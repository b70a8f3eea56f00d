"""The options of all deployments."""

import click

from ...option_groups import group_options
from ..options import IMPORT_IMAGE

with_send = click.option(
    "--send", multiple=True, metavar="PATH", help="Send this mounted directory of settings with every deployment."
)
with_deployment_options = group_options(
    click.option("--dry-run", "is_dry_run", is_flag=True, help="Only show what would change."),
    with_send,
    click.option(
        "--version",
        type=click.IntRange(min=0),
        help="Fail unless the stack has this version (0 = it does not exist).",
    ),
    click.option(
        "--import-data", is_flag=True, help="First copy mounted directories that contain data to new volumes."
    ),
    click.option(
        "--import-image",
        default=IMPORT_IMAGE,
        show_default=True,
        metavar="IMAGE",
        help="Image for --import-data; it needs tar.",
    ),
    click.option("--no-backup", "skips_backup", is_flag=True, help="Do not back up volumes before the release."),
    click.option(
        "--no-check", "skips_checks", is_flag=True, help="Do not check responses in this release. Crashes still count."
    ),
    click.option("-y", "--yes", "is_agreed", is_flag=True, help="Answer yes to all questions."),
)
"""Adds the options that `up` and `stack deploy` share. All but `is_dry_run` are fields of `Deployment`."""
