#!/bin/sh
# Runs a replica, and records its process and its exit code in the current directory: sh -c SHIM DIRECTORY COMMAND...
# The process runs in the foreground, because it would ignore SIGINT in the background. A signal to stop the replica is
# sent only to the process, otherwise its exit code would be lost.
trap : TERM INT HUP
/bin/sh -c '{ read -r stat </proc/$$/stat; read -r boot </proc/sys/kernel/random/boot_id; } 2>/dev/null
printf "%s\n" "$$" "$stat" "$boot" >pid; cd "$0" && exec "$@"' "$0" "$@" </dev/null
echo $? >"exit"
echo 1<>../ended

# Its remaining child processes end with it.
trap "" TERM
kill -TERM 0
sleep 1
kill -KILL 0
