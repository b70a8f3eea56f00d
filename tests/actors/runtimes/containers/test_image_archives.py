"""What the answer of an engine to `docker load` means for a copy."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from raftyard.actors.runtimes.containers.images import archives
from raftyard.actors.runtimes.interface import EngineRefused

ID = f"sha256:{'a' * 64}"
LOADED = f"Loaded image ID: {ID}\n"
NOT_UNPACKED = f"Error unpacking image {ID}: content digest sha256:{'b' * 64}: not found\n"


@pytest.mark.parametrize(
    ("lines", "reason", "is_removed"),
    [
        ([{"stream": LOADED}, {"stream": NOT_UNPACKED}], "cannot unpack the image: content digest", True),
        ([{"stream": LOADED + NOT_UNPACKED}], "cannot unpack the image: content digest", True),
        ([{"errorDetail": {"message": "no space left on device"}}], "no space left on device", False),
    ],
)
def test_a_load_has_failed_whichever_way_the_engine_says_so(monkeypatch, lines, reason, is_removed):
    removed, finished = [], []
    monkeypatch.setattr(archives, "request", lambda *_, **__: nullcontext())
    monkeypatch.setattr(archives, "read_json_lines", lambda *_: lines)
    api = SimpleNamespace(client=lambda: nullcontext(SimpleNamespace(remove_image=removed.append)))
    with pytest.raises(EngineRefused, match=reason):
        archives.ImageWriter(api, finished.append).frame(60)
    assert (removed, finished) == ([ID] * is_removed, [])
