"""What clients do instead if a server, or the host that leads its cluster, is too old for a request.

A client only falls back on `TooOld`: the server lacks the route, or the leader does not know the question. An object
that is missing is an error with every version. A new feature gets no fallback, and asks users to upgrade the server.

Each file names the last release that needs it. Delete the file when clients no longer support that release.
In these other places, a client only does without something:

    file                                    last release   what it does without
    api/calling/rollouts.py                 0.3.0          waiting for a removal, which is done once it is accepted
    cli/client/lookups.py                   0.5.0          the states of replicas, for which `ps` lists tasks
    cli/client/remote_cluster.py            0.1.0          the names of hosts
    cli/stacks/rollbacks.py                 0.5.0          asking before the rollback of a service
    cli/stacks/dangers.py                   0.6.0          asking before a removal deletes data
    cli/stacks/deployment.py                0.5.0          recording the Git commit of a release
    cli/stacks/other_names.py               0.1.0          looking for volumes of projects with other names
    cli/stacks/removal.py                   0.1.0          stopping services in order before they are removed
    raftyard/projects/images/delivery.py    0.3.0          uploading images
    raftyard/projects/images/running.py     0.5.0          skipping a build that was rolled back
    raftyard/projects/server_facts.py       0.1.0          checking permissions and mounts before a deployment
"""
