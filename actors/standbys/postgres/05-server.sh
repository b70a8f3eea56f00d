# Starts and stops the server.

server='' postmaster='' # The process IDs of the image's entrypoint, and of PostgreSQL.
is_alone=''             # It runs as the founder in epoch 0.
has_started=''          # It has got past its start.
failed_starts=0         # How often in a row it has not.
limits=''               # Flags that raise the user's limits.

# Flags come last, so that neither the user's flags nor ALTER SYSTEM override them.
launch() {
    rm -rf "$PGDATA"/pg_replslot/raftyard_* "$PGDATA/postmaster.pid" "${RUN%/*}"/.s.PGSQL.*.lock
    choose_wal_bound
    "$@" -c hba_file=$RUN/hba.conf -c restart_after_crash=off -c fsync=on -c wal_keep_size=128MB \
        -c "restore_command=$NOTE_REQUEST" -c recovery_target_timeline=latest -c recovery_min_apply_delay=0 \
        ${bounds_wal:+-c max_slot_wal_keep_size=-1} 2>&5 3>&- 4>&- 5>&- &
    server=$! postmaster='' source='' has_started=''
}

start_sealed() {
    become busy
    drop_torn_timeline
    admit nobody
    set_source ''
    watch_replay
    : >"$PGDATA/standby.signal" || cannot_write
    launch "$@" -c hot_standby=on -c 'synchronous_standby_names=ANY 1 (raftyard)' $limits
}

# In epoch 0, the founder has the only data that counts, and needs nobody to confirm its commits.
start_alone() {
    become busy
    admit nobody
    rm -f "$PGDATA/standby.signal"
    limits=''
    launch "$@" -c synchronous_standby_names=
    is_alone=1
}

read_pid_file() {
    {
        read -r postmaster && read -r _ && read -r _ && read -r own_port && read -r socket && read -r listens &&
            read -r _ && read -r status
    } 2>/dev/null <"$PGDATA/postmaster.pid"
}

is_ready() { read_pid_file && [ "$status" = ready ]; }

# Somebody else has asked for that. A smart shutdown would refuse clients, and wait for the driver's session for ever.
is_shutting_down() { read_pid_file && [ "$status" = stopping ]; }

signal() {
    postmaster=''
    read_pid_file
    case $postmaster in '' | -*) return 1 ;; esac # It is negative during initdb.
    # Root may lack the capability to signal other users.
    kill -s "$1" "$postmaster" 2>/dev/null ||
        "$(command -v gosu || echo su-exec)" postgres sh -c "kill -s $1 $postmaster" 2>/dev/null
}

# INT lets the standbys receive everything, but waits for those that are gone. QUIT waits for nothing.
stop() {
    if runs "$server"; then
        become stopping
        wanted=$1 sent='' stop_began=$ticks
        while runs "$server"; do
            ! has_passed 8 $stop_began || wanted=QUIT
            ! has_passed 16 $stop_began || abandon_server
            if [ "$sent" != $wanted ]; then
                if signal $wanted; then sent=$wanted; elif [ -z "$sent" ]; then kill "$server" 2>/dev/null; fi
            fi
            pause
        done
    fi
    clear_server
}

clear_server() {
    if [ -n "$server" ]; then
        wait "$server"
        rm -rf "$PGDATA/standby.signal" "$PGDATA"/pg_replslot/raftyard_*
    fi
    close_session
    server='' source='' is_alone='' is_measuring='' checkpointed='' measured=''
    if [ "$line" = - ]; then become empty; else become busy; fi
}

# When the first process of a container ends, the kernel kills all others.
abandon_server() { give_up "PostgreSQL does not respond, so this container ends and starts again"; }

# The driver's session would not notice a postmaster that accepts no new connections.
watch_postmaster() {
    while sleep 5; do
        is_ready && ! accepts_connections && is_ready && ! accepts_connections && echo "hung $postmaster"
    done
}

accepts_connections() {
    "$bin/pg_isready" -q -t 5 -h "$socket" -p "$own_port" -U $DRIVER -d $DRIVER
    [ $? != 2 ]
}

# The server has ended by itself.
note_exit() {
    if [ -n "$has_started" ]; then failed_starts=0; else failed_starts=$((failed_starts + 1)); fi
    end_job
    clear_server
    read_error
    provide_tablespace
    raise_limits "$@"
    [ $failed_starts -lt 2 ] || { haste=0 && pause; }
}

# A standby cannot replay WAL from a server with higher limits than its own.
raise_limits() {
    limits=''
    for name in max_connections max_worker_processes max_wal_senders max_prepared_xacts max_locks_per_xact; do
        recorded=$(control_data "$PGDATA" "$name setting")
        name=$(echo $name | sed s/_xact/_transaction/)
        # The image's entrypoint changes the owner of all files in $RUN, and fails if an order is renamed meanwhile.
        patiently "$@" -C "$name" >$RUN/setting || patiently "$@" -C "$name" >$RUN/setting ||
            give_up "PostgreSQL rejects its settings; correct what it names above"
        [ "${recorded:-0}" -le "$(tail -n 1 $RUN/setting)" ] || limits="$limits -c $name=$recorded"
    done
    [ -z "$limits" ] || say "the data needs higher limits than the configured ones:$limits"
}
