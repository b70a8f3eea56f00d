"""An example of every kind of problem, made from the facts that lead to it."""

from raftyard.actors.causes.delays import DataDivided, Filter, NodeAway, NodeCounts, NoOtherHost
from raftyard.actors.causes.kinds import (
    BrokenCheck,
    CheckFailed,
    OtherWriter,
    PathMissing,
    RunByCompose,
    SecondDatabase,
    SecondWriter,
    StartOverdue,
    VolumeVanished,
)
from raftyard.actors.messages import conditions
from raftyard.actors.problems.conditions import TroubledHost, condition_problems
from raftyard.actors.problems.crashes import Loop
from raftyard.actors.problems.deployments import notes_on, untrusted_notes
from raftyard.actors.problems.dns import provider_problem
from raftyard.actors.problems.domains import (
    PENDING,
    certificate_problems,
    dashboard_problems,
    domain_problems,
    refusal_problems,
)
from raftyard.actors.problems.engines import engine_problems
from raftyard.actors.problems.kinds import problem
from raftyard.actors.problems.networking.broken_paths import describe_broken_paths
from raftyard.actors.problems.replicas.cron_runs import find_hanging_run
from raftyard.actors.problems.services import ServiceFacts, problem_of, still_simulated
from raftyard.actors.problems.single_hosts import single_host_note
from raftyard.actors.problems.standbys import standby_problems
from raftyard.actors.problems.storage import StorageFailure, with_storage_problems
from raftyard.actors.problems.volumes import move_problems
from raftyard.actors.standbys.view import Condition, Member
from raftyard.actors.state.queries.waiting_reasons import Obstacle
from raftyard.actors.state.specs.containers import Mount
from raftyard.actors.state.specs.service import HostPort, ServiceSpec, UpdatePolicy
from raftyard.actors.state.tables.exit_history import Exit
from raftyard.actors.state.tables.services import Service
from raftyard.actors.state.tables.volume_moves import VolumeMove
from raftyard.actors.state.values.records import CronStatus
from raftyard.actors.state.volumes.problems import DataProblem

EXIT = Exit(task=7, slot=1, code=1, reason="exit code 1\nno database")
NO_IMAGE = (
    "image traefik/whoamii:latest cannot be pulled: pull access denied for traefik/whoamii, repository does not exist "
    "or may require 'docker login': denied: requested access to the resource is denied"
)
REFUSED = "a privileged container is not allowed"
ALLOWED = "Restart the server with ALLOW_PRIVILEGED=1 to allow this."


def service(name="web", replicas=3, **facts):
    return problem_of(ServiceFacts(name=name, replicas=replicas, **facts))


def copies(kind, service=""):
    names = {"stack": "shop", "volume": "shop_data", "volumes": "shop_data", "source": "node_0", "node": "node_2"}
    times = {"wait_s": 25, "epoch": 12, "time": "14:02:10 UTC", "state": "3 minutes old"}
    return problem(kind, service=service, continues="continues", later="", count=2, hosts="1 host", **names, **times)


def data(kind, where, others=(), nodes=()):
    return DataProblem(kind=kind, volume="shop_data", where=where, others=others, nodes=nodes)


def on_five_nodes(*failed, **facts):
    return Obstacle(nodes=NodeCounts({Filter(*failed): 5}), **facts)


def storage(reason):
    return with_storage_problems([], [StorageFailure("node_1", "10.0.0.2", reason)])[0]


def condition(part, fault, subject=""):
    host = TroubledHost("10.0.0.2", ("node_1",), (conditions.Condition(part=part, subject=subject, fault=fault),))
    return next(condition_problems([host], {"10.0.0.2", "10.0.0.3"}))


def volume_move(**facts):
    move = VolumeMove(id=1, volumes=("shop_data",), source="a", target="b", node="node_2", **facts)
    return next(move_problems([move]))


def loop(*, is_crash):
    return Loop(slot=1, count=5, span_ms=60_000, last_ms=0, is_crash=is_crash)


def domain(**facts):
    return domain_problems([{"service": "shop", "domain": "shop.test", "problem": ""} | facts])[0]


def certificate(**facts):
    return certificate_problems([{"name": "shop.test", "domain": "shop.test", "left_s": -60, "problem": ""} | facts])[0]


def engine(**facts):
    return engine_problems([{"kind": "container", "away": "", "ports": [], "unhealthy": {}} | facts], {"db"})[0]


