"""Settings: the environment beats .env, a wrong value names its setting, a near miss is pointed out."""

from pathlib import Path

import pytest

from raftyard.cli.client.server_address import load_for_client
from raftyard.server.assembly import share_of_machine
from raftyard.server.setting_values import SettingError
from raftyard.server.settings import Settings, load, page_mode

ROOT = Path(__file__).parents[2]


def settings_of(tmp_path: Path, text: str, **environ: str) -> Settings:
    env_file = tmp_path / ".env"
    env_file.write_text(text, encoding="utf-8")
    return load(env_file, environ)


def test_without_a_file_and_an_environment_the_defaults_hold(tmp_path: Path) -> None:
    assert load(tmp_path / ".env", {}) == Settings(
        port=8000, default_host="127.0.0.1", nodes=5, capacity=100, token=None, threads=8, log_level="INFO"
    )


def test_the_example_file_holds_exactly_the_defaults() -> None:
    assert load(ROOT / ".env.example", {}) == Settings()


def test_the_file_sets_and_the_environment_beats_it(tmp_path: Path) -> None:
    settings = settings_of(tmp_path, "PORT=9000\nNODES=3\n", PORT="9100")
    assert (settings.port, settings.nodes) == (9100, 3)


def test_an_empty_value_counts_as_not_set(tmp_path: Path) -> None:
    assert settings_of(tmp_path, "PORT=\nTOKEN=\nNODES\n", CAPACITY=" ") == Settings()


def test_an_empty_environment_value_hides_the_file(tmp_path: Path) -> None:
    assert settings_of(tmp_path, "TOKEN=abc\n", TOKEN="").token is None


def test_localhost_is_the_loopback_address(tmp_path: Path) -> None:
    assert settings_of(tmp_path, "DEFAULT_HOST=LocalHost\n").default_host == "127.0.0.1"


def test_an_ipv6_address_is_written_with_or_without_brackets(tmp_path: Path) -> None:
    for text in ("fd00::5", "[FD00::5]"):
        assert settings_of(tmp_path, f"DEFAULT_HOST={text}\n").default_host == "fd00::5"
    assert load_for_client(tmp_path, {"DEFAULT_HOST": "fd00::5"}) == ("https://[fd00::5]:8000", None)
    assert load_for_client(tmp_path, {"DEFAULT_HOST": "::"}) == ("http://localhost:8000", None)


def test_a_log_level_may_be_written_small(tmp_path: Path) -> None:
    assert settings_of(tmp_path, "LOG_LEVEL=debug\n").log_level == "DEBUG"


def test_a_token_keeps_its_dollar_sign(tmp_path: Path) -> None:
    assert settings_of(tmp_path, "TOKEN=a$HOME${HOME}b\n").token == "a$HOME${HOME}b"


@pytest.mark.parametrize(
    ("name", "value", "expected"),
    [
        ("PORT", "70000", "a whole number from 1 to 65535"),
        ("NODE_PORT", "65536", "a whole number from 1 to 65535"),
        ("PORT", "0", "a whole number from 1 to 65535"),
        ("PORT", "8_000", "a whole number from 1 to 65535"),
        ("PORT", "http", "a whole number from 1 to 65535"),
        ("NODES", "-1", "a whole number from 1 to 5000"),
        ("NODES", "2.5", "a whole number from 1 to 5000"),
        ("CAPACITY", "0", "a whole number from 1 to 1000000000, or auto"),
        ("THREADS", "many", "a whole number from 1 to 256"),
        ("DEFAULT_HOST", "my-machine", "an IP address of this machine, such as 127.0.0.1, or localhost"),
        ("TRUSTED_PROXIES", "10.0.0.0/8,lb.test", "IP addresses or networks, such as 10.0.0.0/8, separated by commas"),
        ("TRUSTED_PROXIES", "::/0", "only the networks of your proxies; otherwise, visitors can choose their address"),
        ("SERVER_NAMES", "https://a.test", "domain names without https:// and port, separated by commas"),
        ("LOG_LEVEL", "loud", "one of DEBUG, INFO, WARNING, ERROR, CRITICAL"),
        ("RUNTIME", "docker", "simulated, container, process, or container,process"),
        ("RUNTIME", "simulated,process", "simulated, container, process, or container,process"),
        ("ENGINES", "ssh://host", "NODE=ENGINE, such as node_3=ssh://user@host, separated by commas"),
        ("ALLOW_MOUNTS", "/srv:data", "absolute paths of directories, separated by :"),
        ("ALLOW_PRIVILEGED", "maybe", "1 or 0"),
        ("PAGE", "on", "one of full, read-only, off"),
    ],
)
def test_a_bad_value_names_the_setting_and_what_to_do(tmp_path: Path, name: str, value: str, expected: str) -> None:
    with pytest.raises(SettingError) as caught:
        settings_of(tmp_path, f"{name}={value}\n")
    assert str(caught.value) == f"{name}={value}: expected {expected}; set {name} in .env or the environment"


def test_settings_define_what_containers_may_do(tmp_path: Path) -> None:
    settings = settings_of(
        tmp_path,
        "RUNTIME=process, container\nALLOW_MOUNTS=/srv:/home/me\nALLOW_PRIVILEGED=1\nALLOW_ENGINE_SOCKET=yes\n",
    )
    assert settings.runtime == ("container", "process")
    assert settings.allow_mounts == ("/srv", "/home/me")
    assert settings.allow_privileged
    assert settings.allow_engine_socket


