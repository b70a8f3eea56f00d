"""Lets a server run a market of small stacks that use what is new in log rules 22, and leaves its data and a backup:

.ci/engines run .venv/bin/python tests/released/write_market.py RAFTYARD FOLDER

The arguments are those of `write_shop.py`. Some services are left stopped or waiting, so that the final state has the
new facts too. Three facts are out of reach: `ExtendRemovals` is only written after almost seven days,
`Snapshot.is_unpaused` needs a host that cannot make a local copy, and `Snapshot.is_cut` needs `restic repair`, which
Debian 12 lacks.

A replay skips the commands that a snapshot covers. So the backup is made shortly before the server's first snapshot
(`actors/member/snapshot_policy.py`), and further stacks may need a sample of their own. The server then continues until
the data has the same facts in a snapshot.
"""

import socket
import subprocess
import sys
from pathlib import Path

from write_shop import deploy, run_command, run_server, write_data, write_project

IDLE = {"image": "busybox:1", "command": "sleep 1d", "restart": "always", "stop_signal": "SIGKILL"}
SITE = IDLE | {"command": ["sh", "-c", "echo open >/tmp/index.html; exec httpd -f -p 80 -h /tmp"]}
TASK = {"image": "busybox:1", "command": "true", "restart": "no"}

# -- the keys that are passed on to the engine

TUNED = IDLE | {
    "annotations": {"com.example.team": "market"},
    "cpu_period": 50_000,
    "cpu_quota": 25_000,
    "cpu_shares": 512,
    "mem_limit": "64m",
    "mem_swappiness": 10,
    "oom_kill_disable": True,
    "oom_score_adj": 500,
    "mac_address": "02:00:00:00:00:02",
    "healthcheck": {"interval": "5s", "timeout": "2s", "retries": 4, "start_period": "9s", "start_interval": "1s"},
    "networks": {
        "front": {"priority": 10, "link_local_ips": ["169.254.8.8"]},
        "back": {"gw_priority": 10, "mac_address": "02:00:00:00:00:03", "driver_opts": {"com.example.speed": "fast"}},
    },
    "volumes": [
        {"type": "volume", "source": "stock", "target": "/stock", "volume": {"nocopy": True}},
        {
            "type": "bind",
            "source": "./public",
            "target": "/public",
            "bind": {"recursive": "disabled", "create_host_path": False},
        },
    ],
}
# These keys need hardware, plugins, a registry or a recent Docker. A service without replicas still stores them.
DEMANDING = IDLE | {
    "scale": 0,
    "blkio_config": {
        "weight": 300,
        "weight_device": [{"path": "/dev/sda", "weight": 200}],
        "device_read_bps": [{"path": "/dev/sda", "rate": "120mb"}],
        "device_write_bps": [{"path": "/dev/sda", "rate": "110mb"}],
        "device_read_iops": [{"path": "/dev/sda", "rate": 12_000}],
        "device_write_iops": [{"path": "/dev/sda", "rate": 11_000}],
    },
    "cgroup_parent": "market.slice",
    "cpu_rt_period": 100_000,
    "cpu_rt_runtime": 1_000,
    "gpus": [{"driver": "nvidia", "device_ids": ["0"], "capabilities": ["video"], "options": {"mode": "fast"}}],
    "storage_opt": {"size": "1G"},
    "pull_policy": "weekly",
    "networks": {"pool": {"interface_name": "lan0"}},
    "volumes": [{"type": "volume", "source": "archive", "target": "/old", "volume": {"subpath": "old"}}],
}


def use_engine_keys(raftyard: str, project: Path) -> None:
    networks = {
        "front": {"labels": {"zone": "front"}},
        "back": None,
        "pool": {"ipam": {"driver": "example", "options": {"com.example.pool": "market"}}},
    }
    volumes = {"stock": {"labels": {"keep": "true"}}, "archive": None}
    services = {"tuned": TUNED, "demanding": DEMANDING}
    (project / "public").mkdir(parents=True)
    deploy(raftyard, project, {"services": services, "networks": networks, "volumes": volumes})


# -- replicas that end


def stop_and_scale(raftyard: str, project: Path) -> None:
    """Leave a task that has ended, a stopped service, and the anonymous volume of a replica that was scaled away."""
    services = {"seller": IDLE | {"scale": 2, "volumes": ["/till"]}, "guard": IDLE, "sweep": TASK}
    deploy(raftyard, project, {"services": services})
    run_command(raftyard, project, "scale", "--yes", "stall_seller=1")
    run_command(raftyard, project, "stop")
    run_command(raftyard, project, "start")
    run_command(raftyard, project, "stop", "guard")


