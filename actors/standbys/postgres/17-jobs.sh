# Runs programs that connect to the primary, one at a time and in the background.

job='' job_address='' # Its process ID, and where it connects to.
next_attempt=0        # No question is asked before this time.

OWN_SLOT='pg_replication_slots where not pg_is_in_recovery() and slot_name'

# It has a process group, because pg_basebackup has a child. Questions use replication connections too, which remain
# available when clients have taken all others.
start_job() {
    program=$1 && shift
    if [ "$program" = psql ]; then replication=database; else replication=true; fi
    PGPASSWORD=$password setsid "$bin/$program" -w "$@" -d "host=$address port=$port user=raftyard dbname=$DRIVER
        application_name=raftyard_copy connect_timeout=10 keepalives_idle=5 keepalives_interval=5 keepalives_count=4
        options='-ctcp_keepalives_idle=5 -ctcp_keepalives_interval=5 -ctcp_keepalives_count=4 -ctcp_user_timeout=60s
        -cstatement_timeout=0' replication=$replication" >$RUN/output 2>&5 3>&- 4>&- 5>&- &
    job=$! job_address=$address
}

end_job() {
    [ -z "$job" ] || { kill -KILL "$job" "-$job"; wait "$job"; } 2>/dev/null
    job='' copies=''
    if [ -d "$OWN/new" ] || [ -d "$OWN/tablespaces" ]; then patiently rm -rf "$OWN/new" "$OWN/tablespaces" || :; fi
}

# Call this repeatedly. It succeeds once for each result that has rows, and sets $reply to the first of them.
ask_primary() {
    if [ -z "$job" ]; then
        [ $ticks -lt $next_attempt ] || start_job psql -XqAt -c "$1"
        return 1
    fi
    ! runs "$job" || return 1
    wait "$job"
    job='' next_attempt=$((ticks + 1))
    read -r reply <$RUN/output
}
