"""Compose files, read by Docker Compose itself and, where they are plain, by our own reader just the same."""

import sys
from pathlib import Path

import pytest

from raftyard.actors import InvalidRequest
from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.writer import compose_file
from raftyard.actors.projects import loader as compose_loader
from raftyard.actors.projects.dotenv_file import variables_of
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.lines import located
from raftyard.actors.projects.loader import Sources, load
from raftyard.actors.state.specs.redaction import redacted

PLAIN = {
    "short forms": """
        services:
          web:
            image: shop:${TAG:-1}
            command: serve --name 'a b'
            ports: ["8080:80", "53:53/udp"]
            depends_on: [db]
            environment: [MODE=fast, FROM_SHELL, NOT_SET]
            labels: [team=shop]
          db: {image: postgres}
    """,
    "numbers as Compose writes them": """
        services:
          web:
            image: nginx
            environment: {A: 089, B: 010, C: 1.0, D: 1_000, E: true, F: 1234567.5, G: 1e21, H: yes, I: 0.00001}
    """,
    "dollars": """
        services:
          web: {image: nginx, environment: {A: ^a$, B: $$HOME, C: "${TAG}$$", D: "${NO:-${TAG:-3}}"}}
    """,
    "profiles": """
        services:
          web: {image: nginx}
          debug: {image: busybox, profiles: [debug]}
    """,
    "sizes and times": """
        services:
          web:
            image: nginx
            deploy:
              resources: {limits: {memory: 512MiB, cpus: "0.5"}, reservations: {memory: 64m}}
              update_config: {delay: 1m30s, parallelism: 2}
    """,
    "containers": """
        services:
          web:
            image: nginx
            entrypoint: /start.sh
            user: "1000"
            container_name: shop-web
            restart: unless-stopped
            volumes: ["./www:/www:ro", "data:/data", "/cache", {type: bind, source: ./a, target: /a}]
            tmpfs: /run:size=64m
            secrets: [pw, shell]
            configs: [{source: site, target: /etc/site.conf, mode: 0440}, start]
            networks: {front: {aliases: [www]}, default: }
            healthcheck: {test: curl -f localhost, interval: 1m, start_period: 10s}
            extra_hosts: ["a:10.0.0.1"]
            ulimits: {nofile: {soft: 1, hard: 2}, nproc: 3}
            logging: {driver: json-file, options: {max-size: 10m}}
            mem_limit: 512m
            cpus: 0.5
            shm_size: 64m
            sysctls: [net.core.somaxconn=1024]
            stop_grace_period: 1m
            devices: ["/dev/null"]
            gpus: all
            platform: linux/amd64
        volumes: {data: }
        networks: {front: {internal: true}}
        secrets: {pw: {file: pw.txt}, shell: {environment: TAG}}
        configs: {site: {content: "listen ${TAG}"}, start: {file: start.sh}}
    """,
    "ports": """
        services:
          web:
            image: nginx
            scale: 2
            ports:
              [80, "127.0.0.1::81", "9000-9001:90-91", "7000-7005:70", "[::1]:1:1", {target: 5, published: 6}]
    """,
    "one shot": """
        services:
          web: {image: a, depends_on: {init: {condition: service_completed_successfully}}, links: ["db:database"]}
          init: {image: b, command: "true", restart: "no"}
          db: {image: c, volumes_from: [init]}
    """,
}


def write(folder: Path, text: str, name: str = "compose.yaml", encoding: str = "utf-8") -> str:
    (folder / name).write_text(text, encoding=encoding)
    return str(folder / name)


def spec_of(file: str, service: str = "web", **sources):
    read = read_stack("shop", load(Sources(files=(file,), **sources), "shop").document)
    changes_nothing(read.services)
    return dict(read.services)[f"shop_{service}"]


def changes_nothing(services) -> None:
    """Whichever files a stack came from, the server writes one that deploys it as it is."""
    shown = {name: redacted(spec) for name, spec in services}
    assert dict(read_stack("shop", compose_file("shop", shown)).services) == shown


@pytest.fixture
def without_compose(monkeypatch):
    monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)


