"""How containers and processes run: mistakes are named with their path and what to write."""

import msgspec
import pytest

from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.specs import merge, read_spec
from raftyard.actors.state.specs.redaction import spec_view


def test_every_field_is_read_and_comes_back_as_it_was():
    body = {
        "image": "postgres:16",
        "entrypoint": ["docker-entrypoint.sh"],
        "user": "999:999",
        "working_dir": "/data",
        "hostname": "db-1",
        "container_labels": {"team": "a"},
        "volumes": [
            {"target": "/data", "source": "pg"},
            {"target": "/etc/ssl", "type": "bind", "source": "/etc/ssl", "read_only": True},
            {"target": "/tmp", "type": "tmpfs", "size_mib": 64},
        ],
        "configs": [{"target": "/etc/pg.conf", "content": "a=1", "mode": 0o600}],
        "networks": {"back": {"aliases": ["db"]}},
        "extra_hosts": ["old=10.0.0.5", "here=host-gateway", "six=::1"],
        "dns": ["10.0.0.53"],
        "ports": [{"published": 5432, "mode": "ingress"}],
        "healthcheck": {"test": ["CMD", "pg_isready"], "interval_s": 2.0},
        "stop_signal": "SIGINT",
        "stop_grace_period_s": 60.0,
        "init": True,
        "cap_add": ["NET_ADMIN", "CAP_SYS_TIME"],
        "cap_drop": ["ALL"],
        "devices": ["/dev/fuse:/dev/fuse:rwm"],
        "sysctls": {"net.core.somaxconn": "1024"},
        "ulimits": {"memlock": {"soft": -1, "hard": -1}, "nofile": {"soft": 1_024, "hard": 65_536}},
        "logging": {"max_size_mib": 1},
        "limits": {"pids": 100},
        "engine_options": {"runtime": "nvidia", "uts": "host"},
    }
    spec = read_spec(body)
    assert msgspec.json.decode(msgspec.json.encode(spec_view(spec))) == body
    assert read_spec(spec_view(spec)) == spec


@pytest.mark.parametrize(
    ("body", "path", "hint"),
    [
        ({"runtime": "container"}, "$.runtime", "nginx"),
        ({"runtime": "process"}, "$.runtime", "sleep"),
        ({"runtime": "containers"}, "$.runtime", "did you mean container?"),
        ({"working_dir": "data"}, "$.working_dir", "start it with /"),
        ({"hostname": "a b"}, "$.hostname", "letters"),
        ({"volumes": [{"target": "data"}]}, "$.volumes[0].target", "start it with /"),
        ({"volumes": [{"target": "/a", "source": "/srv"}]}, "$.volumes[0].source", '"type": "bind"'),
        ({"volumes": [{"target": "/a", "type": "bind", "source": "srv"}]}, "$.volumes[0].source", "start it with /"),
        ({"volumes": [{"target": "/a"}, {"target": "/a/"}]}, "$.volumes[1].target", "choose another path"),
        ({"volumes": [{"target": "/a", "external": True}]}, "$.volumes[0].external", "name the volume"),
        ({"volumes": [{"target": "/a", "size_mib": 5}]}, "$.volumes[0].size_mib", "omit it"),
        ({"secrets": [{"target": "db"}]}, "$.secrets[0].target", "start it with /"),
        ({"secrets": [{"target": "/a", "content": "?", "is_base64": True}]}, "$.secrets[0].content", "encode it"),
        ({"configs": [{"target": "/a", "content": "x" * 500_001}]}, "$.configs[0].content", "at most 500000"),
        ({"configs": [{"target": "/a", "mode": 7_777}]}, "$.configs[0].mode", "use 0 to 4095"),
        ({"networks": {"a b": {}}}, "$.networks.a b", "letters"),
        ({"network_mode": "overlay"}, "$.network_mode", "use none, host"),
        ({"network_mode": "host", "networks": {"a": {}}}, "$.network_mode", "omit one of them"),
        ({"extra_hosts": ["db:10.0.0.5"]}, "$.extra_hosts[0]", "db=10.0.0.5"),
        ({"dns": ["resolver"]}, "$.dns[0]", "10.0.0.53"),
        ({"healthcheck": {}}, "$.healthcheck", "one of http, tcp, test and disable"),
        ({"healthcheck": {"tcp": 80, "test": ["CMD", "a"]}}, "$.healthcheck", "one of http, tcp, test and disable"),
        ({"healthcheck": {"http": "/"}}, "$.healthcheck.http", ":8080/"),
        ({"healthcheck": {"http": "localhost/"}}, "$.healthcheck.http", "/healthz"),
        ({"healthcheck": {"test": ["pg_isready"]}}, "$.healthcheck.test", '["CMD", "pg_isready"]'),
        ({"healthcheck": {"tcp": 80, "retries": 0}}, "$.healthcheck.retries", "use 1 to 1000"),
        ({"stop_signal": "SIGTREM"}, "$.stop_signal", "did you mean SIGTERM?"),
        ({"stop_grace_period_s": -1}, "$.stop_grace_period_s", "use 0 to"),
        ({"cap_add": ["NET_ADMN"]}, "$.cap_add[0]", "did you mean NET_ADMIN?"),
        ({"cap_drop": ["?"]}, "$.cap_drop[0]", "ALL"),
        ({"devices": ["/dev/fuse"]}, "$.devices[0]", "/dev/fuse:/dev/fuse:rwm"),
        ({"ulimits": {"nofiles": {"soft": 1, "hard": 1}}}, "$.ulimits.nofiles", "did you mean nofile?"),
        ({"ulimits": {"nofile": {"soft": 2, "hard": 1}}}, "$.ulimits.nofile", "soft at most hard"),
        ({"sysctls": {"somaxconn": "1"}}, "$.sysctls.somaxconn", "net.core.somaxconn"),
        ({"logging": {"max_files": 0}}, "$.logging.max_files", "use 1 to 1000"),
        ({"ports": [{"published": 0}]}, "$.ports[0].target", "use 1 to 65535"),
        ({"ports": [{"published": 0, "target": 80, "mode": "host"}]}, "$.ports[0].published", "use 1 to 65535"),
        ({"ports": [{"published": 80, "host_ip": "eth0"}]}, "$.ports[0].host_ip", "127.0.0.1"),
        ({"cluster": {}, "volumes": [{"target": "/a"}]}, "$.volumes", "omit it"),
    ],
)
def test_a_mistake_is_named_with_its_path_and_what_to_write(body, path, hint):
    with pytest.raises(InvalidCall) as caught:
        read_spec(body)
    assert caught.value.path == path
    assert hint in caught.value.hint


def test_a_port_belongs_to_the_service_unless_the_spec_says_otherwise():
    spec = read_spec({"ports": [{"published": 80}, {"published": 81, "mode": "host"}]})
    assert [port.mode for port in spec.ports] == ["ingress", "host"]
    # What a port of an older log is does not change when its service is patched.
    assert read_spec(merge(spec, {"replicas": 2})).ports == spec.ports


def test_the_default_delay_is_kept_where_a_spec_names_it():
    assert read_spec({"restart": {"delay_s": 5}}) != read_spec({"restart": {}})
    assert read_spec({"restart": {"delay_s": 5}}).restart.max_delay_s == 5
    assert read_spec({"restart": {"delay_s": 7}}).restart.max_delay_s == 0
