"""All kinds of problems: how bad each is, the sentence that everybody shows, and the command that helps.

To add a kind, add it to `KINDS`, call `problem()` where it is noticed, and add an example to
`tests/support/problem_examples.py`. Nothing else lists kinds.
"""

import re
from collections.abc import Mapping
from shlex import quote
from typing import Any, Literal

import msgspec

from ..causes.stored import subject_fields
from ..parsing.printable import printable
from ..programs.proxy.agreed import PROVIDE_STRANGER
from ..responses import ProblemView

Severity = Literal["error", "warning", "notice"]
SEVERITIES: tuple[Severity, ...] = ("error", "warning", "notice")
"""The worst first. error: clients are not served, or something fails repeatedly. warning: it needs attention. notice:
good to know, while all is well."""
MOST_CHARACTERS = 2_000


class Kind(msgspec.Struct, frozen=True, kw_only=True):
    """A kind of problem.

    `sentence`, `reason` and `command` contain the names of facts in braces. In a command, they are quoted for the
    shell."""

    severity: Severity
    sentence: str
    reason: str = "{reason}"
    command: str = ""
    fails_after_s: float | None = None
    """How long `--wait` gives a service with this problem to recover before it fails. None: as long as its time limit
    allows."""
    may_concern: Literal["", "update", "old-replicas", "clients", "last-run"] = ""
    """What else than a change the problem may be about, so that it does not count against the change. update: the
    update to another version. old-replicas: during an update, the replicas that it is meant to fix. clients: the old
    replicas, until the new ones are ready. last-run: an earlier run of a job or a cron service."""
    explains: tuple[str, ...] = ()
    """The causes of failed changes for which a verdict quotes this problem."""
    progress: str = ""
    """What the progress of a change says while it waits for this problem to pass."""
    spares_replicas: bool = False
    """Whether it fails a change although nothing is wrong with the replicas. A rollback can return to their version."""
    may_follow_any_change: bool = False
    """Whether a change of one service can cause it in any other, so that its verdict warns of it."""
    stops_clients: bool = False
    """Whether clients of ports or domains are not served, whatever the replicas do."""
    is_cause: bool = False
    """Whether a part of a host does not work, which explains the problems of services."""
    about: str = ""
    """What distinguishes several problems of this kind, unless their service or nodes do. Notifications and the
    history store it, so it consists of names and of `subject_fields`, never of words that a sentence uses."""


LOGS = "raftyard logs {service}"
INSPECT = "raftyard service inspect {service}"
REPLACE_CERTIFICATE = "raftyard certificate add fullchain.pem privkey.pem"
_BY_HAND = "If you started the server by hand, restart it with {} instead."