@pytest.mark.compose
@pytest.mark.slow
@pytest.mark.parametrize("text", PLAIN.values(), ids=PLAIN)
def test_both_readers_make_the_same_of_a_plain_file(tmp_path, monkeypatch, text):
    monkeypatch.setenv("FROM_SHELL", "yes")
    write(tmp_path, "TAG=2\n", ".env")
    write(tmp_path, "s3cret\n", "pw.txt")
    Path(write(tmp_path, "#!/bin/sh\n", "start.sh")).chmod(0o755)
    sources = Sources(files=(write(tmp_path, text),))
    by_compose = read_stack("shop", load(sources, "shop").document)
    monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)
    by_us = read_stack("shop", load(sources, "shop").document)
    assert dict(by_us.services) == dict(by_compose.services)
    changes_nothing(by_us.services)


@pytest.mark.slow
def test_secrets_and_configs_arrive_with_their_contents(tmp_path):
    write(tmp_path, "TOKEN=from dotenv\n", ".env")
    (tmp_path / "key").write_bytes(b"\xff\x00")
    Path(write(tmp_path, "#!/bin/sh\n", "start.sh")).chmod(0o755)
    spec = spec_of(
        write(
            tmp_path,
            """
            services: {web: {image: a, secrets: [key, token], configs: [start]}}
            secrets: {key: {file: key}, token: {environment: TOKEN}, unused: {file: nowhere}}
            configs: {start: {file: start.sh}}
            """,
        )
    )
    assert [(file.content, file.is_base64) for file in spec.secrets] == [
        ("/wA=", True),
        ("from dotenv", False),
    ]
    assert (spec.configs[0].content, spec.configs[0].mode) == ("#!/bin/sh\n", 0o555)


@pytest.mark.slow
@pytest.mark.parametrize("given", ["file: nowhere", "environment: NOT_SET"])
def test_a_secret_that_is_not_there_is_named(tmp_path, given):
    file = write(tmp_path, f"services: {{web: {{image: a, secrets: [key]}}}}\nsecrets: {{key: {{{given}}}}}")
    with pytest.raises(WrongFile, match=r"secrets\.key: .*(nowhere cannot be read|NOT_SET is not set)"):
        load(Sources(files=(file,)), "shop")


@pytest.mark.slow
def test_a_command_without_an_image_is_a_process(tmp_path):
    spec = spec_of(write(tmp_path, "services: {web: {command: sleep 60}}"))
    assert (spec.image, spec.command) == ("", ("sleep", "60"))


@pytest.mark.compose
@pytest.mark.slow
def test_several_files_are_merged_and_extensions_of_ours_arrive(tmp_path):
    first = write(tmp_path, "services: {web: {image: a, x-raftyard: {reservations: {slots: 2}}}}")
    second = write(tmp_path, 'services: {web: {ports: !override ["8080:80"]}}', "more.yaml")
    read = read_stack("shop", load(Sources(files=(first, second)), "shop").document)
    spec = read.services[0][1]
    assert (spec.image, spec.ports[0].published, spec.reservations.slots) == ("a", 8080, 2)


@pytest.mark.compose
@pytest.mark.slow
def test_without_a_file_compose_finds_its_own_and_the_override(tmp_path, monkeypatch):
    write(tmp_path, "services: {web: {image: a}}")
    write(tmp_path, "services: {web: {image: b}}", "compose.override.yaml")
    monkeypatch.chdir(tmp_path)
    assert read_stack("shop", load(Sources(), "shop").document).services[0][1].image == "b"


@pytest.mark.slow
def test_variables_of_a_named_file_replace_those_of_dotenv(tmp_path):
    write(tmp_path, "TAG=2\n", ".env")
    other = write(tmp_path, "TAG=3\n", "other.env")
    file = write(tmp_path, "services: {web: {image: 'shop:$TAG'}}")
    assert spec_of(file).image == "shop:2"
    assert spec_of(file, env_files=(other,)).image == "shop:3"


@pytest.mark.slow
@pytest.mark.parametrize("by_us", [False, True])
def test_variables_are_read_as_powershell_saves_them(tmp_path, monkeypatch, by_us):
    if by_us:
        monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)
    (tmp_path / ".env").write_bytes("A=1\r\nTAG=2\r\n".encode("utf-16"))
    assert spec_of(write(tmp_path, "services: {web: {image: 'shop:$TAG'}}")).image == "shop:2"


def test_variables_in_another_encoding_are_refused_with_their_line(tmp_path):
    write(tmp_path, "TAG=2\nNAME=b\u00fccher\n", ".env", encoding="latin-1")
    with pytest.raises(WrongFile, match=r"\.env:2: this is not UTF-8; save the file as UTF-8"):
        spec_of(write(tmp_path, "services: {web: {image: 'shop:$TAG'}}"))
    with pytest.raises(WrongFile, match=r"\.env:2: this is not UTF-8; save the file as UTF-8"):
        variables_of(tmp_path, ())


