"""The options of commands that start a server or use its data. They may also precede the name of the command."""

from pathlib import Path

import click

from .option_groups import group_options
lazy from .errors import Invalid

_data = click.option(
    "--data",
    type=click.Path(file_okay=False, path_type=Path),
    help="Data directory [default: DATA_DIR, or data].",
)
with_data = group_options(
    _data, click.option("--ephemeral", is_flag=True, help="Keep data in memory only; it is lost on exit.")
)
with_stored_data = group_options(_data, click.option("--ephemeral", is_flag=True, hidden=True))
"""The data options for commands that need data on disk. `--ephemeral` is accepted but hidden, so that they can explain
why it does not work."""
with_clock = click.option(
    "--clock",
    metavar="CLOCK",
    help="live, or virtual: simulated time, which the dashboard can pause, speed up and rewind "
    "[default: CLOCK, or live].",
)
without_clock = click.option("--clock", hidden=True)
"""A hidden `--clock` for multi-host commands, so that they can explain that several hosts cannot use simulated time."""
with_settings = group_options(
    click.option("--port", metavar="PORT", help="Port of the API and the dashboard [default: PORT, or 8000]."),
    click.option(
        "--runtime",
        metavar="KIND",
        help="How replicas run: simulated, container, process, or container,process [default: RUNTIME, or simulated].",
    ),
    click.option(
        "--engines",
        metavar="NODE=URL,...",
        help="Use container engines on other hosts, such as node_3=ssh://user@host [default: ENGINES].",
    ),
    click.option(
        "--capacity",
        metavar="SLOTS",
        help="Slots of each node, or auto: nodes share this host's processors and memory [default: CAPACITY, or 100].",
    ),
    click.option(
        "--page",
        metavar="MODE",
        help="The dashboard: full, read-only (it shows curl commands instead of running them), or off "
        "[default: PAGE, or full; with real replicas, read-only for other machines without HTTPS].",
    ),
)
with_processes = click.option(
    "--processes", is_flag=True, help="Run each node in a separate process, with its data in DATA_DIR/host-N."
)


def read_data_options(data: Path | None, ephemeral: bool) -> tuple[Path | None, bool]:
    """Return the values of --data and --ephemeral, whether they were given after the command or before it, where they
    belong to the group."""
    before = click.get_current_context().find_root().params
    first = before.get("data")
    if data is not None and first is not None and data != first:
        raise Invalid(f"--data is given twice, as {first} and as {data}; specify only one directory")
    return data or first, ephemeral or bool(before.get("ephemeral"))