KINDS: Mapping[str, Kind] = {
    # The cluster as a whole comes first, because everything else depends on it.
    "cannot-load": Kind(
        severity="error",
        sentence="The cluster could not be started: {problem}.",
        reason="Fix this and restart the server. To delete the cluster with its data instead, run "
        "`raftyard cluster remove {failed}`.",
    ),
    "disk-full": Kind(
        severity="error",
        sentence="The disk of {what}{where} is full.",
        reason="Free some space, and Raftyard continues automatically. {reason}",
        command="df -h",
        is_cause=True,
        about="{what}{on_host}",
    ),
    "storage-failed": Kind(
        severity="error", sentence="{what}{where} cannot use its stored data.", command="raftyard node list"
    ),
    "no-leader": Kind(
        severity="error",
        sentence="The cluster has no leader, so nothing can be changed.",
        command="raftyard node list",
    ),
    "fence-closed": Kind(
        severity="error",
        sentence="This host has stopped {stack}, because it cannot reach the host that it may fail over to.",
        reason="The stack starts again by itself once this host reaches a leader, unless it runs elsewhere by then.",
        command="raftyard host list",
        about="{stack}",
    ),
    "engine-away": Kind(
        severity="error",
        sentence="{engine} does not respond.",
        fails_after_s=30,
        is_cause=True,
        about="{part}{of_host}",
        spares_replicas=True,
    ),
    "disk-failing": Kind(
        severity="error",
        sentence="Raftyard cannot write{where}: {fault}.",
        reason="It continues automatically as soon as the disk accepts writes again.",
        command="df -h {path}",
        is_cause=True,
        about="{on_host}",
    ),
    "routes-outdated": Kind(
        severity="error",
        sentence="The routes{where} are outdated.",
        command="raftyard host list",
        is_cause=True,
    ),
    "program-down": Kind(
        severity="error",
        sentence="{program}{where} does not work.",
        reason="{reason} Raftyard replaces it automatically.",
        is_cause=True,
        about="{part}{on_host}",
    ),
    "firewall-lost": Kind(
        severity="error",
        sentence="The firewall rules for containers{where} are missing.",
        reason="This happens when a firewall is restarted. Restart Docker on that host to restore them.",
        command="sudo systemctl restart docker",
        is_cause=True,
    ),
    "cipher-missing": Kind(
        severity="warning",
        sentence="The proxy{where} forwards UDP with an outdated cipher.",
        reason="{reason} All ports keep working. Reinstall the Python package cryptography on that host, and restart "
        "its server.",
        command="raftyard host list",
    ),
    "strangers-refused": Kind(
        severity="error",
        sentence="Visitors from the internet cannot reach replicas through the proxy{where}.",
        reason="{reason} The proxy connects from that address for them, so that services do not take them for "
        "neighbours. Add it on that host.",
        command=f"sudo {PROVIDE_STRANGER}",
    ),
    "clients-hidden": Kind(
        severity="notice",
        sentence="Visitors of published ports{where} seem to come from a private address.",
        reason="{reason} Rules that trust private networks therefore let everyone in.",
    ),
    "hosts-divided": Kind(
        severity="error",
        sentence="There is no connection between the hosts {first} and {second}.",
        reason="{reason} Check the firewalls and routes between them.",
        command="raftyard host list",
        is_cause=True,
        about="{first} {second}",
    ),
    "dns-silent": Kind(
        severity="warning",
        sentence="DNS lookups of external names fail{where}.",
        reason="Replicas there can still look up other services. Check the DNS servers of that host.",
    ),
    "receiver-away": Kind(
        severity="warning",
        sentence="Notifications do not reach {receiver}.",
        reason="{reason} Raftyard will try again.",
        command="raftyard notify test {receiver}",
        about="{receiver}",
    ),
    "token-expires": Kind(
        severity="warning",
        sentence="The token {name} {when}.",
        reason="Replace it, and give the new token to its users at once. If nobody needs it, run "
        "`raftyard token remove {name}`.",
        command="raftyard token replace {name}",
        about="{name}",
    ),
    "disk-nearly-full": Kind(
        severity="warning",
        sentence="The disk of {path}{where} is nearly full: {free} of {total} are free.",
        command="df -h {path}",
        about="{path}{on_host}",
    ),
    "nodes-unreachable": Kind(
        severity="warning", sentence="{what}; {running}.", reason="{reason}", command="raftyard node list"
    ),
    "nodes-silent": Kind(
        severity="warning",
        sentence="{what}.",
        reason="After {grace_s} s without a response, replicas there are replaced{unless}.",
        command="raftyard host list",
    ),
    "host-without-node": Kind(
        severity="warning",
        sentence="The host {host} has joined, but has no node, so it runs nothing.",
        reason="It has to reach the other hosts at {addresses}. Open these ports for it, or set PUBLIC_HOST on each "
        "host to an address that all others can reach. If you have removed its node, run "
        "`raftyard node add` there. To remove the host, run `raftyard host remove {id}`.",
        command="raftyard host list",
        about="{host}",
    ),
    "links-cut": Kind(
        severity="warning", sentence="{links} cut; {running}.", reason="", command="raftyard link restore"
    ),
    "plain-http": Kind(
        severity="warning",
        sentence="Other machines may use this server without encryption.",
        reason="Anyone on their network can read the token. Use https:// on these machines, then restart the "
        "server with PLAIN_HTTP=0. PLAIN_HTTP=1 keeps it as it is, without this warning.",
    ),
    # Services: the first kind that applies to a service is reported.
    "update-failed": Kind(
        severity="error",
        sentence="The update of {service} to {version} failed.",
        command="raftyard service rollback {service}",
        fails_after_s=0,
        may_concern="update",
        explains=("rolled-back", "job-failed", "update-failed"),
    ),
    "held-by-job": Kind(
        severity="error",
        sentence="{service} is down, because the job {job} has failed.",
        reason="Fix the job and deploy again.",
        command="raftyard logs {job}",
    ),
    "version-held": Kind(
        severity="warning",
        sentence="{held} waits for {other}, which {state}.",
        command=INSPECT,
        spares_replicas=True,
    ),
    "rollback-failed": Kind(
        severity="error",
        sentence="The rollback of {service} failed.",
        command=INSPECT,
        fails_after_s=0,
        may_concern="update",
        explains=("rolled-back", "rollback-failed"),
    ),
    "update-blocked": Kind(
        severity="error",
        sentence="The update of {service} waits for {node}, which is broken and has its data.",
        reason="It continues as soon as that host is repaired.",
        command="raftyard node inspect {node}",
        fails_after_s=10,
    ),
    "not-allowed": Kind(
        severity="error",
        sentence="{service} cannot start: {problem}.",
        reason="{reason}",
        command=INSPECT,
        fails_after_s=0,
        explains=("job-failed",),
    ),
    "cannot-start": Kind(
        severity="error",
        sentence="{service} cannot start: {problem}.",
        command=INSPECT,
        fails_after_s=5,
        explains=("job-failed",),
    ),
    "ends-repeatedly": Kind(
        severity="warning",
        sentence="{service} keeps exiting and being restarted.",
        reason="It exited {times} without an error. If it is meant to exit, change its restart policy.",
        command='raftyard service update {service} --patch \'{{"restart": {{"condition": "on-failure"}}}}\'',
        fails_after_s=0,
    ),
    "first-start-failed": Kind(
        severity="error",
        sentence="The database {service} ended{exit} during its first start.",
        reason="{reason}{more}",
        command=LOGS,
        explains=("first-start-failed",),
    ),
    "crashing": Kind(
        severity="error",
        sentence="{service} keeps crashing.",
        reason="It crashed {times}{exit}.",
        command=LOGS,
        fails_after_s=0,
        may_concern="last-run",
        explains=("job-failed",),
    ),
    "failed": Kind(
        severity="error",
        sentence="{replicas} failed.",
        reason="The restart policy does not start {them} again. {exit}",
        command=LOGS,
        fails_after_s=0,
        may_concern="last-run",
        explains=("job-failed",),
    ),
    "database-ended": Kind(
        severity="error",
        sentence="The database {service} has shut down.",
        reason="It has exited with code 0, so its restart policy does not start it again. Its logs may say why.",
        command="raftyard restart {service}",
        fails_after_s=3,
    ),
    "exited": Kind(
        severity="warning",
        sentence="{replicas} exited with code {code}.",
        reason="The restart policy does not start {them} again.",
        command=LOGS,
        explains=("exited",),
    ),
    "no-primary": Kind(
        severity="error",
        sentence="{service} has no primary: {causes}.",
        command="raftyard node list",
        fails_after_s=10,
    ),
    "primary-pending": Kind(
        severity="error",
        sentence="{service} is waiting for a new primary{causes}.",
        reason="Clients can connect again as soon as a primary and one of its standbys have the same data.",
        command=INSPECT,
    ),
    "standby-foreign": Kind(
        severity="warning",
        sentence="{service} {has}: {causes}.",
        reason="{risk} Raftyard does not overwrite that data. If you no longer need it, run `raftyard service scale "
        "{service}=0`, `raftyard volume remove {volume} --node {node}` and `raftyard service scale {service}=1`.",
        command="raftyard volume inspect {volume}",
        fails_after_s=5,
        spares_replicas=True,
    ),
    "standby-cannot-copy": Kind(
        severity="warning",
        sentence="{service} {has}: {causes}.",
        reason="{risk} Raftyard will try again. The standby needs free disk space for the whole database. "
        "`raftyard service rebuild-standby {service} {node}` deletes its old data first.",
        command="raftyard logs {replica}",
        fails_after_s=30,
        spares_replicas=True,
    ),
    "standby-without-host": Kind(
        severity="warning",
        sentence="{service} {has}: {causes}.",
        reason="{risk} The primary and its standbys need three hosts. Add a host, or make room on one.",
        command="raftyard host list",
        fails_after_s=10,
        spares_replicas=True,
    ),
    "standby-missing": Kind(
        severity="warning", sentence="{service} {has}: {causes}.", reason="{risk} {more}", command=INSPECT
    ),
    "primary-unheard": Kind(
        severity="warning",
        sentence="Raftyard has lost contact with the primary of {service}: {causes}.",
        reason="Its standbys still receive its data, so it is not replaced.",
        command=INSPECT,
    ),
    "data-outside-volume": Kind(
        severity="warning",
        sentence="The data of {service} is not in its volume {volume}.",
        reason="Backups of that volume miss it. Mount the volume at {path}, change nothing else, and deploy again. "
        "The replicas then copy the data, one at a time.",
        command=INSPECT,
    ),
    "tablespace-outside-volume": Kind(
        severity="warning",
        sentence="{service} has a tablespace outside its volume {volume}.",
        reason="It is lost with its containers. Move its tables with ALTER TABLE ALL IN TABLESPACE, and drop it.",
        command=INSPECT,
    ),
    "standby-room": Kind(
        severity="warning",
        sentence="{service} has too little disk space on {where} to recover from a failure.",
        reason="To become a standby again, a replica may need room for its data twice. Free some disk space.",
        command=INSPECT,
    ),
    "upgrade-checking": Kind(
        severity="notice",
        sentence="{service} is preparing its upgrade to {image}.",
        reason="It serves clients until the checks have passed.",
        command=INSPECT,
    ),
    "upgrade-copying": Kind(
        severity="error",
        sentence="{service} refuses clients while it is upgraded to {image}.",
        reason="Wait until its data is copied, or keep the old version: `raftyard service upgrade {service} --cancel`.",
        command=INSPECT,
    ),
    "standby-limits": Kind(
        severity="notice",
        sentence="{service} keeps a higher max_connections, or a similar limit, than its settings ask for.",
        reason="These limits cannot decrease while it has standbys. Its logs name them.",
        command=LOGS,
    ),
    "restart-delayed": Kind(
        severity="error",
        sentence="{service} has crashed and is waiting to restart.",
        reason="No replica is running. The last one ended with {exit}.",
        command=LOGS,
    ),
    "takeover-pending": Kind(
        severity="error",
        sentence="{service} is about to continue with its copy on {node}, because {source} is down.",
        reason="That happens once the host has been silent for {wait_s} s. The last writes will be missing.",
        command="raftyard volume list",
    ),
    "takeover-blocked": Kind(
        severity="error",
        sentence="{service} waits for its data on {source}, and does not fail over automatically.",
        command="raftyard volume inspect {volume}",
        fails_after_s=10,
    ),
    "volume-away": Kind(
        severity="error",
        sentence="{replicas} cannot start: the volume {volume} is {where}.",
        command="raftyard node list",
        fails_after_s=10,
    ),
    "volume-lost": Kind(
        severity="error",
        sentence="{replicas} cannot start: the volume {volume} is {where}.",
        reason="Restore it from a backup. To continue with a host's old data instead, or with an empty volume, "
        "run `raftyard volume use {volume} {node} --accept-loss`.",
        command="raftyard volume restore {volume} --to {node}",
        fails_after_s=10,
    ),
    "volume-left": Kind(
        severity="error",
        sentence="{replicas} cannot start: the volume {volume} is {where}.",
        reason="It has no backups. Use the data on {elsewhere}, with --accept-loss if it is old or empty.",
        command="raftyard volume use {volume} {node}",
        fails_after_s=10,
    ),
    "volume-missing": Kind(
        severity="error",
        sentence="{replicas} cannot start: the volume {volume} has backups, but no data.",
        reason="{disk}If the data is lost, restore it, or start with an empty volume: "
        "`raftyard volume use {volume} NODE --accept-loss`.",
        command="raftyard volume restore {volume}",
        fails_after_s=0,
    ),
    "volume-unmounted": Kind(
        severity="error",
        sentence="The directory {volume} of {service} is missing or empty.",
        reason="If its disk is not mounted, mount it. If the data is lost, create the directory, and run "
        "`raftyard volume restore {volume}`, or start empty: `raftyard volume use {volume} NODE --accept-loss`.",
        command="raftyard volume inspect {volume}",
        fails_after_s=0,
    ),
    "volume-new": Kind(
        severity="error",
        sentence="{replicas} cannot start: the volume {volume} is new to this cluster, and has both files and backups.",
        reason="{reason}",
        command="raftyard volume restore {volume}",
        fails_after_s=0,
    ),
    "volume-new-unread": Kind(
        severity="error",
        sentence="{replicas} cannot start: the volume {volume} is new to this cluster, and its backups cannot be read.",
        reason="{reason}",
        command="raftyard volume backups {volume}",
        fails_after_s=0,
    ),
    "volume-unread": Kind(
        severity="error",
        sentence="{replicas} cannot start: the volume {volume} has no data, and its backups cannot be read.",
        reason="{disk}{reason} To start with an empty volume anyway, run "
        "`raftyard volume use {volume} NODE --accept-loss`.",
        command="raftyard volume backups {volume}",
        fails_after_s=0,
    ),
    "volume-vanished": Kind(
        severity="error",
        sentence="{service} cannot start: the volume {volume} had data, but no longer exists on {node}.",
        reason="It was deleted outside of Raftyard, for example by `docker volume prune`. To put its data back, scale "
        "{service} to 0 first. An anonymous volume returns with the backup of a volume above it. "
        "To start empty, run `raftyard volume use {volume} {node} --accept-loss`.",
        command="raftyard volume inspect {volume}",
        fails_after_s=0,
    ),
    "path-missing": Kind(
        severity="error",
        sentence="{service} cannot start: {path} does not exist on {node}.",
        reason="Mount its disk, or create it there. The service then starts by itself.",
        command=INSPECT,
        fails_after_s=0,
    ),
    "volume-in-use": Kind(
        severity="error", sentence="{service} cannot start: {problem}.", command=INSPECT, fails_after_s=10
    ),
    "second-database": Kind(
        severity="error",
        sentence="A replica of {service} does not start: {problem}.",
        command="raftyard scale {service}=1",
        fails_after_s=3,
    ),
    "second-writer": Kind(
        severity="error",
        sentence="The data of {service} is at risk: the container {container} also writes to {volume}.",
        reason="Run `docker stop {container}` on its host. If both are meant to use the data, mount it read-only in "
        "that container, or set shared: true in the volume's x-raftyard. Two database servers can never share files.",
        command=INSPECT,
    ),
    "run-by-compose": Kind(
        severity="warning",
        sentence="Docker Compose now runs {service}, in the container {container}.",
        reason="Raftyard serves its domains, but neither monitors it nor starts a second container. To take it "
        "back with its data, deploy it again from the project's directory.",
        command="raftyard up",
        fails_after_s=40,
    ),
    "leftover-replicas": Kind(
        severity="warning",
        sentence="A former cluster {former} has left {replicas} of {services} behind.",
        reason="Nothing manages these replicas, and they may block volumes and ports. Removing them keeps their "
        "volumes, and does not affect existing clusters.",
        command="raftyard cluster prune",
        about="{former}",
    ),
    "stray-container": Kind(
        severity="warning",
        sentence="Docker Compose runs an additional container of {service}{where}: {container}.",
        reason="It gets no traffic from Raftyard, and may have old data or none. Stop it on that host, and remove it "
        "with `docker rm`, or it may return after a reboot.",
        command="docker stop {container}",
        about="{container} {host}",
    ),
    "stopped": Kind(
        severity="warning",
        sentence="{replicas} been stopped or removed with Docker.",
        reason="Raftyard leaves {them} stopped until you start {them} with Docker or Raftyard.",
        command="raftyard start {service}",
        fails_after_s=10,
    ),
    "volume-undecided": Kind(
        severity="error",
        sentence="{replicas} cannot start: the volume {volume} has different data {where}.",
        reason="Select which host's data {service} should use. The other hosts keep theirs.{more}",
        command="raftyard volume use {volume} {node}",
        fails_after_s=0,
    ),
    "volume-divided": Kind(
        severity="warning",
        sentence="The replicas of {service} use different data: its volume {volume} is {where}.",
        reason="Select which host's data all replicas should use. The other hosts keep theirs.{more}",
        command="raftyard volume use {volume} {node}",
    ),
    "volume-copies": Kind(
        severity="warning",
        sentence="{service} uses the data of its volume {volume} {where}. There is other data on {others}.",
        reason="Confirm that the right data is in use, or select another host's. Nothing is deleted.",
        command="raftyard volume use {volume} {node}",
    ),
    "volume-stays": Kind(
        severity="notice",
        sentence="{service} has not moved, because its volume {volume} is {where}.",
        reason="",
        command="raftyard volume move {volume} {node}",
    ),
    "volume-not-moved": Kind(
        severity="warning",
        sentence="The volume {volume} could not be moved to {node}.",
        reason="{reason} Its replicas stay on the node that has the data.",
        command="raftyard volume move {volume} {node}",
        about="{volume}",
    ),
    "volume-moving": Kind(
        severity="notice",
        sentence="The volume {volume} is being moved to {node}.",
        reason="",
        command="raftyard volume inspect {volume}",
    ),
    "pool-closed": Kind(
        severity="error",
        sentence="The volumes of {stack} cannot be opened on {node}.",
        command="raftyard volume inspect {volume}",
        about="{stack}",
    ),
    "taken-over": Kind(
        severity="warning",
        sentence="{stack} {continues} on {node} with its data as of {time}{later}.",
        command="raftyard volume list",
        about="{stack} {epoch}",
    ),
    "pool-not-entered": Kind(
        severity="warning",
        sentence="{volumes} cannot be prepared for copies.",
        command="raftyard volume list",
        about="{stack}",
    ),
    "pool-not-left": Kind(
        severity="warning",
        sentence="{volumes} cannot be moved out of the pool of {stack}.",
        command="raftyard volume list",
        about="{stack}",
    ),
    "pool-full": Kind(
        severity="warning",
        sentence="The pool with the volumes of {stack} cannot grow on {node}.",
        reason="{reason} Once the pool is full, syncs to it fail, and so do the writes of services on that host.",
        command="df -h",
        about="{stack} {node}",
    ),
    "copy-behind": Kind(
        severity="warning",
        sentence="The copy of {stack} on {node} is {state}.",
        command="raftyard volume inspect {volume}",
        about="{stack}",
    ),
    "too-few-copies": Kind(
        severity="warning",
        sentence="The data of {stack} should be on {count} hosts, but only {hosts} can store it.",
        reason="{reason} Add a host that is not a worker, or lower `copies`.",
        command="raftyard host list",
        about="{stack}",
    ),
    "not-copied": Kind(
        severity="warning",
        sentence="{service} has data that is not copied, so it cannot continue on another host.",
        command=INSPECT,
    ),
    "no-takeover": Kind(
        severity="warning",
        sentence="{stack} would not continue automatically if {node} failed.",
        command="raftyard volume list",
        about="{stack}",
    ),
    "first-copy": Kind(
        severity="notice",
        sentence="The first copy of {stack} is still being made.",
        reason="A failover needs a complete copy.",
        command="raftyard volume inspect {volume}",
        about="{stack}",
    ),
    "data-kept": Kind(
        severity="notice",
        sentence="{node} still has replaced data in {volumes}.",
        reason="Save what you need, then delete each with `raftyard volume remove NAME --accept-loss`.",
        command="raftyard volume list",
        about="{node}",
    ),
    "volume-dropped": Kind(
        severity="warning",
        sentence="The data of {service} in {path} is left behind: its new image no longer declares a volume there.",
        reason="To use that data again, add `- {path}` to the service's `volumes`, and deploy it.",
        about="{service} {path}",
    ),
    "backup-failed": Kind(
        severity="warning",
        sentence="The last backup of {volume} failed.",
        command="raftyard volume backup {volume}",
    ),
    "backup-stuck": Kind(
        severity="warning",
        sentence="The backup of {volume} is stuck.",
        command="raftyard volume backup {volume} --cancel",
    ),
    "restore-stuck": Kind(
        severity="error",
        sentence="The restore of {volume} is stuck, and {service} is waiting for it.",
        command="raftyard volume restore {volume} --cancel",
    ),
    "backup-old": Kind(
        severity="warning",
        sentence="The latest backup of {volume} is {age}.",
        reason="More than one backup has been due since then. The data is {where}.",
        command="raftyard volume backup {volume}",
    ),
    "backup-broken": Kind(
        severity="warning",
        sentence="The latest backup of {volume} failed its weekly check.",
        command="raftyard volume backups {volume}",
    ),
    "backup-damaged": Kind(
        severity="warning",
        sentence="The latest backup of {volume} is damaged: restic has cut lost data out of its files.",
        command="raftyard volume backup {volume}",
    ),
    "backup-incomplete": Kind(
        severity="warning",
        sentence="The last backup of {volume} lacks {paths}, which is in an anonymous volume.",
        reason="Either Raftyard 0.9 or earlier has made it, or that volume did not exist. Back it up again once all "
        "hosts are upgraded, and {service} runs.",
        command="raftyard volume backup {volume}",
        about="{service} {volume}",
    ),
    "database-not-backed-up": Kind(
        severity="warning",
        sentence="{service} keeps its database in an anonymous volume at {path}, which backups of {volume} lack.",
        reason="Copy these files to a named volume with backups while {service} is stopped, and only then mount it at "
        "that path. Without the copy, {service} would start empty. See docs/backups.md#anonymous-volumes.",
        command="raftyard volume backups {volume}",
        about="{service} {volume}",
    ),
    "backup-empty": Kind(
        severity="warning",
        sentence="The last backup of {volume} is empty.",
        reason="Check that {service} mounts it where its program writes. If it had no files yet, back it up again once "
        "it has some.",
        command="raftyard volume backup {volume}",
    ),
    "backup-unsaved": Kind(
        severity="warning",
        sentence="The last backup of {volume} may lack keys, because Redis could not be made to save first.",
        reason="Add `--appendonly yes` to its command. Redis then ignores its last snapshot, so first run `CONFIG SET "
        "appendonly yes` in the running server.",
        command="raftyard volume backup {volume}",
    ),
    "repository-lost-data": Kind(
        severity="warning",
        sentence="The repository of {owners} has lost data, so earlier backups may be damaged.",
        reason="New backups are complete, so make them now. Remove any rule that lets the files of {to} expire. This "
        "ends with the first backup that finds no damaged ones, and until then, `keep` frees no space. See "
        "docs/backups.md#if-a-repository-loses-data.",
        about="{to}",
    ),
    "backup-without-copy": Kind(
        severity="notice",
        sentence="The last backup of {volume} paused its services during the upload.",
        reason="It could not make a local copy: {why}.",
        command="raftyard volume backups {volume}",
    ),
    "backup-without-pause": Kind(
        severity="warning",
        sentence="The last backup of {volume} may be inconsistent, because its services were not paused.",
        reason="It could not make a local copy: {why}. If the volume has a database, add `pause: true` to its "
        "`backup`, which permits a longer pause. Otherwise, add `pause: false`.",
        command="raftyard volume backup {volume}",
    ),
    "paused-for-backup": Kind(
        severity="notice",
        sentence="{service} is paused for a backup of {volume}.",
        reason="Its clients wait meanwhile.",
        command="raftyard volume backups {volume}",
    ),
    "backup-cleanup-failed": Kind(
        severity="warning",
        sentence="{volume} was backed up, but its old backups could not be deleted.",
        reason="{reason}",
        command="raftyard volume backups {volume}",
    ),
    "cluster-backup-failed": Kind(
        severity="warning", sentence="The last backup of the cluster failed.", command="raftyard backup --now"
    ),
    "cluster-backup-old": Kind(
        severity="warning",
        sentence="The latest backup of the cluster is {age} old.",
        reason="More than one backup has been due since then.",
        command="raftyard backup --now",
    ),
    "no-cluster-backup": Kind(
        severity="notice",
        sentence="The cluster's own settings have no backup: run `raftyard backup --to {to}`.",
        reason="Its stacks, secrets, certificates and settings would be lost with its hosts.",
        command="raftyard backup --to {to}",
    ),
    "trial": Kind(
        severity="notice",
        sentence="This cluster was restored as a trial, and makes no backups.",
        reason="It also runs no schedules and sends no notifications, and its containers cannot reach the outside.",
    ),
    "restore-failed": Kind(
        severity="error",
        sentence="{volume} could not be restored.",
        reason="{reason} {service} keeps using its previous data, if that data is reachable.",
        command="raftyard volume backups {volume}",
    ),
    "volume-restoring": Kind(
        severity="notice",
        sentence="The volume {volume} is being restored on {node}.",
        reason="",
        command="raftyard volume backups {volume}",
    ),
    "volume-restored": Kind(
        severity="notice",
        sentence="{service} continues with a backup of {volume} that was {age} old.",
        reason="It was made at {time}.",
        command="raftyard volume inspect {volume}",
    ),
    "jobs-repeated": Kind(
        severity="warning",
        sentence="{volume} was restored from a backup automatically, so {jobs} had to run again.",
        reason="Everything that was written after the backup is missing.",
        command="raftyard volume inspect {volume}",
        about="{volume} {time_ms}",
    ),
    "job-failed-in-rollback": Kind(
        severity="warning",
        sentence="The job {service} failed{exit} when it was rolled back, and its services continued without it.",
        reason="An older migration may refuse a newer schema. The next deployment runs the job again.",
        command=LOGS,
    ),
    "job-undone": Kind(
        severity="notice",
        sentence="The restored data may predate the last run of {service}, so the next `raftyard up` runs it again.",
        reason="To undo that run instead, deploy the release that matches the data.",
        command=INSPECT,
    ),
    "no-label": Kind(
        severity="error",
        sentence="{replicas} cannot be placed: no node has the label {label}.",
        reason="Add the label to a suitable node.",
        command="raftyard node update {node} --label {label}",
        fails_after_s=5,
    ),
    "no-suitable-node": Kind(
        severity="error",
        sentence="{replicas} cannot be placed: no node is suitable.",
        command=INSPECT,
        fails_after_s=10,
    ),
    "no-room": Kind(
        severity="error",
        sentence="{replicas} cannot be placed: no node has room.",
        command=INSPECT,
        fails_after_s=10,
    ),
    "misplaced": Kind(severity="warning", sentence="{service} is running, but {problem}.", command=INSPECT),
    "port-closed": Kind(
        severity="error",
        sentence="{service} cannot be reached{where}: {problem}.",
        command=INSPECT,
        fails_after_s=3,
        stops_clients=True,
        may_concern="old-replicas",
    ),
    "listens-elsewhere": Kind(
        severity="error",
        sentence="Nothing listens on port {port} of {replicas}.",
        command=INSPECT,
        fails_after_s=20,
        stops_clients=True,
        may_concern="clients",
        progress="not listening yet",
    ),
    "not-listening": Kind(
        severity="error",
        sentence="Nothing listens on port {port} of {replicas}.",
        command=LOGS,
        fails_after_s=600,
        stops_clients=True,
        may_concern="clients",
        progress="not listening yet",
    ),
    "program-missing": Kind(
        severity="error",
        sentence="{service} cannot be reached at {domains}{where}: {program} is not installed.",
        reason="Domains need this program. Once it is installed, Raftyard finds it automatically.",
        command="apt-get install {program}",
        fails_after_s=3,
        stops_clients=True,
    ),
    "certificate-pending": Kind(
        severity="notice",
        sentence="The certificate of {domains} is being requested.",
        reason="",
        command=INSPECT,
        fails_after_s=300,
        progress="waiting for its certificate",
        spares_replicas=True,
    ),
    "domain-closed": Kind(
        severity="error",
        sentence="{service} cannot be reached at {domains}{where}: {problem}.",
        command=INSPECT,
        fails_after_s=3,
        stops_clients=True,
        spares_replicas=True,
    ),
    "dashboard-pending": Kind(
        severity="notice", sentence="The certificate of the dashboard at {domain} is being requested."
    ),
    "dashboard-closed": Kind(
        severity="warning", sentence="The dashboard cannot be reached at {domain}{where}: {problem}."
    ),
    "dashboard-differs": Kind(
        severity="warning",
        sentence="DASHBOARD_DOMAIN is not {domain} on {hosts}.",
        reason="All hosts that serve domains need the same value, because any of them may have to obtain the "
        "certificate. Set it there, too. " + _BY_HAND.format("DASHBOARD_DOMAIN={domain}"),
        command="sudo raftyard install --set DASHBOARD_DOMAIN={domain}",
    ),
    "guard-pending": Kind(
        severity="notice",
        sentence="The password and IP allowlist of {service} are not enforced yet{where}.",
        reason="Until then, visitors there may get in without the new password, or from other addresses.",
        command="raftyard status",
        fails_after_s=30,
        progress="waiting until all hosts have its guards",
        spares_replicas=True,
    ),
    "domain-unguarded": Kind(
        severity="warning",
        sentence="{service} is open to everyone at {domains}, although its labels ask for {guard}.",
        reason="Deploy its stack again: each router is then protected, or gets no domain. If the file lists the "
        "domain in x-raftyard, protect it there, or remove the label.",
        command=INSPECT,
    ),
    "certificate-expired": Kind(
        severity="error",
        sentence="The certificate of {name} has expired.",
        reason="Certificates that you add are not renewed automatically. Until you replace it, browsers warn visitors "
        "of {domains}.",
        command=REPLACE_CERTIFICATE,
        stops_clients=True,
        about="{name}",
    ),
    "dns-dead-host": Kind(
        severity="error",
        sentence="DNS sends visitors of {domains} to {address}, which does not answer.",
        reason="Their connections hang or fail. Bring that host back, or remove its address at your DNS provider.",
        command="raftyard dns list",
        about="{address}",
    ),
    "dns-provider": Kind(
        severity="warning",
        sentence="The DNS records of {zone} cannot be updated{where}: {problem}.",
        command="raftyard dns list",
        about="{zone}{from_host}",
    ),
    "dns-withdrawn": Kind(
        severity="warning",
        sentence="{address} is left out of DNS, because no other host reaches its HTTP port.",
        reason="Check the network and the firewall of that host.",
        command="raftyard dns list",
        about="{address}",
    ),
    "dns-no-address": Kind(
        severity="warning",
        sentence="The DNS records of {zone} leave out {names}, because no public address is known.",
        reason="Run `sudo raftyard install --set PUBLIC_HOST=ADDRESS` on each such host. "
        + _BY_HAND.format("that variable"),
        about="{zone}",
    ),
    "dns-mixed": Kind(
        severity="warning",
        sentence="The DNS records of {domains} are not managed, because they also point at other machines.",
        reason="Remove the other addresses at your DNS provider.",
        command="raftyard dns list",
    ),
    "dns-long-ttl": Kind(
        severity="warning",
        sentence="The DNS records of {domains} have a long TTL, so visitors would keep using a failed host.",
        reason="Lower it to {ttl} seconds at your DNS provider.",
        command="raftyard dns list",
    ),
    "dns-one-host": Kind(
        severity="notice",
        sentence="DNS sends all visitors of {domains} to one host, so there is no failover.",
        reason="Let Raftyard manage the records with `raftyard dns add`, or use a load balancer or a floating address.",
        command="raftyard dns list",
    ),
    "certificate-refused": Kind(
        severity="error",
        sentence="HAProxy refuses the certificate of {name}: {problem}.",
        reason="Replace or remove it. Until then, {domains} can only use another certificate.",
        command=REPLACE_CERTIFICATE,
        about="{name}",
    ),
    "certificate-expires": Kind(
        severity="warning",
        sentence="The certificate of {name} expires in {time}.",
        reason="Certificates that you add are not renewed automatically.",
        command=REPLACE_CERTIFICATE,
        about="{name}",
    ),
    "certificate-not-renewed": Kind(
        severity="warning",
        sentence="The certificate of {name} cannot be renewed, and expires in {time}.",
        command="raftyard certificate list",
        about="{name}",
    ),
    "start-overdue": Kind(
        severity="error",
        sentence="A replica of {service} has been unhealthy since it started.",
        reason="It is left running, because it may be importing, migrating or recovering data. {problem}",
        command=LOGS,
    ),
    "database-silent": Kind(
        severity="warning",
        sentence="The database {service} has not listened since it started.",
        reason="It may still be importing data, or only listen on 127.0.0.1. If its clients use a Unix socket, give it "
        "a health check.",
        command=LOGS,
    ),
    "unhealthy": Kind(
        severity="error",
        sentence="{replicas} unhealthy.",
        reason="Unhealthy replicas get no requests. The last failed check: {problem}",
        command=LOGS,
    ),
    "requests-fail": Kind(
        severity="error",
        sentence="Most requests to {service} fail{where}.",
        reason="Of the last {requests}, {outcomes}.",
        command=LOGS,
        fails_after_s=25,
        stops_clients=True,
        may_concern="clients",
        progress="most requests fail",
    ),
    "replica-fails": Kind(
        severity="error",
        sentence="{replica} fails on paths that other replicas answer.",
        reason="In the last minute, {requests} got a server error or no answer from it.{others} For a domain, "
        "`raftyard logs --requests --errors {service}` lists them.",
        command="raftyard restart {replica}",
    ),
    "path-fails": Kind(
        severity="warning",
        sentence="A path of {service} that used to work only gets server errors.",
        reason="Its last {requests} got a status of 500 or more.{since}",
        command="raftyard logs {options} {service}",
    ),
    "port-unused": Kind(
        severity="warning",
        sentence="{service} publishes port {port}, but does not listen on it.",
        reason="It may still be starting. Otherwise, remove the port, or let the program listen on it.",
        command=INSPECT,
    ),
    "network-divided": Kind(
        severity="warning",
        sentence="Replicas in the network {network} on {where} cannot reach {others}.",
        about="{network}",
    ),
    "no-service-addresses": Kind(
        severity="warning",
        sentence="Services have no addresses of their own on {where}.",
    ),
    "network-outdated": Kind(
        severity="warning",
        sentence="The network {network} of {service} keeps its old settings, although different ones are configured.",
        reason="A network cannot change while it has containers. In the project on its server, run `raftyard down` and "
        "`raftyard up`, which keep the data.",
        command=INSPECT,
    ),
    "docker-networks": Kind(
        severity="notice",
        sentence="Docker's networks end at one host, so {services} cannot move to another.",
        reason="To change that, deploy with `x-raftyard: {{docker_networks: false}}`, which restarts the stack once.",
    ),
    "volume-outdated": Kind(
        severity="warning",
        sentence="The volume {volume} of {service} keeps its old options, although different options are configured.",
        reason="An existing volume cannot be changed. Restore the old options, or save its data, remove {service}, "
        "delete the volume with `raftyard volume remove`, and deploy {service} again.",
        command=INSPECT,
    ),
    "engine-warning": Kind(
        severity="notice",
        sentence="The container engine warns about {service}: {warning}",
        command=INSPECT,
    ),
    "broken-check": Kind(
        severity="warning",
        sentence="The health check of {service} does not work.",
        reason="{problem} Correct the check, or install what it needs in the image.",
        command=INSPECT,
    ),
    "rolled-back": Kind(
        severity="notice",
        sentence="The last update of {service} failed and was rolled back.",
        command=LOGS,
        fails_after_s=0,
        may_concern="update",
        explains=("rolled-back",),
    ),
    "job-awaited": Kind(
        severity="warning",
        sentence="New versions are waiting for the job {service}, which is still running.",
        reason="If it hangs, stop it. The next deployment runs it again.",
        command="raftyard stop {service}",
    ),
    "run-hangs": Kind(
        severity="warning",
        sentence="A run of {service} has blocked its schedule for {time}.",
        reason="It has caused {runs} to be skipped.{usual} Set time_limit_s to end such runs automatically. A restart "
        "replaces this one.",
        command="raftyard restart {service}",
    ),
    "memory-kills": Kind(
        severity="warning",
        sentence="{service} keeps running out of memory.",
        reason="It was killed {times}, most recently because {cause}. {reason}",
        command="raftyard stats --since 24h",
        may_follow_any_change=True,
    ),
    "out-of-memory": Kind(
        severity="notice",
        sentence="{service} was killed, because {cause}.",
        command="raftyard stats",
        may_follow_any_change=True,
    ),
    "image-unknown": Kind(
        severity="warning",
        sentence="Could not check for a newer image of {service}; the current one keeps running.",
        command="raftyard service update {service} --pull",
        fails_after_s=0,
        spares_replicas=True,
    ),
    "start-command-failed": Kind(
        severity="error",
        sentence="A post-start command of {service} failed.",
        reason="{reason} The container keeps running.",
        command="raftyard service restart {service}",
        fails_after_s=0,
        may_concern="old-replicas",
    ),
    "port-pending": Kind(
        severity="notice",
        sentence="{service} is not listening on port {port} yet.",
        reason="",
        command=LOGS,
        fails_after_s=600,
        may_concern="clients",
        progress="not listening yet",
    ),
    "still-simulated": Kind(
        severity="warning",
        sentence="{services} simulated, although the server now has a runtime.",
        reason="Restart {them} to switch to real replicas.",
        command="raftyard service restart {names}",
    ),
    # This one harms nobody, so it does not hide other errors.
    "two-leaders": Kind(
        severity="error",
        sentence="Two nodes claim to lead. The actual leader is {leader}.",
        reason="{other} has not noticed that {leader} was elected in term {term}. Without a majority, it cannot commit "
        "anything.",
    ),
    # Notes on a deployment.
    "answers-here": Kind(severity="notice", sentence="{ports}, on this machine only."),
    "answers-others": Kind(severity="notice", sentence="{ports}, also from other machines."),
    "own-authority": Kind(
        severity="notice",
        sentence="Browsers will warn about {domains}, because they do not know the cluster's own authority.",
        reason="To fix this, turn on Let's Encrypt on each host, which accepts its terms of service. "
        + _BY_HAND.format("CERTIFICATES=letsencrypt"),
        command="sudo raftyard install --set CERTIFICATES=letsencrypt",
    ),
    "own-authority-wildcard": Kind(
        severity="notice",
        sentence="Browsers will warn about names that match {domains}.",
        reason="Raftyard cannot request a wildcard certificate from a public authority. Obtain one, and add it.",
        command=REPLACE_CERTIFICATE,
    ),
    "stops-first": Kind(
        severity="notice",
        sentence="{services} before the next one starts, although start-first is set.",
        reason="Both would write to the same data. If that is safe, which it never is for a database, set shared: "
        "true in x-raftyard of the volume or mount.",
    ),
    "backup-not-paused": Kind(
        severity="warning",
        sentence="Backups of {volume} may be damaged, because it holds a database that is not paused for them.",
        reason="A database that writes during the copy can lose rows in it. Remove `pause: false`.",
        about="{volume}",
    ),
    "standbys-not-copied": Kind(
        severity="notice",
        sentence="Copies do not include {service}, because it has standbys.",
        reason="After a failover, it may refer to files that the other volumes have lost. Without `standbys`, all data "
        "would return to the same moment.",
    ),
    "stops-with-host": Kind(severity="notice", sentence="The failure of a single host would {stop} {services}."),
    "simulated": Kind(
        severity="notice",
        sentence="{services} simulated: nothing really runs{ports}.",
        reason="For real replicas, start the server with --runtime container or --runtime process.",
    ),
    "other-cluster": Kind(
        severity="warning",
        sentence="Cluster {cluster}: {problem}",
        command="raftyard status --cluster {cluster}",
    ),
}


