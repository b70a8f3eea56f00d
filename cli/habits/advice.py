"""Advice on what to type instead of an unsupported command or option. The tables are keyed by command. A nested key
lists, separated by spaces, the words that get the same advice.

A test checks the arguments of every `raftyard` command that is written here in backquotes.
"""

_IN_FILE = "in the Compose file, and run `raftyard up`"
_WITH_DOCKER = "on the host of the container, `docker compose {}` still works"
_OMIT = "it is not needed here; omit it"
_GRACE = f"set stop_grace_period {_IN_FILE}"
_INDEX = "add the number of the replica to the name of its service, as in web.2"
_UNTIL = "only the start can be limited, with --since"
_DOMAINS = (
    f"add x-raftyard: {{domains: [example.com]}} to a service {_IN_FILE}\n  "
    "`raftyard service inspect SERVICE` shows its domains, and `raftyard certificate list` their certificates"
)

COMMANDS = {
    "": {
        # Docker Compose
        "attach": "follow the output with `raftyard logs -f SERVICE`, or open a shell with `raftyard exec SERVICE sh`",
        "build": "`raftyard up` builds the images and deploys them; to only build them, use `docker compose build`",
        "config convert": "`raftyard up --dry-run` checks the files; `docker compose config` prints them as one",
        "create": "`raftyard up` creates and starts services; `raftyard up --dry-run` only shows what it would do",
        "images": "`raftyard service list` shows the image of each service",
        "kill": "use `raftyard stop SERVICE`, or `raftyard restart SERVICE`; a killed container counts as a crash",
        "pause": "use `raftyard stop SERVICE`; replicas cannot be paused",
        "unpause": "use `raftyard start SERVICE`",
        "port": "`raftyard service inspect SERVICE` shows the published ports",
        "pull": "`raftyard up --pull always` pulls newer images and deploys them",
        "push": "`raftyard up` uploads the images that it builds; for a registry, use `docker compose push`",
        "rm remove": "`raftyard service remove SERVICE` removes a service, and `raftyard down` the whole project",
        "volumes": "`raftyard volume list` lists the volumes of all projects",
        "wait": "`raftyard up` waits until services run and jobs have ended; `raftyard ps --watch` keeps showing them",
        "watch": "run `raftyard up` after each change; while you develop, use `docker compose watch` on your laptop",
        "commit": _WITH_DOCKER.format("commit"),
        "export": f"copy files with `raftyard cp`; {_WITH_DOCKER.format('export')}",
        "alpha bridge publish": "it only reads the project's files, so continue to run it with `docker compose`",
        "compose": "omit that word, as in `raftyard up`",
        # Docker, Swarm and others
        "apply update": "`raftyard up` deploys the project in this directory",
        "inspect describe": "use `raftyard service inspect SERVICE`, or `raftyard stack inspect STACK`",
        "list stacks services": "use `raftyard ls` for stacks, `raftyard service list`, or `raftyard ps` for replicas",
        "info health": "use `raftyard status`",
        "login logout": "use `raftyard registry login` and `raftyard registry logout`, which apply to all hosts",
        "shell ssh": "use `raftyard exec SERVICE sh`",
        "drain": "use `raftyard host drain HOST`",
        "undo revert": "use `raftyard rollback`",
        "domain domains": _DOMAINS,
        "secret secrets": f"declare secrets: with a file or a variable {_IN_FILE}",
        "env": f"set variables in .env or {_IN_FILE}",
        "network networks": f"declare networks {_IN_FILE}",
        "context contexts": "select a server with --url, or set RAFTYARD_API, for example to ssh://root@example.com",
    },
    "host": {
        "add create join": "use `raftyard install USER@HOST`, or the command that `raftyard host token` prints",
        "inspect show": "use `raftyard node inspect HOST`",
        "update label": "use `raftyard node update HOST --label NAME=VALUE`",
        "leave": "run `raftyard leave` on that host, or `raftyard host remove HOST` on another one",
    },
    "service": {
        "stop": "use `raftyard stop SERVICE`",
        "start": "use `raftyard start SERVICE`",
        "exec": "use `raftyard exec SERVICE sh`",
    },
    "stack": {
        "up": "use `raftyard up -p STACK`",
        "down": "use `raftyard down -p STACK`",
        "logs": "use `raftyard logs STACK`",
        "config": "use `raftyard up --dry-run`, or `docker compose config`",
    },
    "volume": {
        "add create": f"declare the volume {_IN_FILE}",
        "prune": "`raftyard volume list` shows what is unused; delete it with `raftyard volume remove VOLUME`",
    },
}
"""Advice for commands that do not exist, by their group."""

SYNONYMS = (("add", "create", "new"), ("remove", "delete", "destroy", "revoke"), ("inspect", "describe", "get"))
"""Sets of verbs that mean the same. A command group has at most one verb from each set."""

