"""Docker Compose, the built-in reader and the server make the same of the same files."""

import io
import json
import sys
from pathlib import Path
from subprocess import CompletedProcess

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.writer import compose_file
from raftyard.actors.projects import loader
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.printed_config import may_lack_line_breaks, parse_config, restore_line_breaks
from raftyard.actors.projects.sources import Sources, select_paths

BY_COMPOSE = pytest.param("compose", marks=(pytest.mark.compose, pytest.mark.slow))


@pytest.fixture(params=[BY_COMPOSE, "built in"])
def reader(request, monkeypatch):
    if request.param == "built in":
        monkeypatch.setattr(loader, "reference_loader", lambda: None)


def load(folder: Path, files: dict[str, str]) -> loader.Loaded:
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    return loader.load(select_paths(Sources(), [folder]), "shop")


def specs_of(document):
    return dict(read_stack("shop", document).services)


BASE = """
services:
  web:
    image: web
    command: [a, b]
    entrypoint: x
    environment: [A=1, B=2, GONE=3]
    labels: {a: b, c: d}
    ports: ["80:80", "81:81", {target: 90, published: "90", mode: host}]
    volumes: ["one:/a", "two:/b/"]
    depends_on: {db: {condition: service_healthy}}
    networks: [front]
    dns: 1.1.1.1
    cap_add: [NET_ADMIN]
    extra_hosts: ["a:1.1.1.1"]
    healthcheck: {test: [CMD, a], interval: 5s}
    logging: {driver: json-file, options: {max-size: 1m}}
    ulimits: {nofile: {soft: 1, hard: 2}}
    devices: ["/dev/null:/dev/a"]
    user: me
    hostname: kept
    platform: ""
    configs: [first]
  db: {image: db, ports: ["1:1"], profiles: [other], logging: {driver: local, options: {max-size: 1m}}}
  gone: {image: gone}
volumes: {one: , two: }
configs: {first: {content: one}, second: {content: two}}
networks: {front: {ipam: {config: [{subnet: 10.1.0.0/24, gateway: 10.1.0.1}]}}, back: }
"""
OVERRIDE = """
x-ports: &ports {ports: !override ["2:2"]}
services:
  web:
    command: c d
    entrypoint:
    environment: {B: 3, C: 1.0, GONE: }
    labels: [c=e]
    ports: ["81:81", "90:90", "82:80"]
    volumes: ["one:/b"]
    depends_on: [db]
    networks: {back: {aliases: [www]}}
    dns: [8.8.8.8, 1.1.1.1]
    cap_add: [NET_ADMIN, CHOWN]
    extra_hosts: {b: 2.2.2.2}
    healthcheck: {test: [CMD, b]}
    logging: {options: {max-file: "2"}}
    ulimits: {nofile: 5}
    devices: ["/dev/zero:/dev/a"]
    user: !reset null
    hostname:
    configs: [{source: second, target: /first}]
  db: {<<: *ports, profiles: !reset [], logging: {driver: json-file}}
  gone: !reset
networks: {front: {ipam: {config: [{subnet: 10.1.0.0/24, ip_range: 10.1.0.0/25}]}}}
"""
MERGED = """
services:
  web:
    image: web
    command: [c, d]
    environment: {A: "1", B: "3", C: "1", GONE: }
    labels: {a: b, c: e}
    ports: ["80:80", "81:81", "90:90", "82:80"]
    volumes: ["one:/a", "one:/b"]
    depends_on: [db]
    networks: {back: {aliases: [www]}, front: }
    dns: [1.1.1.1, 8.8.8.8]
    cap_add: [NET_ADMIN, CHOWN]
    extra_hosts: ["a:1.1.1.1", "b:2.2.2.2"]
    healthcheck: {test: [CMD, b], interval: 5s}
    logging: {driver: json-file, options: {max-size: 1m, max-file: "2"}}
    ulimits: {nofile: 5}
    devices: ["/dev/zero:/dev/a"]
    hostname: kept
    configs: [{source: second, target: /first}]
  db: {image: db, ports: ["2:2"], logging: {driver: json-file}}
volumes: {one: }
configs: {second: {content: two}}
networks: {front: {ipam: {config: [{subnet: 10.1.0.0/24, gateway: 10.1.0.1, ip_range: 10.1.0.0/25}]}}, back: }
"""


def test_files_are_merged_alike(tmp_path, reader):
    loaded = load(tmp_path, {"compose.yaml": BASE, "compose.override.yaml": OVERRIDE})
    assert specs_of(loaded.document) == specs_of([BASE, OVERRIDE]) == specs_of(MERGED)