@pytest.mark.slow
@pytest.mark.compose
def test_a_value_of_an_env_file_in_another_encoding_is_refused_with_its_name(tmp_path):
    write(tmp_path, "NAME=b\u00fccher\n", "web.env", encoding="latin-1")
    with pytest.raises(WrongFile, match=r"services\.web\.environment\.NAME is not UTF-8; save the file"):
        spec_of(write(tmp_path, "services: {web: {image: shop, env_file: web.env}}"))


@pytest.mark.slow
@pytest.mark.parametrize("by_us", [False, True])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_the_project_directory_has_the_variables_and_relative_paths(tmp_path, monkeypatch, encoding, by_us):
    if by_us:
        monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)
    (tmp_path / "deploy").mkdir()
    write(tmp_path, "TAG=project\n", ".env", encoding=encoding)
    write(tmp_path / "deploy", "TAG=file\n", ".env", encoding=encoding)
    file = write(tmp_path / "deploy", "services: {web: {image: 'a:$TAG', volumes: ['./www:/www']}}")
    assert spec_of(file).image == "a:file"
    spec = spec_of(file, project_directory=str(tmp_path))
    assert (spec.image, spec.volumes[0].source) == ("a:project", str(tmp_path / "www"))


@pytest.mark.slow
@pytest.mark.parametrize("by_us", [False, True])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_the_last_of_several_variable_files_takes_precedence(tmp_path, monkeypatch, encoding, by_us):
    if by_us:
        monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)
    env_files = (
        write(tmp_path, "A=1\nB=1\n", "a.env", encoding),
        write(tmp_path, "B=2\nC=$A${A}\nD='$A'\n", "b.env"),
    )
    file = write(tmp_path, "services: {web: {image: '$A$B$C$D'}}")
    assert spec_of(file, env_files=env_files).image == "1211$A"


@pytest.mark.compose
@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_dotenv_in_the_current_directory_wins_over_that_of_the_project(tmp_path, monkeypatch, encoding):
    write(tmp_path, "services: {web: {image: '$A$B'}}")
    write(tmp_path, "A=1\nB=1\n", ".env", encoding)
    (tmp_path / "sub").mkdir()
    write(tmp_path / "sub", "B=2\n", ".env", encoding)
    monkeypatch.chdir(tmp_path / "sub")
    assert read_stack("shop", load(Sources(), "shop").document).services[0][1].image == "12"


@pytest.mark.slow
def test_a_profile_brings_its_services(tmp_path):
    file = write(tmp_path, PLAIN["profiles"])
    assert len(load(Sources(files=(file,)), "shop").document["services"]) == 1
    assert spec_of(file, "debug", profiles=("debug",)).image == "busybox"


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-16", "utf-8-sig", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("by_us", [False, True])
def test_files_are_read_as_windows_saves_them(tmp_path, monkeypatch, encoding, by_us):
    if by_us:
        monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)
    mark = "\ufeff" if encoding.endswith("e") else ""
    file = write(tmp_path, f"{mark}services:\r\n  web:\r\n    image: b\u00fccher\r\n", encoding=encoding)
    assert spec_of(file).image == "b\u00fccher"


@pytest.mark.slow
def test_an_optional_dependency_may_be_missing_and_another_may_not(tmp_path):
    text = "services: {web: {image: a, depends_on: {db: {condition: service_started, required: %s}}}}"
    assert not spec_of(write(tmp_path, text % "false")).depends_on
    with pytest.raises(InvalidRequest, match="no service db"):
        spec_of(write(tmp_path, text % "true"))


@pytest.mark.compose
def test_errors_of_docker_compose_are_reported_in_its_own_words(tmp_path):
    file = write(tmp_path, "services: {web: {image: 'a:${TAG:?say which}'}}")
    with pytest.raises(WrongFile, match="TAG is missing a value: say which"):
        load(Sources(files=(file,)), "shop")