def listening(**facts):
    return {"service": "web", "port": 80, "open": 0, "closed": 1, "closed_s": 10} | facts


WITH_DATA = ServiceSpec(
    image="postgres", volumes=(Mount(target="/data", source="data"),), update=UpdatePolicy(order="start-first")
)


def simulated(name):
    return Service(number=1, name=name, version=1, template=1, simulated_until=1).record()


def note(*, runtimes=("container",), published_at="127.0.0.1"):
    spec = ServiceSpec(image="nginx", ports=(HostPort(published=8080, target=80, mode="ingress"),))
    return notes_on([("web", spec)], runtimes, published_at, ())[0]


def divided(**hosts):
    """A network on these hosts, and why it does not reach the others."""
    found = [{"host": f"10.0.0.{host[1:]}", "networks": {"shop_default": why}} for host, why in hosts.items()]
    return engine_problems([{"kind": "container", "away": "", "ports": [], "unhealthy": {}} | one for one in found])[0]


DOWN = {"activity": "unreachable", "is_down": True}


def database(primary=None, first=None, second=None, **facts):
    """The problems of a database whose members differ from healthy ones in this."""
    usual = {"activity": "serving", "is_primary": True}, {"activity": "streaming"}, {"activity": "streaming"}
    members = []
    for number, changes in enumerate((primary, first, second)):
        one = {"slot": number + 1, "node": f"node_{number}"} | usual[number] | (changes or {})
        if one.pop("is_down", False):
            one["why"] = NodeAway(node=one["node"], state="down")
        members.append(Member(**one))
    condition = Condition(service="shop_db", volume="shop_data", members=tuple(members), **{"is_served": True} | facts)
    return list(standby_problems(condition))


