"""Adds a sample of a release's data to `samples/`, with the state that the installed Raftyard computes from it.

To record the next release, install exactly its commit in a new environment, with the Python that it requires, and run:

.ci/engines run .venv/bin/python tests/released/write_shop.py ENVIRONMENT/bin/raftyard /tmp/shop
ENVIRONMENT/bin/python tests/released/record_sample.py /tmp/shop VERSION-COMMIT-shop

Do the same with `write_market.py` and the ending `-market`, and extend that script first if the release stores
something new. Samples are never recorded again: if one gives another state, so does the data of users. The states of
all samples up to 0.9.0 were computed by 0.9.0 on Python 3.11.

`xz -dc samples/NAME.json.xz` prints a pinned state.
"""

import json
import lzma
import shutil
import sys
import tarfile
from pathlib import Path
from tempfile import TemporaryDirectory

from sample_replay import SAMPLES, describe_sample, load_logs

from raftyard.actors.storage.folder import DataFolder, node_file
from raftyard.cli.backups.files import up_to_date


def choose_cluster_files(source: Path) -> list[Path]:
    """Choose the files of each cluster's most up-to-date node. The server's token and keys are left out."""
    files = []
    with TemporaryDirectory() as scratch:
        # Opening a database changes its files.
        shutil.copytree(source / "data", Path(scratch, "data"), ignore=shutil.ignore_patterns(".*"))
        for cluster in DataFolder(Path(scratch, "data")).clusters():
            logs = dict(load_logs(cluster))
            node = max(logs, key=lambda name: up_to_date(logs[name]))
            original = source / "data" / cluster.path.name
            files += original.parent.glob(f"{original.name}@home")
            files.append(original / "home.json")
            files += sorted(original.glob(f"{node_file(original, node).name}*"))
    return files


def pack_sample(source: Path, archive_file: Path) -> None:
    files = [*choose_cluster_files(source), *source.glob("backup.raftyard"), *source.glob("bank")]
    with tarfile.open(archive_file, "x:xz", preset=9) as archive:
        for file in files:
            archive.add(file, file.relative_to(source))


def record_sample(source: Path, name: str) -> None:
    pack_sample(source, SAMPLES / f"{name}.tar.xz")
    with TemporaryDirectory() as scratch:
        text = json.dumps(describe_sample(name, Path(scratch)), indent=1)
    (SAMPLES / f"{name}.json.xz").write_bytes(lzma.compress(text.encode(), preset=9))


if __name__ == "__main__":
    record_sample(Path(sys.argv[1]), sys.argv[2])
