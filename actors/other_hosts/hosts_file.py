"""hosts.json in the data directory: the identity of this host, and the other hosts as last known."""

from pathlib import Path

import msgspec

from ..protocol.specs import NodeSpec
from ..state.nodes.hosts import Hosts
from ..storage.checked_file import broken, read_checked, write_checked
lazy from ..storage.encryption import Cipher

NAME = "hosts.json"


class HostsFile(msgspec.Struct, frozen=True, kw_only=True):
    """`id` and `key` (private) belong to this host. `elsewhere` contains the nodes on other hosts, by cluster."""

    id: str
    key: str
    hosts: Hosts
    elsewhere: dict[str, tuple[NodeSpec, ...]] = {}
    begun: tuple[str, ...] = ()
    """Clusters whose nodes have run on this host."""
    has_left: bool = False
    """This host has left its cluster, so the data is no longer used."""
    former: tuple[str, ...] = ()
    """The addresses that this host had before, the newest first."""
    keys: tuple[str, ...] = ()
    """The public keys of all hosts that this cluster has had, as far as known here. Empty in older files."""
    detours: dict[str, str] = {}
    """See `other_hosts/routes.py`."""


def read(folder: Path, cipher: Cipher | None = None) -> HostsFile | None:
    """Read the file, or return None if this data does not belong to a cluster on several hosts. Raises StorageBroken or
    StorageDamaged."""
    try:
        return read_checked(
            folder / NAME,
            "host",
            HostsFile,
            if_newer="start the version that wrote it",
            if_damaged="remove this host from the cluster, and join again with an empty directory",
            cipher=cipher,
        )
    except FileNotFoundError:
        return None


def write(folder: Path, host: HostsFile, cipher: Cipher | None = None) -> None:
    """Replace the file. With a `cipher`, it is encrypted: its keys and secrets give access to the other hosts. Raises
    StorageBroken."""
    with broken(f"{folder / NAME} could not be written"):
        write_checked(folder / NAME, "host", host, cipher)
