"""A client with many commands in flight, while connections are cut and the leader's process is killed."""

import asyncio
from itertools import count
from pathlib import Path

import pytest
from member_processes import SECRET, RunningMember, run_members
from waiting import PATIENCE_S, until

from raftyard.actors import ReplicatedClient

pytestmark = pytest.mark.slow
COMMANDS, IN_FLIGHT = 6_000, 256
CUTS_AT, KILL_AT = (1_000, 2_000, 4_500), 3_000


async def send_numbers(client: ReplicatedClient, members: dict[str, RunningMember]) -> dict[int, int]:
    """Send the numbers in order, cause the faults in between, and return the position that each was answered with."""
    numbers = count()
    positions = {}

    async def send_in_turn() -> None:
        while (number := next(numbers)) < COMMANDS:
            if number in CUTS_AT:
                for member in members.values():
                    member.relay.cut_connections()
            if number == KILL_AT:
                members[until(client.leader)].process.kill()
            positions[number] = await client.call_async(number, PATIENCE_S)

    await asyncio.gather(*[send_in_turn() for _ in range(IN_FLIGHT)])
    return positions


def test_no_command_is_lost_repeated_or_reordered_by_cuts_and_a_killed_leader(tmp_path: Path) -> None:
    with run_members(tmp_path) as members, ReplicatedClient("app", list(members), secret=SECRET) as client:
        positions = asyncio.run(send_numbers(client, members))

        assert positions == {number: number for number in range(COMMANDS)}
        survivors = [address for address, member in members.items() if member.process.poll() is None]
        assert len(survivors) == 2
        for address in survivors:
            assert client.read(timeout_s=PATIENCE_S, member=address) == list(range(COMMANDS))
