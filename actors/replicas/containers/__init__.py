"""Replicas that are containers of Docker or Podman.

# General layout:
#   container_runtime.py   creates, starts, lists, stops and removes containers, with Docker and Podman
#   request_body.py     the body of the request that creates a container, from a replica's spec
#   access_policy.py    what containers may access
#   images.py, image_names.py, image_records.py   images, their names, and which ones were pulled here
#   image_archives.py   reads and writes images that are copied between engines
#   registry_access.py  with which login images are pulled
#   engine_stops.py     finds containers that have ended with their engine or machine
#   stack_resources.py  the networks and volumes of stacks; slot_volumes.py   volumes without a name
#   named_volumes.py    all volumes with a name, whoever created them
#   start_commands.py   commands that run after the start
#   container_command.py   commands of users; exec_processes.py   signals to all that were started in containers
#   machine_programs.py  containers that run a program of this machine; volume_backups.py   those with restic
#   volume_programs.py  those that copy volumes to other hosts; attached_program.py   the same on another machine
#   networks/           networks of stacks that span several hosts
#   health_commands.py, logs.py, usage.py   health checks inside of containers, their output, what they use
#   engine_address.py, engine_client.py, engine_api.py, ssh_connection.py   the connection to the engine
#   podman.py, podman_logs.py   what differs with Podman; folder_watch.py   notices its new log files
#   podman_removals.py  finishes interrupted removals
#   disk_usage.py   what uses the engine's disk
"""
