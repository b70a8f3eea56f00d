"""The layers of actors/ (the map is actors/README.md), and the parts of state/ that apply no entries."""

# What is in actors/, from top to bottom. Each uses only what is on the lines below its own.
# The core begins with `replicated`.
LAYERS = """
    rehearsal
    scenarios
    orchestrator
    cluster
    frontdoor
    host
    node  replicas  notifications  dns
    ingress  node_parts  projects
    runtimes
    leader
    other_hosts
    rollouts
    requests  problems
    responses
    messages  parsing
    scheduling
    standbys  copies
    state  programs  installed_paths
    replicated
    member
    transport
    link  storage  faults
    protocol
    raft  system  polling
    errors  units  portable  causes  crashes  real_time  slices
"""
HEIGHTS = {name: -line for line, names in enumerate(LAYERS.splitlines()) for name in names.split()}

FREE_CHOICES = """
    releases.choice  releases.doubts  releases.repairs  releases.plans  releases.wording
    specs.service_data  specs.databases.files  specs.databases.images  specs.older_updates.shared_databases
    services.starts.first_starts  releases.listing  releases.departure_choice  releases.exclusive_resources
    specs.databases.backups  specs.databases.commands  releases.backup_choice  admission  volumes.backup_users
"""
ONLY_ANSWER = ("queries/", "services/volume_sharing.py", "tasks/assignments.py")
"""The last two only use databases for the assignments of hosts, which are not part of the state."""
