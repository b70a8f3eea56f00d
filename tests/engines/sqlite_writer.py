"""An application with SQLite, for the campaign of backups: `python -c SOURCE VOLUME FILE JOURNAL NAME RELEASE`.

It moves money between accounts, and appends each committed transfer to the file `acknowledged` in its volume. At each
start, it checks the data that it finds. The campaign applies the same check to every backup.
"""

import fcntl
import os
import sqlite3
import sys
import time

ACCOUNTS = 2_000
ACKNOWLEDGED = "acknowledged"
FAULT = "fault"
SCHEMA = f"""
begin;
create table accounts (id integer primary key, money, notes);
create index by_money on accounts (money);
create table transfers (id primary key);
with recursive numbers(id) as (select 0 union all select id + 1 from numbers limit {ACCOUNTS})
insert into accounts select id, 0, zeroblob(500) from numbers;
commit;
"""


def read_acknowledged(text: str) -> set[str]:
    """Return the IDs in the complete lines of the file. Each has the form `NAME START NUMBER`."""
    return {*text.split("\n")[:-1]}


def find_fault(database: sqlite3.Connection, volume: str) -> str:
    """Say why a database and the files of its volume do not show a single moment, or return an empty string."""
    try:
        database.execute("begin immediate")  # Another writer may be running.
        [integrity] = database.execute("pragma integrity_check").fetchone()
        [total] = database.execute("select sum(money) from accounts not indexed").fetchone()
        stored = {id for (id,) in database.execute("select id from transfers")}
        with open(f"{volume}/{ACKNOWLEDGED}") as file:
            acknowledged = read_acknowledged(file.read())
        database.execute("rollback")
    except (sqlite3.DatabaseError, FileNotFoundError) as error:
        return str(error)
    if integrity != "ok" or total:
        return f"its check says {integrity!r}, and its accounts are off by {total}"
    if lost := acknowledged - stored:
        return f"it lacks {len(lost)} acknowledged transfers"
    # Each process may have been stopped between a commit and its acknowledgement.
    processes = [id.rpartition(" ")[0] for id in stored - acknowledged]
    if len(processes) > len({*processes}):
        return f"it is {len(processes)} transfers ahead of the other files"
    return ""


def open_database(volume: str, file: str, journal: str) -> sqlite3.Connection:
    """Open and check the database, or create it in a new volume. A fault is written to the volume."""
    with open(f"{volume}/lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        database = sqlite3.connect(f"{volume}/{file}", timeout=600, autocommit=True)
        if not os.path.exists(f"{volume}/{ACKNOWLEDGED}"):
            database.execute(f"pragma journal_mode = {journal}")
            database.executescript(SCHEMA)
            write_file(f"{volume}/{ACKNOWLEDGED}", "")
        if fault := find_fault(database, volume):
            write_file(f"{volume}/{FAULT}", fault)
            sys.exit(fault)
    # Checkpoints are frequent, and changed pages reach the files before their commit.
    database.executescript("pragma synchronous = off; pragma wal_autocheckpoint = 20; pragma cache_size = 1")
    return database


def transfer_forever(database: sqlite3.Connection, volume: str, name: str) -> None:
    process, number = f"{name} {time.time_ns()}", 0
    acknowledged = os.open(f"{volume}/{ACKNOWLEDGED}", os.O_WRONLY | os.O_APPEND)
    while True:
        number += 1
        database.execute("begin immediate")
        database.execute("insert into transfers values (?)", (f"{process} {number}",))
        for change in number, -number:
            account = int.from_bytes(os.urandom(2)) % ACCOUNTS
            database.execute("update accounts set money = money + ? where id = ?", (change, account))
            time.sleep(0.002)  # Many pauses begin in the middle of a transaction.
        database.execute("commit")
        os.write(acknowledged, f"{process} {number}\n".encode())
        time.sleep(0.005)


def write_file(path: str, text: str) -> None:
    with open(path, "w") as file:
        file.write(text)


if __name__ == "__main__":
    volume, file, journal, name, release = sys.argv[1:]
    database = open_database(volume, file, journal)
    write_file(f"{volume}/release-{name}", release)
    transfer_forever(database, volume, name)