_COMMAND = re.compile(r"(`(?:raftyard|docker|sudo) [^`]{1,300}`)")


def problem(
    kind: str,
    *,
    service: str = "",
    nodes: tuple[str, ...] = (),
    cluster: str = "",
    age_s: float | None = None,
    **facts: Any,
) -> ProblemView:
    """Create a problem of this kind. `service`, `nodes` and `cluster` are what is affected. If the problem is known
    from a past event, `age_s` is the age of that event; it is None for a current condition. `facts` fill in the other
    names in the kind's texts."""
    found = KINDS[kind]
    facts = {"reason": "", "more": "", "service": service, "cluster": cluster} | facts
    view: ProblemView = {
        "kind": kind,
        "severity": found.severity,
        "sentence": _filled(found.sentence, facts),
        "reason": _filled(found.reason, facts),
        "command": found.command.format_map({name: _quoted(value) for name, value in facts.items()}),
    }
    if service:
        view["service"] = service
    if nodes:
        view["nodes"] = list(nodes)
    if cluster:
        view["cluster"] = cluster
    if age_s is not None:
        view["age_s"] = round(age_s, 3)
    if found.fails_after_s is not None:
        view["fails_after_s"] = found.fails_after_s
    if found.about:
        view["about"] = _filled(found.about, facts | subject_fields(facts.get("part", ""), facts.get("host", "")))
    if found.stops_clients:
        view["stops"] = "clients"
    return view