TEXTS = (
    *("\n  indented\n  more\n", "\tfirst\nsecond\n", "\n\ta", " a\nb\n\n", "\n", "\n  a: |\n   b\n", "a\r\nb", "a \nb"),
    *("a\u00a0b", "\u00a0a", "a:\u00a0b", "a\u2028b\nc", "a\n\u2028", "a\x85b", "\ufeffa", "😀\nx", "x - |", "x: |"),
    *("1e999", "0x_", "0o8", "010", "1_0", "1e3", "null", "true", "<<", "2001-01-01", "word " * 50 + ": |"),
)


def test_values_arrive_as_they_were_written(tmp_path, reader):
    values = {f"{'K' * 200 * (number == 1)}V{number}": text for number, text in enumerate(TEXTS)}
    web = {"image": "web", "environment": values, "command": TEXTS, "x-raftyard": {"description": TEXTS[1]}}
    document = {"services": {"web": web | {"configs": ["site"]}}, "configs": {"site": {"content": TEXTS[0]}}}
    text = json.dumps(document).replace(json.dumps("😀")[1:-1], "😀")  # Compose cannot read it as a pair of escapes.

    spec = specs_of(load(tmp_path, {"compose.yaml": text}).document)["shop_web"]

    assert (spec.env, spec.command, spec.configs[0].content, spec.description) == (values, TEXTS, *TEXTS[:2])
    assert specs_of(compose_file("shop", {"shop_web": spec})) == {"shop_web": spec}


def test_a_line_break_that_compose_2_drops_is_restored():
    output = "command:\n  - |2\n      a$$\n  - |2-\n     b\n    c\n"
    assert may_lack_line_breaks(output)
    exact = {"command": ["\n  a$\n", " b\nc"]}
    assert restore_line_breaks(parse_config(output, "compose.yaml"), exact) == exact


def test_the_warnings_are_the_same(tmp_path, reader):
    text = """
        version: "3"
        services:
          web: {image: "web:$SET", environment: [WORD], read_only: "yes", profiles: [enabled]}
          debug: {image: $IMAGE, profiles: [debug]}
        volumes: {data: {external: {name: old}}}
    """
    files = {"docker-compose.yml": text, "docker-compose.yaml": "", "compose.override.yaml": ""}
    files["compose.override.yml"] = "services: {web: {user: me}}"
    files[".env"] = "COMPOSE_PROFILES=enabled\nSET=1\nWORD=pa$word\nA=\"${quoted}\"\nB='$literal'\nC=$LATER\nLATER=1\n"

    loaded = load(tmp_path, files)

    assert loaded.warnings == (
        "docker-compose.yaml is not read, because there is also docker-compose.yml",
        "compose.override.yaml is not read, because there is also compose.override.yml",
        "not set, so empty: IMAGE, LATER, quoted, word",
    )
    stack = read_stack("shop", loaded.document)
    assert (stack.ignored, stack.inactive, stack.services[0][1].user) == ((), ("shop_debug",), "me")


WEB = "services: {web: {image: web}}\n"
ALIASES = "x-0: &a0 [x, x]\n" + "".join(f"x-{n}: &a{n} [*a{n - 1}, *a{n - 1}]\n" for n in range(1, 30))
DEEP_ALIASES = f"x-a: &a {'[' * 60}{']' * 60}\nx-b: {'[' * 60}*a{']' * 60}\n"
VARIABLES = "V0=xx\n" + "".join(f"V{n}=$V{n - 1}$V{n - 1}\n" for n in range(1, 40))
WITH_KEY = "services: {web: {image: web, %s}}"
EXTENDS = "x-base: &base {extends: {file: %s, service: web}}\nservices: {web: {<<: *base}}"


