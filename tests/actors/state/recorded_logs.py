"""Records a log of random releases with the states that it gives. Run this with the version that is being released:

PYTHONPATH=tests/support/cores python tests/actors/state/recorded_logs.py >tests/actors/state/recorded_log_RULES.base64
"""

import base64
import random
import zlib

import msgspec
from released_stack import ReleasedStack

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.state.values import commands as c

SETTINGS = {
    "image": ["app:1", "app:2", "app:3", "app:bad", "mariadb:10", "mariadb:11", "mariadb:bad"],
    "volumes": [[], [], ["data:/var/lib/mysql"], ["shared:/var/lib/mysql"], ["/cache"]],
    "environment": [{}, {"LEVEL": "debug"}, {"LEVEL": "info", "PASSWORD": "old"}],
    "labels": [{}, {"team": "a"}],
    "cap_add": [[], ["NET_ADMIN", "SYS_TIME"], ["SYS_TIME", "CAP_NET_ADMIN"]],
    "deploy": [
        {},
        {"replicas": 2},
        {"update_config": {"order": "start-first"}},
        {"update_config": {"order": "stop-first", "failure_action": "rollback"}},
        {"update_config": {"failure_action": "pause"}, "rollback_config": {"order": "start-first"}},
    ],
}
GUARDS = [{}, {"allow": ["10.0.0.0/8"]}, {"allow": ["192.168.0.0/16"]}]


class Recording(msgspec.Struct):
    entries: list[bytes]
    snapshots: dict[int, bytes]
    """By the index of their last entry."""


class RecordedStack(ReleasedStack):
    def __init__(self):
        self.recording = Recording([], {})
        super().__init__()

    def apply(self, command):
        self.recording.entries.append(c.encode(command))
        return super().apply(command)


def record(seed, steps=40):
    chance, shop = random.Random(seed), RecordedStack()
    services = {name: {"image": "app:1", "restart": "always"} for name in ("web", "worker")}
    volumes = {"data": None, "shared": {"x-raftyard": {"shared": True}}}
    for step in range(steps):
        action = chance.choice(["deploy"] * 6 + ["rollback", "restart"]) if step else "deploy"
        if action == "deploy":
            for key in ("image", chance.choice([*SETTINGS])) if step else ():
                services[chance.choice([*services])][key] = chance.choice(SETTINGS[key])
            services["web"]["x-raftyard"] = {"domains": [{"name": "shop.test", "target": 80} | chance.choice(GUARDS)]}
            specs = read_stack("shop", {"services": services, "volumes": volumes}).services
            shop.do(c.PutStack(name="shop", services=specs, like_compose=step >= 4))
        elif action == "rollback":
            shop.do(c.RollBackStack(name="shop"))
        else:
            shop.do(c.RestartService(name="shop_web", in_place=True))
        if chance.random() < 0.85:
            shop.finish()
        if step % 8 == 7:
            shop.recording.snapshots[shop.index] = shop.state.snapshot()
    return shop.recording


def pack(recording):
    return base64.encodebytes(zlib.compress(msgspec.msgpack.encode(recording), 9)).decode()


def unpack(text):
    return msgspec.msgpack.decode(zlib.decompress(base64.b64decode(text)), type=Recording)


if __name__ == "__main__":
    print(pack(record(seed=1)), end="")
