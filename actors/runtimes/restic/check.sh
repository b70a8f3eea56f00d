#!/bin/sh
# shellcheck disable=SC2016 # The inner shell prints its own ID.
# Prints what `restic check` says, and ends it after the first line that matches $1. It first compares the whole index
# with the repository's files, and then reads the directories of all snapshots, which can take very long. Reading the
# index files one by one would derive the key for each. The cache cannot hide older damage, because each job
# begins with an empty one.
sh -c 'echo $$; exec restic check --no-lock --with-cache' 2>&1 | {
    read -r pid
    sed -E "/$1/q"
    kill -KILL "$pid" 2>/dev/null
}