def test_nodes_have_engines_of_their_own_only_where_containers_run(tmp_path: Path) -> None:
    engines = "ENGINES=node_3=ssh://me@gpu, 1/node_0=tcp://gpu?certs=/x\n"
    settings = settings_of(tmp_path, f"RUNTIME=container\n{engines}")
    assert settings.engines == (("0/node_3", "ssh://me@gpu"), ("1/node_0", "tcp://gpu?certs=/x"))
    with pytest.raises(SettingError, match="set RUNTIME=container"):
        settings_of(tmp_path, engines)


@pytest.mark.parametrize(
    ("text", "mode"),
    [
        ("", "full"),
        ("RUNTIME=process", "full"),
        ("DEFAULT_HOST=0.0.0.0", "full"),
        ("DEFAULT_HOST=0.0.0.0\nRUNTIME=process", "secure"),
        ("DEFAULT_HOST=0.0.0.0\nRUNTIME=process\nPAGE=read-only", "read-only"),
        ("DEFAULT_HOST=0.0.0.0\nRUNTIME=process\nPAGE=full", "full"),
        ("PAGE=Off", "off"),
    ],
)
def test_the_dashboard_needs_https_where_others_reach_real_services(tmp_path: Path, text: str, mode: str) -> None:
    assert page_mode(settings_of(tmp_path, text)) == mode


def test_a_bad_token_is_not_shown(tmp_path: Path) -> None:
    with pytest.raises(SettingError, match=r"^TOKEN=\.\.\.: ") as caught:
        settings_of(tmp_path, "", TOKEN="two words")
    assert "two words" not in str(caught.value)


def test_the_node_ports_must_exist_too(tmp_path: Path) -> None:
    assert settings_of(tmp_path, "PORT=65530\n").port == 65530
    with pytest.raises(SettingError, match="set PORT to 65530 or less"):
        settings_of(tmp_path, "PORT=65531\n")


def test_the_node_ports_are_counted_from_node_port_if_that_is_set(tmp_path: Path) -> None:
    assert settings_of(tmp_path, "PORT=65535\nNODE_PORT=65531\n").node_port == 65531
    with pytest.raises(SettingError, match="would reach 65536, beyond 65535; set NODE_PORT to 65531 or less"):
        settings_of(tmp_path, "NODE_PORT=65532\n")


def test_a_large_cluster_opens_no_ports_and_needs_none(tmp_path: Path) -> None:
    assert settings_of(tmp_path, "PORT=65535\nNODES=100\n").port == 65535


def test_a_name_nearly_right_is_pointed_out_and_others_pass(tmp_path: Path) -> None:
    settings = settings_of(tmp_path, "PROT=9000\nport=9000\nNODE=3\nDATABASE_URL=x\n")
    assert settings.port == 8000
    assert [warning.split(": ", 1)[1] for warning in settings.warnings] == [
        "PROT is not a setting and is ignored; did you mean PORT?",
        "port is not a setting and is ignored; did you mean PORT?",
        "NODE is not a setting and is ignored; did you mean NODES?",
    ]


def test_the_environment_of_other_programs_gets_no_warning(tmp_path: Path) -> None:
    assert settings_of(tmp_path, "", PROT="1", HOST="x").warnings == ()


def test_a_file_that_is_not_text_is_named(tmp_path: Path) -> None:
    env_file = tmp_path / ".env"
    env_file.write_bytes(b"PORT=\xff\xfe\n")
    with pytest.raises(SettingError, match=r"\.env: cannot be read .* make it a readable UTF-8 text file"):
        load(env_file, {})


def test_a_client_ignores_the_settings_of_an_application(tmp_path: Path) -> None:
    (tmp_path / ".env").write_text("PORT=3000\nTOKEN=theirs\nLOG_LEVEL=warn\n", encoding="utf-8")
    assert load_for_client(tmp_path, {}) == ("http://localhost:8000", None)
    assert load_for_client(tmp_path, {"PORT": "9000", "TOKEN": "ours"}) == ("http://localhost:9000", "ours")


def test_a_token_for_raftyard_comes_before_that_of_an_application(tmp_path: Path) -> None:
    given = {"TOKEN": "with spaces, as theirs may be", "RAFTYARD_TOKEN": "ours"}
    assert load_for_client(tmp_path, given) == ("http://localhost:8000", "ours")


def test_a_client_beside_the_data_of_the_program_reads_the_same_file(tmp_path: Path) -> None:
    (tmp_path / ".env").write_text("PORT=9000\nTOKEN=ours\nDATA_DIR=kept\n", encoding="utf-8")
    (tmp_path / "kept").mkdir()
    (tmp_path / "kept/lock").touch()
    (tmp_path / "kept/0@home").touch()
    assert load_for_client(tmp_path, {}) == ("http://localhost:9000", "ours")


@pytest.mark.parametrize(
    ("host", "url"),
    [
        ("0.0.0.0", "http://localhost:8000"),
        ("127.0.0.2", "http://127.0.0.2:8000"),
        ("203.0.113.1", "https://203.0.113.1:8000"),
    ],
)
def test_a_client_asks_where_the_server_listens_with_https_on_other_machines(
    tmp_path: Path, host: str, url: str
) -> None:
    assert load_for_client(tmp_path, {"DEFAULT_HOST": host})[0] == url


def test_nodes_share_the_machine_equally(tmp_path: Path) -> None:
    assert settings_of(tmp_path, "CAPACITY=auto\n").capacity is None
    whole, half = share_of_machine(1), share_of_machine(2)
    assert half == {name: amount // 2 for name, amount in whole.items()}
    assert whole["cpu_milli"] >= 1000


def test_commands_on_a_copy_of_an_installed_server_do_not_reach_the_original(tmp_path: Path) -> None:
    assert load_for_client(tmp_path, {}, lambda: {"DEFAULT_HOST": "203.0.113.1"})[0] == "http://localhost:8000"