@pytest.mark.compose
@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("web: {image: nginx}", "put the services under services:"),
        ("services: {web: {image: nginx, profiles: [debug]}}", "enable one with --profile"),
        ("services: {web: {imagee: nginx}}", "did you mean image?"),
        ("services:\n  web:\n\timage: a", "compose.yaml:3:1: the line is indented with a tab"),
        ("```yaml\nservices: {web: {image: a}}\n```", "compose.yaml:1:1: ```yaml belongs to Markdown"),
        ("services:\n  web:\n  image: a", "image is not a service\n  at $.services.image\n  indent image below"),
        ("services: {web: {image: [nginx]}}", "services.web.image must be a string"),
        (
            "services: {web: {image: a, deploy: {replicas: many}}}",
            "at $.services.web.deploy.replicas\n  for example 3",
        ),
        (
            "services: {web: {image: a, mem_limit: lots}}",
            "at $.services.web.mem_limit\n  write for example 512M",
        ),
        ("services: {web: {build: ., ports: ['99999:80']}}", "at $.services.web.ports[0].published"),
        ("services: {web: {image: a, networks: [front]}}", "front\n  declare it at the top level"),
        ("services: {web: {image: a, env_file: no.env}}", "required: false"),
        ("services: {web: {image: a, label_file: no.labels}}", "or remove it from label_file"),
    ],
)
def test_errors_in_a_compose_file_say_what_to_do(tmp_path, text, told):
    with pytest.raises(WrongFile) as caught:
        load(Sources(files=(write(tmp_path, text),)), "shop")
    assert told in str(caught.value)


@pytest.mark.parametrize(
    ("path", "place"),
    [
        ("$.services.web.ports[1].published", ":6"),
        ("$.services.a.b.image", ":8"),
        ("$.services.web.deploy", ":2"),
        ("$.volumes", ":9"),
        ("$.services.included.image", ""),
        ("$", ""),
    ],
)
def test_an_error_is_reported_with_its_line(tmp_path, path, place):
    text = "services:\n  web:\n    image: a\n    ports:\n    - 80:80\n    - 81:81\n  a.b:\n    image: b\nvolumes:\n"
    file = write(tmp_path, text)
    assert located(Sources(files=(file,)), path) == f"{file}{place}"


@pytest.mark.parametrize("by_us", [False, True])
def test_a_directory_without_a_compose_file_is_reported(tmp_path, monkeypatch, by_us):
    if by_us:
        monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)
    monkeypatch.chdir(tmp_path)
    with pytest.raises(WrongFile, match=r"there is no compose\.yaml .*here"):
        load(Sources(), "shop")


@pytest.mark.slow
@pytest.mark.parametrize("by_us", [False, True])
def test_variables_that_are_not_set_are_told_in_one_line(tmp_path, monkeypatch, by_us):
    if by_us:
        monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)
    file = write(tmp_path, 'version: "3"\nservices: {web: {image: "a:1$NO", hostname: "$NO", user: "$NEVER"}}')
    assert load(Sources(files=(file,)), "shop").warnings == ("not set, so empty: NEVER, NO",)


def test_without_compose_the_file_of_the_current_directory_is_found(tmp_path, monkeypatch, without_compose):
    write(tmp_path, "services: {web: {image: a}}", "docker-compose.yml")
    monkeypatch.chdir(tmp_path)
    assert read_stack("shop", load(Sources(), "shop").document).services[0][1].image == "a"
    write(tmp_path, "services: {web: {image: b}}", "docker-compose.override.yml")
    assert read_stack("shop", load(Sources(), "shop").document).services[0][1].image == "b"


@pytest.mark.parametrize(
    "text",
    [
        "include: [b.yaml]\nservices: {web: {image: a}}",
        "services: {web: {extends: base}, base: {image: a}}",
        "services: {web: {image: a, env_file: a.env}}",
    ],
)
def test_a_file_that_needs_docker_compose_says_how_to_install_it(tmp_path, without_compose, text):
    with pytest.raises(WrongFile, match="install it from your distribution"):
        load(Sources(files=(write(tmp_path, text),)), "shop")


FILES = {
    "db.yaml": "services: {db: {image: 'postgres:17'}}",
    "web.env": "A=1\n",
    "web.labels": "team=shop\n",
}