OPTIONS = {
    "up": {
        "--abort-on-container-exit --abort-on-container-failure --exit-code-from": (
            "services always run in the background; `raftyard run SERVICE` runs one, and exits with its exit code"
        ),
        "--attach --attach-dependencies --no-attach --no-log-prefix --timestamps --menu": (
            "services always run in the background; follow their output with `raftyard logs -f`"
        ),
        "--always-recreate-deps": "name the dependencies too: `raftyard up --force-recreate SERVICE`",
        "--no-recreate": "only changed services are replaced; to deploy just one, use `raftyard up --no-deps SERVICE`",
        "--no-start": "use `raftyard up --dry-run`, or deploy without replicas: `raftyard up --scale SERVICE=0`",
        "-V --renew-anon-volumes": "remove the service, delete its anonymous volumes, and deploy it again; "
        "`raftyard volume list` shows them",
        "-t": _GRACE,
        "-w --watch": COMMANDS[""]["watch"],
    },
    "run": {
        "-d --detach": "keep it in the background with your shell: nohup raftyard run -n SERVICE COMMAND &",
        "-v --volume": f"add the mount to the service {_IN_FILE}\n  "
        "for a single file, use standard input or output: raftyard run -T SERVICE COMMAND > FILE",
        "-p --publish -P --service-ports": "its replica gets no requests; to reach a port, find the replica with "
        "`raftyard ps`, and use `raftyard forward`\n  to name a project, put -p before the command",
        "--use-aliases": "other services cannot reach its replica by name; run the command with `raftyard exec`",
        "--name": "its replica gets a name of its own, which `raftyard ps` shows; omit it",
        "--build": "use --from-file, which builds the image without deploying it",
        "--pull": "it uses the deployed image; first run `raftyard up --pull always SERVICE`",
        "--cap-add --cap-drop -l --label": f"set this for the service {_IN_FILE}",
    },
    "exec": {
        "-d --detach": "keep it in the background with your shell: nohup raftyard exec -n SERVICE COMMAND &",
        "--index": _INDEX,
        "--privileged": f"use --user root, or set privileged {_IN_FILE}",
    },
    "cp": {
        "--index": _INDEX,
        "--all": "copy to each replica separately, such as web.1 and web.2",
        "-a --archive -L --follow-link": "for more control, run tar with `raftyard exec`",
    },
    "down": {
        "-t --timeout": _GRACE,
        "--rmi": "afterwards, remove the images with `docker image rm`",
        "--wait": "it always waits; omit it",
    },
    "stop": {"-t --timeout": _GRACE, "--wait": "it always waits; omit it"},
    "start": {"--wait-timeout": "write `raftyard start --wait --timeout 60`"},
    "restart": {"-t": _GRACE, "--no-deps": "dependent services only restart if their depends_on says so; omit it"},
    "scale": {"--no-deps": _OMIT},
    "logs": {"--index": _INDEX, "--no-log-prefix": "use --json, which has the text in a field"},
    "events": {"--until": _UNTIL},
    "ps": {
        "--services": "use `raftyard stack inspect STACK -q`",
        "--filter --status": "see the STATE column; for scripts, use `raftyard ps --json`",
        "--orphans": _OMIT,
    },
    "ls": {"-a --all": "stopped stacks are always listed; omit it", "--filter": "use `raftyard stack inspect STACK`"},
    "stats": {"-a --all --no-trunc": _OMIT, "--format": "use `raftyard ps --json`, which includes the usage"},
    "version": {"--short -f --format": "the version is the last word of `raftyard version`"},
    "node update": {"--availability": "use `raftyard node drain HOST`, or `raftyard node activate HOST`"},
    "token create": {"--json": "it only prints the token, so scripts can use its output as it is"},
    "backup": {"--json": "scripts can read the same facts over REST, with GET /backup"},
}
"""Advice for options that a command does not have."""

VALUES = {
    "up": {"--pull": "write `raftyard up --pull always`; without it, only missing images are pulled"},
    "run": {"--interactive": "to ignore standard input, use -n"},
    "exec": {"--interactive": "to ignore standard input, use -n"},
    "restore": {"file": "this restores a whole cluster; for a volume, use `raftyard volume restore VOLUME`"},
}
"""Advice for wrong values of options and arguments."""

ARGUMENTS = {
    "down": "it removes a whole project, as in `raftyard down -p STACK`\n  "
    "for one service, use `raftyard stop SERVICE` or `raftyard service remove SERVICE`",
    "top": "it shows the whole cluster; for a service, use `raftyard stats SERVICE` or `raftyard exec SERVICE ps`",
    "events": "use `raftyard events --service SERVICE`, or `raftyard events --stack STACK`",
    "upgrade": "it upgrades Raftyard itself; for newer images, use `raftyard up --pull always`",
    "volume list": "use `raftyard volume inspect VOLUME`",
    "service list": "use `raftyard stack inspect STACK`",
    "service update": "write changes as options, as in `raftyard service update SERVICE --image IMAGE`",
    "stack deploy": "its arguments are [FILE] NAME, and --pull takes no value",
}
"""Advice for commands that get too many arguments."""