BACKUP = {"service": "db", "volume": "shop_data"}
UPGRADE = {"service": "shop_db", "image": "postgres:18"}
EXAMPLES = {
    "Raftyard cannot write on 10.0.0.2: the disk of /var/lib/raftyard is read-only.": condition(
        "disk", "the disk of /var/lib/raftyard is read-only", "/var/lib/raftyard"
    ),
    "The routes on 10.0.0.2 are outdated.": condition("routes", "they cannot be stored"),
    "The proxy on 10.0.0.2 forwards UDP with an outdated cipher.": condition("cipher", "it cannot load AES-SIV"),
    "Visitors from the internet cannot reach replicas through the proxy on 10.0.0.2.": condition(
        "strangers", "this machine lacks the address 192.88.99.1"
    ),
    "Visitors of published ports on 10.0.0.2 seem to come from a private address.": condition(
        "source", "a rootless engine cannot have the address 192.88.99.1"
    ),
    "HAProxy on 10.0.0.2 does not work.": condition("haproxy", "HAProxy does not answer"),
    "The firewall rules for containers on 10.0.0.2 are missing.": condition("firewall", "they are gone"),
    "There is no connection between the hosts 10.0.0.2 and 10.0.0.3.": condition("peers", "no answer", "10.0.0.3"),
    "DNS lookups of external names fail on 10.0.0.2.": condition("resolver", "no answer"),
    "The update of db waits for node_1, which is broken and has its data.": service("db", 1, broken_node="node_1"),
    "shop_db has no primary: node_0 and node_2 are down.": database(
        DOWN, {"activity": "electing"}, DOWN, is_served=False
    )[0],
    "shop_db is waiting for a new primary: node_0 is down.": database(
        DOWN, {"activity": "electing"}, {"activity": "electing"}, is_served=False
    )[0],
    "shop_db has one of two standbys: node_2 is down.": database(second=DOWN)[0],
    "shop_db has one of two standbys: node_2 has the data of another database.": database(
        second={"activity": "blocked", "trouble": "foreign"}
    )[0],
    "shop_db has one of two standbys: node_2 cannot copy the data.": database(
        second={"activity": "blocked", "trouble": "copy"}
    )[0],
    "shop_db has one of two standbys: there is no other host.": database(
        second={"activity": "waiting", "node": None, "why": NoOtherHost()}
    )[0],
    "Raftyard has lost contact with the primary of shop_db: node_0 is down.": database(DOWN)[0],
    "The data of shop_db is not in its volume shop_data.": database(data_mount="/var/lib/postgresql/data")[0],
    "shop_db is preparing its upgrade to postgres:18.": problem("upgrade-checking", **UPGRADE),
    "shop_db refuses clients while it is upgraded to postgres:18.": problem("upgrade-copying", **UPGRADE),
    "shop_db has a tablespace outside its volume shop_data.": database({"strays": True})[0],
    "shop_db has too little disk space on node_0 to recover from a failure.": database({"cramped": True})[0],
    "shop_db keeps a higher max_connections, or a similar limit, than its settings ask for.": database(
        {"trouble": "limits"}
    )[0],
    "1 replica of db cannot start: the volume shop_data is on a host that has left.": service(
        "db",
        1,
        pending=1,
        data=DataProblem(kind="away", volume="shop_data", where="on a host that has left", has_backups=True),
    ),
    "The volume shop_data is being restored on node_1.": problem("volume-restoring", **BACKUP, node="node_1"),
    "shop_data could not be restored.": problem("restore-failed", **BACKUP, reason="Wrong password."),
    "db continues with a backup of shop_data that was 7 hours old.": problem(
        "volume-restored", **BACKUP, age="7 hours", time="2026-12-24T03:00:00+00:00"
    ),
    "The last backup of shop_data failed.": problem("backup-failed", **BACKUP, reason="Wrong password."),
    "The latest backup of shop_data is 3 days old.": problem(
        "backup-old", **BACKUP, age="3 days old", where="on node_1, which is down"
    ),
    "The last backup of the cluster failed.": problem("cluster-backup-failed", reason="Wrong password."),
    "The latest backup of the cluster is 3 days old.": problem("cluster-backup-old", age="3 days"),
    "The cluster's own settings have no backup: run `raftyard backup --to /mnt/nas`.": problem(
        "no-cluster-backup", to="/mnt/nas", quoted="/mnt/nas"
    ),
    "This cluster was restored as a trial, and makes no backups.": problem("trial"),
    "The backup of shop_data is stuck.": problem("backup-stuck", **BACKUP, reason="The copy has made no progress."),
    "The restore of shop_data is stuck, and db is waiting for it.": problem(
        "restore-stuck", **BACKUP, reason="The download has made no progress."
    ),
    "1 replica of shop_db cannot start: the volume shop_data has backups, but no data.": problem(
        "volume-missing", **BACKUP, replicas="1 replica of shop_db", disk=""
    ),
    "1 replica of shop_db cannot start: the volume shop_data has no data, and its backups cannot be read.": problem(
        "volume-unread", **BACKUP, replicas="1 replica of shop_db", reason="Wrong password.", disk=""
    ),
    "The directory /mnt/disk/db of shop_db is missing or empty.": problem(
        "volume-unmounted", service="shop_db", volume="/mnt/disk/db"
    ),
    "shop_db cannot start: the volume shop_data had data, but no longer exists on node_1.": service(
        "shop_db", 1, notice=VolumeVanished(volume="shop_data", node="node_1")
    ),
    "shop_db cannot start: /mnt/disk/db does not exist on node_1.": service(
        "shop_db", 1, notice=PathMissing(path="/mnt/disk/db", node="node_1")
    ),
    "shop_db cannot start: the container shop-db-1 writes to shop_data.": service(
        "shop_db", 1, notice=OtherWriter(runtime="container", writer="shop-db-1", volume="shop_data", remedy="stop it")
    ),
    "The data of shop_db is at risk: the container old-db also writes to shop_data.": service(
        "shop_db", 1, running=1, notice=SecondWriter(writer="old-db", volume="shop_data")
    ),
    "Docker Compose now runs shop_db, in the container shop-db-1.": service(
        "shop_db", 1, notice=RunByCompose(container="shop-db-1")
    ),
    "shop_db has been stopped or removed with Docker.": service("shop_db", 1, stopped=1),
    "The latest backup of shop_data failed its weekly check.": problem(
        "backup-broken", **BACKUP, reason="Wrong password."
    ),
    "The latest backup of shop_data is damaged: restic has cut lost data out of its files.": problem(
        "backup-damaged", **BACKUP
    ),
    "The last backup of data lacks /data/db, which is in an anonymous volume.": problem(
        "backup-incomplete", service="db", volume="data", paths="/data/db"
    ),
    "db keeps its database in an anonymous volume at /data/db, which backups of data lack.": problem(
        "database-not-backed-up", service="db", volume="data", path="/data/db"
    ),
    "The last backup of data is empty.": problem("backup-empty", service="db", volume="data"),
    "The last backup of data may lack keys, because Redis could not be made to save first.": problem(
        "backup-unsaved", service="db", volume="data"
    ),
    "Backups of data may be damaged, because it holds a database that is not paused for them.": problem(
        "backup-not-paused", volume="data"
    ),
    "The repository of data has lost data, so earlier backups may be damaged.": problem(
        "repository-lost-data", service="db", owners="data", to="/mnt/backups"
    ),
    "The last backup of data may be inconsistent, because its services were not paused.": problem(
        "backup-without-pause", service="db", volume="data", why="the disk has too few free inodes"
    ),
    "The last backup of data paused its services during the upload.": problem(
        "backup-without-copy", service="db", volume="data", why="the disk has too few free inodes"
    ),
    "The data of db in /data is left behind: its new image no longer declares a volume there.": problem(
        "volume-dropped", service="db", path="/data"
    ),
    "db is paused for a backup of data.": problem("paused-for-backup", service="db", volume="data"),
    "1 replica of db cannot start: the volume data is new to this cluster, and has both files and backups.": problem(
        "volume-new", service="db", volume="data", replicas="1 replica of db", reason="Restore it."
    ),
    "1 replica of db cannot start: the volume data is new to this cluster, and its backups cannot be read.": problem(
        "volume-new-unread", service="db", volume="data", replicas="1 replica of db", reason="Wrong password."
    ),
    "data was backed up, but its old backups could not be deleted.": problem(
        "backup-cleanup-failed", service="db", volume="data", reason="403 Forbidden."
    ),
    "db is open to everyone at db.test, although its labels ask for the middleware sso@file.": problem(
        "domain-unguarded", service="db", domains="db.test", guard="the middleware sso@file"
    ),
    "web is not listening on port 80 yet.": engine(listeners=[listening(closed_s=1)]),
    "Nothing listens on port 80 of web.": engine(listeners=[listening()]),
    "Nothing listens on port 81 of web.": engine(listeners=[listening(port=81, sockets=[("127.0.0.1", 81)])]),
    "web publishes port 443, but does not listen on it.": engine(
        listeners=[listening(open=1, closed=0), listening(port=443)]
    ),
    "Most requests to web fail.": engine(
        failing=[{"service": "web", "requests": 9, "errors": 7, "unanswered": 1, "unserved": 0}]
    ),
    "web.2 fails on paths that other replicas answer.": engine(
        paths=[
            {"service": "web", "name": "web.1", "template": 1, "answered": [7], "failed": []},
            {"service": "web", "name": "web.2", "template": 1, "answered": [], "failed": [(7, 9)]},
        ]
    ),
    "A path of web that used to work only gets server errors.": next(
        describe_broken_paths(
            [{"service": "web", "errors": 9, "working_template": 1, "failing_template": 2}],
            {"web": {"release": 2, "has_domain": True}},
        )
    ),
    "The container engine warns about db: Limitation discarded.": engine(warnings={"db": "Limitation discarded."}),
    "A former cluster staging has left 2 replicas of db behind.": engine(
        leftovers=[{"cluster": "staging:7", "service": "db", "replicas": 2}]
    ),
    "Docker Compose runs an additional container of db: shop-db-2.": engine(
        strays=[{"name": "shop-db-2", "stack": "shop", "service": "db"}]
    ),
    "The network shop_vault of db keeps its old settings, although different ones are configured.": engine(
        outdated_networks={"shop_vault": "db"}
    ),
    "Docker's networks end at one host, so shop_web cannot move to another.": problem(
        "docker-networks", services="shop_web"
    ),
    "A post-start command of db failed.": engine(failed_commands={"db": "sh: exit code 1"}),
    "db and web are still simulated, although the server now has a runtime.": next(
        still_simulated([simulated("db"), simulated("web")])
    ),
    "Replicas in the network shop_default on 10.0.0.2 cannot reach replicas on other hosts.": divided(
        n1="", n2="the kernel has no WireGuard"
    ),
    "The database db has not listened since it started.": problem("database-silent", service="db"),
    "The new version of web waits for migrate, which is stopped.": problem(
        "version-held", service="web", held="The new version of web", other="migrate", state="is stopped"
    ),
    "New versions are waiting for the job migrate, which is still running.": problem("job-awaited", service="migrate"),
    "web is down, because the job migrate has failed.": problem("held-by-job", service="web", job="migrate"),
    "The token ci expires in 14 days.": problem("token-expires", name="ci", when="expires in 14 days"),
    "web is published at localhost:8080, on this machine only.": note(),
    "web is published at 10.0.0.1:8080, also from other machines.": note(published_at="10.0.0.1"),
    "Each replica of db stops before the next one starts, although start-first is set.": notes_on(
        [("db", WITH_DATA)], ("container",), "", (), stopping_first=["db"]
    )[0],
    "The failure of a single host would stop web (one replica).": single_host_note(
        [{"name": "web", "mode": "replicated", "replicas": 1, "spec": {"image": "nginx"}}]
    ),
    "web is simulated: nothing really runs and no port is opened.": note(runtimes=()),
    "A replica of web has been unhealthy since it started.": service(notice=StartOverdue("the check ended with 2")),
    "A replica of web does not start: a second database server would destroy the files in data, which web has open.": (
        service(running=1, notice=SecondDatabase(service="web", volume="data"))
    ),
    "The database web has shut down.": service(has_database_ended=True),
    "The health check of web does not work.": service(
        running=3, notice=BrokenCheck(CheckFailed(code=127, output="sh: curl: not found"))
    ),
    "web has exited with code 1.": service(replicas=1, given_up=1, runs_once=True, exit=EXIT),
    "The cluster has no leader, so nothing can be changed.": problem("no-leader", reason="An election is needed."),
    "This host has stopped shop, because it cannot reach the host that it may fail over to.": problem(
        "fence-closed", stack="shop"
    ),
    "Two nodes claim to lead. The actual leader is node_1.": problem(
        "two-leaders", leader="node_1", other="node_0", term=2
    ),
    "The cluster could not be started: log.db is damaged.": problem(
        "cannot-load", failed="big", problem="log.db is damaged"
    ),
    "Other machines may use this server without encryption.": problem("plain-http"),
    "The container engine does not respond.": engine(away="connection refused"),
    "The disk of /var/lib/docker is nearly full: 900 MiB of 80.0 GiB are free.": engine(
        disks=[
            {
                "path": "/var/lib/docker",
                "free_mib": 900,
                "total_mib": 81_920,
                "uses": {"images": 40_960, "logs": 3},
            }
        ]
    ),
    "node_1 is unreachable; all 3 replicas are running.": problem(
        "nodes-unreachable",
        nodes=("node_1",),
        what="node_1 is unreachable",
        running="all 3 replicas are running",
    ),
    "node_1 is not responding.": problem(
        "nodes-silent", nodes=("node_1",), what="node_1 is not responding", grace_s=10, unless=""
    ),
    "The host 203.0.113.2 has joined, but has no node, so it runs nothing.": problem(
        "host-without-node", host="203.0.113.2", id="5f3a9c01", addresses="172.31.1.10:7999"
    ),
    "2 links are cut; all 3 replicas are running.": problem(
        "links-cut", links="2 links are", running="all 3 replicas are running"
    ),
    "The update of web to version 2 failed.": service(
        running=3,
        version=2,
        update="paused",
        update_message="1 of 3 replicas failed; paused until …",
        exit=EXIT,
    ),
    "The rollback of web failed.": service(update="rollback_paused", update_message="1 of 3 replicas failed; …"),
    f"web cannot start: {REFUSED}.": service(
        is_rejected=True, exit=Exit(task=7, slot=1, reason=f"{REFUSED}. {ALLOWED}")
    ),
    "web cannot start: image ngnix cannot be pulled.": service(
        is_rejected=True, exit=Exit(task=7, slot=1, reason="image ngnix cannot be pulled")
    ),
    "web cannot start: image traefik/whoamii cannot be pulled: check its name.": service(
        is_rejected=True, exit=Exit(task=7, slot=1, reason=NO_IMAGE)
    ),
    "mailer keeps crashing.": service("mailer", 1, loop=loop(is_crash=True), exit=EXIT),
    "report keeps exiting and being restarted.": service("report", 1, loop=loop(is_crash=False)),
    "db has crashed and is waiting to restart.": service("db", 1, waits_for_restart=True, exit=EXIT, exit_age_s=20),
    "import has failed.": service("import", 1, given_up=1, exit=EXIT),
    "2 replicas of encoder cannot be placed: no node has the label gpu=yes.": service(
        "encoder", 2, pending=2, obstacle=on_five_nodes("constraints", label="gpu=yes")
    ),
    "1 replica of web cannot be placed: no node is suitable.": service(pending=1, obstacle=on_five_nodes("gpu")),
    "1 replica of web cannot be placed: no node has room.": service(
        pending=1, obstacle=on_five_nodes("slots", is_room=True)
    ),
    "1 replica of db cannot start: the volume shop_data is on node_0, which is down.": service(
        "db", 1, pending=1, data=data("away", "on node_0, which is down", others=("node_2",), nodes=("node_0",))
    ),
    "1 replica of db cannot start: the volume shop_data is on node_0, which was removed.": service(
        "db", 1, pending=1, data=data("away", "on node_0, which was removed", others=("node_2",))
    ),
    "The disk of node_1 on 10.0.0.2 is full.": storage("database or disk is full; free some space on the disk"),
    "The disk of /srv is full.": engine(disks=[{"path": "/srv", "free_mib": 3, "total_mib": 81_920, "uses": {}}]),
    "node_1 on 10.0.0.2 cannot use its stored data.": storage("the log is damaged; remove the node and add it again"),
    "1 replica of db cannot start: the volume shop_data has different data on node_0 and node_1.": service(
        "db", 1, pending=1, data=data("undecided", "on node_0 and node_1")
    ),
    "The replicas of db use different data: its volume shop_data is on node_0 and node_1.": service(
        "db", 2, data=data("divided", "on node_0 and node_1")
    ),
    "db uses the data of its volume shop_data on node_0. There is other data on node_1.": service(
        "db", 1, data=data("copies", "on node_0", others=("node_1",))
    ),
    "db has not moved, because its volume shop_data is on node_0, which is being drained.": service(
        "db", 1, data=data("stays", "on node_0, which is being drained")
    ),
    "The volume shop_data could not be moved to node_2.": volume_move(problem="the disk of node_2 is full"),
    "The volume shop_data is being moved to node_2.": volume_move(),
    "db is running, but its volume data has different data on node_1 and node_2.": service(
        "db", 1, misplaced=DataDivided(volume="data", where="on node_1 and node_2")
    ),
    "site cannot be reached: port 8080 is in use by another program.": engine(
        ports=[{"service": "site", "problem": "port 8080 is in use by another program; stop that"}]
    ),
    "shop cannot be reached at shop.test: haproxy is not installed.": domain(lacks="haproxy"),
    "The certificate of the dashboard at admin.test is being requested.": dashboard_problems(
        [{"domain": "admin.test", "problem": PENDING}]
    )[0],
    "The dashboard cannot be reached at admin.test: port 443 is in use.": dashboard_problems(
        [{"domain": "admin.test", "problem": "port 443 is in use; stop the program that listens there"}]
    )[0],
    "DASHBOARD_DOMAIN is not admin.test on 10.0.0.2.": dashboard_problems(
        [{"domain": "admin.test", "problem": ""}, {"domain": "", "problem": "", "host": "10.0.0.2"}]
    )[0],
    "Browsers will warn about shop.example.com, because they do not know the cluster's own authority.": untrusted_notes(
        ["shop.example.com"]
    )[0],
    "Browsers will warn about names that match *.example.com.": untrusted_notes(["*.example.com"])[0],
    "The certificate of shop.test is being requested.": domain(problem=PENDING),
    "shop cannot be reached at shop.test on 10.0.0.1: port 443 is in use.": domain(
        problem="port 443 is in use; stop the program that listens there, or set WEB_PORTS", host="10.0.0.1"
    ),
    "The password and IP allowlist of shop are not enforced yet on 10.0.0.1.": problem(
        "guard-pending", service="shop", where=" on 10.0.0.1"
    ),
    "The certificate of shop.test has expired.": certificate(),
    "DNS sends visitors of shop.test to 192.0.2.1, which does not answer.": problem(
        "dns-dead-host", domains="shop.test", address="192.0.2.1"
    ),
    "The DNS records of shop.test cannot be updated: Invalid token.": provider_problem("shop.test", "Invalid token"),
    "192.0.2.1 is left out of DNS, because no other host reaches its HTTP port.": problem(
        "dns-withdrawn", address="192.0.2.1"
    ),
    "The DNS records of shop.test leave out node_1, because no public address is known.": problem(
        "dns-no-address", zone="shop.test", names="node_1"
    ),
    "The DNS records of shop.test are not managed, because they also point at other machines.": problem(
        "dns-mixed", domains="shop.test"
    ),
    "The DNS records of shop.test have a long TTL, so visitors would keep using a failed host.": problem(
        "dns-long-ttl", domains="shop.test", ttl=60
    ),
    "DNS sends all visitors of shop.test to one host, so there is no failover.": problem(
        "dns-one-host", domains="shop.test"
    ),
    "HAProxy refuses the certificate of shop.test: unable to load it.": refusal_problems(
        [{"name": "shop.test", "domain": "shop.test", "problem": "unable to load it"}]
    )[0],
    "The certificate of shop.test expires in 9 days.": certificate(left_s=9 * 86_400),
    "The certificate of shop.test cannot be renewed, and expires in 20 days.": certificate(
        left_s=20 * 86_400, problem="the certificate authority says: no answer; let the authority reach port 80"
    ),
    "2 replicas of web are unhealthy.": engine(unhealthy={"web": {"replicas": 2, "problem": "curl: not found"}}),
    "The volume shop_files of web keeps its old options, although different options are configured.": engine(
        outdated_volumes={"shop_files": "web"}
    ),
    "Services have no addresses of their own on this host.": engine(no_addresses="the program nft is missing"),
    "Notifications do not reach ops.": problem("receiver-away", receiver="ops", reason="It answers with status 404."),
    "The last update of web failed and was rolled back.": service(
        update="rollback_completed", update_message="1 of 3 replicas failed; rolled back"
    ),
    "A run of report has blocked its schedule for 20 minutes.": find_hanging_run(
        "report", CronStatus(blocked=4, durations_ms=(9_000,)), 1_200_000
    ),
    "db keeps running out of memory.": problem(
        "memory-kills", service="db", times="2 times within 1 hour", cause="its host ran out of memory"
    ),
    "db was killed, because its host ran out of memory.": problem(
        "out-of-memory", service="db", cause="its host ran out of memory", reason="Free some memory on that host."
    ),
    "Could not check for a newer image of web; the current one keeps running.": service(
        running=3, image_problem="image app:latest cannot be pulled: the registry does not answer"
    ),
    "shop_db is about to continue with its copy on node_2, because node_0 is down.": copies(
        "takeover-pending", "shop_db"
    ),
    "shop_db waits for its data on node_0, and does not fail over automatically.": copies(
        "takeover-blocked", "shop_db"
    ),
    "The volumes of shop cannot be opened on node_2.": copies("pool-closed"),
    "shop continues on node_2 with its data as of 14:02:10 UTC.": copies("taken-over"),
    "shop_data cannot be prepared for copies.": copies("pool-not-entered"),
    "shop_data cannot be moved out of the pool of shop.": copies("pool-not-left"),
    "The pool with the volumes of shop cannot grow on node_2.": copies("pool-full"),
    "The copy of shop on node_2 is 3 minutes old.": copies("copy-behind"),
    "The data of shop should be on 2 hosts, but only 1 host can store it.": copies("too-few-copies"),
    "shop_db has data that is not copied, so it cannot continue on another host.": copies("not-copied", "shop_db"),
    "shop would not continue automatically if node_2 failed.": copies("no-takeover"),
    "The first copy of shop is still being made.": copies("first-copy"),
    "shop_data was restored from a backup automatically, so shop_migrate had to run again.": problem(
        "jobs-repeated", volume="shop_data", jobs="shop_migrate", time_ms=1
    ),
    "The restored data may predate the last run of shop_migrate, so the next `raftyard up` runs it again.": problem(
        "job-undone", service="shop_migrate"
    ),
    "The job shop_migrate failed with exit code 1 when it was rolled back, and its services continued without it.": (
        problem("job-failed-in-rollback", service="shop_migrate", exit=" with exit code 1")
    ),
    "The database db ended with exit code 3 during its first start.": problem(
        "first-start-failed", service="db", exit=" with exit code 3"
    ),
    "node_2 still has replaced data in shop_data.": copies("data-kept"),
    "Copies do not include shop_db, because it has standbys.": copies("standbys-not-copied", "shop_db"),
    "Cluster big: web keeps crashing.": problem("other-cluster", cluster="big", problem="web keeps crashing."),
}
"""By the sentence that everybody shows."""
