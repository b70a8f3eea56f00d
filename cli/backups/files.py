"""`raftyard backup` and `raftyard restore`: the cluster's state as a single file, and back into an empty directory.

The storage of each node is copied separately while the program runs, so the copies are from slightly different
moments. Restored as they are, they could contradict each other: a node could vote twice in a term that another copy
already contains. A backup therefore contains one log per cluster, the most up-to-date one (§3.6.1), which has every
entry that was committed before the backup started. A restore gives it to all members, in a term in which none of them
can have voted.
"""

import sqlite3
import zipfile
import zlib
from datetime import UTC, datetime
from pathlib import Path
from shlex import quote
from tempfile import TemporaryDirectory

import msgspec

from raftyard.actors.errors import RaftyardError
from raftyard.actors.other_hosts import hosts_file
from raftyard.actors.other_hosts.hosts_file import HostsFile
from raftyard.actors.problems.words import counted
from raftyard.actors.raft.core import Restored
from raftyard.actors.raft.events import HardState
from raftyard.actors.raft.membership import Membership, member_id, name_of
from raftyard.actors.storage.base import StorageBroken, membership_before
from raftyard.actors.storage.durable_files import make_folder, replacing
from raftyard.actors.storage.folder import ClusterFolder, DataFolder, HomeFile, new_life, node_file
from raftyard.actors.storage.sqlite import SqliteStorage, copy_storage
from raftyard.api.calling.http_client import NoServer
from raftyard.build import build_version
from raftyard.server import plain_http
from raftyard.server.installed_settings import settings_of_installed_server
lazy from raftyard.actors.storage.encryption import Cipher

from ..client.connection import connect
from ..errors import Failed
from .hosts import Copy, copy_clusters, in_one_process
from .installed_data import is_installed_data

FORMAT = 3
"""The format of the backup file. Newer formats are rejected. Format 1 identified members only by their names. Format 3
is written for clusters on several hosts; other clusters still use format 2."""
ENCRYPTED_FORMAT = 4
"""The logs are compressed and encrypted."""


class CannotCopy(Failed):
    """Why nothing was copied, in one line that says what to do."""


class _Contents(msgspec.Struct, frozen=True, kw_only=True):
    """The file contents.json, which describes a backup. The log of each cluster is in NUMBER.log, where NUMBER is the
    cluster's position in `clusters`."""

    format: int
    raftyard: str
    made_at: str
    clusters: tuple[HomeFile, ...] = ()
    key: str = ""
    """The ID of the key with which the logs are encrypted."""
    had_hosts: bool = False
    """Whether the clusters were on several hosts. Only encrypted backups need this field; in the others, `format`
    tells."""
    is_https_only: bool = False
    """Whether other machines had to use HTTPS. False in backups from versions that did not have this setting."""


class _Format(msgspec.Struct, frozen=True, kw_only=True):
    format: int
    raftyard: str = "unknown"


def backup(folder: Path, file: Path, cipher: Cipher | None = None) -> str:
    """Copy a data directory, which may be in use, to a file, which is encrypted if there is a `cipher`. Returns the
    message for the user. Raises CannotCopy."""
    found = DataFolder(folder, cipher).clusters()
    if not found:
        raise CannotCopy(f"{folder} contains no clusters; specify the data directory with --data or DATA_DIR")
    try:
        host = hosts_file.read(folder, cipher)
    except StorageBroken as error:
        raise CannotCopy(f"no backup was made: {error}") from None
    if file.exists():
        raise CannotCopy(f"{file} already exists and is not overwritten; choose another name")
    if not file.absolute().parent.is_dir():
        raise CannotCopy(f"there is no directory {file.parent}; create it, or choose another one")
    try:
        notes: list[str] = []
        if host is not None and any(host.elsewhere.values()):
            copies = _copy_hosts(host, folder)
        else:
            # Cluster 0 last, so that the list of clusters in its log is never older than their copies.
            ordered = sorted(found, key=lambda cluster: cluster.path.name == "0")
            copies = [read_cluster(cluster, notes, cipher) for cluster in ordered]
        _write(file, copies, 2 if host is None else FORMAT, cipher, is_https_only=plain_http.is_https_only(folder))
    except (OSError, sqlite3.Error, StorageBroken) as error:
        raise CannotCopy(f"no backup was made: {error}") from error
    entries = sum(len(log.terms) or log.first_index - 1 for _, log in copies)
    advice = f"restore it with: raftyard restore {quote(str(file))}"
    said = f"{file}: {counted(len(copies), 'cluster')}, {entries} entries; {advice}"
    if cipher is not None:
        said += f"\nit is encrypted, and cannot be restored without the key {cipher.id} in KEY_FILE"
    return "\n".join((*notes, said))


