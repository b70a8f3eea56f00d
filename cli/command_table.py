"""The commands of `raftyard`: where each is defined, and how the help lists it.

A command is only imported when it is used. Its function has the name of the command, with `_` for `-`. Each summary
fits on one line of the help.
"""

Sections = dict[str, dict[str, tuple[str, str]]]
"""The module and the summary of each command, by heading and name."""

EVERYDAY: Sections = {
    "Run the Compose project in this directory": {
        "up": ("stacks.commands.up", "Deploy the project, and wait until it runs."),
        "rollback": ("stacks.commands.rollback", "Return to an earlier release; `releases` lists them."),
        "down": ("stacks.commands.down", "Stop and remove the project, and keep its data."),
        "status": ("commands.status", "Show whether all is well, and how to fix what is not."),
        "ps": ("commands.replica_tables", "List the replicas of services."),
        "logs": ("stacks.commands.logs", "Print the logs of services."),
        "exec": ("commands.exec", "Run a command in a running replica."),
    },
    "Set up hosts and protect your data": {
        "install": ("install.commands", "Install Raftyard on this host, or add another host."),
        "volume": ("commands.volumes", "List, back up, restore, move and delete volumes."),
        "backup": ("backups.commands", "Back up the cluster's stacks, secrets and certificates."),
        "restore": ("backups.commands", "Restore a cluster from its backup."),
    },
    "Try it without Docker": {
        "serve": ("server.commands", "Start a cluster and its dashboard in the foreground."),
        "scenario": ("commands.scenarios", "Run scripted outages with reproducible results."),
    },
}
"""What `raftyard --help` lists. It has to fit on one screen."""

OTHERS: Sections = {
    "Manage services and stacks": {
        "releases": ("stacks.commands.releases", "List the last deployments, and what they changed."),
        "stop": ("stacks.lifecycle", "Stop services without removing them."),
        "start": ("stacks.lifecycle", "Start stopped services."),
        "restart": ("stacks.lifecycle", "Restart the project, or some of its services."),
        "scale": ("commands.services", "Set the number of replicas of services."),
        "service": ("commands.services", "Create, inspect, update and remove single services."),
        "stack": ("commands.stacks", "Deploy, list, roll back and remove stacks by name."),
        "plan": ("commands.plans", "Preview a change or an outage."),
    },
    "Work with replicas": {
        "run": ("commands.run", "Run a one-off command in a new replica."),
        "cp": ("commands.cp", "Copy files to or from a replica."),
        "forward": ("commands.forward", "Forward a local port to a replica."),
    },
    "Monitor the cluster": {
        "top": ("commands.top", "Watch hosts, services and events in the terminal."),
        "stats": ("commands.replica_tables", "Show the CPU and memory usage of replicas."),
        "events": ("commands.events", "Print the cluster's events."),
        "notify": ("commands.notify", "Send notifications when problems begin and end."),
    },
    "Manage domains and access": {
        "certificate": ("commands.certificates", "Add, list and remove TLS certificates."),
        "dns": ("commands.dns", "Keep DNS records pointed at healthy hosts."),
        "registry": ("commands.registries", "Log all hosts in to image registries."),
        "token": ("commands.tokens", "Create and revoke access tokens."),
        "permission": ("stacks.commands.permissions", "Manage the paths and privileges that stacks may use."),
        "rotate-key": ("backups.commands", "Add a new key for encrypting the server's data."),
    },
    "Manage hosts": {
        "host": ("commands.hosts", "List and remove hosts, or print the join command."),
        "node": ("commands.nodes", "Drain, label and inspect the cluster's nodes."),
        "cluster": ("commands.clusters", "Configure, rebalance, create and remove clusters."),
        "upgrade": ("install.commands", "Upgrade all hosts to this version of Raftyard."),
        "leave": ("commands.hosts", "Remove this host from its cluster."),
        "recover": ("backups.commands", "Continue on this host after most hosts are lost."),
        "uninstall": ("install.commands", "Uninstall the server and remove its replicas."),
    },
    "Run a server without installing it": {
        "init": ("server.commands", "Start the first host of a new cluster."),
        "join": ("server.commands", "Join a cluster as a new host."),
        "replicas": ("commands.replicas", "List and remove replicas that a server left behind."),
    },
    "Test with faults": {
        "rehearse": ("rehearsal.command", "Simulate failures and releases of a Compose project."),
        "link": ("commands.links", "Cut, slow down and restore connections between nodes."),
    },
    "Get help": {
        "help": ("help_pages", "Describe a command, or list all commands."),
        "version": ("help_pages", "Print the version of Raftyard."),
        "completion": ("commands.completion", "Print a shell completion script."),
    },
}
"""What `raftyard help --all` adds."""

UNLISTED = {
    "deploy": "stacks.commands.up",
    "ls": "commands.stacks",
    "relay": "client.relay",
    "task": "commands.tasks",
}
"""The modules of aliases, and of commands that only Raftyard itself runs. These commands are `hidden`."""

MODULES = UNLISTED | {name: module for section in (EVERYDAY | OTHERS).values() for name, (module, _) in section.items()}
