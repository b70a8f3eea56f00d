"""Zeros in a log file, as after a power cut, make Docker stop reading without an error."""

import subprocess
from pathlib import Path

import pytest
from engine_case import ended, engine_socket, wanted

from raftyard.actors.messages import ReadOutput
from raftyard.actors.runtimes.interface import OutputSources

pytestmark = [pytest.mark.engines, pytest.mark.image_store, pytest.mark.release("long-engine-tests")]


@pytest.mark.parametrize("containers", ["docker"], indirect=True)
def test_the_lines_after_zeros_are_shown_and_the_gap_is_reported(containers):
    id = containers.create(wanted(1, "seq", "6", kind="container", image="busybox:1"))
    replica = ended(containers, id)
    command = ["docker", "--host", engine_socket("docker"), "inspect", "--format", "{{.LogPath}}", id]
    file = Path(subprocess.check_output(command, text=True).strip())
    rows = file.read_bytes().splitlines(keepends=True)
    rows[2] = bytes(len(rows[2]))  # Without its line break, the next line is unreadable, too.
    file.write_bytes(b"".join(rows))

    asked = ReadOutput(ref=1, reply_to="", cluster="0", service="shop_web")
    page = containers.begin_reading(1, asked, OutputSources(present=(replica,)))

    assert [line["text"] for line in page["lines"]] == ["1", "2", "5", "6"]
    [omission] = page["omitted"]
    assert omission.startswith("the log file of shop_web.1 is damaged")