def _copy_hosts(host: HostsFile, folder: Path) -> list[Copy]:
    """Copy the clusters through the server, which asks their leaders, because no host has the data of all clusters."""
    own = host.hosts.find(host.id)
    if own is None:
        raise CannotCopy("this host is no longer part of its cluster; make the backup on another host")
    try:
        client = connect(own.api, None)
        if is_installed_data(folder):
            client.token = settings_of_installed_server().get("TOKEN", client.token)
        return copy_clusters(client)
    except NoServer as error:
        raise CannotCopy(
            f"{error}; a backup of a cluster on several hosts needs the server: start it with raftyard serve, or make "
            "the backup on another host"
        ) from None
    except RaftyardError as error:
        raise CannotCopy(f"no backup was made: {error}; {error.hint}") from None


def read_cluster(folder: ClusterFolder, notes: list[str], cipher: Cipher | None) -> Copy:
    """Read a cluster's folder, and return the cluster with its most up-to-date log. For each node whose storage cannot
    be read, a note is appended to `notes`."""
    home = folder.read()
    if home.id:
        raise StorageBroken(
            f"the members of {home.spec.cluster} run in several processes, and this folder has only {home.id}; stop "
            "all of them, and copy the folder of each"
        )
    least = dict(home.counts)  # An older copy of a file lacks what its node has acknowledged since.
    logs: dict[str, Restored] = {}
    with TemporaryDirectory() as place:
        for node in home.made:
            copy = Path(place) / "copy.sqlite"
            storage = SqliteStorage(copy, home.spec.cluster, node, None, least=least.get(node, 0), cipher=cipher)
            try:
                copy_storage(node_file(folder.path, node), copy)
                log = storage.load()
                logs[log.member or node] = log
            except (StorageBroken, sqlite3.Error) as error:
                notes.append(f"skipped {node} of cluster {home.spec.cluster}: {error}")
            finally:
                storage.close()
                copy.unlink(missing_ok=True)
    # The nodes that could be read must be able to elect the one with this log. Then it contains all committed
    # entries.
    best = max(logs.values(), key=up_to_date, default=Restored.bootstrap())
    membership = _membership(best)
    if not membership.is_quorum(tuple(logs)):
        voters = dict.fromkeys((membership.voters + membership.outgoing) or home.made)
        unread = ", ".join(name_of(voter) for voter in voters if voter not in logs)
        raise StorageBroken(
            f"too few voters of cluster {home.spec.cluster} can be read to determine what was committed; "
            + "; ".join((f"repair enough of {unread} for a majority", *notes))
        )
    term = max(log.hard_state.term for log in logs.values()) + 1
    return home, msgspec.structs.replace(best, hard_state=HardState(term=term))


def up_to_date(log: Restored) -> tuple[int, int, bool]:
    """Return the sort key that orders logs by how up to date they are (§3.6.1): by the term of the last entry, then by
    its index.

    In a new cluster, all logs may be empty. The tie then goes to a log that names the voters, as only the logs of the
    first voters do.
    """
    last_term = log.terms[-1] if log.terms else log.base_term
    return (last_term, log.first_index + len(log.terms) - 1, bool(log.membership.voters))