@pytest.mark.parametrize(
    ("files", "message"),
    [
        ({"compose.yaml": WEB + ALIASES}, r"compose\.yaml:\d+:\d+: aliases .* more than 100,000 values"),
        ({"compose.yaml": f"{WEB}x-a: !unknown a\n---\n{ALIASES}"}, "aliases"),
        ({"compose.yaml": WEB, "compose.override.yaml": ALIASES}, r"override\.yaml:.*aliases"),
        ({"compose.yaml": f"{WEB}x-a: {'[' * 200}{']' * 200}"}, "nested too deeply"),
        ({"compose.yaml": WEB + DEEP_ALIASES}, "nested too deeply"),
        ({"compose.yaml": WEB + "#" * (8 << 20)}, "larger than 8 MiB"),
        ({"compose.yaml": WEB, ".env": VARIABLES}, r"\.env: V\d+: variables expand"),
        ({"compose.yaml": f"{WEB}x-a: {'$A' * 300}", ".env": f"A={'a' * 10_000}"}, "variables expand"),
        ({"compose.yaml": "include: [a/a.yaml]", "a/a.yaml": "include: [b.yaml]", "a/b.yaml": ALIASES}, r"b\.yaml"),
        ({"compose.yaml": "include: [{path: [$F]}]", ".env": "F=a.yaml", "a.yaml": ALIASES}, r"a\.yaml:.*aliases"),
        ({"compose.yaml": "include: [a/a.yaml]", "a/a.yaml": WEB, "a/.env": VARIABLES}, "variables expand"),
        ({"compose.yaml": EXTENDS % "a/a.yaml", "a/a.yaml": EXTENDS % "b.yaml", "a/b.yaml": ALIASES}, r"b\.yaml"),
        ({"compose.yaml": WITH_KEY % "env_file: a.env", "a.env": VARIABLES}, r"a\.env: V\d+: variables expand"),
        ({"compose.yaml": WITH_KEY % "label_file: [a.env]", "a.env": VARIABLES}, "variables expand"),
        ({"compose.yaml": WITH_KEY % "env_file: [{path: no, required: false}, {path: a}]", "a": VARIABLES}, "expand"),
        ({"compose.yaml": WITH_KEY % "env_file: a, environment: [V0=x]", "a": VARIABLES[6:]}, "variables expand"),
        ({"compose.yaml": WITH_KEY % "env_file: a", "a": f"A={'${B:-' * 30}{'}' * 30}"}, "nested more than 20"),
        ({"compose.yaml": EXTENDS % "a/a.yaml", "a/a.yaml": WITH_KEY % "env_file: b", "a/b": VARIABLES}, "expand"),
        ({"compose.yaml": WITH_KEY % "env_file: [{path: a, format: raw}]", "a": VARIABLES}, "cannot be started"),
        ({"compose.yaml": "include: [compose.yaml, missing.yaml]"}, "Docker Compose cannot be started"),
    ],
)
def test_limits_apply_before_compose_is_started(tmp_path, monkeypatch, files, message):
    monkeypatch.setattr(loader, "reference_loader", lambda: (str(tmp_path / "no-such-program"),))
    with pytest.raises(WrongFile, match=message):
        load(tmp_path, files)


@pytest.mark.slow
@pytest.mark.compose
def test_standard_input_is_checked_and_then_read(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"services: {web: {image: a, volumes: [./a:/a]}}")))
    assert loader.load(Sources(files=("-",)), "shop").relative == {str(tmp_path / "a"): "a"}

    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO((WEB + DEEP_ALIASES).encode())))
    with pytest.raises(WrongFile, match=r"-:3:\d+: lists and mappings are nested too deeply"):
        loader.load(Sources(files=("-",)), "shop")


def test_a_directory_is_read_as_from_inside(tmp_path, monkeypatch, reader):
    files = {"deploy/a.yaml": "services: {web: {image: '$A$B'}}", "deploy/b.yaml": "services: {web: {user: me}}"}
    files[".env"] = "COMPOSE_FILE=deploy/a.yaml,deploy/b.yaml\nCOMPOSE_PATH_SEPARATOR=,\nA=1\n"
    files["deploy/.env"] = "A=2\nB=2\n"

    from_outside = specs_of(load(tmp_path, files).document)
    monkeypatch.chdir(tmp_path)

    assert from_outside == specs_of(loader.load(Sources(), "shop").document)
    assert (from_outside["shop_web"].image, from_outside["shop_web"].user) == ("12", "me")


def test_a_path_that_must_exist_is_read_by_both_readers(tmp_path, reader):
    mounts = "[./a:/a:z, {type: bind, source: ./b, target: /b, bind: {create_host_path: false}}]"

    loaded = load(tmp_path, {"compose.yaml": f"services: {{web: {{image: web, volumes: {mounts}}}}}"})

    assert [mount.must_exist for mount in specs_of(loaded.document)["shop_web"].volumes] == [False, True]


@pytest.mark.parametrize(("version", "required"), [("2.33.0", [False, True, True]), ("5.0.2", [False] * 3)])
def test_compose_2_omits_create_host_path_if_it_is_false(tmp_path, monkeypatch, version, required):
    options = [{"create_host_path": True}, {}, {"selinux": "z"}]
    mounts = [{"type": "bind", "source": "/a", "target": f"/{i}", "bind": bind} for i, bind in enumerate(options)]
    printed = CompletedProcess((), 0, json.dumps({"services": {"web": {"image": "web", "volumes": mounts}}}), "")
    monkeypatch.setattr(loader, "reference_loader", lambda: ("compose",))
    monkeypatch.setattr(loader, "ask_compose_version", lambda _: version)
    monkeypatch.setattr(loader, "_config", lambda *_: printed)

    loaded = load(tmp_path, {"compose.yaml": "services: {}  # create_host_path"})

    assert [mount.must_exist for mount in specs_of(loaded.document)["shop_web"].volumes] == required
