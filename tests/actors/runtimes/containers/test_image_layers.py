"""Which layers a copy of an image leaves out."""

import io
import json
import tarfile

from raftyard.actors.runtimes.containers.images.layers import emptied, most_shared, shared_files


def archive(files: dict[str, bytes]) -> io.BytesIO:
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))
    data.seek(0)
    return data


def test_a_layer_is_only_shared_if_all_below_it_are() -> None:
    assert most_shared("abcd", ["xbcd", "abxd", "a"]) == 2
    assert most_shared("abcd", []) == 0


def test_shared_layers_become_empty_unless_they_occur_again() -> None:
    manifest = json.dumps([{"Layers": ["a.tar", "b.tar", "c.tar", "b.tar"]}]).encode()
    files = {"a.tar": b"a" * 700, "b.tar": b"b" * 700, "c.tar": b"c" * 3_000_001, "manifest.json": manifest}
    shared = shared_files(archive(files), "abcb", 2)
    with tarfile.open(fileobj=io.BytesIO(b"".join(emptied(archive(files), shared)))) as tar:
        assert {member.name: tar.extractfile(member).read() for member in tar} == files | {"a.tar": b""}