def kind_of(view: ProblemView) -> Kind:
    """Return the kind of a problem. The failures that only verdicts have, and the kinds of newer hosts, get one without
    attributes."""
    return KINDS.get(view["kind"]) or Kind(severity=view["severity"], sentence=view["sentence"])


def in_cluster(problem: ProblemView, cluster: str) -> ProblemView:
    """The problem with a command that works for this cluster. Commands use cluster 0 by default."""
    if cluster == "0" or problem["command"].partition(" ")[0] != "raftyard" or "cluster" in problem:
        return problem
    return problem | {"command": f"{problem['command']} --cluster {quote(cluster)}"}


def by_severity(problems: list[ProblemView]) -> list[ProblemView]:
    """Sort problems, the worst first: broken parts of hosts, then problems that clients notice, then by severity, with
    services that are down before the rest. Ties follow the order of `KINDS`, which has causes before their effects."""
    order = {kind: place for place, kind in enumerate(KINDS)}

    def rank(view: ProblemView) -> tuple[int, ...]:
        severity, place = SEVERITIES.index(view["severity"]), order.get(view["kind"], len(order))
        return not kind_of(view).is_cause, view.get("stops") != "clients", severity, "stops" not in view, place

    return sorted(problems, key=rank)


def _quoted(value: object) -> str:
    """Quote a value for the shell. A tuple becomes several words."""
    return " ".join([quote(str(item)) for item in (value if isinstance(value, tuple) else (value,))])


def _filled(text: str, facts: Mapping[str, Any]) -> str:
    """Fill facts into a text. They may come from users, so the result is a single line without control characters,
    and they are quoted within a command."""
    parts = []
    for part in _COMMAND.split(text):
        values = {name: _quoted(value) for name, value in facts.items()} if _COMMAND.match(part) else facts
        parts.append(part.format_map(values))
    return printable("".join(parts).strip().replace("\n", " "))[:MOST_CHARACTERS]