@pytest.mark.compose
@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "service", "field", "value"),
    [
        ("include: [db.yaml]\nservices: {web: {image: a, depends_on: [db]}}", "db", "image", "postgres:17"),
        ("services: {web: {extends: {file: db.yaml, service: db}, user: me}}", "web", "image", "postgres:17"),
        ("services: {web: {image: a, env_file: web.env}}", "web", "env", {"A": "1"}),
        ("services: {web: {image: a, env_file: [{path: no, required: false}]}}", "web", "env", {}),
        ("services: {web: {image: a, label_file: web.labels}}", "web", "container_labels", {"team": "shop"}),
        ("x-a: &a {user: me}\nservices: {web: {<<: *a, image: a}}", "web", "user", "me"),
    ],
)
def test_other_files_are_read_as_compose_reads_them(tmp_path, text, service, field, value):
    for name, content in FILES.items():
        write(tmp_path, content, name)
    assert getattr(spec_of(write(tmp_path, text), service), field) == value


@pytest.mark.compose
def test_files_that_compose_has_read_are_not_reported_as_ignored(tmp_path):
    for name, content in FILES.items():
        write(tmp_path, content, name)
    file = write(tmp_path, "services: {web: {image: a, label_file: web.labels, env_file: web.env}}")

    document = compose_loader.load(Sources(files=(str(file),)), "shop").document

    assert read_stack("shop", document).ignored == ()


@pytest.mark.parametrize("by_us", [False, True])
def test_two_merges_are_refused_where_one_would_be_lost(tmp_path, monkeypatch, by_us):
    if by_us:
        monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)
    text = "x-a: &a {image: a}\nx-b: &b {user: me}\nservices:\n  web:\n    <<: *a\n    <<: *b\n"
    with pytest.raises(WrongFile, match="<<"):
        spec_of(write(tmp_path, text))


KEY = "-----BEGIN PRIVATE KEY-----\nMC4CAQAw$$BQ\n\n  -----END PRIVATE KEY-----\n"
SECRETS = """
    services: {web: {image: a, secrets: [key, word], configs: [site]}}
    secrets: {key: {environment: TLS_KEY}, word: {environment: WORD}}
    configs: {site: {environment: SITE}}
"""


@pytest.mark.slow
@pytest.mark.parametrize("by_us", [False, True])
def test_secrets_from_variables_have_all_their_lines(tmp_path, monkeypatch, by_us):
    if by_us:
        monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)
    monkeypatch.setenv("TLS_KEY", KEY)
    monkeypatch.setenv("NOTES", "two lines\nWORD=wrong")
    write(tmp_path, "WORD='right'\nSITE=\"listen 80\nuser a\n\"\n", ".env")
    spec = spec_of(write(tmp_path, SECRETS))
    assert [file.content for file in (*spec.secrets, *spec.configs)] == [KEY, "right", "listen 80\nuser a\n"]


DOTENV = r"""
A="pa\$word"
B='C:\\new'
C='it\'s'
D="a\nb\tc"
E=x #comment
F=x#text
G: yaml
export H=exported
I = spaced
J="two
lines" # comment
K="$$x ${D}"
L="C:\new\0101\q"
M="${NO:-other}"
N='${D}'
O=pa\$A
"""


@pytest.mark.compose
@pytest.mark.slow
def test_variable_files_are_read_alike_with_and_without_compose(tmp_path, monkeypatch):
    write(tmp_path, DOTENV, ".env")
    file = write(tmp_path, f"services: {{web: {{image: a, environment: [{', '.join('ABCDEFGHIJKLMNO')}]}}}}")
    by_compose = dict(spec_of(file).env)
    monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)
    assert dict(spec_of(file).env) == by_compose
    assert (by_compose["A"], by_compose["B"], by_compose["J"]) == ("pa$word", r"C:\\new", "two\nlines")


def test_a_quote_that_is_not_closed_is_named(tmp_path):
    write(tmp_path, "A=1\nB='2\n", ".env")
    with pytest.raises(WrongFile, match=r"\.env:2: the quote after B is not closed"):
        spec_of(write(tmp_path, "services: {web: {image: a}}"))


OURS = """
    services: {web: {image: "a:${TOKEN:-changeme}", environment: {HOST: "${DEFAULT_HOST:-all}", MODE: "${MODE}"},
                     ports: ["${PORT:-3000}:3000"]}}
"""


def given_to(spec):
    return spec.image, spec.ports[0].published, spec.env["HOST"], spec.env["MODE"]


@pytest.fixture(params=["by compose", "by us"])
def either(request, monkeypatch):
    for name in ("PORT", "TOKEN", "DEFAULT_HOST", "DATA_DIR", "RAFTYARD_API", "RAFTYARD_TOKEN"):
        monkeypatch.delenv(name, raising=False)
    if request.param == "by us":
        monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)


