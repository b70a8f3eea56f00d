#!/bin/sh
# Runs one member of a PostgreSQL service with standbys, in the user's image. Needs PostgreSQL 13, and dash or BusyBox.
# The files of this folder are joined into one script, in order. Each begins with the state that it keeps. A flag is 1
# or empty, and a time is a value of $ticks. Other variables only live within a function and its caller.
#
#   standby.sh run ENTRYPOINT… COMMAND…   the container's first process: starts, stops and promotes the server
#   standby.sh talk                       passes orders from stdin to `run`, and its reports to stdout
#
# Order    GROUP DISK MEMBER EPOCH VERB ADDRESS LINE PASSWORD    VERB is found, seal, lead, follow or rebuild.
# Report   GROUP DISK EPOCH STATE OFFSET LINE [NAME=VALUE…]      DriverReport in ../driver.py explains the names.
#
# The files 19-upgrade-*.sh have four more verbs, for major upgrades.
# A LINE such as 0:0,1:2400,4:9100 lists the epochs of a history, each with the WAL offset at which it began.
#
#   empty       has no data of this group
#   busy        starts, or replays what it has received
#   sealed      is a standby without a source, so its OFFSET and LINE are final
#   following   is a standby of this epoch's primary
#   leading     is promoted, and waits for a standby to confirm that
#   serving     admits clients
#   stopping    shuts down, and sends its standbys the rest of its WAL
#
# After epoch 0, the server always starts sealed. What makes it a member is in flags and in $RUN, and not in its data,
# so the plain image can start on the same volume.
#
# Descriptors: 3 is the pipe of events, 4 that of statements, and 5 that of PostgreSQL's messages.
set -u
umask 022

RUN=/var/run/postgresql/raftyard
OWN=${PGDATA:-}/.raftyard # The file `member`, and a copy while it is `new` or `ready` to be installed.
# The driver's superuser, which has no password, and its database. A session in any other database would keep users
# from dropping that database, or from using it as a template.
DRIVER=raftyard_standbys
TICKS_PER_S=2

say() { echo "raftyard: $*" >&2; }

give_up() {
    sleep 0.2 # PostgreSQL's last messages come first.
    say "$*"
    exit 1
}