def run_one_offs(raftyard: str, project: Path) -> None:
    """Run a command in a service that only the file has, and again once that service is deployed."""
    document = {"services": {"clerk": IDLE | {"hostname": "counter", "stop_grace_period": "2s"}}}
    write_project(project, document)
    run_command(raftyard, project, "run", "clerk", "hostname")
    deploy(raftyard, project, document)
    run_command(raftyard, project, "run", "clerk", "hostname")


# -- releases


def describe_site(edition: str) -> dict:
    """Describe a site with pages to check, in front of a backend that is updated beside its old replica."""
    web = SITE | {"ports": ["8080:80"], "depends_on": ["api"]}
    web["x-raftyard"] = {"check_pages": ["/", {"/missing": 404}]}
    api = SITE | {"expose": [80], "environment": {"EDITION": edition}}
    api["deploy"] = {"update_config": {"order": "start-first", "monitor": "3s"}}
    return {"services": {"web": web, "api": api}}


def check_pages(raftyard: str, project: Path) -> None:
    deploy(raftyard, project, describe_site("1"))
    deploy(raftyard, project, describe_site("2"))
    deploy(raftyard, project, describe_site("3"), "--no-check")


def describe_proxy(backend: str) -> dict:
    proxy = IDLE | {"volumes": ["./proxy.conf:/etc/proxy.conf:ro"]}
    return {"services": {"proxy": proxy, backend: SITE | {"expose": [80]}}}


def rename_backend(raftyard: str, project: Path) -> None:
    """Leave an old backend that waits for the restart of a proxy, whose settings have been edited."""
    project.mkdir()
    for backend in ("old", "new"):
        (project / "proxy.conf").write_text(f"backend {backend}\n")
        deploy(raftyard, project, describe_proxy(backend))


def guard_port(raftyard: str, project: Path) -> None:
    """Publish a port that Docker's firewall guards. The rule ends with the network namespace of `.ci/engines`."""
    rule = "DOCKER-USER -p tcp -m conntrack --ctorigdstport 8081 ! -s 192.0.2.1 -j DROP"
    subprocess.run(["iptables", "-I", *rule.split()], check=True)
    deploy(raftyard, project, {"services": {"web": SITE | {"ports": ["0.0.0.0:8081:80"]}}})


def occupy_port(raftyard: str, project: Path) -> None:
    """Let a release fail although its replica runs, which only a recorded verdict shows. A second verdict clears
    the failure once the port is free."""
    with socket.create_server(("127.0.0.1", 8082)):
        deploy(raftyard, project, {"services": {"web": SITE | {"ports": ["8082:80"]}}}, exit_code=1)


# -- backups


def describe_ledger(edition: str, repository: Path) -> dict:
    """Describe a stack with a migration, whose backup fails while the file `busy` exists."""
    common = {"environment": {"EDITION": edition}, "volumes": ["books:/books"]}
    migrate = TASK | common | {"command": "touch /books/accounts"}
    app = IDLE | common | {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
    backup = {"to": str(repository), "password": "not-a-secret", "before": "test ! -e /books/busy", "service": "app"}
    return {"services": {"migrate": migrate, "app": app}, "volumes": {"books": {"x-raftyard": {"backup": backup}}}}


def hold_release(raftyard: str, project: Path) -> None:
    """Make a backup, and then leave a release that a failed backup holds, so that only the old version starts."""
    repository = project.with_name("backups")
    repository.mkdir()
    deploy(raftyard, project, describe_ledger("1", repository))
    run_command(raftyard, project, "volume", "backup", "ledger_books")
    run_command(raftyard, project, "exec", "app", "touch", "/books/busy")
    deploy(raftyard, project, describe_ledger("2", repository), exit_code=1)
    run_command(raftyard, project, "stop", "app")
    run_command(raftyard, project, "start", "app")
    run_command(raftyard, project, "restart", "app")
    run_command(raftyard, project, "run", "--no-deps", "app", "--", "sh", "-c", "test $EDITION = 1")
    run_command(raftyard, project, "exec", "app", "--", "sh", "-c", "test $EDITION = 1")


def run_market(raftyard: str, folder: Path) -> None:
    use_engine_keys(raftyard, folder / "hall")
    stop_and_scale(raftyard, folder / "stall")
    run_one_offs(raftyard, folder / "office")
    check_pages(raftyard, folder / "site")
    rename_backend(raftyard, folder / "gate")
    guard_port(raftyard, folder / "vault")
    occupy_port(raftyard, folder / "kiosk")
    hold_release(raftyard, folder / "ledger")


def cause_snapshot(raftyard: str, folder: Path) -> None:
    project = folder / "drum"
    deploy(raftyard, project, {"services": {"beat": IDLE}})
    for _ in range(10):
        run_command(raftyard, project, "restart")


if __name__ == "__main__":
    command, market = sys.argv[1], Path(sys.argv[2]).absolute()
    write_data(command, market, run_market, ALLOW_PRIVILEGED="1")
    run_server(command, market, cause_snapshot, ALLOW_PRIVILEGED="1")