@pytest.fixture
def client(monkeypatch, either):
    """The environment of a client."""
    for name, value in {"PORT": "8100", "TOKEN": "of-the-cluster", "DEFAULT_HOST": "10.0.0.1"}.items():
        monkeypatch.setenv(name, value)


def test_the_clients_own_variables_are_not_for_the_file(tmp_path, client):
    write(tmp_path, "MODE=fast\n", ".env")
    assert given_to(spec_of(write(tmp_path, OURS))) == ("a:changeme", 3000, "all", "fast")


def test_an_applications_dotenv_has_its_own_port_and_token(tmp_path, client):
    write(tmp_path, "PORT=4000\nTOKEN=of-the-app\n", ".env")
    assert given_to(spec_of(write(tmp_path, OURS))) == ("a:of-the-app", 4000, "all", "")


@pytest.mark.parametrize("token", ["", "of-the-cluster"])
def test_the_dotenv_of_the_server_does_not_give_its_settings_away(tmp_path, monkeypatch, either, token):
    if token:
        monkeypatch.setenv("TOKEN", token)
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "lock").touch()
    (tmp_path / "data" / "0@home").touch()
    write(tmp_path, "PORT=8100\nTOKEN='of-the-cluster'\nMODE=fast\n", ".env")
    assert given_to(spec_of(write(tmp_path, OURS))) == ("a:changeme", 3000, "all", "fast")


def test_a_copy_of_the_clients_token_is_not_passed_on(tmp_path, client):
    write(tmp_path, "TOKEN=of-the-cluster\nPORT=4000\n", ".env")
    assert given_to(spec_of(write(tmp_path, OURS)))[:2] == ("a:changeme", 4000)


@pytest.mark.slow
def test_variables_are_for_the_file_if_the_server_is_named_otherwise(tmp_path, monkeypatch, client):
    monkeypatch.setenv("RAFTYARD_TOKEN", "another")
    assert given_to(spec_of(write(tmp_path, OURS), url="http://localhost:9000"))[:2] == ("a:of-the-cluster", 8100)
    monkeypatch.setenv("RAFTYARD_TOKEN", "of-the-cluster")
    assert given_to(spec_of(write(tmp_path, OURS), url="localhost:8100"))[:2] == ("a:changeme", 3000)


@pytest.mark.slow
def test_withheld_variables_are_named_if_the_file_uses_them(tmp_path, client):
    loaded = load(Sources(files=(write(tmp_path, "services: {web: {image: a, environment: [TOKEN]}}"),)), "shop")
    assert loaded.warnings[0].startswith("TOKEN in the environment: taken as the server's")
    assert loaded.document["services"]["web"]["environment"] == {"TOKEN": None}
    file = write(tmp_path, "services: {web: {image: a, environment: {PORT: 3000}}} # PORT of the application")
    assert load(Sources(files=(file,)), "shop").warnings == ()
    file = write(tmp_path, "services: {web: {image: a, command: 'serve $$PORT $${TOKEN}'}}")
    assert load(Sources(files=(file,)), "shop").warnings == ()


@pytest.mark.slow
def test_named_profiles_replace_those_of_the_environment(tmp_path, monkeypatch, either):
    file = write(
        tmp_path,
        """
        services: {web: {image: a, profiles: ["${NOT_SET:-}"]}, debug: {image: b, profiles: [debug]},
                   test: {image: c, profiles: ["${TEST:-test}"]}}
        """,
    )
    assert set(load(Sources(files=(file,)), "shop").document["services"]) == {"web"}
    monkeypatch.setenv("COMPOSE_PROFILES", "debug, other")
    assert set(load(Sources(files=(file,)), "shop").document["services"]) == {"debug"}
    assert set(load(Sources(files=(file,), profiles=("test",)), "shop").document["services"]) == {"test"}


@pytest.mark.slow
def test_the_document_names_the_services_of_other_profiles(tmp_path, either):
    file = write(tmp_path, "services: {web: {image: a}, debug: {image: b, profiles: [debug], env_file: missing.env}}")
    assert load(Sources(files=(file,)), "shop").document["x-raftyard-inactive"] == ["debug"]