def _write(
    file: Path, copies: list[Copy], format: int, cipher: Cipher | None = None, *, is_https_only: bool = False
) -> None:
    contents = _Contents(
        format=format if cipher is None else ENCRYPTED_FORMAT,
        raftyard=build_version(),
        made_at=datetime.now(UTC).isoformat(timespec="seconds"),
        clusters=tuple(home for home, _ in copies),
        key="" if cipher is None else cipher.id,
        had_hosts=format == FORMAT,
        is_https_only=is_https_only,
    )
    with replacing(file) as new, zipfile.ZipFile(new, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("contents.json", msgspec.json.encode(contents))
        for number, (_, log) in enumerate(copies):
            data = msgspec.msgpack.encode(log)
            if cipher is not None:
                data = cipher.encrypt(zlib.compress(data), str(number).encode())
            archive.writestr(f"{number}.log", data)


def restore(file: Path, folder: Path, cipher: Cipher | None = None) -> str:
    """Restore a backup into a directory without clusters. Returns the message for the user. Raises CannotCopy."""
    try:
        contents, copies = _read(file, cipher)
    except StorageBroken as error:
        raise CannotCopy(str(error)) from None
    had_hosts = contents.format == FORMAT or contents.had_hosts
    if had_hosts:
        copies = in_one_process(copies)
    write_clusters(copies, folder, cipher, is_https_only=contents.is_https_only)
    restored = f"{folder}: {counted(len(copies), 'cluster')} as of {contents.made_at}"
    groups = [home.spec.cluster for home, _ in copies]
    if "0" not in groups:
        return f"{restored}; open it in your program with the name {groups[0]} and data={str(folder)!r}"
    if not had_hosts:
        return f"{restored}; start it with: raftyard serve --data {quote(str(folder))}"
    nodes = ", ".join(node.name for node in copies[-1][0].nodes)
    return "\n".join(
        (
            f"{restored}, with all services, service calls and settings",
            f"nodes of cluster 0: {nodes}; each host that joins adds a new one",
            "the former hosts cannot take part; stop them, or they will continue as a separate cluster",
            f"start it with: raftyard init --data {quote(str(folder))}",
        )
    )


def write_clusters(copies: list[Copy], folder: Path, cipher: Cipher | None, *, is_https_only: bool) -> None:
    """Create the files of these clusters in a directory that has none. Raises CannotCopy."""
    data = DataFolder(folder, cipher)
    try:
        data.lock()
    except StorageBroken as error:
        raise CannotCopy(f"the backup was not restored: {error}") from error
    try:
        try:
            if data.clusters():
                raise CannotCopy(f"{folder} already contains clusters; specify an empty directory with --data")
            if is_https_only:
                plain_http.mark(folder)
            # Cluster 0 last: until it exists, this is not a data directory, and the server refuses to start with it.
            for home, log in copies:
                _put_back(data.cluster(home.spec.cluster), home, log)
        finally:
            data.unlock()
    except (OSError, StorageBroken) as error:
        raise CannotCopy(f"the backup was not restored: {error}; empty the directory before you try again") from error


def _read(file: Path, cipher: Cipher | None = None) -> tuple[_Contents, list[Copy]]:
    try:
        with zipfile.ZipFile(file) as archive:
            damaged = archive.testzip()
            if damaged is not None:
                raise CannotCopy(f"{file} is damaged at {damaged}; use another backup")
            text = archive.read("contents.json")
            found = msgspec.json.decode(text, type=_Format)
            if not 1 <= found.format <= ENCRYPTED_FORMAT:
                raise CannotCopy(
                    f"{file} has format {found.format}, and this version of Raftyard reads format {ENCRYPTED_FORMAT}; "
                    f"restore it with version {found.raftyard}"
                )
            contents = msgspec.json.decode(text, type=_Contents)
            if contents.key and cipher is None:
                raise CannotCopy(f"{file} is encrypted; set KEY_FILE to the file with the key {contents.key}")
            if contents.key and cipher is not None:
                cipher.check(contents.key, file)
            copies = []
            for number, home in enumerate(contents.clusters):
                data = archive.read(f"{number}.log")
                if contents.key:
                    assert cipher is not None
                    data = zlib.decompress(cipher.decrypt(data, str(number).encode(), contents.key))
                copies.append((home, msgspec.msgpack.decode(data, type=Restored)))
    except (zipfile.BadZipFile, KeyError, msgspec.DecodeError, ValueError, OSError, EOFError, zlib.error) as error:
        raise CannotCopy(f"{file} is not a readable backup: {error}; use another one") from error
    return contents, copies


def _put_back(folder: ClusterFolder, home: HomeFile, log: Restored) -> None:
    """Write the restored log for every member, under the member's own ID. Nodes that are not in the log's membership
    start without data."""
    members = {name_of(member): member for member in _membership(log).members}
    for node in home.made:
        make_folder(folder.path, 0o700)
        folder.forget(node)
        if node in members:
            initial = msgspec.structs.replace(log, member=members[node])
        else:
            initial = Restored.bootstrap(member=member_id(node, new_life()))
        storage = folder.storage(home.spec.cluster, node, initial)
        storage.load()
        storage.close()
    folder.write(msgspec.structs.replace(home, counts=()))


def _membership(log: Restored) -> Membership:
    return membership_before(log.membership, log.first_index, log.payloads)