@pytest.mark.slow
def test_paths_may_end_with_a_slash(tmp_path, either):
    file = write(
        tmp_path,
        """
        services: {web: {image: a, tmpfs: [/run/], volumes: ["data:/data/", "/srv/www/:/www/", "/cache/",
                         {type: bind, source: /srv/a/, target: /a/}]}}
        volumes: {data: }
        """,
    )
    mounts = [(mount.source, mount.target) for mount in spec_of(file).volumes]
    assert mounts == [("data", "/data"), ("/srv/www", "/www"), ("", "/cache"), ("/srv/a", "/a"), ("", "/run")]


def test_the_environment_names_the_file_to_read(tmp_path, monkeypatch, either):
    write(tmp_path, "services: {web: {image: a}}")
    write(tmp_path, "services: {web: {image: b}}", "other.yaml")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COMPOSE_FILE", "other.yaml")
    assert read_stack("shop", load(Sources(), "shop").document).services[0][1].image == "b"


@pytest.mark.parametrize("by_us", [False, True])
def test_a_seccomp_profile_is_inserted_for_the_engine(tmp_path, monkeypatch, by_us):
    if by_us:
        monkeypatch.setattr(compose_loader, "reference_loader", lambda: None)
    (tmp_path / "profile.json").write_text('{"defaultAction": "SCMP_ACT_ERRNO"}')
    options = "['seccomp:./profile.json', 'no-new-privileges:true', 'seccomp=unconfined']"
    found = spec_of(write(tmp_path, f"services: {{web: {{image: a, security_opt: {options}}}}}")).security_opt
    profile = 'seccomp={"defaultAction":"SCMP_ACT_ERRNO"}'
    assert found == (profile, "no-new-privileges:true", "seccomp=unconfined")


@pytest.mark.slow
@pytest.mark.parametrize(("content", "problem"), [(None, "cannot be read"), ("x", "is not JSON"), ("[]", "is not a")])
def test_a_seccomp_profile_that_cannot_be_used_is_named(tmp_path, content, problem):
    if content is not None:
        (tmp_path / "profile.json").write_text(content)
    file = write(tmp_path, "services: {web: {image: a, security_opt: ['seccomp=profile.json']}}")
    with pytest.raises(WrongFile, match=rf"services\.web\.security_opt: .*profile\.json {problem}"):
        load(Sources(files=(file,)), "shop")


@pytest.mark.compose
@pytest.mark.slow
def test_the_secrets_of_each_included_file_get_its_own_variables(tmp_path: Path) -> None:
    for name in "ab":
        (tmp_path / name).mkdir()
        (tmp_path / name / ".env").write_text(f"KEY=of {name}")
        (tmp_path / name / "c.yaml").write_text(
            f"services: {{{name}: {{image: x, secrets: [{name}]}}}}\nsecrets: {{{name}: {{environment: KEY}}}}"
        )
    (tmp_path / "b.env").write_text("KEY=named")
    (tmp_path / "compose.yaml").write_text("include: [a/c.yaml, {path: b/c.yaml, env_file: b.env}]")

    secrets = load(Sources(files=(str(tmp_path / "compose.yaml"),)), "shop").document["secrets"]

    assert [secrets[name]["content"] for name in "ab"] == ["of a", "named"]


@pytest.mark.compose
@pytest.mark.slow
def test_copies_in_an_included_file_are_not_silently_dropped(tmp_path: Path) -> None:
    (tmp_path / "app.yaml").write_text("x-raftyard: {copies: 2}\nservices: {web: {image: x}}")
    (tmp_path / "compose.yaml").write_text("include: [app.yaml]")

    with pytest.raises(WrongFile, match="top-level x-raftyard is not included"):
        load(Sources(files=(str(tmp_path / "compose.yaml"),)), "shop")


@pytest.mark.parametrize(
    "refusal",
    ["additional properties 'jobs' not allowed", "services.web Additional property pre_start is not allowed"],
)
def test_a_key_that_the_installed_compose_lacks_is_not_called_a_mistake(tmp_path, monkeypatch, refusal):
    file = tmp_path / "compose.yaml"
    file.write_text("services: {web: {image: web, pre_start: [{command: migrate}]}}\njobs: {report: {image: web}}")
    monkeypatch.setattr(compose_loader, "reference_loader", lambda: (sys.executable, "-c", f"exit({refusal!r})"))
    with pytest.raises(WrongFile, match="too old for that key; install Raftyard with its extra `compose`"):
        compose_loader.load(Sources(files=(str(file),)), "shop")
